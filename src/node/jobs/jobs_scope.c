#include "node/jobs/jobs_scope.h"

#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_schedule.h"
#include "common/base/cb_sort.h"
#include "node/jsm/jsm_namespace.h"

#define FORBIDDEN "this concerns the whole cluster, and cannot be done in a namespace"
#define KEPT(table)                                                                                \
    "the cluster's remaining " table " are kept for namespaces that have few; remove some first"

static bool fail(struct jobs_scope_call *call, const char *problem)
{
    call->problem = problem;
    return false;
}

/* What a namespace holds of a shared table, before and after a change. */
struct share {
    uint64_t before, after;
};

/* The table has `total` now. The change names the table's version, so it applies to this state or
 * not at all. */
static bool must_yield(const struct jsm *m, struct share s, uint64_t total, uint64_t limit)
{
    return s.after > s.before &&
           jsm_namespace_must_yield(m, s.after, total + s.after - s.before, limit);
}

/* ---- policies ---- */

static bool leads_outside(struct cb_span ns, const struct cb_policy_value *dead_letter)
{
    return dead_letter->n != 0 && !cb_namespace_contains(ns, dead_letter->text);
}

bool jobs_scope_put_policy(struct cb_buf *out, struct cb_span ns, const struct cb_policy *p)
{
    struct cb_policy inside = *p;
    inside.pattern = cb_namespace_strip(ns, p->pattern);
    if (inside.pattern.len == 0) {
        return false;
    }
    struct cb_policy_value *dead_letter = &inside.values[CB_POLICY_DEAD_LETTER];
    dead_letter->n = leads_outside(ns, dead_letter) ? 0 : dead_letter->n;
    dead_letter->text = cb_namespace_strip(ns, dead_letter->text);
    cb_policy_encode(out, &inside);
    return true;
}

void jobs_scope_put_inherited(struct cb_buf *out, struct cb_span ns, const struct cb_policies *set)
{
    uint8_t text[CB_TUBE_NAME_MAX];
    struct cb_policy all = {.pattern = cb_span_str("*")};
    const struct cb_policy *p =
        ns.len > 0 ? cb_policies_match(set, cb_namespace_join(ns, cb_span_str("default"), text))
                   : NULL;
    while (p != NULL && cb_namespace_contains(ns, p->pattern)) {
        p = p->parent;
    }
    for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
        const struct cb_policy_value *v = cb_policy_get(p, key);
        if (v != NULL && key != CB_POLICY_DEAD_LETTER) {
            all.values[key] = *v;
        }
    }
    cb_policy_encode(out, &all);
}

/* Appends a policy of the namespace under its full names. */
static bool put_outside(struct cb_buf *out,
                        struct cb_span ns,
                        struct cb_policy p,
                        const struct cb_policies *now)
{
    uint8_t pattern[CB_TUBE_NAME_MAX], tube[CB_TUBE_NAME_MAX];
    struct cb_policy_value *dead_letter = &p.values[CB_POLICY_DEAD_LETTER];
    p.pattern = cb_namespace_join(ns, p.pattern, pattern);
    const struct cb_policy *old = p.pattern.len > 0 ? cb_policies_find(now, p.pattern) : NULL;
    if (dead_letter->n != 0) {
        dead_letter->text = cb_namespace_join(ns, dead_letter->text, tube);
    } else if (dead_letter->is_set && old != NULL &&
               leads_outside(ns, &old->values[CB_POLICY_DEAD_LETTER])) {
        *dead_letter = old->values[CB_POLICY_DEAD_LETTER];
    }
    cb_policy_encode(out, &p);
    return p.pattern.len > 0 && (dead_letter->n == 0 || dead_letter->text.len > 0);
}

/* A common prefix keeps the order of patterns, so this merges two sorted lists. */
static bool merge_policies(struct cb_buf *out,
                           struct cb_span ns,
                           const struct cb_policies *own,
                           const struct cb_policies *now)
{
    const struct cb_policy *other = now->all;
    uint32_t n_others = now->n;
    bool fits = true;
    for (uint32_t i = 0; i <= own->n && fits; i++) {
        uint8_t text[CB_TUBE_NAME_MAX];
        const struct cb_policy next = {
            .pattern =
                i < own->n ? cb_namespace_join(ns, own->all[i].pattern, text) : CB_SPAN_NULL};
        for (; n_others > 0 && (next.pattern.len == 0 || cb_policy_compare(other, &next) < 0);
             n_others--, other++) {
            if (!cb_namespace_contains(ns, other->pattern)) {
                cb_policy_encode(out, other);
            }
        }
        fits = i == own->n || put_outside(out, ns, own->all[i], now);
    }
    return fits;
}

