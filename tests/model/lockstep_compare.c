#include "model/lockstep_compare.h"

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "model/model_group.h"
#include "model/model_schedule.h"
#include "node/jsm/jsm_namespace.h"
#include "node/jsm/jsm_schedule.h"

/* What is being compared: put into words only when it differs, since that is seldom. */
struct diff {
    char *why;
    const char *what;
    uint64_t which;
    const char *part; /* NULL: the whole of it */
    uint64_t which_part;
};

static void
about_part(struct diff *d, const char *what, uint64_t which, const char *part, uint64_t which_part)
{
    d->what = what;
    d->which = which;
    d->part = part;
    d->which_part = which_part;
}

static void about(struct diff *d, const char *what, uint64_t which)
{
    about_part(d, what, which, NULL, 0);
}

static void explain(struct diff *d, const char *fmt, ...) CB_PRINTF(2, 3);

static void explain(struct diff *d, const char *fmt, ...)
{
    char what[LOCKSTEP_WHY_MAX / 4], how[LOCKSTEP_WHY_MAX / 2];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(how, sizeof how, fmt, ap);
    va_end(ap);
    if (d->part == NULL) {
        (void)snprintf(what, sizeof what, "%s %" PRIu64, d->what, d->which);
    } else {
        (void)snprintf(what, sizeof what, "%s %" PRIu64 ", %s %" PRIu64, d->what, d->which, d->part,
                       d->which_part);
    }
    (void)snprintf(d->why, LOCKSTEP_WHY_MAX, "%s: %s", what, how);
}

static bool same(struct diff *d, const char *field, uint64_t model, uint64_t machine)
{
    if (model != machine) {
        explain(d, "%s: model %" PRIu64 ", machine %" PRIu64, field, model, machine);
    }
    return model == machine;
}

static bool
same_span(struct diff *d, const char *field, struct cb_span model, struct cb_span machine)
{
    bool equal = cb_span_eq(model, machine);
    if (!equal) {
        explain(d, "%s: model '%.*s', machine '%.*s'", field, (int)(model.len % 100),
                (const char *)model.ptr, (int)(machine.len % 100), (const char *)machine.ptr);
    }
    return equal;
}

/* What is not in memory has its length. */
static bool same_body(struct diff *d, struct cb_span model, struct cb_span machine, bool is_away)
{
    if (is_away) {
        return same(d, "bytes of an absent body", 0, machine.ptr != NULL) &&
               same(d, "its length", model.len, machine.len);
    }
    return same_span(d, "body", model, machine);
}

#define SAME(field) same(d, #field, (uint64_t)a->field, (uint64_t)b->field)
#define SAME_SPAN(field) same_span(d, #field, a->field, b->field)

static bool same_jobs(struct diff *d, const struct jsm_job_view *a, const struct jsm_job_view *b)
{
    return SAME(id) && SAME_SPAN(tube) && SAME(state) && SAME(pri) && SAME(delay) && SAME(ttr) &&
           SAME(age_ns) && SAME(left_ns) && SAME(reserves) && SAME(timeouts) && SAME(releases) &&
           SAME(buries) && SAME(kicks) && SAME(attempts) && SAME(failure) && SAME_SPAN(origin) &&
           SAME_SPAN(extras.group) && SAME(extras.is_last) && SAME(extras.matches) &&
           SAME(extras.has_error) && SAME(extras.edits) && SAME(extras.has_run) &&
           SAME(extras.moved_age_s) &&
           same(d, "has a place", a->extras.place != 0, b->extras.place != 0) &&
           same(d, "first due", cb_extras_due_age_ns(&a->extras, a->delay),
                cb_extras_due_age_ns(&b->extras, b->delay)) &&
           same_body(d, a->body, b->body, b->is_away);
}

static bool same_tubes(struct diff *d, const struct jsm_tube_view *a, const struct jsm_tube_view *b)
{
    return SAME_SPAN(name) && SAME(urgent) && SAME(ready) && SAME(reserved) && SAME(delayed) &&
           SAME(buried) && SAME(total_jobs) && SAME(cmd_delete) && SAME(cmd_pause_tube) &&
           SAME(using_) && SAME(watching) && SAME(waiting) && SAME(pause) && SAME(pause_left_ns) &&
           SAME(throttle);
}

