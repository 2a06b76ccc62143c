/* Reserve: the best job now, or a place in the line (protocol, "reserve").
 *
 * Between entries no unpaused tube has both a ready job and a waiter that may have it, but for
 * those that are unmatched: they got so many at once that an entry's steps were too few. In all
 * others a job that becomes ready goes to the longest waiter at once, in the same entry; in these
 * everybody waits in line until the next entries have brought it up to date (ADR 13). */
#include "common/base/cb_math.h"
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_internal.h"

void jsm_grant(struct jsm_conn *c, uint64_t request, struct jsm_job *j)
{
    jsm_job_to_reserved(j, c, request);
    /* The proxy then lets this worker's deletes overtake its reserves, which may wait for them. */
    bool is_limited = jsm_has(j->tube->machine, JSM_RULE_FLAG_LIMITED_GRANTS) &&
                      j->tube->policy != NULL &&
                      (cb_policy_get(j->tube->policy, CB_POLICY_CONCURRENCY) != NULL ||
                       jsm_group_rules(j->tube).limit != 0);
    jsm_result(c, request, JSM_RESERVED, j->id, is_limited, j);
}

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
    jsm_conn_charge_watches(c, 1);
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
    jsm_result(c, request, outcome, 0, 0, NULL);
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

static void grant_waiter(struct jsm_conn *c, struct jsm_job *j)
{
    uint64_t request = c->wait.request;
    stop_waiting(c);
    jsm_grant(c, request, j);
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

void jsm_waiters_unpark(struct jsm_session *s)
{
    struct cb_list *link;
    while ((link = cb_list_first(&s->parked)) != NULL) {
        struct jsm_watch *w = CB_CONTAINER(link, struct jsm_watch, parked);
        cb_list_remove(link);
        set_order(w, w->conn->wait.arrival);
    }
}

void jsm_offer(struct jsm_job *j)
{
    CB_ASSERT(j->state == JSM_JOB_READY);
    if (cb_heap_node_is_in(&j->tube->unmatched)) {
        return;
    }
    if (j->tube->groups != NULL || (j->tube->policy != NULL && jsm_gate_exists(j->tube))) {
        jsm_gate_recheck(j->tube); /* it may hold better jobs back */
        return;
    }
    struct jsm_conn *c = jsm_first_waiter(j->tube);
    if (c == NULL) {
        return;
    }
    const struct jsm *m = j->tube->machine;
    bool is_too_costly = m->steps == 0 && jsm_conn_watch_steps(c) > 0;
    if (is_too_costly || jsm_must_queue(c)) {
        jsm_tube_note(j->tube); /* a better one may wait for it in another tube */
    } else {
        grant_waiter(c, j);
    }
}

/* A tube with groups competes with its oldest job. If it used the job whose turn it is, one new job
 * would put all its older ones behind the other tubes. */
static const struct cb_heap_node *contender(const struct jsm_job *next)
{
    return next->tube->groups != NULL ? &jsm_groups_oldest(next->tube)->node : &next->node;
}

static struct jsm_job *best_job(const struct jsm_conn *c)
{
    struct jsm_job *best = NULL;
    for (uint32_t i = 0; i < c->n_watches; i++) {
        const struct jsm_tube *t = c->watches[i]->tube;
        struct jsm_job *j = jsm_tube_best(t);
        if (j != NULL && (best == NULL || jsm_ready_less(contender(j), contender(best))) &&
            jsm_tube_is_open(t)) {
            best = j;
        }
    }
    return best;
}

/* The longest waiter of the tube gets the best job that it could have; false: there is none. */
static bool match_one(struct jsm_tube *t)
{
    struct jsm_conn *c = jsm_first_waiter(t);
    if (c == NULL || jsm_tube_best(t) == NULL) {
        return false;
    }
    struct jsm_job *j = best_job(c);
    if (jsm_is_overdue(j)) {
        jsm_conn_charge_watches(c, 1);
        jsm_expire(t->machine, j->id);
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
            m->steps -= m->steps < JSM_MATCH_STEPS ? m->steps : JSM_MATCH_STEPS;
        } else {
            cb_heap_remove(&m->unmatched, &t->unmatched);
            jsm_mark(m, &t->stored);
        }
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

/* A held job has at most a second left. */
static bool is_deadline_soon(const struct jsm_conn *c, uint64_t now_ns)
{
    const struct jsm_job *j = jsm_job_of(cb_heap_top(&c->held));
    return j != NULL && j->deadline_ns <= jsm_time_add(now_ns, JSM_MARGIN_NS);
}

/* Whoever watches this tube alone would get a job, or would have to queue for one. */
static bool may_give(const struct jsm_tube *t)
{
    return jsm_tube_is_open(t) && (cb_heap_node_is_in(&t->unmatched) || jsm_tube_best(t) != NULL);
}

enum jsm_outcome
jsm_read_reserve(const struct jsm *m, uint64_t session, uint64_t conn, uint64_t at_ns)
{
    const struct jsm_conn *c = jsm_read_conn(m, session, conn);
    if (c == NULL) {
        return m->n_tubes > 0 && may_give(m->tubes[0]) ? JSM_RESERVED : JSM_TIMED_OUT;
    }
    if (c->wait.active || jsm_must_queue(c) || best_job(c) != NULL) {
        return JSM_RESERVED;
    }
    return is_deadline_soon(c, at_ns) ? JSM_DEADLINE_SOON : JSM_TIMED_OUT;
}

enum jsm_outcome jsm_read_reserve_in(const struct jsm *m,
                                     uint64_t session,
                                     uint64_t conn,
                                     const struct cb_tube_list *tubes,
                                     uint64_t at_ns)
{
    for (uint32_t i = 0; i < tubes->n_watched; i++) {
        const struct jsm_tube *t = jsm_tube_find(m, tubes->watched[i]);
        if (t != NULL && may_give(t)) {
            return JSM_RESERVED;
        }
    }
    const struct jsm_conn *c = jsm_read_conn(m, session, conn);
    return c != NULL && is_deadline_soon(c, at_ns) ? JSM_DEADLINE_SOON : JSM_TIMED_OUT;
}

void jsm_reserve_ahead(struct jsm_conn *c, uint64_t request, uint32_t size_max)
{
    struct jsm_job *j = c->wait.active || jsm_must_queue(c) ? NULL : best_job(c);
    if (j != NULL && j->body->len <= size_max && !jsm_is_overdue(j)) {
        jsm_grant(c, request, j);
    } else {
        jsm_result(c, request, JSM_NO_JOB, 0, 0, NULL);
    }
}

void jsm_reserve(struct jsm_conn *c, uint64_t request, bool has_timeout, uint32_t seconds)
{
    struct jsm *m = c->session->machine;
    jsm_conn_set_worker(c);
    if (c->is_half_closed) {
        has_timeout = true;
        seconds = 0;
    }
    bool queues = jsm_must_queue(c);
    struct jsm_job *j = queues ? NULL : best_job(c);
    /* Fresh jobs may lie behind any number of overdue ones, so even a poll waits in line. */
    bool meets_overdue = j != NULL && jsm_is_overdue(j);
    queues = queues || meets_overdue;
    if (!queues) {
        if (j != NULL) {
            jsm_grant(c, request, j);
            return;
        }
        if (is_deadline_soon(c, m->now_ns)) {
            jsm_result(c, request, JSM_DEADLINE_SOON, 0, 0, NULL);
            return;
        }
        if (has_timeout && seconds == 0) {
            jsm_result(c, request, JSM_TIMED_OUT, 0, 0, NULL);
            return;
        }
    }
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
    for (uint32_t i = 0; queues && i < c->n_watches; i++) {
        jsm_tube_note(c->watches[i]->tube); /* another one may have had a job for it */
    }
    if (meets_overdue) {
        jsm_match(m);
    }
}
