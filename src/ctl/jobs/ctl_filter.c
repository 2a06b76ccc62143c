#include "ctl/jobs/ctl_filter.h"

#include <ctype.h>
#include <stdio.h>

#include "common/base/cb_condition.h"
#include "common/base/cb_extras.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "ctl/client/ctl_policy_path.h"
#include "ctl/jobs/ctl_body.h"
#include "ctl/jobs/ctl_payload.h"

/* People copy the path from a policy. */
#define JSON_PREFIX "json:"

const char *ctl_filter_parse_field(struct ctl_filter_field *field, const char *text)
{
    text += strncmp(text, JSON_PREFIX, strlen(JSON_PREFIX)) == 0 ? strlen(JSON_PREFIX) : 0;
    const char *equals = strchr(text, '=');
    if (equals == NULL || equals == text || strchr("!<>~", equals[-1]) != NULL ||
        equals[1] == '=') {
        return "give PATH=VALUE, such as user.id=7; there is no other comparison";
    }
    struct cb_buf typed = CB_BUF_NULL;
    struct cb_buf path = CB_BUF_NULL;
    cb_buf_append(&typed, text, (size_t)(equals - text));
    cb_buf_append(&typed, "", 1);
    const char *why = ctl_policy_path_parse((const char *)typed.base, &path);
    if (why == NULL) {
        field->text = text;
        field->path_len = cb_buf_len(&path);
        memcpy(field->path, path.base, field->path_len);
        field->value_len = cb_group_name(cb_span_str(equals + 1), field->value).len;
    }
    cb_buf_fini(&typed);
    cb_buf_fini(&path);
    return why;
}

const char *ctl_filter_add_field(struct ctl_filter *f, const char *text)
{
    CB_ASSERT(f->n_fields < CB_OPTION_LIST_MAX);
    const char *why = ctl_filter_parse_field(&f->fields[f->n_fields], text);
    f->n_fields += why == NULL;
    return why;
}

struct wire_job_query ctl_selection_query(const struct ctl_selection *s)
{
    struct wire_job_query query = {.state = s->state,
                                   .condition = s->condition,
                                   .min_age_ms = s->filter.min_age_ms,
                                   .age_below_ms = s->filter.age_below_ms};
    (void)snprintf(query.tube, sizeof(query.tube), "%s", s->tube);
    if (s->filter.group != NULL) {
        query.group_len = cb_group_name(cb_span_str(s->filter.group), query.group).len;
    }
    return query;
}

bool ctl_filter_needs_bodies(const struct ctl_filter *f)
{
    return f->grep[0] != NULL || f->n_fields > 0 || f->accepts != NULL || f->schedule != NULL;
}

static bool is_within(struct ctl_period p, uint64_t at_ms)
{
    return at_ms >= p.since_ms && (p.until_ms == 0 || at_ms <= p.until_ms);
}

enum ctl_time_match
ctl_filter_match_times(const struct ctl_filter *f, const struct wire_job_row *job, uint64_t now_ms)
{
    if ((f->age_below_ms != 0 && job->age_ms >= f->age_below_ms) ||
        !is_within(f->put, cb_excess(now_ms, job->age_ms))) {
        return CTL_TIME_DIFFERS;
    }
    if (ctl_period_is_set(f->failed) && job->cause_ago_ms == 0) {
        return CTL_TIME_UNKNOWN;
    }
    return is_within(f->failed, cb_excess(now_ms, job->cause_ago_ms)) ? CTL_TIME_MATCHES
                                                                      : CTL_TIME_DIFFERS;
}

/* Returns the age at which the job last became due, or will. */
static uint64_t last_due_age_ms(const struct wire_job_row *job)
{
    uint64_t delay_ms = job->delay * 1000;
    bool was_released = job->cause == CB_FAILURE_RELEASE || job->cause == CB_CAUSE_POSTPONED;
    /* A dead letter is ready at once, whatever the delay of its last release. */
    if (was_released && job->cause_ago_ms != 0 && job->origin.len == 0) {
        return cb_excess(job->age_ms, job->cause_ago_ms) + delay_ms;
    }
    return job->due_age_ms != 0 ? job->due_age_ms : delay_ms;
}

