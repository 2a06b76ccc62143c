#include "node/jsm/queue/conn.h"

#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

/* ---- tubes ---- */

void jsm_conn_use(struct jsm_conn *c, struct jsm_tube *t)
{
    struct jsm_tube *old = c->used;
    if (old == t) {
        return;
    }
    t->n_using++;
    jsm_on_tube_clients_changed(t, 1, 0);
    c->used = t;
    jsm_tube_update_use(t);
    if (old != NULL) {
        old->n_using--;
        jsm_on_tube_clients_changed(old, -1, 0);
        jsm_tube_end_if_unused(old);
    }
    jsm_mark(t->machine, &c->stored);
}

struct jsm_watch *jsm_conn_find_watch(const struct jsm_conn *c, const struct jsm_tube *t)
{
    if (c->n_watches > JSM_WATCH_SCAN_MAX) {
        return cb_map_get(&c->watch_by_tube, t->id);
    }
    for (uint32_t i = 0; i < c->n_watches; i++) {
        if (c->watches[i]->tube == t) {
            return c->watches[i];
        }
    }
    return NULL;
}

static void set_watches_cap(struct jsm_conn *c, uint32_t cap)
{
    c->watches = cb_account_realloc(&c->session->machine->memory.connections, c->watches,
                                    c->watches_cap * sizeof(struct jsm_watch *),
                                    cap * sizeof(struct jsm_watch *));
    c->watches_cap = cap;
}

/* The map has all watches above JSM_WATCH_SCAN_MAX, and none up to it. */
static void map_added(struct jsm_conn *c)
{
    if (c->n_watches == JSM_WATCH_SCAN_MAX + 1) {
        for (uint32_t i = 0; i < c->n_watches; i++) {
            cb_map_put(&c->watch_by_tube, c->watches[i]->tube->id, c->watches[i]);
        }
    } else if (c->n_watches > JSM_WATCH_SCAN_MAX) {
        struct jsm_watch *w = c->watches[c->n_watches - 1];
        cb_map_put(&c->watch_by_tube, w->tube->id, w);
    }
}

void jsm_conn_watch(struct jsm_conn *c, struct jsm_tube *t)
{
    CB_ASSERT(!c->wait.active);
    if (jsm_conn_find_watch(c, t) != NULL) {
        return;
    }
    struct jsm_watch *w = cb_account_malloc(&t->machine->memory.connections, sizeof(*w));
    *w = (struct jsm_watch){.conn = c, .tube = t, .place = c->n_watches};
    cb_heap_node_init(&w->node);
    cb_list_init(&w->parked);
    if (c->n_watches == c->watches_cap) {
        set_watches_cap(c, c->watches_cap == 0 ? 1 : c->watches_cap * 2);
    }
    c->watches[c->n_watches++] = w;
    c->watch_bytes += cb_varint_size(t->id);
    t->machine->n_watches++;
    map_added(c);
    t->n_watching++;
    jsm_on_tube_clients_changed(t, 0, 1);
    jsm_tube_update_use(t);
    jsm_mark(t->machine, &c->stored);
}

bool jsm_conn_may_watch_more(const struct jsm_conn *c)
{
    /* Older releases have no limit, and exit when the record outgrows the store. Refusing only
     * there keeps their results, and lets this release replay the log that stopped them. */
    enum { OTHER_FIELDS_MAX = 128 + CB_PEER_MAX };
    struct jsm *m = c->session->machine;
    if (!jsm_has(m, JSM_RULE_WATCH_LIMIT)) {
        return c->watch_bytes + OTHER_FIELDS_MAX < CB_STORE_VALUE_MAX;
    }
    uint64_t limit = m->limit_now[JSM_LIMIT_ALL_WATCHES];
    if (c->n_watches < m->limits_max.few_watches) {
        /* A proxy grants the first ones by itself. The leader stops the others a quarter above the
         * limit (budget_memory.c), but too late for those that are in flight. */
        return c->n_watches < CB_TUBE_LIST_WATCHED_MAX ||
               jsm_ask_may_take_watch(c, limit + limit / 4);
    }
    return !jsm_exceeds(m, JSM_LIMIT_WATCHES, c->n_watches + 1) &&
           !jsm_exceeds(m, JSM_LIMIT_ALL_WATCHES, m->n_watches + 1) &&
           jsm_ask_may_take_watch(c, limit);
}

