#include "node/jobs/jobs_audit.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/base/cb_caps.h"
#include "common/base/cb_group.h"
#include "common/base/cb_math.h"
#include "common/base/cb_policy.h"
#include "common/base/cb_schedule.h"
#include "common/base/cb_tube_name.h"
#include "common/sys/cb_log.h"

#define NAMED_BYTES_MAX                                                                            \
    400 /* limits the ids, patterns or schedules of one line; more ids get more lines */

/* The other operations only read, renew a lease, or continue a load that was logged. */
static const char *const actions[CB_OP_END] = {[CB_OP_RAISE_NEXT_ID] = "raise-next-id",
                                               [CB_OP_LOAD_BEGIN] = "load",
                                               [CB_OP_POLICIES_SET] = "set-policies",
                                               [CB_OP_REDRIVE] = "redrive",
                                               [CB_OP_SCHEDULES_SET] = "set-schedules",
                                               [CB_OP_SCHEDULE_STEP] = "run-schedule",
                                               [CB_OP_JOB_DELETE] = "delete",
                                               [CB_OP_JOB_DELETE_REVISION] = "delete",
                                               [CB_OP_JOB_BURY] = "bury",
                                               [CB_OP_JOB_KICK] = "kick",
                                               [CB_OP_JOB_MOVE] = "move",
                                               [CB_OP_TUBE_PAUSE] = "pause",
                                               [CB_OP_GROUP_PAUSE] = "pause-group",
                                               [CB_OP_PATTERN_PAUSE] = "pause-pattern",
                                               [CB_OP_NAMESPACE_CAPS] = "set-caps"};

static const char *action_of(const struct cb_command *c)
{
    bool opens = c->op == CB_OP_NAMESPACE_CAPS && c->count == CB_CAPS_OPEN;
    return opens ? "load-namespace" : actions[c->op];
}

static bool is_forced(const struct cb_command *c)
{
    return (c->op == CB_OP_JOB_DELETE || c->op == CB_OP_JOB_DELETE_REVISION ||
            c->op == CB_OP_JOB_BURY || c->op == CB_OP_JOB_KICK) &&
           (c->count & JSM_STATE_BIT(CB_STATE_RESERVED)) != 0;
}

static bool move_alike(const struct cb_command *a, const struct cb_command *b)
{
    return ((a->count ^ b->count) & (CB_MOVE_PRIORITY | CB_MOVE_TIME)) == 0 && a->pri == b->pri &&
           a->position == b->position;
}

/* A line takes all but its targets from its first operation, which must not hide another. */
static bool share_a_line(const struct cb_command *a, const struct cb_command *b)
{
    return action_of(a) == action_of(b) && cb_span_eq(a->tube, b->tube) &&
           cb_span_eq(a->note, b->note) && a->delay == b->delay && is_forced(a) == is_forced(b) &&
           (a->op != CB_OP_GROUP_PAUSE || cb_span_eq(a->body, b->body)) &&
           (a->op != CB_OP_PATTERN_PAUSE || cb_span_eq(a->pattern, b->pattern)) &&
           (a->op != CB_OP_JOB_MOVE || move_alike(a, b));
}

/* Names and patterns have neither spaces nor quotes. */
struct names {
    struct cb_buf text;
    struct cb_buf changes; /* "TARGET:CHANGE,..." */
    uint32_t n;
};

static void add(struct names *list, struct cb_span name)
{
    if (cb_buf_len(&list->text) < NAMED_BYTES_MAX) {
        cb_buf_append_str(&list->text, list->n > 0 ? "," : "");
        cb_buf_append(&list->text, name.ptr, name.len);
    }
    list->n++;
}

static void put_field(struct cb_buf *out, const char *key, struct cb_span text)
{
    if (text.len > 0) {
        cb_buf_printf(out, " %s=%.*s", key, (int)text.len, (const char *)text.ptr);
    }
}

static void add_change(struct names *list, struct cb_span target, const char *format, ...)
    CB_PRINTF(3, 4);

static void add_change(struct names *list, struct cb_span target, const char *format, ...)
{
    char text[NAMED_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (cb_buf_len(&list->changes) < NAMED_BYTES_MAX) {
        cb_buf_printf(&list->changes, "%s%.*s:%s", cb_buf_len(&list->changes) > 0 ? "," : "",
                      (int)target.len, (const char *)target.ptr, text);
    }
}

/* Times are seconds, and sizes bytes. Returns true if a key has changed. */
static bool
add_changed_keys(struct names *list, const struct cb_policy *was, const struct cb_policy *now)
{
    bool has_changed = false;
    for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
        const struct cb_policy_value *x =
            was != NULL ? &was->values[key] : &(struct cb_policy_value){0};
        const struct cb_policy_value *y = &now->values[key];
        const char *name = cb_policy_specs[key].name;
        if (x->is_set == y->is_set && x->n == y->n && x->second == y->second &&
            cb_span_eq(x->text, y->text)) {
            continue;
        }
        if (y->text.len > 0) {
            add_change(list, now->pattern, "%s=%.*s", name, (int)y->text.len,
                       (const char *)y->text.ptr);
        } else if (y->n == 0) {
            add_change(list, now->pattern, "%s=%s", name, y->is_set ? "none" : "unset");
        } else {
            add_change(list, now->pattern, "%s=%" PRIu64 "%s%.0" PRIu64, name, y->n,
                       y->second != 0 ? "/" : "", y->second);
        }
        has_changed = true;
    }
    return has_changed;
}