static const char *check_policies(struct cb_span bytes)
{
    struct cb_policies set;
    enum cb_policies_error error = cb_policies_decode(&set, bytes);
    cb_policies_fini(&set);
    if (error == CB_POLICIES_LAST_WITH_ORDERED || error == CB_POLICIES_LAST_WITH_UNIQUE) {
        return "with the policies outside the namespace, a tube would have group-last together "
               "with ordered or unique; turn one of them off for that tube";
    }
    return error == CB_POLICIES_TOO_MANY || bytes.len > CB_JOB_SIZE_MAX
               ? "the cluster would have too many policies"
           : error != CB_POLICIES_OK ? "with the policies outside the namespace, dead letters "
                                       "would go in a cycle or through too many tubes"
                                     : NULL;
}

static const char *check_policy_share(const struct jsm *m, struct cb_span ns, uint32_t n)
{
    const struct cb_policies *now = jsm_read_policies(m);
    struct share share = {.after = n};
    for (uint32_t i = 0; i < now->n; i++) {
        share.before += cb_namespace_contains(ns, now->all[i].pattern);
    }
    return must_yield(m, share, now->n, CB_POLICIES_MAX) ? KEPT("policies") : NULL;
}

static bool translate_policies(struct jobs_scope_call *call,
                               const struct jsm *m,
                               struct cb_span ns,
                               struct cb_command *c)
{
    struct cb_policies own;
    call->problem = cb_policies_decode(&own, c->body) != CB_POLICIES_OK ? "the policies are invalid"
                    : !merge_policies(&call->body, ns, &own, jsm_read_policies(m))
                        ? JOBS_SCOPE_TOO_LONG
                        : check_policies(cb_buf_span(&call->body));
    call->problem = call->problem != NULL ? call->problem : check_policy_share(m, ns, own.n);
    cb_policies_fini(&own);
    c->body = cb_buf_span(&call->body);
    c->position = c->position > jsm_read_policies_version(m) ? UINT64_MAX : c->position;
    return call->problem == NULL;
}

/* ---- schedules ---- */

static const struct jsm_schedule_view *find_schedule(const struct jsm *m, struct cb_span name)
{
    uint32_t i = jsm_schedule_seek(m, name);
    const struct jsm_schedule_view *s =
        i < jsm_read_schedules(m)->n ? jsm_read_schedule(m, i) : NULL;
    return s != NULL && cb_span_eq(s->definition.name, name) ? s : NULL;
}

static bool has_schedule(const struct jsm *m, struct cb_span ns, struct cb_span stored_name)
{
    const struct jsm_schedule_view *s = find_schedule(m, stored_name);
    return s != NULL && cb_namespace_contains(ns, s->definition.tube);
}

/* A struct jobs_scope_schedule begins with its name. */
static int compare_names(const void *a, const void *b)
{
    return cb_schedule_compare_names(*(const struct cb_span *)a, *(const struct cb_span *)b);
}

struct jobs_scope_schedule *
jobs_scope_schedules(const struct jsm *m, struct cb_span ns, uint32_t *n)
{
    uint32_t total = jsm_read_schedules(m)->n;
    struct jobs_scope_schedule *all = cb_calloc(total + 1, sizeof(*all));
    *n = 0;
    for (uint32_t i = 0; i < total; i++) {
        const struct jsm_schedule_view *s = jsm_read_schedule(m, i);
        if (cb_namespace_contains(ns, s->definition.tube)) {
            struct cb_span name = cb_namespace_strip(ns, s->definition.name);
            bool is_free = name.len > 0 && !has_schedule(m, ns, name);
            all[(*n)++] = (struct jobs_scope_schedule){is_free ? name : s->definition.name, s};
        }
    }
    cb_sort(all, *n, sizeof(*all), compare_names);
    return all;
}

