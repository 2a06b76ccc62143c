/* The reads of the model: every count is counted anew. */
#include "model/model_pattern.h"
#include "model/model_work.h"

#include "common/base/cb_limits.h"

struct cb_span model_span(struct model_bytes b)
{
    return cb_span(b.ptr, b.len);
}

struct model_session *model_session(const struct model *m, uint64_t id)
{
    for (uint32_t i = 0; i < m->n_sessions; i++) {
        if (m->sessions[i]->id == id) {
            return m->sessions[i];
        }
    }
    return NULL;
}

struct model_session *model_session_named(const struct model *m, struct cb_span name)
{
    for (uint32_t i = 0; i < m->n_sessions; i++) {
        if (cb_span_eq(model_span(m->sessions[i]->name), name)) {
            return m->sessions[i];
        }
    }
    return NULL;
}

struct model_conn *model_conn(const struct model *m, uint64_t session, uint64_t number)
{
    for (uint32_t i = 0; i < m->n_conns; i++) {
        if (m->conns[i]->session->id == session && m->conns[i]->number == number) {
            return m->conns[i];
        }
    }
    return NULL;
}

struct model_job *model_job(const struct model *m, uint64_t id)
{
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        if (m->jobs[i]->id == id) {
            return m->jobs[i];
        }
    }
    return NULL;
}

struct model_tube *model_tube(const struct model *m, struct cb_span name)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        if (cb_span_eq(model_span(m->tubes[i]->name), name)) {
            return m->tubes[i];
        }
    }
    return NULL;
}

bool model_uses(const struct model_conn *c, const struct model_tube *t)
{
    return c->used == t;
}

bool model_watches(const struct model_conn *c, const struct model_tube *t)
{
    for (uint32_t i = 0; i < c->n_watched; i++) {
        if (c->watched[i] == t) {
            return true;
        }
    }
    return false;
}

static bool comes_before(const struct model_job *a, const struct model_job *b)
{
    if (a->state == CB_STATE_READY) {
        return a->pri < b->pri || (a->pri == b->pri && a->id < b->id);
    }
    if (a->state == CB_STATE_DELAYED) {
        return a->deadline < b->deadline || (a->deadline == b->deadline && a->id < b->id);
    }
    return a->order < b->order;
}

struct model_job *model_head(const struct model *m, const struct model_tube *t, enum cb_state state)
{
    struct model_job *best = NULL;
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        struct model_job *j = m->jobs[i];
        if (j->tube == t && j->state == state && (best == NULL || comes_before(j, best))) {
            best = j;
        }
    }
    return best;
}

enum jsm_outcome
model_read_reserve(const struct model *m, uint64_t session, uint64_t conn, uint64_t at_ns)
{
    struct model_tube *first = m->n_tubes > 0 ? m->tubes[0] : NULL;
    const struct model_conn fresh = {.watched = &first, .n_watched = first != NULL};
    const struct model_conn *c = model_conn(m, session, conn);
    c = c != NULL ? c : &fresh;
    if (c->waiting || model_must_queue(m, c) || model_best_job(m, c) != NULL) {
        return JSM_RESERVED;
    }
    return model_margin(m, c) <= at_ns ? JSM_DEADLINE_SOON : JSM_TIMED_OUT;
}

enum jsm_outcome model_read_reserve_in(const struct model *m,
                                       uint64_t session,
                                       uint64_t conn,
                                       const struct cb_tube_list *tubes,
                                       uint64_t at_ns)
{
    struct model_tube *watched[CB_TUBE_LIST_WATCHED_MAX];
    struct model_conn noted = {.watched = watched};
    for (uint32_t i = 0; i < tubes->n_watched; i++) {
        watched[noted.n_watched] = model_tube(m, tubes->watched[i]);
        noted.n_watched += watched[noted.n_watched] != NULL;
    }
    const struct model_conn *c = model_conn(m, session, conn);
    if (model_must_queue(m, &noted) || model_best_job(m, &noted) != NULL) {
        return JSM_RESERVED;
    }
    return c != NULL && model_margin(m, c) <= at_ns ? JSM_DEADLINE_SOON : JSM_TIMED_OUT;
}