static bool same_results(struct diff *d, const struct jsm_result *a, const struct jsm_result *b)
{
    return SAME(number) && SAME(request) && SAME(conn) && SAME(outcome) && SAME(id) &&
           SAME(count) && same_body(d, a->body, b->body, b->is_away);
}

static bool same_stats(struct diff *d, const struct model *m, const struct jsm *j)
{
    struct jsm_view va, vb;
    const struct jsm_view *a = &va, *b = &vb;
    model_read_stats(m, &va);
    jsm_read_stats(j, &vb);
    for (uint32_t i = 0; i < JSM_COUNTER_COUNT; i++) {
        about(d, "stats, counter", i);
        if (!SAME(counters[i])) {
            return false;
        }
    }
    about(d, "stats", 0);
    return SAME(urgent) && SAME(ready) && SAME(reserved) && SAME(delayed) && SAME(buried) &&
           SAME(job_timeouts) && SAME(total_jobs) && SAME(tubes) && SAME(connections) &&
           SAME(producers) && SAME(workers) && SAME(waiting) && SAME(total_connections);
}

static bool same_namespace(struct diff *d,
                           const struct model *m,
                           const struct jsm *j,
                           const struct model_tube *first)
{
    const struct cb_span name = cb_span(first->name.ptr, first->name.len - strlen("/default"));
    const struct jsm_namespace *ns = jsm_namespace_find(j, name);
    struct jsm_view va = {.total_jobs = first->namespace_jobs,
                          .job_timeouts = first->namespace_timeouts},
                    vb;
    const struct jsm_view *a = &va, *b = &vb;
    uint64_t listed = 0;
    jsm_namespace_stats(ns, &vb);
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_tube_view t;
        if (!model_is_in_namespace(m->tubes[i], name)) {
            continue;
        }
        model_view_tube(m, m->tubes[i], &t);
        va.tubes++;
        va.urgent += t.urgent;
        va.ready += t.ready;
        va.reserved += t.reserved;
        va.delayed += t.delayed;
        va.buried += t.buried;
        for (uint32_t k = 0; k < jsm_namespace_tube_count(ns); k++) {
            listed += cb_span_eq(jsm_namespace_tube_name(ns, k), t.name);
        }
    }
    return SAME(tubes) && same(d, "listed", va.tubes, listed) && SAME(urgent) && SAME(ready) &&
           SAME(reserved) && SAME(delayed) && SAME(buried) && SAME(total_jobs) &&
           SAME(job_timeouts);
}

static bool same_usage(struct diff *d, const struct model *m, const struct jsm *j)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        n += m->tubes[i]->is_namespace;
    }
    about(d, "namespaces", n);
    bool is_same = same(d, "rows", n + (n > 0), jsm_namespace_usage_count(j));
    for (uint32_t i = 0; is_same && i < jsm_namespace_usage_count(j); i++) {
        char first[CB_TUBE_NAME_MAX + 1] = "";
        const struct jsm_namespace_usage vb = jsm_namespace_usage_at(j, i), *b = &vb;
        if (i > 0) {
            (void)snprintf(first, sizeof first, "%.*s/default", (int)b->name.len,
                           (const char *)b->name.ptr);
        }
        const struct jsm_namespace_usage va = model_usage(m, model_tube(m, cb_span_str(first))),
                                         *a = &va;
        about(d, "usage of namespace", i);
        is_same = SAME_SPAN(name) && SAME(jobs) && SAME(bytes) && SAME(max_jobs) &&
                  SAME(max_bytes) && SAME(tubes) && SAME(watches) && SAME(connections) &&
                  SAME(remembered_puts);
    }
    return is_same;
}

static bool
same_group(struct diff *d, const struct jsm_group_view *a, const struct jsm_group_view *b)
{
    return SAME_SPAN(name) && SAME(jobs) && SAME(ready) && SAME(reserved) && SAME(is_throttled) &&
           SAME(last) && SAME(held_last) && SAME(gate) && SAME(blocker) && SAME(blocker_state) &&
           SAME(blocked_ns);
}

