/* What each request does. */
#include "model/model_work.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"
#include "model/model_gate.h"
#include "model/model_group.h"

static void use(struct model *m, struct model_conn *c, struct cb_span name)
{
    struct model_tube *old = c->used;
    c->used = model_tube_make(m, name);
    model_tube_maybe_die(m, old);
}

/* False: NOT_IGNORED. */
static bool ignore(struct model *m, struct model_conn *c, struct cb_span name)
{
    for (uint32_t i = 0; i < c->n_watched; i++) {
        if (cb_span_eq(model_span(c->watched[i]->name), name)) {
            if (c->n_watched == 1) {
                return false;
            }
            model_unwatch(m, c, i);
            return true;
        }
    }
    return true;
}

static void reserve(struct model *m, struct model_conn *c, uint64_t request, uint64_t wait_end)
{
    struct model_job *best = model_best_job(m, c);
    bool meets_overdue = !model_must_queue(m, c) && best != NULL && model_is_overdue(m, best);
    bool queues = meets_overdue || model_must_queue(m, c);
    wait_end = c->half_closed ? m->now : wait_end;
    c->worker = true;
    uint64_t ttr_end = model_n_held(m, c) > 0 ? model_margin(m, c) + CB_NS_PER_S : JSM_NEVER;
    bool is_extended = m->level >= JSM_LEVEL_KEPT_MOVES && !queues && wait_end > m->now &&
                       ttr_end <= m->now && m->now < ttr_end + m->extension_ns;
    if (best != NULL && !queues) {
        model_reserve_job(m, c, best, request);
    } else if (model_margin(m, c) <= m->now && !queues && !is_extended) {
        model_answer_plain(m, c, request, JSM_DEADLINE_SOON);
    } else if (wait_end <= m->now && !queues) {
        model_answer_plain(m, c, request, JSM_TIMED_OUT);
    } else {
        c->waiting = true;
        c->arrival = ++m->last_order;
        c->wait_request = request;
        c->wait_end =
            is_extended ? cb_min(ttr_end + m->extension_ns, m->now + CB_NS_PER_S) : wait_end;
        c->ends_soon = is_extended;
        m->n_waiting++;
        for (uint32_t i = 0; queues && i < c->n_watched; i++) {
            model_note(c->watched[i], m);
        }
        if (meets_overdue) {
            model_match(m);
        }
    }
}

/* More than there are steps for: all of them at once, in no order. */
static void kick_many(struct model *m, struct model_tube *t, enum cb_state from, uint64_t n)
{
    model_limit_bulk_kicks(m, t);
    uint64_t bulk = ++m->last_order;
    for (uint64_t i = 0; i < n; i++) {
        struct model_job *j = model_head(m, t, from);
        model_count_kick(m, j);
        model_make_ready_in_bulk(m, j, bulk);
    }
    model_note(t, m);
    model_match(m);
}

static uint32_t kick(struct model *m, struct model_conn *c, const struct cb_command *q)
{
    uint32_t bound = q->count;
    struct jsm_tube_view v;
    model_view_tube(m, c->used, &v);
    enum cb_state from = v.buried > 0 ? CB_STATE_BURIED : CB_STATE_DELAYED;
    from = q->op == CB_OP_KICK_IF ? (enum cb_state)q->state : from;
    uint64_t there = from == CB_STATE_BURIED ? v.buried : from == CB_STATE_DELAYED ? v.delayed : 0;
    uint64_t n = bound < there ? bound : there;
    uint64_t steps = model_has_waiter(m, c->used) ? n * MODEL_MATCH_STEPS : n;
    if (steps > m->steps) {
        kick_many(m, c->used, from, n);
        return (uint32_t)n;
    }
    m->steps -= (uint32_t)steps;
    for (uint64_t i = 0; i < n; i++) {
        model_kick_job(m, model_head(m, c->used, from));
    }
    return (uint32_t)n;
}