/* Replaces a name inside the namespace by the stored one. */
static bool find_stored_name(struct jobs_scope_call *call,
                             const struct jsm *m,
                             struct cb_span ns,
                             struct cb_span *name)
{
    if (has_schedule(m, ns, *name)) {
        return true;
    }
    *name = cb_namespace_join(ns, *name, call->names[0][0]);
    if (name->len == 0) {
        return fail(call, JOBS_SCOPE_TOO_LONG);
    }
    return find_schedule(m, *name) == NULL || has_schedule(m, ns, *name) ||
           fail(call,
                "an operator has given that name to a schedule for a tube outside the namespace");
}

/* Stored names have another order than those inside. */
static bool put_sorted(struct jobs_scope_call *call, struct cb_span list)
{
    (void)cb_schedule_put_sorted(&call->body, list);
    if (cb_buf_len(&call->body) > CB_JOB_SIZE_MAX) {
        return fail(call, "the change of schedules is too large");
    }
    return cb_schedule_list_is_valid(cb_buf_span(&call->body), true) ||
           fail(call, "two of the names mean the same schedule");
}

/* The call's body has the changes, under their stored names. */
static bool
check_schedule_share(struct jobs_scope_call *call, const struct jsm *m, struct cb_span ns)
{
    uint32_t total = jsm_read_schedules(m)->n;
    uint64_t total_bytes = 0;
    struct share count = {0}, bytes = {0};
    for (uint32_t i = 0; i < total; i++) {
        const struct jsm_schedule_view *s = jsm_read_schedule(m, i);
        total_bytes += s->bytes.len;
        if (cb_namespace_contains(ns, s->definition.tube)) {
            count.after = ++count.before;
            bytes.after = bytes.before += s->bytes.len;
        }
    }
    for (struct cb_span rest = cb_buf_span(&call->body); rest.len > 0;) {
        struct cb_schedule change;
        size_t len = cb_schedule_take(&rest, &change).len;
        const struct jsm_schedule_view *old = find_schedule(m, change.name);
        count.after = count.after + (change.tube.len > 0) - (old != NULL);
        bytes.after += (change.tube.len > 0 ? len : 0) - (old != NULL ? old->bytes.len : 0);
    }
    return !(must_yield(m, count, total, CB_SCHEDULES_MAX) ||
             must_yield(m, bytes, total_bytes, CB_SCHEDULE_BYTES_MAX)) ||
           fail(call, KEPT("schedules"));
}

static bool translate_schedules(struct jobs_scope_call *call,
                                const struct jsm *m,
                                struct cb_span ns,
                                struct cb_command *c)
{
    struct cb_buf list = CB_BUF_NULL;
    uint32_t n = 0;
    bool ok = cb_schedule_list_is_valid(c->body, true) || fail(call, "the schedules are invalid");
    for (struct cb_span rest = c->body; ok && rest.len > 0; n++) {
        struct cb_schedule s;
        (void)cb_schedule_take(&rest, &s);
        bool is_removal = s.tube.len == 0;
        s.tube = is_removal ? s.tube : cb_namespace_join(ns, s.tube, call->names[0][1]);
        ok = (n < 2 * CB_SCHEDULES_MAX || fail(call, "the change has too many schedules")) &&
             (is_removal || s.tube.len > 0 || fail(call, JOBS_SCOPE_TOO_LONG)) &&
             find_stored_name(call, m, ns, &s.name);
        cb_schedule_put(&list, &s);
    }
    ok = ok && put_sorted(call, cb_buf_span(&list)) && check_schedule_share(call, m, ns);
    cb_buf_fini(&list);
    c->body = cb_buf_span(&call->body);
    c->position = c->position > jsm_read_schedules(m)->version ? UINT64_MAX : c->position;
    return ok;
}

/* The other steps are the leader's. */
static bool translate_run(struct jobs_scope_call *call,
                          const struct jsm *m,
                          struct cb_span ns,
                          struct cb_command *c)
{
    struct cb_schedule_step step;
    call->is_forbidden = !cb_schedule_step_decode(c->body, &step) || step.kind != CB_STEP_MANUAL;
    if (call->is_forbidden) {
        return fail(call, FORBIDDEN);
    }
    if (!find_stored_name(call, m, ns, &step.name)) {
        return false;
    }
    cb_schedule_step_put(&call->body, &step);
    c->body = cb_buf_span(&call->body);
    return true;
}

/* ---- jobs and tubes ---- */