bool model_result(const struct model_session *s, uint64_t number, struct jsm_result *out)
{
    if (number <= s->acked || number > s->last_result) {
        return false;
    }
    *out = s->results[number - s->acked - 1];
    return true;
}

uint64_t model_revision(const struct model_job *j)
{
    return j->key.ptr != NULL ? (UINT64_C(1) << 62) + j->matches : CB_REVISION_FINAL;
}

void model_view_job(const struct model *m, const struct model_job *j, struct jsm_job_view *out)
{
    bool timed = j->state == CB_STATE_DELAYED || j->state == CB_STATE_RESERVED;
    *out = (struct jsm_job_view){
        .id = j->id,
        .tube = model_span(j->tube->name),
        .state = j->state,
        .pri = j->pri,
        .delay = j->delay,
        .ttr = j->ttr,
        .age_ns = m->now - j->created,
        .left_ns = timed && j->deadline > m->now ? j->deadline - m->now : 0,
        .reserves = j->reserves,
        .timeouts = j->timeouts,
        .releases = j->releases,
        .buries = j->buries,
        .kicks = j->kicks,
        .attempts = j->attempts,
        .failure = j->failure,
        .extras.due_age_ns = j->due_age,
        .extras.group = model_span(j->group),
        .extras.place = j->place,
        .extras.is_last = j->is_last,
        .extras.matches = j->matches,
        .extras.has_error = j->has_error,
        .extras.edits = j->edits,
        .extras.has_run = j->has_run,
        .extras.moved_age_s = j->moved_age_s,
        .origin = model_span(j->origin),
        .body = model_span(j->body),
    };
}

void model_view_tube(const struct model *m, const struct model_tube *t, struct jsm_tube_view *out)
{
    *out = (struct jsm_tube_view){
        .name = model_span(t->name),
        .total_jobs = t->total_jobs,
        .cmd_delete = t->cmd_delete,
        .cmd_pause_tube = t->cmd_pause_tube,
        .pause = t->pause,
        .throttle = m->policies.n > 0 ? model_throttle(m, t) : CB_THROTTLE_NONE,
        .pause_left_ns = t->pause != 0 && t->pause_end > m->now ? t->pause_end - m->now : 0,
    };
    const struct model_pattern_pause *p = model_pattern_pause_of(m, t);
    if (p != NULL && (t->pause == 0 || p->end > t->pause_end)) {
        out->pause = p->seconds;
        out->pause_left_ns = p->end > m->now ? p->end - m->now : 0;
    }
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        const struct model_job *j = m->jobs[i];
        if (j->tube == t) {
            out->urgent += j->state == CB_STATE_READY && j->pri < 1024;
            out->ready += j->state == CB_STATE_READY;
            out->delayed += j->state == CB_STATE_DELAYED;
            out->reserved += j->state == CB_STATE_RESERVED;
            out->buried += j->state == CB_STATE_BURIED;
        }
    }
    for (uint32_t i = 0; i < m->n_conns; i++) {
        const struct model_conn *c = m->conns[i];
        out->using_ += model_uses(c, t);
        out->watching += model_watches(c, t);
        out->waiting += c->waiting && model_watches(c, t);
    }
}

void model_read_stats(const struct model *m, struct jsm_view *out)
{
    *out = (struct jsm_view){
        .job_timeouts = m->job_timeouts,
        .total_jobs = m->total_jobs,
        .tubes = m->n_tubes,
        .connections = m->n_conns,
        .total_connections = m->total_connections,
    };
    memcpy(out->counters, m->counters, sizeof out->counters);
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_tube_view t;
        model_view_tube(m, m->tubes[i], &t);
        out->urgent += t.urgent;
        out->ready += t.ready;
        out->reserved += t.reserved;
        out->delayed += t.delayed;
        out->buried += t.buried;
    }
    for (uint32_t i = 0; i < m->n_conns; i++) {
        out->producers += m->conns[i]->producer;
        out->workers += m->conns[i]->worker;
        out->waiting += m->conns[i]->waiting;
    }
}