bool ctl_filter_is_recent(const struct ctl_filter *f,
                          const struct wire_job_row *job,
                          uint64_t now_ms)
{
    uint64_t old_ms = f->put.until_ms != 0 ? cb_excess(now_ms, f->put.until_ms) : f->min_age_ms;
    uint64_t due_age_ms = last_due_age_ms(job);
    bool has_failed = job->cause_ago_ms != 0 && job->cause != CB_CAUSE_POSTPONED;
    return (has_failed && job->cause_ago_ms < old_ms) ||
           (due_age_ms <= job->age_ms && job->age_ms - due_age_ms < old_ms);
}

static bool is_never_escaped(int c)
{
    return isalnum(c) || c == '-' || c == '_' || c == '@';
}

struct cb_span ctl_filter_take_literal(struct cb_span *text)
{
    size_t start = 0;
    while (start < text->len && !is_never_escaped(text->ptr[start])) {
        start++;
    }
    size_t end = start;
    while (end < text->len && is_never_escaped(text->ptr[end])) {
        end++;
    }
    struct cb_span literal = end > start ? cb_span(text->ptr + start, end - start) : CB_SPAN_NULL;
    *text = end < text->len ? cb_span(text->ptr + end, text->len - end) : CB_SPAN_NULL;
    return literal;
}

/* A long value can be given as the name of its group, which ends with a digest. */
static struct cb_span start_of_value(struct cb_span value)
{
    return cb_span(value.ptr, cb_min(value.len, CB_GROUP_NAME_MAX / 2));
}

size_t ctl_filter_required_texts(const struct ctl_filter *f,
                                 bool with_grep,
                                 struct cb_span out[static CTL_FILTER_TEXTS_MAX])
{
    size_t n = 0;
    for (size_t i = 0; i < f->n_fields; i++) {
        out[n++] = start_of_value(cb_span(f->fields[i].value, f->fields[i].value_len));
    }
    for (const char *const *text = f->grep; with_grep && *text != NULL; text++) {
        /* An index of a path is in no body. */
        out[n++] = f->or_field.text != NULL
                       ? start_of_value(cb_span_str(*text + strcspn(*text, "=")))
                       : cb_span_str(*text);
    }
    return n;
}

void ctl_filter_set_words(const struct ctl_filter *f, bool with_grep, struct wire_job_query *query)
{
    struct cb_span texts[CTL_FILTER_TEXTS_MAX];
    size_t n_texts = ctl_filter_required_texts(f, with_grep, texts);
    size_t len = 0;
    for (size_t i = 0, n = 0; i < n_texts && n < WIRE_WORDS_MAX;) {
        struct cb_span word = ctl_filter_take_literal(&texts[i]);
        if (word.len == 0) {
            i++;
            continue;
        }
        len += (size_t)snprintf(query->words + len, sizeof(query->words) - len, "%s%.*s",
                                n++ > 0 ? " " : "", (int)cb_min(word.len, WIRE_WORD_LEN_MAX),
                                (const char *)word.ptr);
    }
    CB_ASSERT(len < sizeof(query->words));
    query->words[len] = '\0';
}

static bool unescaped_contains(struct cb_span body, const char *text)
{
    if (body.len == 0 || memchr(body.ptr, '\\', body.len) == NULL) {
        return false;
    }
    uint8_t *plain = cb_malloc(body.len);
    bool is_found = ctl_body_contains(cb_span(plain, cb_json_unescape(body, plain)), text);
    cb_free(plain);
    return is_found;
}

/* Decoding is slow, so most bodies are ruled out without it. */
static bool has_literals(struct cb_span body, const char *text)
{
    struct cb_span rest = cb_span_str(text);
    for (struct cb_span part; (part = ctl_filter_take_literal(&rest)).len > 0;) {
        if (body.len == 0 || memmem(body.ptr, body.len, part.ptr, part.len) == NULL) {
            return false;
        }
    }
    return true;
}

/* A search for order=77 does not mean the order 771. */
static bool arguments_contain(struct cb_span arguments, const char *text)
{
    bool ends_in_digit = isdigit((unsigned char)text[strlen(text) - 1]) != 0;
    for (struct cb_span rest = arguments; (rest = ctl_body_after(rest, text)).ptr != NULL;) {
        if (!ends_in_digit || rest.len == 0 || !isdigit(rest.ptr[0])) {
            return true;
        }
    }
    return false;
}

