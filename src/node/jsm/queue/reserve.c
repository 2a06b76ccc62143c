#include "node/jsm/queue/reserve.h"

#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

/* ---- predicates ---- */

bool jsm_tube_is_open(const struct jsm_tube *t)
{
    return t->pause == 0 && !jsm_ask_is_paused(t) && jsm_ask_throttle(t) == CB_THROTTLE_NONE;
}

static void set_order(struct jsm_watch *w, uint64_t order)
{
    w->order = order;
    cb_heap_update(&w->tube->waiters, &w->node);
}

/* Every failover detaches every session, so its watches are parked only when they are in the way.
 * Which ones are parked differs between members, and has no effect on any result. */
struct jsm_conn *jsm_first_waiter(struct jsm_tube *t)
{
    const uint64_t behind_all = UINT64_MAX;
    if (t->waiters.len == 0 || t->machine->n_detached == t->machine->sessions_by_id.len ||
        !jsm_tube_is_open(t)) {
        return NULL;
    }
    for (;;) {
        struct jsm_watch *w = CB_CONTAINER(cb_heap_top(&t->waiters), struct jsm_watch, node);
        if (w->order == behind_all) {
            return NULL;
        }
        if (jsm_session_gets_jobs(w->conn->session)) {
            return w->conn;
        }
        set_order(w, behind_all);
        cb_list_push_back(&w->conn->session->parked, &w->parked);
    }
}

bool jsm_must_queue(const struct jsm_conn *c)
{
    const struct jsm *m = c->session->machine;
    bool are_fewer = m->unmatched.len < c->n_watches; /* the shorter list is searched */
    for (uint32_t i = 0; i < cb_min(m->unmatched.len, c->n_watches); i++) {
        const struct jsm_tube *t =
            are_fewer ? CB_CONTAINER(m->unmatched.nodes[i], struct jsm_tube, unmatched)
                      : c->watches[i]->tube;
        bool is_in_both =
            are_fewer ? jsm_conn_find_watch(c, t) != NULL : cb_heap_node_is_in(&t->unmatched);
        if (is_in_both && jsm_tube_is_open(t)) {
            return true;
        }
    }
    return false;
}

static bool is_better(const struct jsm_job *a, const struct jsm_job *b)
{
    return jsm_ready_less(&jsm_ask_contender(a)->node, &jsm_ask_contender(b)->node);
}

struct jsm_job *jsm_best_job(const struct jsm_conn *c)
{
    struct jsm_job *best = NULL;
    for (uint32_t i = 0; i < c->n_watches; i++) {
        const struct jsm_tube *t = c->watches[i]->tube;
        struct jsm_job *j = jsm_ask_next_job(t);
        if (j != NULL && (best == NULL || is_better(j, best)) && jsm_tube_is_open(t)) {
            best = j;
        }
    }
    return best;
}

bool jsm_is_deadline_soon(const struct jsm_conn *c, uint64_t now_ns)
{
    const struct jsm_job *j = jsm_job_of(cb_heap_top(&c->held));
    return j != NULL && j->deadline_ns <= jsm_time_add(now_ns, JSM_MARGIN_NS);
}

/* ---- waits ---- */

void jsm_wait_enter(struct jsm_conn *c)
{
    struct jsm *m = c->session->machine;
    CB_ASSERT(c->wait.active);
    for (uint32_t i = 0; i < c->n_watches; i++) {
        c->watches[i]->order = c->wait.arrival;
        cb_heap_insert(&c->watches[i]->tube->waiters, &c->watches[i]->node);
    }
    m->n_waiting++;
}

void jsm_wait_cancel(struct jsm_conn *c)
{
    struct jsm *m = c->session->machine;
    if (!c->wait.active) {
        return;
    }
    for (uint32_t i = 0; i < c->n_watches; i++) {
        cb_heap_remove(&c->watches[i]->tube->waiters, &c->watches[i]->node);
        cb_list_remove(&c->watches[i]->parked);
    }
    c->wait.active = false;
    m->n_waiting--;
    m->work.watches += c->n_watches;
    jsm_take_steps(m, jsm_conn_watch_steps(c));
}

static void stop_waiting(struct jsm_conn *c)
{
    CB_ASSERT(c->wait.active);
    jsm_wait_cancel(c);
    jsm_mark(c->session->machine, &c->stored);
    jsm_conn_update_timer(c);
}

void jsm_wait_end(struct jsm_conn *c, enum jsm_outcome outcome)
{
    uint64_t request = c->wait.request;
    stop_waiting(c);
    jsm_reply(c, request, outcome);
}

