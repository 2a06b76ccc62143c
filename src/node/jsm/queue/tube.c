#include "node/jsm/queue/tube.h"

#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

static bool watch_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, const struct jsm_watch, node)->order <
           CB_CONTAINER(b, const struct jsm_watch, node)->order;
}

static bool unmatched_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, const struct jsm_tube, unmatched)->id <
           CB_CONTAINER(b, const struct jsm_tube, unmatched)->id;
}

/* ---- the list of tubes ---- */

static void set_tubes_cap(struct jsm *m, uint32_t cap)
{
    m->tubes =
        cb_account_realloc(&m->memory.tubes, m->tubes, m->tubes_cap * sizeof(struct jsm_tube *),
                           cap * sizeof(struct jsm_tube *));
    m->tubes_cap = cap;
}

static void add_to_tables(struct jsm *m, struct jsm_tube *t)
{
    if (m->n_tubes == m->tubes_cap) {
        set_tubes_cap(m, m->tubes_cap == 0 ? 16 : m->tubes_cap * 2);
    }
    t->place = m->n_tubes++;
    m->tubes[t->place] = t;
    cb_map_put(&m->tubes_by_id, t->id, t);
    cb_map_chain(&m->tubes_by_name, cb_hash(t->name, t->name_len), t, &t->same_hash);
}

static void set_use(struct jsm_tube *t, enum jsm_tube_use use)
{
    struct jsm *m = t->machine;
    enum jsm_tube_use old = t->use;
    if (old == use) {
        return;
    }
    if (old == JSM_USE_CLIENTS) {
        cb_heap_fini(&t->waiters);
    }
    m->n_tubes_by_use[old]--;
    m->n_tubes_by_use[use]++;
    t->use = (uint8_t)use;
    jsm_on_tube_use_changed(t, old);
}

struct jsm_tube *jsm_tube_create(struct jsm *m, uint64_t id, struct cb_span name)
{
    CB_ASSERT(name.len > 0 && name.len <= CB_TUBE_NAME_MAX);
    struct jsm_tube *t = cb_account_calloc(&m->memory.tubes, sizeof(*t) + name.len);
    jsm_stored_init(&t->stored, JSM_RECORD_TUBE);
    t->machine = m;
    t->id = id;
    t->name_len = (uint8_t)name.len;
    memcpy(t->name, name.ptr, name.len);
    jsm_timer_init(&t->pause_timer);
    jsm_timer_init(&t->delay_timer);
    jsm_catalog_init(&t->catalog, &m->memory.jobs);
    cb_heap_init(&t->ready, jsm_ready_less, &m->memory.jobs);
    cb_heap_init(&t->batches, jsm_batch_less, &m->memory.jobs);
    jsm_row_init(&t->delayed, &m->memory.jobs);
    jsm_row_init(&t->buried, &m->memory.jobs);
    cb_list_init(&t->bulk_kicks);
    cb_heap_node_init(&t->unmatched);
    cb_heap_init(&t->waiters, watch_less, &m->memory.connections);
    cb_list_init(&t->recheck);
    t->use = JSM_USE_JOBS;
    m->n_tubes_by_use[t->use]++;
    add_to_tables(m, t);
    jsm_on_tube_created(t);
    return t;
}

static void destroy(struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    (void)cb_map_remove(&m->tubes_by_id, t->id);
    cb_map_unchain(&m->tubes_by_name, cb_hash(t->name, t->name_len), t, &t->same_hash);
    set_use(t, JSM_USE_NONE);
    m->n_tubes_by_use[t->use]--;
    jsm_on_tube_destroyed(t);
    jsm_timer_cancel(m, &t->pause_timer);
    jsm_timer_cancel(m, &t->delay_timer);
    jsm_catalog_fini(&t->catalog);
    cb_heap_fini(&t->ready);
    while (!cb_list_is_empty(&t->bulk_kicks)) { /* only when the machine is destroyed */
        jsm_bulk_kick_destroy(CB_CONTAINER(t->bulk_kicks.next, struct jsm_bulk_kick, link));
    }
    if (cb_heap_node_is_in(&t->unmatched)) {
        cb_heap_remove(&m->unmatched, &t->unmatched);
    }
    cb_heap_fini(&t->batches);
    jsm_row_fini(&t->delayed);
    jsm_row_fini(&t->buried);
    cb_heap_fini(&t->waiters);
    cb_list_remove(&t->recheck);
    cb_account_free(&m->memory.tubes, t, sizeof(*t) + t->name_len);
}

void jsm_tubes_init(struct jsm *m)
{
    cb_map_init_charged(&m->tubes_by_id, &m->memory.tubes);
    cb_map_init_charged(&m->tubes_by_name, &m->memory.tubes);
    cb_heap_init(&m->unmatched, unmatched_less, &m->memory.jobs);
    cb_list_init(&m->recheck);
}