uint32_t jsm_conn_watch_steps(const struct jsm_conn *c)
{
    const struct jsm *m = c->session->machine;
    return jsm_has(m, JSM_RULE_WATCH_STEPS) ? c->n_watches / m->limits_max.watches_per_step : 0;
}

/* The last watch moves into the hole. That gives beanstalkd's order of watches and of tubes. */
static void remove_watch(struct jsm_conn *c, struct jsm_watch *w)
{
    struct jsm_tube *t = w->tube;
    t->machine->n_watches--;
    t->machine->work.watches++;
    c->watches[w->place] = c->watches[--c->n_watches];
    c->watches[w->place]->place = w->place;
    c->watch_bytes -= cb_varint_size(t->id);
    cb_account_free(&t->machine->memory.connections, w, sizeof(*w));
    t->n_watching--;
    jsm_on_tube_clients_changed(t, 0, -1);
    jsm_tube_end_if_unused(t);
}

void jsm_conn_ignore(struct jsm_conn *c, struct jsm_watch *w)
{
    CB_ASSERT(!c->wait.active && c->n_watches > 1);
    if (c->n_watches > JSM_WATCH_SCAN_MAX + 1) {
        CB_ASSERT(cb_map_remove(&c->watch_by_tube, w->tube->id) == w);
    } else {
        cb_map_fini(&c->watch_by_tube);
    }
    jsm_mark(c->session->machine, &c->stored);
    remove_watch(c, w);
    if (c->n_watches < c->watches_cap / 8) {
        set_watches_cap(c, c->watches_cap / 2);
    }
}

void jsm_conn_set_tubes(struct jsm_conn *c, const struct cb_tube_list *tubes)
{
    struct jsm *m = c->session->machine;
    struct jsm_watch *watches[CB_TUBE_LIST_WATCHED_MAX];
    jsm_conn_use(c, jsm_tube_get_or_make(m, tubes->used));
    for (uint32_t i = 0; i < tubes->n_watched; i++) {
        struct jsm_tube *t = jsm_tube_get_or_make(m, tubes->watched[i]);
        jsm_conn_watch(c, t);
        watches[i] = jsm_conn_find_watch(c, t);
    }
    for (uint32_t i = c->n_watches; i-- > 0;) {
        const struct jsm_tube *t = c->watches[i]->tube;
        if (cb_tube_list_find(tubes, jsm_tube_name(t)) == tubes->n_watched) {
            jsm_conn_ignore(c, c->watches[i]);
        }
    }
    CB_ASSERT(c->n_watches == tubes->n_watched);
    for (uint32_t i = 0; i < tubes->n_watched; i++) {
        c->watches[i] = watches[i];
        watches[i]->place = i;
    }
    jsm_mark(m, &c->stored);
}

static void leave_tubes(struct jsm_conn *c)
{
    jsm_take_steps(c->session->machine, (uint64_t)JSM_CLOSE_WEIGHT * jsm_conn_watch_steps(c));
    while (c->n_watches > 0) {
        remove_watch(c, c->watches[0]);
    }
    struct jsm_tube *used = c->used;
    used->n_using--;
    jsm_on_tube_clients_changed(used, -1, 0);
    c->used = NULL;
    jsm_tube_end_if_unused(used);
}

/* ---- opening and closing ---- */

struct jsm_conn *jsm_conn_create(struct jsm_session *s, uint64_t number, uint64_t seq)
{
    struct cb_account *memory = &s->machine->memory.connections;
    struct jsm_conn *c = cb_account_calloc(memory, sizeof(*c));
    jsm_stored_init(&c->stored, JSM_RECORD_CONN);
    c->session = s;
    c->number = number;
    c->seq = seq;
    jsm_timer_init(&c->timer);
    cb_map_init_charged(&c->watch_by_tube, memory);
    cb_heap_init(&c->held, jsm_held_less, memory);
    jsm_on_conn_created(c);
    cb_list_push_back(&s->conns, &c->link);
    cb_map_put(&s->conn_by_number, number, c);
    s->n_conns++;
    s->machine->n_conns++;
    return c;
}