void model_pause(struct model *m, const struct cb_command *q)
{
    bool is_kept = q->op != CB_OP_PAUSE_TUBE;
    struct model_tube *t =
        is_kept && q->delay > 0 ? model_tube_make(m, q->tube) : model_tube(m, q->tube);
    if (t != NULL) {
        t->is_pause_kept = q->delay > 0 && (is_kept || t->is_pause_kept);
        t->cmd_pause_tube++;
        t->pause = q->delay;
        t->pause_end = m->now + q->delay * CB_NS_PER_S;
        if (t->pause == 0) {
            model_note(t, m);
            model_match(m);
            model_tube_maybe_die(m, t);
        }
    }
}

static void
pause_tube(struct model *m, struct model_conn *c, uint64_t request, const struct cb_command *q)
{
    bool is_kept = q->op == CB_OP_PAUSE_KEPT;
    if (is_kept && m->level < JSM_LEVEL_ORDER) {
        model_answer_plain(m, c, request, JSM_NOT_FOUND);
        return;
    }
    m->counters[JSM_CMD_PAUSE_TUBE] += is_kept;
    if (is_kept && q->delay > 0 && model_refuses_kept_pause(m, q->tube)) {
        model_answer_plain(m, c, request, JSM_OUT_OF_MEMORY);
        return;
    }
    model_answer_plain(m, c, request,
                       is_kept || model_tube(m, q->tube) != NULL ? JSM_PAUSED : JSM_NOT_FOUND);
    model_pause(m, q);
}

static void
release(struct model *m, struct model_conn *c, uint64_t request, const struct cb_command *q)
{
    struct model_job *j = model_job(m, q->id);
    bool mine = j != NULL && j->state == CB_STATE_RESERVED && j->holder == c;
    model_answer_plain(m, c, request, mine ? JSM_RELEASED : JSM_NOT_FOUND);
    if (mine && model_is_edit(j, q)) {
        model_edit(m, j, q);
    } else if (mine) {
        if (m->level < JSM_LEVEL_OPERATOR) {
            j->due_age = q->delay * CB_NS_PER_S; /* nothing else could be stored */
        } else if (q->delay != j->delay && j->due_age == 0) {
            j->due_age = 1; /* 0 cannot be stored */
        }
        j->pri = q->pri;
        j->delay = q->delay;
        j->releases++;
        model_end_run(m, j);
        model_gate_back_off(m, j);
        model_give_back(m, j, CB_FAILURE_RELEASE, q->delay);
    }
}

/* The commands on a job that any connection may give, or its holder alone. */
static enum jsm_outcome
job_command(struct model *m, struct model_conn *c, uint64_t request, const struct cb_command *q)
{
    struct model_job *j = model_job(m, q->id);
    bool reserved = j != NULL && j->state == CB_STATE_RESERVED;
    bool mine = reserved && j->holder == c;
    bool in_state = j != NULL && j->state == q->state;
    if (q->op != CB_OP_BURY && q->op != CB_OP_TOUCH) {
        model_settle(m, j);
    }
    if (q->op == CB_OP_BURY_IF && in_state) {
        if (j->state != CB_STATE_BURIED) {
            model_bury_job(m, j);
        }
        return JSM_BURIED;
    }
    bool here = j != NULL && j->tube == c->used;
    if ((q->op == CB_OP_DELETE && j != NULL &&
         (mine || !reserved || model_worker_may_have_moved(m, j))) ||
        (q->op == CB_OP_DELETE_HERE && here && (mine || !reserved)) ||
        (q->op == CB_OP_DELETE_IF && in_state) ||
        (q->op == CB_OP_DELETE_HERE_IF && here && in_state)) {
        if (q->op == CB_OP_DELETE_HERE || q->op == CB_OP_DELETE_HERE_IF) {
            model_forget_job(m, j->id, false);
        }
        if (reserved && !mine) {
            model_note_taken(m, j);
        }
        model_release_late(m, c);
        j->tube->cmd_delete++;
        model_delete_job(m, j);
        return JSM_DELETED;
    }
    if (q->op == CB_OP_RESERVE_JOB && j != NULL && !reserved) {
        c->worker = true;
        m->is_by_id = true;
        model_reserve_job(m, c, j, request);
        m->is_by_id = false;
        return JSM_RESERVED;
    }
    if (q->op == CB_OP_KICK_JOB && j != NULL &&
        (j->state == CB_STATE_BURIED || j->state == CB_STATE_DELAYED)) {
        model_kick_job(m, j);
        return JSM_KICKED_JOB;
    }
    if (q->op == CB_OP_BURY && mine) {
        j->pri = q->pri;
        model_end_run(m, j);
        model_bury_job(m, j);
        return JSM_BURIED;
    }
    if (q->op == CB_OP_TOUCH && mine) {
        j->deadline = m->now + j->ttr * CB_NS_PER_S;
        j->granted = 0;
        return JSM_TOUCHED;
    }
    return JSM_NOT_FOUND;
}

