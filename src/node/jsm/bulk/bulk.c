#include "node/jsm/bulk/bulk.h"

#include "node/jsm/queue/queue.h"

static bool kick_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, const struct jsm_bulk_kick, node)->seq <
           CB_CONTAINER(b, const struct jsm_bulk_kick, node)->seq;
}

static bool requeue_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, const struct jsm_bulk_requeue, node)->seq <
           CB_CONTAINER(b, const struct jsm_bulk_requeue, node)->seq;
}

void jsm_bulk_init(struct jsm *m)
{
    cb_heap_init(&m->bulk_kicks, kick_less, &m->memory.jobs);
    cb_heap_init(&m->bulk_requeues, requeue_less, &m->memory.jobs);
    cb_heap_init(&m->finishing_requeues, requeue_less, &m->memory.jobs);
}

void jsm_bulk_fini(struct jsm *m)
{
    cb_heap_fini(&m->bulk_kicks);
    cb_heap_fini(&m->bulk_requeues);
    cb_heap_fini(&m->finishing_requeues);
}

bool jsm_job_is_deferred(const struct jsm_job *j)
{
    if (j->stored_state == CB_STATE_RESERVED) {
        const struct jsm_bulk_requeue *r = jsm_bulk_requeue_of(j->holder);
        return r != NULL && r->phase != JSM_BULK_PREPARING;
    }
    return j->tube->n_bulk_kicks > 0 && jsm_bulk_kick_of(j) != NULL;
}

void jsm_job_materialize(struct jsm_job *j)
{
    if (!jsm_job_is_deferred(j)) {
        return;
    }
    if (j->stored_state == CB_STATE_RESERVED) {
        jsm_bulk_requeue_materialize(jsm_bulk_requeue_of(j->holder), j);
    } else {
        jsm_bulk_kick_materialize(jsm_bulk_kick_of(j), j);
    }
}

struct jsm_job *jsm_job_get_materialized(struct jsm *m, uint64_t id)
{
    struct jsm_job *j = jsm_job_get(m, id);
    if (j != NULL) {
        jsm_job_materialize(j);
    }
    return j;
}

void jsm_bulk_add_loaded(struct jsm_job *j)
{
    if (j->stored_state == CB_STATE_RESERVED) {
        jsm_bulk_requeue_add(jsm_bulk_requeue_of(j->holder), j);
    } else {
        jsm_bulk_kick_add(jsm_bulk_kick_of(j), j);
    }
}

static struct jsm_bulk_requeue *first_requeue(const struct cb_heap *h)
{
    struct cb_heap_node *n = cb_heap_top(h);
    return n == NULL ? NULL : CB_CONTAINER(n, struct jsm_bulk_requeue, node);
}

void jsm_bulk_continue(struct jsm *m)
{
    jsm_match(m);
    struct jsm_bulk_requeue *r;
    while (m->steps > 0 && (r = first_requeue(&m->bulk_requeues)) != NULL) {
        if (!jsm_bulk_requeue_skip_closing(r)) {
            m->steps--;
            jsm_bulk_requeue_step(r);
        }
    }
    jsm_match(m);
}

/* Returns false if there is nothing to finish. */
static bool finish_one(struct jsm *m)
{
    struct cb_heap_node *kick = cb_heap_top(&m->bulk_kicks);
    struct jsm_bulk_requeue *r = first_requeue(&m->finishing_requeues);
    if (kick == NULL && r == NULL) {
        return false;
    }
    m->steps--;
    if (kick != NULL) {
        jsm_bulk_kick_step(CB_CONTAINER(kick, struct jsm_bulk_kick, node));
    } else {
        jsm_bulk_requeue_finish_step(r);
    }
    return true;
}

void jsm_bulk_finish_some(struct jsm *m)
{
    uint32_t n = 0;
    while (m->steps > 0 && n < m->allowance && finish_one(m)) {
        n++;
    }
    m->work.background += n;
    m->work.sources += n > 0;
}

bool jsm_is_settling(const struct jsm *m)
{
    return m->bulk_kicks.len > 0 || m->finishing_requeues.len > 0 || m->bulk_requeues.len > 0;
}