void jsm_wait_overtake(struct jsm_conn *c)
{
    const struct jsm_job *soonest = jsm_job_of(cb_heap_top(&c->held));
    struct jsm *m = c->session->machine;
    /* Without a job the command is a late one, and its reply is overdue already. */
    uint64_t at_ns = cb_max(soonest != NULL ? soonest->deadline_ns - JSM_MARGIN_NS : m->now_ns, 1);
    bool has_end = c->wait.has_deadline || c->wait.deadline_ns != 0;
    if (!has_end || at_ns < c->wait.deadline_ns) {
        c->wait.has_deadline = false;
        c->wait.deadline_ns = at_ns;
        jsm_mark(m, &c->stored);
        jsm_conn_update_timer(c);
    }
}

void jsm_waiters_unpark(struct jsm_session *s)
{
    struct cb_list *link;
    while ((link = cb_list_first(&s->parked)) != NULL) {
        struct jsm_watch *w = CB_CONTAINER(link, struct jsm_watch, parked);
        cb_list_remove(link);
        set_order(w, w->conn->wait.arrival);
    }
}

/* ---- matching jobs and waiters ---- */

/* The count is 1 if a reserve in this tube can wait for the worker's own jobs. */
static void reply_reserved(const struct jsm_job *j, uint64_t request)
{
    jsm_result(j->holder, request, JSM_RESERVED, j->id, jsm_ask_limits_workers(j->tube), j);
}

void jsm_grant(struct jsm_job *j, enum jsm_transition why, struct jsm_conn *c, uint64_t request)
{
    CB_ASSERT(!c->is_retired && !c->session->has_ended);
    jsm_job_reserve(j, why, c, request);
    reply_reserved(j, request);
}

static void grant_waiter(struct jsm_conn *c, struct jsm_job *j)
{
    uint64_t request = c->wait.request;
    stop_waiting(c);
    jsm_grant(j, JSM_BY_RESERVE, c, request);
}

void jsm_offer(struct jsm_job *j)
{
    CB_ASSERT(j->stored_state == CB_STATE_READY);
    if (cb_heap_node_is_in(&j->tube->unmatched)) {
        return;
    }
    if (jsm_ask_may_hold_back(j->tube)) {
        jsm_tube_recheck(j->tube); /* another job may be its next one */
        return;
    }
    struct jsm_conn *c = jsm_first_waiter(j->tube);
    if (c == NULL) {
        return;
    }
    const struct jsm *m = j->tube->machine;
    bool is_too_costly = m->steps == 0 && jsm_conn_watch_steps(c) > 0;
    if (is_too_costly || jsm_must_queue(c)) {
        jsm_tube_check_waiters(j->tube); /* another tube may have a better job for it */
    } else {
        grant_waiter(c, j);
    }
}

void jsm_tube_set_unmatched(struct jsm_tube *t)
{
    cb_heap_insert(&t->machine->unmatched, &t->unmatched);
    jsm_mark(t->machine, &t->stored);
}

void jsm_tube_check_waiters(struct jsm_tube *t)
{
    if (!cb_heap_node_is_in(&t->unmatched) && jsm_ask_next_job(t) != NULL &&
        jsm_first_waiter(t) != NULL) {
        jsm_tube_set_unmatched(t);
    }
}

/* Gives the tube's longest waiter its best job. Returns false if there is no such pair. */
static bool match_one(struct jsm_tube *t)
{
    struct jsm_conn *c = jsm_first_waiter(t);
    if (c == NULL || jsm_ask_next_job(t) == NULL) {
        return false;
    }
    struct jsm_job *j = jsm_best_job(c);
    if (jsm_ask_is_unusable(j)) {
        jsm_take_steps(t->machine, jsm_conn_watch_steps(c));
        jsm_on_unusable_job(j);
    } else {
        grant_waiter(c, j);
    }
    return true;
}

void jsm_match(struct jsm *m)
{
    while (m->steps > 0 && m->unmatched.len > 0) {
        struct jsm_tube *t = CB_CONTAINER(cb_heap_top(&m->unmatched), struct jsm_tube, unmatched);
        if (match_one(t)) {
            jsm_take_steps(m, JSM_MATCH_STEPS);
        } else {
            cb_heap_remove(&m->unmatched, &t->unmatched);
            jsm_mark(m, &t->stored);
        }
    }
}

void jsm_tube_recheck(struct jsm_tube *t)
{
    if (!cb_list_is_linked(&t->recheck)) {
        cb_list_push_back(&t->machine->recheck, &t->recheck);
    }
}

