/* Finds a waiting job by its unique key. */
#include "node/jsm/features/unique.h"

/* With so many jobs, a visit of all is worth the leader's attention (apply/steps.c). */
#define CROWDED 256

void jsm_unique_init(struct jsm *m)
{
    m->unique_index = cb_account_calloc(&m->memory.jobs, sizeof(*m->unique_index));
    cb_map_init_charged(&m->unique_index->by_slot, &m->memory.jobs);
}

void jsm_unique_fini(struct jsm *m)
{
    cb_map_fini(&m->unique_index->by_slot);
    cb_account_free(&m->memory.jobs, m->unique_index, sizeof(*m->unique_index));
}

static struct jsm_extras *extras_of(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, struct jsm_extras, key_node);
}

static bool rank_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_extras *x = extras_of(a);
    const struct jsm_extras *y = extras_of(b);
    return x->key_rank != y->key_rank ? x->key_rank < y->key_rank : x->job->id < y->job->id;
}

/* `timeouts` covers the runs from before JSM_RULE_OPEN_RUNS. */
bool jsm_is_abandoned(const struct jsm_job *j)
{
    return j->extras->open_runs > 0 || j->timeouts > 0;
}

static uint8_t rank_of(const struct jsm_job *j)
{
    if (!jsm_job_is_waiting(j)) {
        return JSM_RANK_OTHER;
    }
    return jsm_is_abandoned(j) ? JSM_RANK_ABANDONED : JSM_RANK_WAITING;
}

/* Different keys can share a slot. That can hide a duplicate, but never makes one up. */
static uint64_t slot_of(const struct jsm_tube *t, struct cb_span key)
{
    return cb_load_le(key.ptr, sizeof(uint64_t)) ^ cb_hash_u64(t->id);
}

static struct jsm_key_jobs *jobs_of(const struct jsm_tube *t, struct cb_span key)
{
    return cb_map_get(&t->machine->unique_index->by_slot, slot_of(t, key));
}

void jsm_unique_add(struct jsm_job *j)
{
    struct jsm *m = j->tube->machine;
    struct cb_span key = jsm_extras_key(jsm_extras_of(j));
    if (key.len == 0) {
        return;
    }
    struct jsm_key_jobs *jobs = jobs_of(j->tube, key);
    if (jobs == NULL) {
        jobs = cb_account_calloc(&m->memory.jobs, sizeof(*jobs));
        cb_heap_init(&jobs->heap, rank_less, &m->memory.jobs);
        cb_map_put(&m->unique_index->by_slot, slot_of(j->tube, key), jobs);
    }
    j->extras->key_rank = JSM_RANK_OTHER;
    cb_heap_node_init(&j->extras->key_node);
    cb_heap_insert(&jobs->heap, &j->extras->key_node);
    m->unique_index->n_crowded += jobs->heap.len == CROWDED;
}

void jsm_unique_remove(struct jsm_job *j, const struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    struct cb_span key = jsm_extras_key(jsm_extras_of(j));
    if (key.len == 0) {
        return;
    }
    struct jsm_key_jobs *jobs = jobs_of(t, key);
    m->unique_index->n_crowded -= jobs->heap.len == CROWDED;
    cb_heap_remove(&jobs->heap, &j->extras->key_node);
    if (jobs->heap.len == 0) {
        (void)cb_map_remove(&m->unique_index->by_slot, slot_of(t, key));
        cb_heap_fini(&jobs->heap);
        cb_account_free(&m->memory.jobs, jobs, sizeof(*jobs));
    }
}

void jsm_unique_rank(struct jsm_job *j)
{
    struct jsm_extras *x = j->extras;
    if (x->key_len > 0 && x->key_rank != rank_of(j)) {
        x->key_rank = rank_of(j);
        cb_heap_update(&jobs_of(j->tube, jsm_extras_key(x))->heap, &x->key_node);
    }
}

/* Deferred jobs have become ready without an event. This ranks them once for each batch. */
static void rank_deferred_jobs(const struct jsm *m, struct jsm_key_jobs *jobs)
{
    if (jobs->n_batches == m->unique_index->n_batches || !jsm_is_settling(m)) {
        return;
    }
    jobs->n_batches = m->unique_index->n_batches;
    for (uint32_t i = 0; i < jobs->heap.len; i++) {
        struct jsm_extras *x = extras_of(jobs->heap.nodes[i]);
        if (x->key_rank == JSM_RANK_OTHER) {
            x->key_rank = rank_of(x->job);
        }
    }
    cb_heap_rebuild(&jobs->heap);
}

static bool matches(const struct jsm_extras *x, const struct jsm_tube *t, struct cb_span key)
{
    return x->job->tube == t && cb_span_eq(jsm_extras_key(x), key) && jsm_job_is_waiting(x->job);
}

/* Takes the lowest id whatever its rank, and so visits all jobs of the key. */
static struct jsm_job *
find_oldest(const struct cb_heap *jobs, const struct jsm_tube *t, struct cb_span key)
{
    struct jsm_job *found = NULL;
    for (uint32_t i = 0; i < jobs->len; i++) {
        const struct jsm_extras *x = extras_of(jobs->nodes[i]);
        if (matches(x, t, key) && (found == NULL || x->job->id < found->id)) {
            found = x->job;
        }
    }
    return found;
}

struct jsm_job *
jsm_unique_find(const struct jsm_tube *t, struct cb_span key, const struct jsm_job *except)
{
    struct jsm_key_jobs *jobs = jobs_of(t, key);
    if (jobs == NULL || (except != NULL && jobs->heap.len == 1)) {
        return NULL;
    }
    if (!jsm_has(t->machine, JSM_RULE_PREFER_UNABANDONED)) {
        return find_oldest(&jobs->heap, t, key);
    }
    rank_deferred_jobs(t->machine, jobs);
    /* `except` is the top, so the next one is its lesser child. */
    struct cb_heap_node *const *nodes = jobs->heap.nodes;
    unsigned at = except == NULL ? 0 : jobs->heap.len > 2 && rank_less(nodes[2], nodes[1]) ? 2 : 1;
    const struct jsm_extras *x = extras_of(nodes[at]);
    return matches(x, t, key) ? x->job : NULL;
}