/* Laravel stores a model as its id, so order=77 also means order.id=77. */
static bool has_argument(struct cb_span body, const char *text, bool is_exact)
{
    struct cb_buf of_model = CB_BUF_NULL;
    int name_len = (int)strcspn(text, "=");
    cb_buf_printf(&of_model, "%.*s%s%s%c", name_len, text, text[name_len] != '\0' ? ".id" : "",
                  text + name_len, '\0');
    const char *other = (const char *)of_model.base;
    bool is_found;
    if (is_exact) {
        is_found = ctl_payload_has_argument(body, cb_span_str(text)) ||
                   ctl_payload_has_argument(body, cb_span_str(other));
    } else {
        const struct ctl_payload_text arguments = ctl_payload_arguments(body);
        is_found = arguments_contain(ctl_payload_span(&arguments), text) ||
                   arguments_contain(ctl_payload_span(&arguments), other);
    }
    cb_buf_fini(&of_model);
    return is_found;
}

static bool decoded_contains(struct cb_span body, const char *text)
{
    if (!has_literals(body, text)) {
        return false;
    }
    const struct ctl_payload_text error = ctl_payload_error(body);
    return unescaped_contains(body, text) || has_argument(body, text, false) ||
           ctl_body_contains(ctl_payload_span(&error), text);
}

/* Sets `out` to the start of a JSON text up to its last comma, and closes the brackets that are
 * open there. Returns the length without these. */
static size_t close_json(struct cb_span start, struct cb_buf *out)
{
    struct cb_buf open = CB_BUF_NULL, open_at_comma = CB_BUF_NULL;
    size_t len = 0;
    bool is_in_string = false;
    for (size_t i = 0; i < start.len; i++) {
        uint8_t c = start.ptr[i];
        if (is_in_string || c == '"') {
            i += c == '\\';
            is_in_string ^= c == '"';
        } else if (c == '{' || c == '[') {
            cb_buf_append(&open, c == '{' ? "}" : "]", 1);
        } else if (c == '}' || c == ']') {
            open.end -= open.end > 0;
        } else if (c == ',') {
            len = i;
            cb_buf_clear(&open_at_comma);
            cb_buf_append(&open_at_comma, open.base, open.end);
        }
    }
    cb_buf_append(out, start.ptr, len);
    while (open_at_comma.end > 0) {
        cb_buf_append(out, &open_at_comma.base[--open_at_comma.end], 1);
    }
    cb_buf_fini(&open);
    cb_buf_fini(&open_at_comma);
    return len;
}

static bool has_field(const struct ctl_filter_field *field, struct cb_span body, uint64_t size)
{
    uint8_t name[CB_GROUP_NAME_MAX];
    struct cb_buf closed = CB_BUF_NULL;
    struct cb_span path = cb_span(field->path, field->path_len);
    size_t whole_len = body.len < size ? close_json(body, &closed) : body.len;
    struct cb_span json = body.len < size ? cb_buf_span(&closed) : body;
    struct cb_span value = cb_json_path_find(json, path);
    bool is_found =
        value.len > 0 && value.ptr + value.len <= json.ptr + whole_len &&
        cb_span_eq(cb_group_of_body(json, path, name), cb_span(field->value, field->value_len));
    cb_buf_fini(&closed);
    return is_found || (has_literals(body, field->text) && has_argument(body, field->text, true));
}

bool ctl_filter_matches(const struct ctl_filter *f,
                        struct cb_span body,
                        uint64_t size,
                        struct cb_span error)
{
    for (size_t i = 0; i < f->n_fields; i++) {
        if (!has_field(&f->fields[i], body, size)) {
            return false;
        }
    }
    for (const char *const *text = f->grep; *text != NULL; text++) {
        if (!ctl_body_contains(body, *text) && !ctl_body_contains(error, *text) &&
            !decoded_contains(body, *text)) {
            return f->or_field.text != NULL && has_field(&f->or_field, body, size);
        }
    }
    return true;
}