struct jsm_conn *jsm_conn_get(const struct jsm_session *s, uint64_t number)
{
    return cb_map_get(&s->conn_by_number, number);
}

void jsm_conn_open(struct jsm_session *s, uint64_t number)
{
    struct jsm *m = s->machine;
    if (jsm_conn_get(s, number) != NULL || s->n_conns >= CB_CONNS_PER_SESSION_MAX) {
        return;
    }
    struct jsm_conn *c = jsm_conn_create(s, number, m->next_seq++);
    jsm_conn_use(c, m->tubes[0]);
    jsm_conn_watch(c, m->tubes[0]);
    m->total_connections++;
}

static void leave_counts(struct jsm_conn *c)
{
    struct jsm_session *s = c->session;
    struct jsm *m = s->machine;
    s->n_conns--;
    m->n_conns--;
    m->n_producers -= c->is_producer;
    m->n_workers -= c->is_worker;
}

void jsm_conn_destroy(struct jsm_conn *c)
{
    struct jsm_session *s = c->session;
    struct jsm *m = s->machine;
    struct cb_account *memory = &m->memory.connections;
    jsm_wait_cancel(c);
    jsm_timer_cancel(m, &c->timer);
    for (uint32_t i = 0; i < c->n_watches; i++) {
        cb_account_free(memory, c->watches[i], sizeof(struct jsm_watch));
    }
    set_watches_cap(c, 0);
    cb_account_free(memory, c->peer, c->peer != NULL ? strlen(c->peer) + 1 : 0);
    cb_map_fini(&c->watch_by_tube);
    cb_heap_fini(&c->held);
    cb_list_remove(&c->link);
    CB_ASSERT(cb_map_remove(&s->conn_by_number, c->number) == c);
    if (!c->is_retired) {
        leave_counts(c);
    }
    if (c->bulk_requeue != NULL) {
        jsm_bulk_requeue_destroy(m, c->bulk_requeue);
    }
    cb_account_free(memory, c, sizeof(*c));
}

void jsm_conn_finish(struct jsm_conn *c)
{
    jsm_record_delete(c->session->machine, &c->stored);
    jsm_conn_destroy(c);
}

void jsm_conn_retire(struct jsm_conn *c)
{
    CB_ASSERT(!c->is_retired);
    if (c->used != NULL) { /* a loaded one has no tubes */
        jsm_wait_cancel(c);
        leave_tubes(c);
    }
    leave_counts(c);
    c->is_retired = true;
    cb_list_remove(&c->link);
    cb_list_push_back(&c->session->retired_conns, &c->link);
    jsm_mark(c->session->machine, &c->stored);
}

void jsm_conn_half_close(struct jsm_conn *c)
{
    c->is_half_closed = true;
    jsm_mark(c->session->machine, &c->stored);
    jsm_on_conn_status_changed(c);
    if (!c->wait.active) {
        return;
    }
    if (!jsm_must_queue(c) && !c->session->is_detached) {
        jsm_wait_end(c, JSM_TIMED_OUT);
        return;
    }
    /* There may be a job for it once the earlier waiters are served, so its timer ends the wait. */
    c->wait.has_deadline = true;
    c->wait.deadline_ns = c->session->machine->now_ns;
    jsm_conn_update_timer(c);
}

bool jsm_conn_may_have_delivered(const struct jsm_conn *c, const struct jsm_job *j)
{
    return c->undelivered_from == 0 || j->request < c->undelivered_from;
}

/* Frameworks read `reserves` as the number of attempts, and fail a job that has too many. */
void jsm_conn_note_undelivered(struct jsm_conn *c, uint64_t first_request)
{
    c->undelivered_from = cb_max(first_request, 1);
    for (uint32_t i = 0; i < c->held.len; i++) {
        struct jsm_job *j = jsm_job_of(c->held.nodes[i]);
        if (!jsm_conn_may_have_delivered(c, j)) {
            j->reserves--;
            jsm_mark(c->session->machine, &j->stored);
            jsm_on_job_undelivered(j);
        }
    }
}