/* While new rules are being applied, members may show different views. */
static bool same_groups(struct diff *d, const struct model *m, const struct jsm *j, uint32_t place)
{
    const struct model_tube *t = m->tubes[place];
    if (t->groups.pause_steps > 0) {
        return true;
    }
    struct jsm_groups_view sum = {0}, total = jsm_read_groups(j, place);
    const struct jsm_groups_view *a = &sum, *b = &total;
    struct jsm_group_view top[JSM_TOP_GROUPS_MAX];
    uint32_t n_top = jsm_read_top_groups(j, place, JSM_GROUPS_LARGEST, top, JSM_TOP_GROUPS_MAX);
    uint32_t n_in_order = 0;
    for (uint32_t i = 0; t->groups.n_jobs > 0 && i < m->n_jobs; i++) {
        if (m->jobs[i]->tube != t || !model_represents_group(m, m->jobs[i])) {
            continue;
        }
        struct jsm_group_view v = model_view_group(m, m->jobs[i]), read;
        if (!same(d, "group found", true, jsm_read_group(j, place, v.name, &read)) ||
            !same_group(d, &v, &read)) {
            return false;
        }
        sum.groups++;
        sum.jobs += v.jobs;
        sum.throttled += v.is_throttled;
        sum.closed += v.gate != CB_GATE_OPEN && v.ready > v.held_last;
        sum.held_last += v.held_last;
        sum.blocked += v.blocker != 0;
        sum.blocked_ns = cb_max(sum.blocked_ns, v.blocked_ns);
        for (uint32_t k = 0; k < n_top; k++) {
            n_in_order += cb_span_eq(top[k].name, v.name) && (k == 0 || top[k - 1].jobs >= v.jobs);
        }
    }
    return SAME(groups) && SAME(jobs) && SAME(throttled) && SAME(closed) && SAME(blocked) &&
           SAME(held_last) && SAME(blocked_ns) &&
           same(d, "largest groups", cb_min(sum.groups, JSM_TOP_GROUPS_MAX), n_in_order);
}

static bool same_list(struct diff *d, const struct model *m, const struct jsm *j)
{
    about(d, "list of tubes", 0);
    if (!same(d, "count", m->n_tubes, jsm_read_tube_count(j))) {
        return false;
    }
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_tube_view a, b;
        struct cb_span name = model_span(m->tubes[i]->name);
        about(d, "tube at place", i);
        if (!same_span(d, "name", name, jsm_read_tube_name(j, i))) {
            return false;
        }
        model_view_tube(m, m->tubes[i], &a);
        if (!same(d, "found", true, jsm_read_tube(j, name, &b)) || !same_tubes(d, &a, &b) ||
            !same_groups(d, m, j, i) ||
            (m->tubes[i]->is_namespace && !same_namespace(d, m, j, m->tubes[i]))) {
            return false;
        }
    }
    struct jsm_tube_view b;
    about(d, "unknown tube", 0);
    return same(d, "found", false, jsm_read_tube(j, cb_span_str("nowhere"), &b));
}

static bool same_all_jobs(struct diff *d, const struct model *m, const struct jsm *j)
{
    struct jsm_job_view a, b;
    uint64_t next = 0;
    for (uint32_t i = 0; i <= m->n_jobs; i++) {
        uint64_t id = i < m->n_jobs ? m->jobs[i]->id : m->last_id + 1;
        about(d, "no job", id - 1);
        if (id - 1 > next && !same(d, "found", false, jsm_read_job(j, id - 1, &b))) {
            return false;
        }
        next = id;
        about(d, "job", id);
        if (!same(d, "found", i < m->n_jobs, jsm_read_job(j, id, &b))) {
            return false;
        }
        if (i < m->n_jobs) {
            model_view_job(m, m->jobs[i], &a);
            if (!same_jobs(d, &a, &b)) {
                return false;
            }
        }
    }
    return true;
}

/* If no job may run, peek-ready can return any ready job of the tube. */
static const struct model_job *
expected_peek(const struct model *m, const struct model_job *ready, uint64_t peeked)
{
    const struct model_job *j = model_next_job(m, ready->tube);
    j = j != NULL ? j : model_job(m, peeked);
    return j != NULL && j->tube == ready->tube && j->state == CB_STATE_READY ? j : ready;
}