static const struct {
    enum cb_op op;
    enum jsm_counter counter;
} counted[] = {
    {CB_OP_PUT, JSM_CMD_PUT},
    {CB_OP_PUT_TRACKED, JSM_CMD_PUT},
    {CB_OP_PUT_LATE, JSM_CMD_PUT},
    {CB_OP_PUT_REJECTED, JSM_CMD_PUT},
    {CB_OP_USE, JSM_CMD_USE},
    {CB_OP_WATCH, JSM_CMD_WATCH},
    {CB_OP_IGNORE, JSM_CMD_IGNORE},
    {CB_OP_RESERVE, JSM_CMD_RESERVE},
    {CB_OP_DELETE, JSM_CMD_DELETE},
    {CB_OP_RESERVE_WITH_TIMEOUT, JSM_CMD_RESERVE_WITH_TIMEOUT},
    {CB_OP_RELEASE, JSM_CMD_RELEASE},
    {CB_OP_BURY, JSM_CMD_BURY},
    {CB_OP_TOUCH, JSM_CMD_TOUCH},
    {CB_OP_KICK, JSM_CMD_KICK},
    {CB_OP_PAUSE_TUBE, JSM_CMD_PAUSE_TUBE},
    {CB_OP_DELETE_IF, JSM_CMD_DELETE},
    {CB_OP_DELETE_HERE, JSM_CMD_DELETE},
    {CB_OP_DELETE_HERE_IF, JSM_CMD_DELETE},
    {CB_OP_KICK_IF, JSM_CMD_KICK},
    {CB_OP_BURY_IF, JSM_CMD_BURY},
};

static void
command(struct model *m, struct model_conn *c, uint64_t request, const struct cb_command *q)
{
    struct jsm_result r = {.request = request};
    for (size_t i = 0; i < sizeof counted / sizeof *counted; i++) {
        m->counters[counted[i].counter] += counted[i].op == q->op;
    }
    switch ((int)q->op) {
    case CB_OP_PUT_REJECTED:
        c->producer = true;
        return;
    case CB_OP_PUT:
    case CB_OP_PUT_TRACKED:
    case CB_OP_PUT_LATE:
        c->producer = true;
        model_received(m, c, q->position);
        model_put(m, c, c->used, request, q);
        return;
    case CB_OP_NAMESPACE_OPEN:
        model_namespace_open(m, q->tube);
        return;
    case CB_OP_RELEASE:
        release(m, c, request, q);
        return;
    case CB_OP_MOVE:
        model_move(m, c, request, q);
        return;
    case CB_OP_PAUSE_TUBE:
    case CB_OP_PAUSE_KEPT:
        pause_tube(m, c, request, q);
        return;
    case CB_OP_RESERVE:
        reserve(m, c, request, JSM_NEVER);
        return;
    case CB_OP_RESERVE_WITH_TIMEOUT:
        reserve(m, c, request, m->now + q->count * CB_NS_PER_S);
        return;
    case CB_OP_USE:
        use(m, c, q->tube);
        r.outcome = JSM_USING;
        break;
    case CB_OP_WATCH: {
        if (!model_may_watch(m, c, q->tube)) {
            m->is_watching = true;
            model_answer_plain(m, c, request, JSM_OUT_OF_MEMORY);
            m->is_watching = false;
            return;
        }
        struct model_tube *t = model_tube_make(m, q->tube);
        if (!model_watches(c, t)) {
            PUSH(c->watched, c->n_watched, t);
        }
        r.outcome = JSM_WATCHING;
        r.count = c->n_watched;
        break;
    }
    case CB_OP_IGNORE:
        r.outcome = ignore(m, c, q->tube) ? JSM_WATCHING : JSM_NOT_IGNORED;
        r.count = r.outcome == JSM_WATCHING ? c->n_watched : 0;
        break;
    case CB_OP_KICK:
    case CB_OP_KICK_IF:
        r.count = kick(m, c, q);
        r.outcome = JSM_KICKED;
        break;
    default:
        r.outcome = job_command(m, c, request, q);
        if (r.outcome == JSM_RESERVED) {
            return; /* answered with its body */
        }
    }
    model_answer(m, c, r);
}