void jsm_tubes_fini(struct jsm *m)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        destroy(m->tubes[i]);
    }
    set_tubes_cap(m, 0);
    cb_map_fini(&m->tubes_by_id);
    cb_map_fini(&m->tubes_by_name);
    cb_heap_fini(&m->unmatched);
}

struct jsm_tube *jsm_tube_find(const struct jsm *m, struct cb_span name)
{
    struct jsm_tube *t = cb_map_get(&m->tubes_by_name, cb_hash(name.ptr, name.len));
    while (t != NULL && !cb_span_eq(jsm_tube_name(t), name)) {
        t = t->same_hash;
    }
    return t;
}

struct jsm_tube *jsm_tube_get_or_make(struct jsm *m, struct cb_span name)
{
    struct jsm_tube *t = jsm_tube_find(m, name);
    if (t == NULL) {
        t = jsm_tube_create(m, m->next_tube_id++, name);
        jsm_mark(m, &t->stored);
    } else if (t->use == JSM_USE_IDLE) {
        set_use(t, JSM_USE_JOBS);
    }
    return t;
}

struct jsm_job *jsm_tube_first_ready(const struct jsm_tube *t)
{
    struct jsm_job *j = jsm_job_of(cb_heap_top(&t->ready));
    if (t->batches.len == 0) {
        return j;
    }
    struct jsm_job *deferred = CB_CONTAINER(cb_heap_top(&t->batches), struct jsm_batch, node)->best;
    return j != NULL && jsm_ready_less(&j->node, &deferred->node) ? j : deferred;
}

/* ---- the end of a tube ---- */

static enum jsm_tube_use use_of(const struct jsm_tube *t)
{
    if (t->n_using > 0 || t->n_watching > 0) {
        return JSM_USE_CLIENTS;
    }
    if (t->place == 0 || jsm_tube_n_jobs(t) > 0) {
        return JSM_USE_JOBS;
    }
    return jsm_ask_tube_use(t);
}

void jsm_tube_update_use(struct jsm_tube *t)
{
    set_use(t, use_of(t));
}

void jsm_tube_end_if_unused(struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    jsm_tube_update_use(t);
    if (t->catalog.root == NULL) { /* workers cannot free what an empty tube keeps */
        cb_heap_fini(&t->ready);
        cb_heap_fini(&t->batches);
        jsm_on_tube_emptied(t);
    }
    if (t->use != JSM_USE_NONE) {
        return;
    }
    CB_ASSERT(t->waiters.len == 0);
    /* beanstalkd's list order: the last tube moves into the hole. */
    uint32_t last = --m->n_tubes;
    struct jsm_tube *moved = m->tubes[last];
    if (moved != t) {
        m->tubes[t->place] = moved;
        moved->place = t->place;
        jsm_mark(m, &moved->stored);
    }
    jsm_record_delete(m, &t->stored);
    destroy(t);
    if (m->n_tubes < m->tubes_cap / 8) {
        set_tubes_cap(m, m->tubes_cap / 2);
    }
}

/* ---- pauses ---- */

void jsm_tube_unpause(struct jsm_tube *t)
{
    t->pause = 0;
    t->pause_until_ns = 0;
    jsm_on_tube_resumed(t);
    jsm_mark(t->machine, &t->stored);
    jsm_tube_update_timer(t);
    jsm_tube_check_waiters(t);
    jsm_match(t->machine);
    jsm_tube_end_if_unused(t);
}

static void set_pause(struct jsm_tube *t, uint32_t seconds)
{
    t->pause = seconds;
    t->pause_until_ns = jsm_time_add(t->machine->now_ns, jsm_seconds(seconds));
    jsm_mark(t->machine, &t->stored);
    jsm_tube_update_timer(t);
}

void jsm_tube_pause(struct jsm_tube *t, uint32_t seconds)
{
    t->cmd_pause_tube++;
    if (seconds == 0) {
        jsm_tube_unpause(t);
    } else {
        set_pause(t, seconds);
        jsm_tube_update_use(t); /* a feature may have kept it for its earlier pause */
    }
}

void jsm_tube_extend_pause(struct jsm_tube *t, uint32_t seconds)
{
    CB_ASSERT(seconds > 0);
    if (t->pause_until_ns < jsm_time_add(t->machine->now_ns, jsm_seconds(seconds))) {
        set_pause(t, seconds);
    }
    jsm_tube_update_use(t);
}

void jsm_tube_update_timer(struct jsm_tube *t)
{
    const struct jsm_job *soonest = jsm_row_first(&t->delayed);
    uint64_t pause_ns = t->pause > 0 ? t->pause_until_ns : JSM_NEVER;
    jsm_timer_set(t->machine, &t->pause_timer, pause_ns, JSM_DUE_PAUSE_END, t->id);
    if (soonest != NULL) {
        jsm_timer_set(t->machine, &t->delay_timer, soonest->deadline_ns, JSM_DUE_DELAY,
                      soonest->id);
    } else {
        jsm_timer_cancel(t->machine, &t->delay_timer);
    }
}
