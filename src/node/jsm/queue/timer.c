#include "node/jsm/queue/timer.h"

#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

bool jsm_timer_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_timer *x = CB_CONTAINER(a, const struct jsm_timer, node);
    const struct jsm_timer *y = CB_CONTAINER(b, const struct jsm_timer, node);
    if (x->at_ns != y->at_ns) {
        return x->at_ns < y->at_ns;
    }
    return x->kind != y->kind ? x->kind < y->kind : x->id < y->id;
}

void jsm_timer_init(struct jsm_timer *t)
{
    *t = (struct jsm_timer){.at_ns = JSM_NEVER};
    cb_heap_node_init(&t->node);
}

void jsm_timer_set(
    struct jsm *m, struct jsm_timer *t, uint64_t at_ns, enum jsm_due_kind kind, uint64_t id)
{
    bool was_in = cb_heap_node_is_in(&t->node);
    if (was_in && at_ns == JSM_NEVER) {
        cb_heap_remove(&m->due, &t->node);
    }
    t->at_ns = at_ns;
    t->kind = (uint8_t)kind;
    t->id = id;
    if (at_ns == JSM_NEVER) {
        return;
    }
    if (was_in) {
        cb_heap_update(&m->due, &t->node);
    } else {
        cb_heap_insert(&m->due, &t->node);
    }
}

void jsm_timer_cancel(struct jsm *m, struct jsm_timer *t)
{
    jsm_timer_set(m, t, JSM_NEVER, (enum jsm_due_kind)t->kind, 0);
}

static void time_out(struct jsm_conn *c)
{
    struct jsm_job *j = jsm_job_of(cb_heap_top(&c->held));
    j->timeouts++;
    c->session->machine->job_timeouts++;
    jsm_requeue(j, JSM_BY_TIMEOUT);
}

static struct jsm_tube *tube_of(const struct jsm_timer *t)
{
    return CB_CONTAINER(t, struct jsm_tube, timer);
}

static struct jsm_conn *conn_of(const struct jsm_timer *t)
{
    return CB_CONTAINER(t, struct jsm_conn, timer);
}

static void run_one(struct jsm *m, struct jsm_timer *t)
{
    switch (t->kind) {
    case JSM_DUE_PAUSE_END:
        jsm_tube_unpause(tube_of(t));
        return;
    case JSM_DUE_DELAY:
        jsm_job_make_due_in(jsm_row_first(&tube_of(t)->delayed), JSM_BY_DUE, 0);
        return;
    case JSM_DUE_TTR:
        time_out(conn_of(t));
        return;
    case JSM_DUE_MARGIN:
        jsm_wait_end(conn_of(t), JSM_DEADLINE_SOON);
        return;
    case JSM_DUE_WAIT:
        jsm_wait_end(conn_of(t), JSM_TIMED_OUT);
        return;
    default:
        jsm_on_timer(m, t);
    }
}

/* A wait does not end while there may be a job for it once the earlier waiters are served. */
static bool must_wait(const struct jsm_timer *t)
{
    return (t->kind == JSM_DUE_WAIT || t->kind == JSM_DUE_MARGIN) && jsm_must_queue(conn_of(t));
}

void jsm_run_due(struct jsm *m)
{
    while (m->steps > 0 && m->due.len > 0) {
        struct jsm_timer *t = CB_CONTAINER(cb_heap_top(&m->due), struct jsm_timer, node);
        if (t->at_ns > m->now_ns || must_wait(t)) {
            return;
        }
        m->steps--;
        run_one(m, t);
        jsm_serve_rechecked(m);
    }
}

uint64_t jsm_next_due_ns(const struct jsm *m)
{
    if (m->unmatched.len > 0 || jsm_is_settling(m) || jsm_ask_has_work(m)) {
        return m->now_ns;
    }
    struct cb_heap_node *n = cb_heap_top(&m->due);
    return n == NULL ? JSM_NEVER : CB_CONTAINER(n, struct jsm_timer, node)->at_ns;
}
