#include "ctl/jobs/ctl_record.h"

#include <ctype.h>
#include <inttypes.h>
#include <time.h>

#include "common/base/cb_math.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_body.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_payload.h"

#define ARGUMENTS_WIDTH 100 /* in a list */

static const struct step_names {
    const char *name, *text;
} names[CB_STEP_END] = {
    [CB_STEP_NONE] = {"other", "a step that this tool does not know"},
#define CB_STEP(symbol, name, text) [CB_STEP_##symbol] = {name, text},
#include "common/base/cb_step.def"
};

static const struct step_names *names_of(const struct wire_step *step)
{
    return &names[step->kind < CB_STEP_END ? step->kind : CB_STEP_NONE];
}

const char *ctl_record_step_text(const struct wire_step *step)
{
    return step->is_move ? names[CB_STEP_MOVED].text : names_of(step)->text;
}

const struct wire_step *ctl_record_end(const struct wire_record *r)
{
    uint32_t i = r->n_steps - 1;
    while (i > 0 && r->steps[i].kind == CB_STEP_ERROR) { /* one can follow the end */
        i--;
    }
    return r->position != 0 ? &r->steps[i] : NULL;
}

struct cb_span ctl_record_error(const struct wire_record *r, uint64_t reserves)
{
    const struct wire_step *error = wire_record_find(r, CB_STEP_ERROR);
    const struct wire_step *redrive = wire_record_find(r, CB_STEP_REDRIVEN);
    const struct wire_step *last = r->n_steps > 0 ? &r->steps[r->n_steps - 1] : NULL;
    /* A team's record stops where the job left its namespace, but `reserves` keeps counting. */
    if (last != NULL && last->kind == CB_STEP_DEAD_LETTERED && last->text.len == 0) {
        reserves = last->attempt;
    }
    bool is_current =
        error != NULL && error->attempt == reserves && (redrive == NULL || redrive < error);
    return is_current ? error->text : CB_SPAN_NULL;
}

/* ---- text ---- */

void ctl_record_print_time(struct cb_buf *out, uint64_t ms)
{
    char text[32];
    struct tm local;
    time_t seconds = (time_t)(ms / 1000);
    bool is_valid =
        localtime_r(&seconds, &local) != NULL && strftime(text, sizeof(text), "%F %T", &local) > 0;
    cb_buf_append_str(out, is_valid ? text : "-");
}

struct cb_span ctl_record_error_line(struct cb_span text)
{
    struct cb_span line = CB_SPAN_NULL;
    for (struct cb_span rest = text; line.len == 0 && rest.len > 0;) {
        line = ctl_text_take_line(&rest);
    }
    /* A line before a traceback is the sender's own summary, which the size limit has not cut. */
    bool is_traceback = cb_span_eq(line, cb_span_str(CTL_TEXT_TRACEBACK));
    return is_traceback ? ctl_text_python_reason(text, line) : line;
}

bool ctl_record_print_type(struct cb_buf *out, struct cb_span body)
{
    const struct ctl_body_type type = ctl_body_type(body);
    const struct ctl_payload_text arguments = ctl_payload_arguments(body);
    cb_buf_printf(out, "%s%s", type.name, arguments.len > 0 ? " " : "");
    bool is_complete = ctl_text_escape_prose(out, ctl_payload_span(&arguments), ARGUMENTS_WIDTH);
    cb_buf_append_str(out, is_complete ? "" : "...");
    return type.name[0] != '\0';
}

void ctl_record_print_error(struct cb_buf *out, struct cb_span text, size_t width)
{
    struct cb_span line = ctl_record_error_line(text);
    /* The namespaces of a PHP class would take most of the width. */
    for (size_t i = 0; i + 1 < line.len && (isalnum(line.ptr[i]) || line.ptr[i] == '\\');) {
        bool is_separator = line.ptr[i++] == '\\';
        line = is_separator ? cb_span(line.ptr + i, line.len - i) : line;
        i = is_separator ? 0 : i;
    }
    cb_buf_append_str(out, line.len == 0                             ? "-"
                           : ctl_text_escape_prose(out, line, width) ? ""
                                                                     : "...");
}

static void print_move(struct cb_buf *out, const struct wire_step *s)
{
    cb_buf_append_str(out, s->text.len > 0 ? " to " : "");
    ctl_text_escape(out, s->text, SIZE_MAX);
    cb_buf_printf(out, ", priority %" PRIu32 ", %s", s->priority,
                  s->left_ms > 0 ? "due " : "ready");
    if (s->left_ms > 0) {
        ctl_record_print_time(out, s->at_ms + s->left_ms + 500);
    }
}

static void print_step(struct cb_buf *out, const struct wire_step *s)
{
    ctl_record_print_time(out, s->at_ms);
    cb_buf_printf(out, ".%03" PRIu64 "  %s", s->at_ms % 1000, ctl_record_step_text(s));
    struct cb_span client = s->host.len > 0 ? s->host : s->worker;
    if (s->is_move) {
        print_move(out, s);
    } else if (s->kind == CB_STEP_RESERVED || s->kind == CB_STEP_ERROR) {
        cb_buf_printf(out, ", attempt %" PRIu32 ", on ", s->attempt);
        ctl_text_escape(out, client.len > 0 ? client : cb_span_str("an unknown host"), SIZE_MAX);
    } else if (s->kind == CB_STEP_DELETED_BY_OTHER && client.len > 0) {
        cb_buf_append_str(out, ", on ");
        ctl_text_escape(out, client, SIZE_MAX);
    } else if (s->text.len > 0) {
        cb_buf_append_str(out, s->kind == CB_STEP_PUT ? " by the schedule " : " to ");
        ctl_text_escape(out, s->text, SIZE_MAX);
    }
    for (struct cb_span rest = s->text; s->kind == CB_STEP_ERROR && rest.len > 0;) {
        cb_buf_append_str(out, "\n    ");
        (void)ctl_text_escape_prose(out, ctl_text_take_line(&rest), SIZE_MAX);
    }
    cb_buf_append_str(out, "\n");
}