static void half_close(struct model *m, struct model_conn *c)
{
    c->half_closed = true;
    if (c->waiting && (model_must_queue(m, c) || c->session->detached)) {
        c->wait_end = m->now;
        c->ends_soon = false;
    } else if (c->waiting) {
        model_stop_waiting(m, c);
        model_answer_plain(m, c, c->wait_request, JSM_TIMED_OUT);
    }
}

static void set_tubes(struct model *m, struct model_conn *c, const struct cb_command *q)
{
    struct cb_tube_list list;
    CB_ASSERT(cb_tube_list_parse(q->body, &list));
    use(m, c, list.used);
    for (uint32_t i = 0; i < list.n_watched; i++) {
        struct model_tube *t = model_tube_make(m, list.watched[i]);
        if (!model_watches(c, t)) {
            PUSH(c->watched, c->n_watched, t);
        }
    }
    for (uint32_t i = c->n_watched; i-- > 0;) {
        if (cb_tube_list_find(&list, model_span(c->watched[i]->name)) == list.n_watched) {
            model_unwatch(m, c, i);
        }
    }
    for (uint32_t i = 0; i < list.n_watched; i++) {
        c->watched[i] = model_tube(m, list.watched[i]);
    }
}

static void close_conn(struct model *m, struct model_conn *c, const struct cb_command *q)
{
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        struct model_job *j = m->jobs[i];
        if (j->state != CB_STATE_RESERVED || j->holder != c || j->request == 0) {
            continue;
        }
        bool is_undelivered = q->op != CB_OP_CONN_CLOSE && j->request >= q->position;
        if (is_undelivered && m->level >= JSM_LEVEL_ORDER) {
            model_group_leave_state(m, j);
        }
        j->is_undelivered = is_undelivered;
        j->reserves -= is_undelivered;
        j->is_blameless |= is_undelivered;
        if (m->on_closed_grant != NULL && c->was_set) {
            m->on_closed_grant(m->on_answer_data, c->session->id, c->number, j->request,
                               !is_undelivered);
        }
    }
    model_conn_close(m, c, q->op != CB_OP_CONN_DROP ? CB_FAILURE_DISCONNECT : 0);
}

static void
reserve_ahead(struct model *m, struct model_conn *c, uint64_t request, uint32_t size_max)
{
    struct model_job *best = model_best_job(m, c);
    if (c->waiting || model_must_queue(m, c) || best == NULL || best->body.len > size_max ||
        model_is_overdue(m, best)) {
        model_answer_plain(m, c, request, JSM_NO_JOB);
    } else {
        model_reserve_job(m, c, best, request);
    }
}

static void
reserve_again(struct model *m, struct model_conn *c, uint64_t request, const struct cb_command *q)
{
    struct model_job *j = model_job(m, q->id);
    if (j != NULL && j->state == CB_STATE_RESERVED && j->holder == c &&
        m->level >= JSM_LEVEL_OPERATOR && (j->request == 0 || j->request == q->position)) {
        j->request = request;
        j->deadline = m->now + j->ttr * CB_NS_PER_S;
        j->granted = 0;
        m->is_repeated_grant = true;
        model_answer_reserved(m, j, request);
        m->is_repeated_grant = false;
    } else {
        m->withheld_id = q->id;
        model_answer_plain(m, c, request, JSM_NO_JOB);
        m->withheld_id = 0;
    }
}