static bool
same_heads(struct diff *d, const struct model *m, const struct jsm *j, const struct model_conn *c)
{
    static const enum cb_state states[] = {CB_STATE_READY, CB_STATE_DELAYED, CB_STATE_BURIED};
    for (int i = 0; i < 3; i++) {
        struct jsm_job_view a, b;
        const struct model_job *head = model_head(m, c->used, states[i]);
        about_part(d, "conn", c->number, "head of state", states[i]);
        if (!same(d, "found", head != NULL,
                  jsm_read_head(j, c->session->id, c->number, states[i], &b))) {
            return false;
        }
        if (head != NULL && states[i] == CB_STATE_READY && c->used->groups.n_jobs > 0) {
            head = expected_peek(m, head, b.id);
        }
        if (head != NULL) {
            model_view_job(m, head, &a);
            if (!same_jobs(d, &a, &b)) {
                return false;
            }
        }
    }
    return true;
}

static bool same_reserve(
    struct diff *d, const struct model *m, const struct jsm *j, uint64_t session, uint64_t conn)
{
    for (uint64_t at = m->now; at <= m->now + CB_NS_PER_S; at += CB_NS_PER_S) {
        if (!same(d, "answer to a reserve", model_read_reserve(m, session, conn, at),
                  jsm_read_reserve(j, session, conn, at))) {
            return false;
        }
    }
    return true;
}

static bool
same_conn(struct diff *d, const struct model *m, const struct jsm *j, const struct model_conn *c)
{
    uint64_t session = c->session->id;
    struct cb_span used;
    about_part(d, "session", session, "conn", c->number);
    if (!same(d, "found", true, jsm_read_used(j, session, c->number, &used)) ||
        !same_span(d, "used", model_span(c->used->name), used) ||
        !same(d, "watched", c->n_watched, jsm_read_watched_count(j, session, c->number))) {
        return false;
    }
    for (uint32_t i = 0; i < c->n_watched; i++) {
        if (!same_span(d, "watched name", model_span(c->watched[i]->name),
                       jsm_read_watched_name(j, session, c->number, i))) {
            return false;
        }
    }
    return same_reserve(d, m, j, session, c->number) && same_heads(d, m, j, c);
}

static bool same_conns(struct diff *d, const struct model *m, const struct jsm *j)
{
    for (uint32_t i = 0; i < m->n_conns; i++) {
        if (!m->conns[i]->session->ended && !same_conn(d, m, j, m->conns[i])) {
            return false;
        }
    }
    if (m->n_sessions == 0) {
        return true;
    }
    uint64_t session = m->sessions[0]->id;
    uint64_t unknown = 1000000;
    struct cb_span used;
    about(d, "unknown conn", unknown);
    return same(d, "found", true, jsm_read_used(j, session, unknown, &used)) &&
           same_span(d, "used", cb_span_str("default"), used) &&
           same(d, "watched", 1, jsm_read_watched_count(j, session, unknown)) &&
           same_span(d, "watched name", used, jsm_read_watched_name(j, session, unknown, 0)) &&
           same_reserve(d, m, j, session, unknown);
}

/* Results do not change once made: unless asked for all, those at the ends are looked at. */
static bool same_kept(struct diff *d,
                      const struct model_session *s,
                      const struct jsm_session *js,
                      enum lockstep_results depth)
{
    if (depth == LOCKSTEP_RESULTS_NONE) {
        return true;
    }
    for (uint64_t n = s->acked; n <= s->last_result + 1; n++) {
        if (depth == LOCKSTEP_RESULTS_ENDS && n > s->acked + 2 && n + 300 < s->last_result) {
            n = s->last_result - 300;
        }
        struct jsm_result a, b;
        bool kept = model_result(s, n, &a);
        about_part(d, "session", s->id, "result", n);
        if (!same(d, "kept", kept, jsm_session_result(js, n, &b)) ||
            (kept && !same_results(d, &a, &b))) {
            return false;
        }
    }
    return true;
}

static bool same_session(struct diff *d,
                         const struct model_session *s,
                         const struct jsm *j,
                         const struct jsm_session *js,
                         enum lockstep_results depth)
{
    struct jsm_incarnation inc = jsm_session_incarnation(js);
    about(d, "session", s->id);
    return same(d, "id", s->id, jsm_session_id(js)) &&
           same(d, "get", true, jsm_session_get(j, s->id) == js) &&
           same(d, "find", true, jsm_session_find(j, model_span(s->name)) == js) &&
           same_span(d, "name", model_span(s->name), jsm_session_name(js)) &&
           same_span(d, "address", model_span(s->address), jsm_session_address(js)) &&
           same(d, "started", s->incarnation.started_ns, inc.started_ns) &&
           same(d, "random", s->incarnation.random, inc.random) &&
           same(d, "last request", s->last_request, jsm_session_last_request(js)) &&
           same(d, "last result", s->last_result, jsm_session_last_result(js)) &&
           same(d, "acked", s->acked, jsm_session_acked_result(js)) &&
           same(d, "suspended", s->suspended, jsm_session_is_suspended(js)) &&
           same(d, "detached", s->detached, jsm_session_is_detached(js)) &&
           same_kept(d, s, js, depth);
}