void jsm_conn_close(struct jsm_conn *c, enum jsm_transition why)
{
    struct jsm *m = c->session->machine;
    CB_ASSERT(!c->is_retired && (why == JSM_BY_DISCONNECT || why == JSM_BY_PROXY_LOST));
    jsm_wait_cancel(c);
    jsm_on_conn_closing(c, why, c->held.len > m->steps);
    if (c->held.len > m->steps) {
        jsm_bulk_requeue_conn(c);
        jsm_conn_retire(c);
        return;
    }
    m->steps -= c->held.len;
    jsm_requeue_held(c, why, NULL);
    leave_tubes(c);
    jsm_conn_finish(c);
}

/* ---- jobs and statistics ---- */

void jsm_conn_hold(struct jsm_conn *c, struct jsm_job *j)
{
    cb_heap_insert(&c->held, &j->node);
    c->session->n_held += c->bulk_requeue == NULL;
    jsm_conn_update_timer(c);
}

void jsm_conn_unhold(struct jsm_conn *c, struct jsm_job *j)
{
    cb_heap_remove(&c->held, &j->node);
    c->session->n_held -= c->bulk_requeue == NULL;
    jsm_conn_update_timer(c);
}

/* Keeps the candidate that would run first. */
static void consider(struct jsm_timer *best, uint64_t at_ns, enum jsm_due_kind kind, uint64_t id)
{
    struct jsm_timer t = {.kind = (uint8_t)kind, .at_ns = at_ns, .id = id};
    if (best->at_ns == JSM_NEVER || jsm_timer_less(&t.node, &best->node)) {
        *best = t;
    }
}

void jsm_conn_update_timer(struct jsm_conn *c)
{
    struct jsm_timer best = {.at_ns = JSM_NEVER};
    struct jsm_job *soonest =
        jsm_bulk_requeue_of(c) != NULL ? NULL : jsm_job_of(cb_heap_top(&c->held));
    /* A detached session gets no jobs, so ending its wait would wrongly imply that none is
     * ready. */
    bool may_end = c->wait.active && !c->session->is_detached;
    if (soonest != NULL && may_end && !c->wait.has_deadline &&
        c->wait.deadline_ns > soonest->deadline_ns) {
        soonest = nullptr; /* the reserve arrived while the TTR was extended, and ends first */
    }
    if (soonest != NULL && !c->session->is_suspended) {
        consider(&best, soonest->deadline_ns, JSM_DUE_TTR, soonest->id);
    }
    if (soonest != NULL && may_end) {
        uint64_t d = soonest->deadline_ns;
        consider(&best, d > JSM_MARGIN_NS ? d - JSM_MARGIN_NS : 0, JSM_DUE_MARGIN, c->wait.arrival);
    }
    if (may_end && (c->wait.has_deadline || c->wait.deadline_ns != 0)) {
        consider(&best, c->wait.deadline_ns, c->wait.has_deadline ? JSM_DUE_WAIT : JSM_DUE_MARGIN,
                 c->wait.arrival);
    }
    jsm_timer_set(c->session->machine, &c->timer, best.at_ns, (enum jsm_due_kind)best.kind,
                  best.id);
}

void jsm_conn_set_peer(struct jsm_conn *c, struct cb_span peer)
{
    if (peer.len > 0 && peer.ptr[0] != '\0' && c->peer == NULL) {
        size_t len = strnlen((const char *)peer.ptr, peer.len);
        c->peer = cb_account_calloc(&c->session->machine->memory.connections, len + 1);
        memcpy(c->peer, peer.ptr, len);
        jsm_mark(c->session->machine, &c->stored);
    }
}

void jsm_conn_set_producer(struct jsm_conn *c)
{
    if (!c->is_producer) {
        c->is_producer = true;
        c->session->machine->n_producers++;
        jsm_mark(c->session->machine, &c->stored);
    }
}

void jsm_conn_set_worker(struct jsm_conn *c)
{
    if (!c->is_worker) {
        c->is_worker = true;
        c->session->machine->n_workers++;
        jsm_mark(c->session->machine, &c->stored);
    }
}
