/* A bulk requeue first sorts the jobs into parts, one for each tube, while they are still reserved.
 * After the last one, all become ready at once. A session's connections then close one by one, as
 * those of independent clients would, and the jobs are materialized. */
#include "node/jsm/queue/queue.h"

static bool part_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, const struct jsm_bulk_part, node)->tube->id <
           CB_CONTAINER(b, const struct jsm_bulk_part, node)->tube->id;
}

struct jsm_bulk_requeue *jsm_bulk_requeue_of(const struct jsm_conn *c)
{
    return c->bulk_requeue != NULL ? c->bulk_requeue : c->session->bulk_requeue;
}

/* ---- parts ---- */

static struct jsm_bulk_part *part_of(struct jsm_bulk_requeue *r, struct jsm_tube *t)
{
    struct jsm_bulk_part *p = cb_map_get(&r->part_by_tube, t->id);
    if (p == NULL) {
        p = cb_account_calloc(&t->machine->memory.jobs, sizeof(*p));
        p->tube = t;
        cb_heap_node_init(&p->batch.node);
        cb_heap_node_init(&p->node);
        cb_heap_init(&p->jobs, jsm_ready_less, &t->machine->memory.jobs);
        cb_heap_insert(&r->parts, &p->node);
        cb_map_put(&r->part_by_tube, t->id, p);
    }
    return p;
}

static void free_part(struct jsm_bulk_requeue *r, struct jsm_bulk_part *p)
{
    cb_heap_remove(&r->parts, &p->node);
    CB_ASSERT(cb_map_remove(&r->part_by_tube, p->tube->id) == p);
    cb_heap_fini(&p->jobs);
    cb_account_free(&p->tube->machine->memory.jobs, p, sizeof(*p));
}

static void add_to_part(struct jsm_bulk_part *p, struct jsm_job *j)
{
    cb_heap_insert(&p->jobs, &j->node);
    p->n_urgent += jsm_job_is_urgent(j);
}

/* Updates the part's batch in its tube. */
static void show_part(struct jsm_bulk_part *p)
{
    struct cb_heap *batches = &p->tube->batches;
    bool is_in = cb_heap_node_is_in(&p->batch.node);
    if (p->jobs.len == 0) {
        if (is_in) {
            cb_heap_remove(batches, &p->batch.node);
        }
        return;
    }
    p->batch.best = jsm_job_of(cb_heap_top(&p->jobs));
    if (is_in) {
        cb_heap_update(batches, &p->batch.node);
    } else {
        cb_heap_insert(batches, &p->batch.node);
    }
}

/* ---- objects ---- */

static struct jsm *machine_of(const struct jsm_bulk_requeue *r)
{
    return r->conn != NULL ? r->conn->session->machine : r->session->machine;
}

static void mark(const struct jsm_bulk_requeue *r)
{
    jsm_mark(machine_of(r), r->conn != NULL ? &r->conn->stored : &r->session->stored);
}

static struct cb_heap *heap_of(struct jsm *m, const struct jsm_bulk_requeue *r)
{
    return r->phase == JSM_BULK_FINISHING ? &m->finishing_requeues : &m->bulk_requeues;
}

static void set_phase(struct jsm_bulk_requeue *r, enum jsm_bulk_phase phase)
{
    struct jsm *m = machine_of(r);
    cb_heap_remove(heap_of(m, r), &r->node);
    r->phase = phase;
    cb_heap_insert(heap_of(m, r), &r->node);
    mark(r);
}

struct jsm_bulk_requeue *jsm_bulk_requeue_create(struct jsm *m,
                                                 struct jsm_conn *c,
                                                 struct jsm_session *s,
                                                 enum jsm_bulk_phase phase,
                                                 uint64_t seq)
{
    struct jsm_bulk_requeue *r = cb_account_calloc(&m->memory.jobs, sizeof(*r));
    r->conn = c;
    r->session = s;
    r->phase = phase;
    r->seq = seq;
    cb_heap_init(&r->parts, part_less, &m->memory.jobs);
    cb_map_init_charged(&r->part_by_tube, &m->memory.jobs);
    cb_heap_node_init(&r->node);
    cb_heap_insert(heap_of(m, r), &r->node);
    if (c != NULL) {
        c->bulk_requeue = r;
    } else {
        s->bulk_requeue = r;
    }
    return r;
}

void jsm_bulk_requeue_destroy(struct jsm *m, struct jsm_bulk_requeue *r)
{
    cb_heap_remove(heap_of(m, r), &r->node);
    while (r->parts.len > 0) {
        free_part(r, CB_CONTAINER(cb_heap_top(&r->parts), struct jsm_bulk_part, node));
    }
    cb_heap_fini(&r->parts);
    cb_map_fini(&r->part_by_tube);
    cb_account_free(&m->memory.jobs, r, sizeof(*r));
}

/* A session's connections are prepared in the order of opening. */
static void begin(struct jsm_bulk_requeue *r)
{
    if (r->session != NULL) {
        r->at = r->session->conns.next;
    }
}

void jsm_bulk_requeue_conn(struct jsm_conn *c)
{
    struct jsm *m = c->session->machine;
    uint64_t seq = m->next_seq++;
    struct jsm_bulk_requeue *r = jsm_bulk_requeue_create(m, c, NULL, JSM_BULK_PREPARING, seq);
    r->steps = c->held.len;
    c->session->n_held -= c->held.len;
    jsm_conn_update_timer(c);
    mark(r);
}