void ctl_record_print_steps(struct cb_buf *out, const struct wire_record *r)
{
    for (uint32_t i = 0; i < r->n_steps; i++) {
        if (i == WIRE_RECORD_FIRST_STEPS && r->steps_dropped > 0) {
            cb_buf_printf(out, "(%" PRIu64 " more step%s)\n", r->steps_dropped,
                          ctl_text_plural(r->steps_dropped));
        }
        bool begins_edit = r->steps[i].kind == CB_STEP_RESERVED && i + 1 < r->n_steps &&
                           r->steps[i + 1].kind == CB_STEP_RELEASED && r->steps[i + 1].is_move;
        if (!begins_edit) {
            print_step(out, &r->steps[i]);
        }
    }
}

void ctl_record_print_coverage(struct cb_buf *out, const struct ctl_coverage *c)
{
    cb_buf_append_str(out, c->is_recording  ? "is complete since "
                           : c->is_readable ? "records nothing now"
                                            : "cannot be read");
    if (c->is_recording && c->since_ms == 0) {
        cb_buf_append_str(out, "the cluster's start");
    } else if (c->is_recording) {
        ctl_record_print_time(out, c->since_ms + 999);
    }
    if (cb_buf_len(&c->problems) > 0) {
        cb_buf_printf(out, " (%.*s)", CTL_TEXT(cb_buf_span(&c->problems)));
    }
}

void ctl_record_explain_absence(struct cb_buf *error, uint64_t id, const struct ctl_coverage *c)
{
    if (c->is_readable) {
        cb_buf_append_str(error,
                          "; the history of tubes with 'keep' does not have it either, and ");
        ctl_record_print_coverage(error, c);
    } else if (c->exists) {
        cb_buf_clear(error);
        cb_buf_printf(error,
                      "job %" PRIu64 " is not in the queue, and the history cannot be read (%.*s)",
                      id, CTL_TEXT(cb_buf_span(&c->problems)));
    }
}

/* ---- JSON ---- */

void ctl_record_json_coverage(json_t *object, const struct ctl_coverage *c)
{
    ctl_json_set_number(object, "complete_since_ms", c->since_ms);
    ctl_json_set(object, "history_recording", json_boolean(c->is_recording));
    ctl_json_set(object, "history_problems", ctl_json_any_text(cb_buf_span(&c->problems)));
}

static json_t *step_json(const struct wire_step *s)
{
    json_t *object =
        json_pack("{s:s,s:s}", "step", names_of(s)->name, "description", ctl_record_step_text(s));
    ctl_json_set_number(object, "time_ms", s->at_ms);
    ctl_json_set_number(object, "attempt", s->attempt);
    if (s->text.len > 0) {
        ctl_json_set(object,
                     s->kind == CB_STEP_ERROR ? "error"
                     : s->kind == CB_STEP_PUT ? "schedule"
                                              : "tube",
                     ctl_json_any_text(s->text));
    }
    if (s->is_move) {
        ctl_json_set_number(object, "priority", s->priority);
        ctl_json_set_number(object, "due_ms", s->at_ms + s->left_ms);
    }
    if (s->kind == CB_STEP_RESERVED || s->kind == CB_STEP_ERROR ||
        s->kind == CB_STEP_DELETED_BY_OTHER) {
        ctl_json_set(object, "worker", ctl_json_any_text(s->worker));
        ctl_json_set(object, "host", ctl_json_any_text(s->host));
    }
    return object;
}

void ctl_record_json_steps(json_t *object, const struct wire_record *r)
{
    struct cb_span error =
        ctl_record_error(r, (uint64_t)json_integer_value(json_object_get(object, "reserves")));
    json_t *steps = json_array();
    for (uint32_t i = 0; i < r->n_steps; i++) {
        CB_ASSERT(json_array_append_new(steps, step_json(&r->steps[i])) == 0);
    }
    if (error.len > 0 || json_object_get(object, "error") == NULL) { /* it may be from the body */
        ctl_json_set(object, "error", ctl_json_any_text(error));
    }
    ctl_json_set(object, "timeline", steps);
    ctl_json_set_number(object, "steps_dropped", r->steps_dropped);
}

json_t *ctl_record_json(const struct wire_record *r, size_t body_bytes)
{
    const struct wire_step *end = ctl_record_end(r);
    struct cb_span body = cb_span(r->body.ptr, cb_min(r->body.len, body_bytes));
    json_t *object = ctl_json_count("id", r->id);
    CB_ASSERT(end != NULL);
    ctl_json_set(object, "tube", ctl_json_any_text(r->tube));
    ctl_json_set(object, "state", json_string("finished"));
    ctl_json_set(object, "end", json_string(names_of(end)->name));
    ctl_json_set_number(object, "put_ms", r->put_ms);
    ctl_json_set_number(object, "ended_ms", end->at_ms);
    ctl_json_set_number(object, "reserves", end->attempt);
    ctl_json_set_number(object, "priority", r->priority);
    ctl_json_set_number(object, "size", r->size);
    if (r->group.len > 0) {
        ctl_json_set_bytes(object, "group", "group_base64", r->group);
    }
    ctl_json_set_type(object, r->body);
    ctl_record_json_steps(object, r);
    ctl_json_set(object, "truncated", json_boolean(body.len < r->size));
    ctl_json_set_body(object, body, r->size);
    return object;
}