bool lockstep_same_sessions(const struct model *m,
                            const struct jsm *j,
                            enum lockstep_results depth,
                            char why[LOCKSTEP_WHY_MAX])
{
    struct diff diff = {.why = why}, *d = &diff;
    const struct jsm_session *js = NULL;
    for (uint32_t i = 0; i < m->n_sessions; i++) {
        js = jsm_session_next(j, js);
        about(d, "session at place", i);
        if (!same(d, "exists", true, js != NULL) ||
            !same_session(d, m->sessions[i], j, js, depth)) {
            return false;
        }
    }
    about(d, "sessions", m->n_sessions);
    return same(d, "end", true, jsm_session_next(j, js) == NULL) &&
           same(d, "unknown id", true, jsm_session_get(j, UINT64_MAX) == NULL) &&
           same(d, "unknown name", true, jsm_session_find(j, cb_span_str("none")) == NULL);
}

bool lockstep_same_result(uint64_t session,
                          const struct jsm_result *model,
                          const struct jsm_result *machine,
                          char why[LOCKSTEP_WHY_MAX])
{
    struct diff d = {.why = why};
    about_part(&d, "session", session, "result", model->number);
    return same_results(&d, model, machine);
}

static bool same_progress(struct diff *d, const struct cb_progress *a, const struct cb_progress *b)
{
    return SAME(position) && SAME(last_id) && SAME(ids_from) && SAME(ids_below) && SAME_SPAN(note);
}

static bool same_replies(struct diff *d, const struct model *m, const struct jsm *j)
{
    uint32_t n;
    const struct cb_reply *replies = jsm_replies(j, &n);
    bool is_same = same(d, "replies", m->n_replies, n);
    for (uint32_t i = 0; is_same && i < n; i++) {
        const struct cb_reply *a = &m->replies[i], *b = &replies[i];
        about(d, "reply", i);
        is_same =
            SAME(code) && SAME(id) && SAME(count) && same_progress(d, &a->progress, &b->progress);
    }
    return is_same;
}

static bool same_operator_state(struct diff *d, const struct model *m, const struct jsm *j)
{
    uint64_t member;
    about(d, "lease and ids", 0);
    bool is_same = same(d, "next id", m->last_id + 1, jsm_read_next_id(j)) &&
                   same(d, "lease end", m->lease_end, jsm_read_lease(j, 0, &member)) &&
                   same(d, "lease member", m->lease_member, member);
    for (uint32_t i = 0; is_same && i < m->n_sources; i++) {
        const struct cb_progress *p = jsm_read_source(j, m->sources[i]->token);
        about(d, "source", m->sources[i]->token);
        is_same =
            same(d, "found", true, p != NULL) && same_progress(d, &m->sources[i]->progress, p);
    }
    return is_same;
}

/* The index may lag behind a bulk change, but it must never name a job too early. */
static bool same_overdue(struct diff *d, const struct model *m, const struct jsm *j)
{
    uint64_t ids[16];
    bool has_overdue = false;
    for (uint32_t i = 0; !has_overdue && m->policies.n > 0 && i < m->n_jobs; i++) {
        has_overdue |= model_is_overdue(m, m->jobs[i]);
    }
    for (uint32_t n = jsm_read_overdue(j, m->now, ids, 16); n-- > 0;) {
        about(d, "job in the expiry index", ids[n]);
        const struct model_job *job = model_job(m, ids[n]);
        /* A job that has become exempt, or whose group or bulk kick has restarted its time, leaves
 * the index when the leader names it. */
        bool may_be_exempt = job != NULL && m->level >= JSM_LEVEL_RECEIPTS &&
                             (job->origin.len > 0 || model_is_held_back(m, job) ||
                              job->group_resumed != 0 || (job->kicks > 0 && jsm_is_settling(j)));
        if (!same(d, "overdue", may_be_exempt || (job != NULL && model_is_overdue(m, job)), true)) {
            return false;
        }
    }
    about(d, "expiry index", 0);
    return !has_overdue || jsm_is_settling(j) ||
           same(d, "due", true, jsm_next_chore_ns(j) <= m->now);
}