static void
add_changed_patterns(struct names *list, const struct cb_policies *before, struct cb_span bytes)
{
    struct cb_policies after;
    if (cb_policies_decode(&after, bytes) == CB_POLICIES_OK) {
        for (uint32_t i = 0; i < after.n; i++) {
            if (add_changed_keys(list, cb_policies_find(before, after.all[i].pattern),
                                 &after.all[i])) {
                add(list, after.all[i].pattern);
            }
        }
        for (uint32_t i = 0; i < before->n; i++) {
            if (cb_policies_find(&after, before->all[i].pattern) == NULL) {
                add(list, before->all[i].pattern);
                add_change(list, before->all[i].pattern, "removed");
            }
        }
    }
    cb_policies_fini(&after);
}

static void add_targets(struct names *list, const struct jsm *m, const struct cb_command *c)
{
    struct cb_schedule_step step;
    struct cb_schedule schedule;
    if (c->op == CB_OP_POLICIES_SET) {
        add_changed_patterns(list, jsm_read_policies(m), c->body);
    } else if (c->op == CB_OP_SCHEDULES_SET && cb_schedule_list_is_valid(c->body, true)) {
        for (struct cb_span rest = c->body; cb_schedule_take(&rest, &schedule).len > 0;) {
            add(list, schedule.name);
            add_change(list, schedule.name, "%s",
                       schedule.tube.len == 0 ? "removed"
                       : schedule.is_paused   ? "paused"
                                              : "active");
        }
    } else if (c->op == CB_OP_SCHEDULE_STEP && cb_schedule_step_decode(c->body, &step) &&
               cb_tube_name_is_valid(step.name)) {
        add(list, step.name);
    } else if (c->op == CB_OP_NAMESPACE_CAPS) {
        add(list, c->tube);
        if ((c->count & CB_CAPS_JOBS) != 0) {
            add_change(list, c->tube, "max-jobs=%" PRIu64, c->id);
        }
        if ((c->count & CB_CAPS_BYTES) != 0) {
            add_change(list, c->tube, "max-bytes=%" PRIu64, c->position);
        }
    }
}

static bool has_id(const struct cb_command *c)
{
    return c->id != 0 && c->tube.len > 0 && c->op != CB_OP_NAMESPACE_CAPS;
}

/* Adds the first ids as one range. Returns how many commands that covers. */
static uint32_t add_range(struct names *list, const struct cb_command *c, uint32_t n)
{
    uint32_t len = 1;
    while (len < n && c[len].id == c->id + len) {
        len++;
    }
    cb_buf_printf(&list->text, "%s%" PRIu64, list->n > 0 ? "," : "", c->id);
    if (len > 1) {
        cb_buf_printf(&list->text, "-%" PRIu64, c[len - 1].id);
    }
    list->n += len;
    return len;
}

static void put_move(struct cb_buf *line, const struct cb_command *c, uint64_t now_ns)
{
    put_field(line, "to", c->note);
    if ((c->count & CB_MOVE_PRIORITY) != 0) {
        cb_buf_printf(line, " priority=%" PRIu32, c->pri);
    }
    if ((c->count & CB_MOVE_TIME) != 0) {
        uint64_t left_ms = cb_excess(c->position, now_ns) / CB_NS_PER_MS;
        cb_buf_printf(line, " seconds=%" PRIu64, (left_ms + 500) / 1000);
    }
}

/* Returns how many of the commands the line covers. */
static uint32_t log_run(const struct rpc_call *call,
                        const struct jsm *m,
                        uint64_t now_ns,
                        const struct cb_command *c,
                        uint32_t n)
{
    struct cb_buf line = CB_BUF_NULL;
    struct names list = {0};
    uint32_t i = 0;
    while (i < n && !(has_id(&c[i]) && cb_buf_len(&list.text) >= NAMED_BYTES_MAX)) {
        if (has_id(&c[i])) {
            i += add_range(&list, &c[i], n - i);
        } else {
            add_targets(&list, m, &c[i++]);
        }
    }
    put_field(&line, "tube", c->op != CB_OP_NAMESPACE_CAPS ? c->tube : CB_SPAN_NULL);
    put_field(&line, "pattern", c->op == CB_OP_PATTERN_PAUSE ? c->pattern : CB_SPAN_NULL);
    put_field(&line, "to", c->op == CB_OP_REDRIVE ? c->note : CB_SPAN_NULL);
    if (c->op == CB_OP_JOB_MOVE) {
        put_move(&line, c, now_ns);
    }
    if (c->op == CB_OP_GROUP_PAUSE) {
        char group[CB_GROUP_NAME_MAX + 1] = "";
        memcpy(group, c->body.ptr, c->body.len);
        cb_buf_printf(&line, " group=%s", cb_log_quote(group).text);
    }
    if (c->op == CB_OP_TUBE_PAUSE || c->op == CB_OP_GROUP_PAUSE || c->op == CB_OP_PATTERN_PAUSE) {
        cb_buf_printf(&line, " seconds=%" PRIu32, c->delay);
    } else if (list.n > 0) {
        cb_buf_printf(&line, " count=%" PRIu32, list.n);
    }
    put_field(&line, "targets", cb_buf_span(&list.text));
    put_field(&line, "changes", cb_buf_span(&list.changes));
    cb_buf_append_str(&line, is_forced(c) ? " forced=yes" : "");
    rpc_call_audit(call, action_of(c), cb_buf_span(&line));
    cb_buf_fini(&line);
    cb_buf_fini(&list.text);
    cb_buf_fini(&list.changes);
    return i;
}

void jobs_audit(const struct rpc_call *call,
                const struct jsm *m,
                uint64_t now_ns,
                const struct cb_command *commands,
                uint32_t n)
{
    for (uint32_t first = 0, end = 0; first < n; first = end) {
        const struct cb_command *c = &commands[first];
        while (end < n && share_a_line(c, &commands[end])) {
            end++;
        }
        while (action_of(c) != NULL && first < end) {
            first += log_run(call, m, now_ns, &commands[first], end - first);
        }
    }
}