void jsm_serve_rechecked(struct jsm *m)
{
    while (!cb_list_is_empty(&m->recheck)) {
        uint32_t n_unmatched = m->unmatched.len;
        struct cb_list *link;
        while ((link = cb_list_first(&m->recheck)) != NULL) {
            cb_list_remove(link);
            jsm_tube_check_waiters(CB_CONTAINER(link, struct jsm_tube, recheck));
        }
        if (m->unmatched.len > n_unmatched) {
            jsm_match(m);
        }
    }
}

/* ---- commands ---- */

void jsm_reserve_ahead(struct jsm_conn *c, uint64_t request, uint32_t size_max)
{
    struct jsm_job *j = c->wait.active || jsm_must_queue(c) ? NULL : jsm_best_job(c);
    if (j != NULL && j->body->len <= size_max && !jsm_ask_is_unusable(j)) {
        jsm_grant(j, JSM_BY_RESERVE, c, request);
    } else {
        jsm_reply(c, request, JSM_NO_JOB);
    }
}

void jsm_reserve_again(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm *m = c->session->machine;
    struct jsm_job *j = jsm_job_get(m, cmd->id);
    /* A reservation from before that rule has no request. */
    if (!jsm_has(m, JSM_RULE_RESERVING_REQUEST) || j == NULL || j->holder != c ||
        (j->request != 0 && j->request != cmd->position)) {
        jsm_reply(c, request, JSM_NO_JOB);
        return;
    }
    j->request = request;
    jsm_job_touch(j);
    reply_reserved(j, request);
}

static void start_waiting(struct jsm_conn *c, uint64_t request, bool has_timeout, uint32_t seconds)
{
    struct jsm *m = c->session->machine;
    c->wait = (struct jsm_wait){
        .active = true,
        .has_deadline = has_timeout,
        .request = request,
        .arrival = m->next_seq++,
        .deadline_ns = has_timeout ? jsm_time_add(m->now_ns, jsm_seconds(seconds)) : 0,
    };
    jsm_wait_enter(c);
    jsm_mark(m, &c->stored);
    jsm_conn_update_timer(c);
}

/* Returns until when the entry extends a TTR of the connection that has run out, or 0. */
static uint64_t extended_until_ns(const struct jsm_conn *c)
{
    struct jsm *m = c->session->machine;
    const struct jsm_job *j = jsm_job_of(cb_heap_top(&c->held));
    if (j == nullptr || j->deadline_ns > m->now_ns) {
        return 0;
    }
    uint64_t end_ns = jsm_time_add(j->deadline_ns, m->ttr_extension_ms * CB_NS_PER_MS);
    return end_ns > m->now_ns && jsm_has(m, JSM_RULE_WAIT_WHILE_EXTENDED) ? end_ns : 0;
}

void jsm_reserve(struct jsm_conn *c, uint64_t request, bool has_timeout, uint32_t seconds)
{
    struct jsm *m = c->session->machine;
    CB_ASSERT(!c->wait.active);
    jsm_on_conn_reserving(c);
    jsm_conn_set_worker(c);
    if (c->is_half_closed) {
        has_timeout = true;
        seconds = 0;
    }
    bool is_poll = has_timeout && seconds == 0;
    bool must_queue = jsm_must_queue(c);
    struct jsm_job *j = must_queue ? NULL : jsm_best_job(c);
    /* Any number of unusable jobs may come before a good one, so even a poll then waits in line. */
    if (must_queue || (j != NULL && jsm_ask_is_unusable(j))) {
        start_waiting(c, request, has_timeout, seconds);
        for (uint32_t i = 0; i < c->n_watches; i++) {
            jsm_tube_check_waiters(c->watches[i]->tube);
        }
        if (!must_queue) {
            jsm_match(m);
        }
    } else if (j != NULL) {
        jsm_grant(j, JSM_BY_RESERVE, c, request);
    } else if (extended_until_ns(c) != 0 && !is_poll) {
        /* An immediate reply would make the worker loop. But the wait must end, because the delete
         * of that job may be queued behind this reserve. */
        start_waiting(c, request, false, 0);
        c->wait.deadline_ns = cb_min(extended_until_ns(c), jsm_time_add(m->now_ns, JSM_MARGIN_NS));
        jsm_conn_update_timer(c);
    } else if (jsm_is_deadline_soon(c, m->now_ns)) {
        jsm_reply(c, request, JSM_DEADLINE_SOON);
    } else if (is_poll) {
        jsm_reply(c, request, JSM_TIMED_OUT);
    } else {
        start_waiting(c, request, has_timeout, seconds);
    }
}