static bool same_policies(struct diff *d, const struct model *m, const struct jsm *j)
{
    about(d, "policies", 0);
    bool is_same = same(d, "version", m->policies_version, jsm_read_policies_version(j)) &&
                   same_span(d, "set", cb_buf_span(&m->policies.bytes),
                             cb_buf_span(&jsm_read_policies(j)->bytes));
    for (uint32_t i = 0; is_same && i < m->policies.n; i++) {
        about(d, "policy", i);
        for (unsigned a = 0; is_same && a < CB_ACTION_END; a++) {
            is_same = same(d, cb_policy_action_names[a], m->policy_counts[i][a],
                           jsm_read_policy_counts(j, i)[a]);
        }
    }
    return is_same && same_overdue(d, m, j);
}

static bool same_schedules(struct diff *d, const struct model *m, const struct jsm *j)
{
    about(d, "schedules", 0);
    bool is_same = same(d, "version", m->schedules_version, jsm_read_schedules(j)->version) &&
                   same(d, "number", m->n_schedules, jsm_read_schedules(j)->n);
    for (uint32_t i = 0; is_same && i < m->n_schedules; i++) {
        const struct model_schedule *a = &m->schedules[i];
        const struct jsm_schedule_view *b =
            jsm_read_schedule(j, jsm_schedule_seek(j, a->definition.name));
        struct cb_buf progress[2] = {0};
        cb_schedule_progress_put(&progress[0], &a->progress);
        cb_schedule_progress_put(&progress[1], &b->progress);
        is_same = same_span(d, "definition", model_span(a->bytes), b->bytes) &&
                  same_span(d, "progress", cb_buf_span(&progress[0]), cb_buf_span(&progress[1]));
        cb_buf_fini(&progress[0]);
        cb_buf_fini(&progress[1]);
    }
    return is_same;
}

bool lockstep_same_step(const struct model *m,
                        const struct jsm *j,
                        uint64_t index,
                        char why[LOCKSTEP_WHY_MAX])
{
    struct diff diff = {.why = why}, *d = &diff;
    uint32_t n;
    const uint64_t *touched = jsm_touched_sessions(j, &n);
    about(d, "step to index", index);
    struct jsm_capacity limits = jsm_capacity_now(j);
    if (!same(d, "index", index, jsm_index(j)) || !same(d, "stamp", m->now, jsm_stamp_ns(j)) ||
        !same(d, "limit of jobs", m->limits.jobs, limits.jobs) ||
        !same(d, "limit of bytes", m->limits.bytes, limits.bytes) ||
        !same(d, "short of space", m->short_of_space, jsm_is_short_of_space(j)) ||
        !same(d, "remembered puts", m->n_resends, jsm_read_resend_count(j)) ||
        !same(d, "the clock's entry", m->clock_index, jsm_clock_index(j)) ||
        !same(d, "level", m->level > 1 ? m->level : 1, jsm_level(j)) ||
        !same(d, "settling", m->n_releases + m->n_settling + m->n_unsettled > 0,
              jsm_is_settling(j)) ||
        !same(d, "next due", jsm_is_settling(j) ? m->now : model_next_due_ns(m),
              jsm_next_due_ns(j)) ||
        !same(d, "dropped", m->dropped, jsm_dropped_requests(j)) ||
        !same(d, "touched", m->n_touched, n)) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        if (!same(d, "touched session", m->touched[i], touched[i])) {
            return false;
        }
    }
    return same_replies(d, m, j);
}

bool lockstep_same_state(const struct model *m,
                         const struct jsm *j,
                         enum lockstep_results depth,
                         char why[LOCKSTEP_WHY_MAX])
{
    struct diff diff = {.why = why}, *d = &diff;
    return lockstep_same_sessions(m, j, depth, why) && same_list(d, m, j) &&
           same_all_jobs(d, m, j) &&
           same(d, "bytes of bodies", model_body_bytes(m), jsm_body_bytes(j)) &&
           same_conns(d, m, j) && same_stats(d, m, j) && same_operator_state(d, m, j) &&
           same_policies(d, m, j) && same_schedules(d, m, j) && same_usage(d, m, j);
}
