/* Tubes: named queues that live while used, watched or holding a job; pause. */
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_internal.h"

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
    uint64_t hash = cb_hash(t->name, t->name_len);
    t->same_hash = cb_map_remove(&m->tubes_by_name, hash);
    cb_map_put(&m->tubes_by_name, hash, t);
}

static void remove_from_maps(struct jsm *m, const struct jsm_tube *t)
{
    (void)cb_map_remove(&m->tubes_by_id, t->id);
    uint64_t hash = cb_hash(t->name, t->name_len);
    struct jsm_tube *first = cb_map_remove(&m->tubes_by_name, hash);
    struct jsm_tube **at = &first;
    while (*at != t) {
        at = &(*at)->same_hash;
    }
    *at = t->same_hash;
    if (first != NULL) {
        cb_map_put(&m->tubes_by_name, hash, first);
    }
}

static void set_keeper(struct jsm_tube *t, enum jsm_keeper keeper)
{
    struct jsm *m = t->machine;
    if (t->keeper == keeper) {
        return;
    }
    if (t->keeper == JSM_KEPT_BY_RATE) {
        cb_heap_remove(&m->idle_tubes, &t->idle);
    } else if (t->keeper == JSM_KEPT_BY_CLIENTS) {
        cb_heap_fini(&t->waiters);
    }
    m->n_kept_by[t->keeper]--;
    m->n_kept_by[keeper]++;
    t->keeper = (uint8_t)keeper;
    if (keeper == JSM_KEPT_BY_RATE) {
        cb_heap_insert(&m->idle_tubes, &t->idle);
    }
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
    jsm_timer_init(&t->timer);
    jsm_catalog_init(&t->catalog, &m->memory.jobs);
    cb_heap_init(&t->ready, jsm_ready_less, &m->memory.jobs);
    cb_heap_init(&t->lots, jsm_lot_less, &m->memory.jobs);
    jsm_row_init(&t->delayed, &m->memory.jobs);
    jsm_row_init(&t->buried, &m->memory.jobs);
    cb_list_init(&t->splices);
    cb_heap_node_init(&t->unmatched);
    cb_heap_node_init(&t->idle);
    cb_heap_init(&t->waiters, watch_less, &m->memory.connections);
    cb_list_init(&t->recheck);
    jsm_expiry_init(t);
    t->policy = cb_policies_match(&m->policies.set, name);
    t->keeper = JSM_KEPT_BY_JOBS;
    m->n_kept_by[t->keeper]++;
    add_to_tables(m, t);
    jsm_namespace_add_tube(t);
    jsm_activity_tube_begins(t);
    return t;
}

static void destroy(struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    remove_from_maps(m, t);
    jsm_activity_tube_ends(t);
    set_keeper(t, JSM_KEPT_BY_NOTHING);
    m->n_kept_by[t->keeper]--;
    jsm_timer_set(m, &t->timer, JSM_NEVER, JSM_DUE_DELAY, 0);
    jsm_catalog_fini(&t->catalog);
    cb_heap_fini(&t->ready);
    while (!cb_list_is_empty(&t->splices)) { /* only when the machine dies */
        jsm_splice_destroy(CB_CONTAINER(t->splices.next, struct jsm_splice, link));
    }
    if (cb_heap_node_is_in(&t->unmatched)) {
        cb_heap_remove(&m->unmatched, &t->unmatched);
    }
    cb_heap_fini(&t->lots);
    jsm_row_fini(&t->delayed);
    jsm_row_fini(&t->buried);
    cb_heap_fini(&t->waiters);
    cb_list_remove(&t->recheck);
    jsm_expiry_fini(t);
    jsm_groups_fini(t);
    cb_account_free(&m->memory.rates, t->rate, sizeof(*t->rate));
    cb_account_free(&m->memory.tubes, t, sizeof(*t) + t->name_len);
}

void jsm_tubes_init(struct jsm *m)
{
    cb_map_init_charged(&m->tubes_by_id, &m->memory.tubes);
    cb_map_init_charged(&m->tubes_by_name, &m->memory.tubes);
    cb_heap_init(&m->unmatched, unmatched_less, &m->memory.jobs);
    cb_heap_init(&m->idle_tubes, jsm_gate_idle_less, &m->memory.rates);
    jsm_activities_init(m);
    for (size_t i = 0; i < CB_CONDITION_END - 1; i++) {
        cb_map_init_charged(&m->in_condition[i], &m->memory.jobs);
    }
}

void jsm_tubes_fini(struct jsm *m)
{
    jsm_namespaces_fini(m);
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        destroy(m->tubes[i]);
    }
    set_tubes_cap(m, 0);
    cb_map_fini(&m->tubes_by_id);
    cb_map_fini(&m->tubes_by_name);
    cb_heap_fini(&m->unmatched);
    cb_heap_fini(&m->idle_tubes);
    jsm_activities_fini(m);
    for (size_t i = 0; i < CB_CONDITION_END - 1; i++) {
        cb_map_fini(&m->in_condition[i]);
    }
}

struct jsm_tube *jsm_tube_find(const struct jsm *m, struct cb_span name)
{
    struct jsm_tube *t = cb_map_get(&m->tubes_by_name, cb_hash(name.ptr, name.len));
    while (t != NULL && !cb_span_eq(cb_span(t->name, t->name_len), name)) {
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
    } else if (t->keeper == JSM_KEPT_BY_RATE) {
        set_keeper(t, JSM_KEPT_BY_JOBS); /* a caller that adds none reviews it */
    }
    return t;
}

