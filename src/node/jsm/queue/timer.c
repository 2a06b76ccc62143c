#include "node/jsm/queue/timer.h"

#include "common/base/cb_bytes.h"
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

static struct cb_heap *heap_of(struct jsm *m, enum jsm_due_kind kind)
{
    if (kind == JSM_DUE_TTR) {
        return &m->ttrs;
    }
    return kind == JSM_DUE_DELAY ? &m->delays : &m->due;
}

void jsm_timer_set(
    struct jsm *m, struct jsm_timer *t, uint64_t at_ns, enum jsm_due_kind kind, uint64_t id)
{
    struct cb_heap *heap = heap_of(m, kind);
    struct cb_heap *old_heap = heap_of(m, (enum jsm_due_kind)t->kind);
    if (cb_heap_node_is_in(&t->node) && (at_ns == JSM_NEVER || heap != old_heap)) {
        cb_heap_remove(old_heap, &t->node);
    }
    t->at_ns = at_ns;
    t->kind = (uint8_t)kind;
    t->id = id;
    if (at_ns == JSM_NEVER) {
        return;
    }
    if (cb_heap_node_is_in(&t->node)) {
        cb_heap_update(heap, &t->node);
    } else {
        cb_heap_insert(heap, &t->node);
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

static uint32_t ended_delays(const struct jsm_tube *t)
{
    return t->due_index == t->machine->index ? t->n_due : 0;
}

static void end_delay(struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    t->n_due = ended_delays(t) + 1;
    t->due_index = m->index;
    m->work.background++;
    m->work.sources += t->n_due == 1;
    jsm_job_make_due_in(jsm_row_first(&t->delayed), JSM_BY_DUE, 0);
}

static struct jsm_tube *tube_of(const struct jsm_timer *t)
{
    return t->kind == JSM_DUE_DELAY ? CB_CONTAINER(t, struct jsm_tube, delay_timer)
                                    : CB_CONTAINER(t, struct jsm_tube, pause_timer);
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
        end_delay(tube_of(t));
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

static struct jsm_timer *top_of(const struct cb_heap *heap)
{
    struct cb_heap_node *top = cb_heap_top(heap);
    return top != NULL ? CB_CONTAINER(top, struct jsm_timer, node) : NULL;
}

/* Returns JSM_NEVER for NULL. */
static uint64_t time_of(const struct jsm_timer *t, uint32_t extension_ms)
{
    if (t == NULL) {
        return JSM_NEVER;
    }
    return jsm_time_add(t->at_ns, t->kind == JSM_DUE_TTR ? extension_ms * CB_NS_PER_MS : 0);
}

/* Returns the first timer that is due in this entry, or NULL. */
static struct jsm_timer *first_due(const struct jsm *m)
{
    struct jsm_timer *tops[] = {top_of(&m->due), top_of(&m->ttrs),
                                m->allowance > 0 ? top_of(&m->delays) : NULL};
    struct jsm_timer *first = NULL;
    for (size_t i = 0; i < sizeof tops / sizeof tops[0]; i++) {
        if (tops[i] != NULL && time_of(tops[i], m->ttr_extension_ms) <= m->now_ns &&
            (first == NULL || jsm_timer_less(&tops[i]->node, &first->node))) {
            first = tops[i];
        }
    }
    return first;
}

void jsm_run_due(struct jsm *m)
{
    struct cb_buf passed = CB_BUF_NULL; /* ids, because a later timer can end a tube */
    struct jsm_timer *t;
    while (m->steps > 0 && (t = first_due(m)) != NULL && !must_wait(t)) {
        if (t->kind == JSM_DUE_DELAY && ended_delays(tube_of(t)) >= m->allowance) {
            cb_put_u64(&passed, tube_of(t)->id);
            jsm_timer_cancel(m, t);
            continue;
        }
        m->steps--;
        run_one(m, t);
        jsm_serve_rechecked(m);
    }
    for (; cb_buf_len(&passed) > 0; cb_buf_consume(&passed, sizeof(uint64_t))) {
        uint64_t id = cb_load_le(cb_buf_span(&passed).ptr, sizeof(id));
        struct jsm_tube *tube = cb_map_get(&m->tubes_by_id, id);
        if (tube != NULL) {
            jsm_tube_update_timer(tube);
        }
    }
    cb_buf_fini(&passed);
}

static uint64_t next_ns(const struct jsm *m, uint32_t extension_ms, uint64_t delay_ns)
{
    if (m->unmatched.len > 0 || m->bulk_requeues.len > 0 || jsm_ask_has_work(m)) {
        return m->now_ns;
    }
    uint64_t ttr_ns = time_of(top_of(&m->ttrs), extension_ms);
    return cb_min(cb_min(time_of(top_of(&m->due), 0), ttr_ns), delay_ns);
}

uint64_t jsm_next_foreground_ns(const struct jsm *m, uint32_t extension_ms)
{
    return next_ns(m, extension_ms, JSM_NEVER);
}

uint64_t jsm_next_extended_ns(const struct jsm *m, uint32_t extension_ms)
{
    uint64_t delay_ns = time_of(top_of(&m->delays), 0);
    return jsm_is_settling(m) ? m->now_ns : next_ns(m, extension_ms, delay_ns);
}

uint64_t jsm_next_due_ns(const struct jsm *m)
{
    return jsm_next_extended_ns(m, 0);
}