void jsm_bulk_requeue_session(struct jsm_session *s)
{
    struct jsm *m = s->machine;
    uint64_t seq = m->next_seq++;
    enum jsm_bulk_phase phase = s->n_conns > 0 ? JSM_BULK_PREPARING : JSM_BULK_CLOSING;
    struct jsm_bulk_requeue *r = jsm_bulk_requeue_create(m, NULL, s, phase, seq);
    r->steps = s->n_held + s->n_conns;
    begin(r);
    CB_LIST_FOREACH(it, &s->conns)
    {
        jsm_conn_update_timer(CB_CONTAINER(it, struct jsm_conn, link));
    }
    mark(r);
}

/* ---- PREPARING and CLOSING ---- */

static void prepare_job(struct jsm_bulk_requeue *r, struct jsm_conn *c)
{
    struct cb_heap_node *last = c->held.nodes[c->held.len - 1]; /* the cheapest to remove */
    struct jsm_job *j = jsm_job_of(last);
    cb_heap_remove(&c->held, last);
    add_to_part(part_of(r, j->tube), j);
}

/* Prepares one job, or passes one connection that has none left. */
static void prepare_one(struct jsm_bulk_requeue *r)
{
    if (r->conn != NULL) {
        prepare_job(r, r->conn);
        return;
    }
    CB_ASSERT(r->at != &r->session->conns);
    struct jsm_conn *c = CB_CONTAINER(r->at, struct jsm_conn, link);
    if (c->held.len > 0) {
        prepare_job(r, c);
    } else {
        r->at = r->at->next;
    }
}

static void make_all_ready(struct jsm_bulk_requeue *r)
{
    set_phase(r, r->conn != NULL ? JSM_BULK_FINISHING : JSM_BULK_CLOSING);
    for (uint32_t i = 0; i < r->parts.len; i++) { /* their order has no effect */
        struct jsm_bulk_part *p = CB_CONTAINER(r->parts.nodes[i], struct jsm_bulk_part, node);
        jsm_jobs_defer(p->tube, JSM_BY_BULK_REQUEUE, CB_STATE_RESERVED, p->jobs.len, p->n_urgent);
        show_part(p);
        jsm_tube_check_waiters(p->tube);
    }
}

static void close_one(struct jsm_bulk_requeue *r)
{
    jsm_conn_retire(CB_CONTAINER(cb_list_first(&r->session->conns), struct jsm_conn, link));
    if (cb_list_is_empty(&r->session->conns)) {
        set_phase(r, JSM_BULK_FINISHING);
    }
}

bool jsm_bulk_requeue_skip_closing(struct jsm_bulk_requeue *r)
{
    if (r->phase != JSM_BULK_CLOSING || !cb_list_is_empty(&r->session->conns)) {
        return false;
    }
    set_phase(r, JSM_BULK_FINISHING);
    return true;
}

void jsm_bulk_requeue_step(struct jsm_bulk_requeue *r)
{
    if (r->phase == JSM_BULK_CLOSING) {
        close_one(r);
        return;
    }
    prepare_one(r);
    r->done++;
    mark(r);
    if (r->done == r->steps) {
        make_all_ready(r);
    }
}

/* ---- FINISHING ---- */

void jsm_bulk_requeue_materialize(struct jsm_bulk_requeue *r, struct jsm_job *j)
{
    struct jsm_bulk_part *p = cb_map_get(&r->part_by_tube, j->tube->id);
    cb_heap_remove(&p->jobs, &j->node);
    show_part(p);
    if (p->jobs.len == 0) {
        free_part(r, p);
    }
    jsm_job_complete_deferred(j, JSM_BY_BULK_REQUEUE);
}

void jsm_bulk_requeue_finish_step(struct jsm_bulk_requeue *r)
{
    if (r->parts.len > 0) {
        const struct jsm_bulk_part *p =
            CB_CONTAINER(cb_heap_top(&r->parts), struct jsm_bulk_part, node);
        jsm_bulk_requeue_materialize(r, jsm_job_of(cb_heap_top(&p->jobs)));
        return;
    }
    if (r->conn != NULL) {
        jsm_conn_finish(r->conn);
        return;
    }
    struct jsm_session *s = r->session;
    struct cb_list *first = cb_list_first(&s->retired_conns);
    if (first != NULL) {
        jsm_conn_finish(CB_CONTAINER(first, struct jsm_conn, link));
    } else {
        jsm_session_finish(s);
    }
}

/* ---- loading ---- */

void jsm_bulk_requeue_add(struct jsm_bulk_requeue *r, struct jsm_job *j)
{
    struct jsm_bulk_part *p = part_of(r, j->tube);
    add_to_part(p, j);
    show_part(p);
    jsm_jobs_defer(j->tube, JSM_BY_BULK_REQUEUE, CB_STATE_RESERVED, 1, jsm_job_is_urgent(j));
}

bool jsm_bulk_requeue_catch_up(struct jsm_bulk_requeue *r)
{
    if (r->phase != JSM_BULK_PREPARING) {
        return true;
    }
    uint64_t steps = r->conn != NULL ? r->conn->held.len : r->session->n_held + r->session->n_conns;
    if (r->steps != steps || r->done >= r->steps) {
        return false;
    }
    begin(r);
    for (uint64_t i = 0; i < r->done; i++) {
        prepare_one(r);
    }
    return true;
}