uint64_t jsm_tube_n_ready(const struct jsm_tube *t)
{
    return t->ready.len + t->n_lazy + (t->groups != NULL ? t->groups->n_ready : 0);
}

uint64_t jsm_tube_n_jobs(const struct jsm_tube *t)
{
    return jsm_tube_n_ready(t) + t->delayed.len + t->buried.len + t->n_reserved;
}

struct jsm_job *jsm_tube_best(const struct jsm_tube *t)
{
    if (t->groups != NULL) {
        return jsm_groups_next(t);
    }
    struct jsm_job *j = jsm_job_of(cb_heap_top(&t->ready));
    struct cb_heap_node *n = cb_heap_top(&t->lots);
    struct jsm_job *lazy = n == NULL ? NULL : CB_CONTAINER(n, struct jsm_lot, node)->best;
    if (j == NULL || lazy == NULL) {
        return j == NULL ? lazy : j;
    }
    return jsm_ready_less(&j->node, &lazy->node) ? j : lazy;
}

void jsm_tube_add_lazy(struct jsm_tube *t, uint64_t n, uint64_t urgent)
{
    t->machine->n_lazy_batches++;
    t->n_lazy += n;
    t->n_urgent += urgent;
    t->machine->n_urgent += urgent;
    t->machine->n_state[JSM_JOB_READY] += n;
}

/* ---- what is to be matched ---- */

void jsm_tube_set_unmatched(struct jsm_tube *t)
{
    cb_heap_insert(&t->machine->unmatched, &t->unmatched);
    jsm_mark(t->machine, &t->stored);
}

void jsm_tube_note(struct jsm_tube *t)
{
    if (!cb_heap_node_is_in(&t->unmatched) && jsm_tube_best(t) != NULL &&
        jsm_first_waiter(t) != NULL) {
        jsm_tube_set_unmatched(t);
    }
}

/* ---- its end ---- */

/* A load pauses a tube before its jobs arrive, and a passing worker must not end it in between. */
static bool has_restored_pause(const struct jsm_tube *t)
{
    return t->pause > 0 && t->cmd_pause_tube == 0;
}

static enum jsm_keeper keeper_of(const struct jsm_tube *t)
{
    if (t->n_using > 0 || t->n_watching > 0) {
        return JSM_KEPT_BY_CLIENTS;
    }
    if (t->place == 0 || t->is_namespace != 0 || jsm_tube_n_jobs(t) > 0 || has_restored_pause(t)) {
        return JSM_KEPT_BY_JOBS;
    }
    /* Its recent grants must outlive its workers, or they could evade a rate. */
    return t->rate != NULL ? JSM_KEPT_BY_RATE : JSM_KEPT_BY_NOTHING;
}

void jsm_tube_review(struct jsm_tube *t)
{
    set_keeper(t, keeper_of(t));
}

void jsm_tube_end_if_unused(struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    jsm_tube_review(t);
    if (t->catalog.root == NULL) { /* workers cannot free what an empty tube keeps */
        cb_heap_fini(&t->ready);
        cb_heap_fini(&t->lots);
        cb_heap_fini(&t->expiry.jobs);
    }
    if (t->keeper != JSM_KEPT_BY_NOTHING) {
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
    jsm_namespace_remove_tube(t);
    jsm_forget(m, &t->stored);
    destroy(t);
    if (m->n_tubes < m->tubes_cap / 8) {
        set_tubes_cap(m, m->tubes_cap / 2);
    }
}

void jsm_tube_unpause(struct jsm_tube *t)
{
    t->pause = 0;
    t->pause_until_ns = 0;
    jsm_mark(t->machine, &t->stored);
    jsm_tube_update_timer(t);
    jsm_tube_note(t);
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
        jsm_tube_review(t); /* the pause of a load may have kept it */
    }
}

void jsm_tube_restore_pause(struct jsm_tube *t, uint32_t seconds)
{
    CB_ASSERT(seconds > 0);
    if (t->pause_until_ns < jsm_time_add(t->machine->now_ns, jsm_seconds(seconds))) {
        set_pause(t, seconds);
    }
    jsm_tube_review(t);
}

void jsm_tube_update_timer(struct jsm_tube *t)
{
    const struct jsm_job *soonest = jsm_row_first(&t->delayed);
    uint64_t delay_ns = soonest != NULL ? soonest->deadline_ns : JSM_NEVER;
    uint64_t pause_ns = t->pause > 0 ? t->pause_until_ns : JSM_NEVER;
    uint64_t rate_ns = t->rate != NULL ? t->rate->buckets[0].until_ns : JSM_NEVER;
    if (rate_ns <= pause_ns && rate_ns <= delay_ns) {
        jsm_timer_set(t->machine, &t->timer, rate_ns, JSM_DUE_RATE, t->id);
    } else if (pause_ns <= delay_ns) { /* the end of a pause comes first when both are due */
        jsm_timer_set(t->machine, &t->timer, pause_ns, JSM_DUE_PAUSE_END, t->id);
    } else {
        jsm_timer_set(t->machine, &t->timer, delay_ns, JSM_DUE_DELAY, soonest->id);
    }
}