static bool enter(struct jobs_scope_call *call,
                  struct cb_span ns,
                  struct cb_span *name,
                  uint8_t out[static CB_TUBE_NAME_MAX])
{
    *name = cb_namespace_join(ns, *name, out);
    return name->len > 0 || fail(call, JOBS_SCOPE_TOO_LONG);
}

/* The operation still checks the job's kicks, without which it cannot get another origin. */
static bool
translate_tube(struct jobs_scope_call *call, const struct jsm *m, struct cb_span ns, uint32_t i)
{
    struct cb_command *c = &call->commands[i];
    struct jsm_job_view job;
    if (!enter(call, ns, &c->tube, call->names[i][0])) {
        return false;
    }
    bool means_letter = c->op == CB_OP_REDRIVE || (c->count & CB_SEEN_AS_DEAD_LETTER) != 0;
    if (!means_letter || !jsm_read_job(m, c->id, &job) || !jsm_namespace_has_letter(ns, &job) ||
        !cb_span_eq(job.origin, c->tube)) {
        return true;
    }
    c->tube = cb_span(memcpy(call->names[i][0], job.tube.ptr, job.tube.len), job.tube.len);
    if (c->op == CB_OP_JOB_DELETE) {
        c->count = JSM_STATES_ALL & ~JSM_STATE_BIT(CB_STATE_RESERVED);
    }
    return c->op == CB_OP_JOB_DELETE || c->op == CB_OP_REDRIVE ||
           fail(call, "a dead letter outside the namespace can only be redriven or deleted");
}

/* Without a target, a job would return to its origin, which may be outside. */
static bool
translate_target(struct jobs_scope_call *call, const struct jsm *m, struct cb_span ns, uint32_t i)
{
    struct cb_command *c = &call->commands[i];
    struct jsm_job_view job;
    if (c->note.len > 0) {
        return enter(call, ns, &c->note, call->names[i][1]);
    }
    c->note = jsm_read_job(m, c->id, &job) && cb_namespace_contains(ns, job.origin) ? job.origin
                                                                                    : c->tube;
    return true;
}

/* ---- a call ---- */

static bool translate(
    struct jobs_scope_call *call, const struct jsm *m, struct cb_span ns, uint32_t i, bool is_alone)
{
    struct cb_command *c = &call->commands[i];
    const char *const alone =
        "a change of policies or schedules must be the only operation of its call";
    switch ((int)c->op) {
    case CB_OP_JOB_DELETE:
    case CB_OP_JOB_BURY:
    case CB_OP_JOB_KICK:
        return translate_tube(call, m, ns, i);
    case CB_OP_TUBE_PAUSE:
    case CB_OP_GROUP_PAUSE:
        return enter(call, ns, &c->tube, call->names[i][0]);
    case CB_OP_PATTERN_PAUSE:
        return enter(call, ns, &c->pattern, call->names[i][0]);
    case CB_OP_REDRIVE:
        return translate_tube(call, m, ns, i) && translate_target(call, m, ns, i);
    case CB_OP_JOB_MOVE:
        return enter(call, ns, &c->tube, call->names[i][0]) &&
               (c->note.len == 0 || enter(call, ns, &c->note, call->names[i][1]));
    case CB_OP_POLICIES_SET:
        return is_alone ? translate_policies(call, m, ns, c) : fail(call, alone);
    case CB_OP_SCHEDULES_SET:
        return is_alone ? translate_schedules(call, m, ns, c) : fail(call, alone);
    case CB_OP_SCHEDULE_STEP:
        return is_alone ? translate_run(call, m, ns, c) : fail(call, alone);
    default:
        call->is_forbidden = true;
        return fail(call, FORBIDDEN);
    }
}

bool jobs_scope_translate(struct jobs_scope_call *out,
                          const struct jsm *m,
                          struct cb_span ns,
                          const struct cb_command *commands,
                          uint32_t n)
{
    CB_ASSERT(ns.len > 0);
    *out = (struct jobs_scope_call){.commands = cb_memdup(commands, n * sizeof(*commands)),
                                    .names = cb_malloc(n * sizeof(*out->names))};
    bool ok = true;
    for (uint32_t i = 0; ok && i < n; i++) {
        ok = translate(out, m, ns, i, n == 1);
    }
    return ok;
}

void jobs_scope_call_fini(struct jobs_scope_call *call)
{
    cb_free(call->commands);
    cb_free(call->names);
    cb_buf_fini(&call->body);
}