static void note_error(const struct model *m, const struct model_conn *c, struct model_job *j)
{
    if (m->level >= JSM_LEVEL_ALLOWANCE && j != NULL && j->state == CB_STATE_RESERVED &&
        j->holder->session == c->session) {
        struct cb_span ns = cb_namespace_of(model_span(c->used->name));
        j->has_error |= j->holder == c || ns.len == 0 || model_is_in_namespace(j->tube, ns);
    }
}

void model_conn_command(struct model *m,
                        struct model_session *s,
                        uint64_t request,
                        const struct cb_command *q)
{
    bool opens = q->op == CB_OP_CONN_OPEN || q->op == CB_OP_CONN_SET;
    if (opens && model_conn(m, s->id, q->conn) == NULL && !model_is_grave(s, q->conn)) {
        model_conn_open(m, s, q->conn);
    }
    for (uint32_t i = m->n_resends; q->op == CB_OP_PUT_RECEIVED && i-- > 0;) {
        if (m->resends[i].id == q->id && m->resends[i].is_tracked) {
            model_forget(m, &m->resends[i]);
        }
    }
    struct model_conn *c = model_conn(m, s->id, q->conn);
    if (c == NULL || q->op == CB_OP_CONN_OPEN || q->op == CB_OP_PUT_RECEIVED) {
        return;
    }
    if (q->op == CB_OP_CONN_HALF_CLOSE) {
        half_close(m, c);
    } else if (q->op == CB_OP_CONN_CLOSE || q->op == CB_OP_CONN_ABORT || q->op == CB_OP_CONN_DROP) {
        close_conn(m, c, q);
    } else if (q->op == CB_OP_JOB_ERROR) {
        note_error(m, c, model_job(m, q->id));
    } else if (q->op == CB_OP_RESERVE_AHEAD) {
        reserve_ahead(m, c, request, q->count);
    } else if (q->op == CB_OP_CONN_SET && !c->waiting) {
        c->was_set |= request != 0;
        set_tubes(m, c, q);
    } else if (q->op == CB_OP_CONN_RECEIVED) {
        model_received(m, c, q->position);
    } else if (q->op == CB_OP_RESERVE_AGAIN) {
        reserve_again(m, c, request, q);
    } else if (q->op == CB_OP_CONN_ARRIVED) {
        model_arrived(m, c, q->position);
    } else if (q->op == CB_OP_CONN_DOUBT) {
        model_received(m, c, q->position);
        model_doubt(m, c, false);
    } else if (!c->waiting) {
        command(m, c, request, q);
    } else if (m->level >= JSM_LEVEL_RECEIPTS && q->op >= CB_OP_DELETE && q->op <= CB_OP_TOUCH) {
        uint64_t soon = cb_max(model_n_held(m, c) > 0 ? model_margin(m, c) : m->now, 1);
        c->ends_soon |= soon < c->wait_end;
        c->wait_end = cb_min(c->wait_end, soon);
        command(m, c, request, q);
    }
}

/* In a namespace, a command on a foreign job is the ordinary command on a missing job. */
static struct cb_command resolve_namespace(const struct model *m, struct cb_command q)
{
    static const enum cb_op ordinary[CB_OP_END] = {[CB_OP_RESERVE_JOB_IN] = CB_OP_RESERVE_JOB,
                                                   [CB_OP_DELETE_IN] = CB_OP_DELETE,
                                                   [CB_OP_KICK_JOB_IN] = CB_OP_KICK_JOB,
                                                   [CB_OP_MOVE_IN] = CB_OP_MOVE};
    if (ordinary[q.op] != 0) {
        const struct model_job *j = model_job(m, q.id);
        q.id = j != NULL && model_is_in_namespace(j->tube, q.tube) ? q.id : 0;
        q.op = ordinary[q.op];
    }
    return q;
}

void model_request(struct model *m, const struct jsm_item *it)
{
    struct model_session *s = model_session(m, it->session);
    if (s == NULL || it->number != s->last_request + 1) {
        m->dropped++;
        return;
    }
    s->last_request = it->number;
    model_touch(m, s->id);
    const struct cb_command q = resolve_namespace(m, it->command);
    model_conn_command(m, s, it->number, &q);
}
