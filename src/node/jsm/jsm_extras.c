/* A job's optional fields, and the index that finds a job by its unique key.
 *
 * Jobs with equal keys are twins. A release or a kick can create them, and never drops one. The
 * index holds the jobs of all states, because a bulk kick or requeue does not visit its jobs. */
#include "common/base/cb_json_path.h"
#include "common/base/cb_math.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_tags.h"

/* The order of twins. */
enum rank { RANK_WAITING, RANK_ABANDONED, RANK_OTHER };

struct jsm_extras {
    struct cb_extras values; /* its spans point into `bytes` */
    struct jsm_job *job;
    struct cb_heap_node twin;
    uint8_t rank; /* enum rank, when it was last placed */
    uint8_t bytes[];
};

/* ---- twins ---- */

static const struct jsm_extras *extras_of(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, const struct jsm_extras, twin);
}

static bool twin_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_extras *x = extras_of(a);
    const struct jsm_extras *y = extras_of(b);
    return x->rank != y->rank ? x->rank < y->rank : x->job->id < y->job->id;
}

static enum rank rank_of(const struct jsm_extras *x, bool is_waiting)
{
    if (!is_waiting) {
        return RANK_OTHER;
    }
    /* `timeouts` covers the runs from before JSM_LEVEL_RECEIPTS. */
    return x->values.open_runs > 0 || x->job->timeouts > 0 ? RANK_ABANDONED : RANK_WAITING;
}

bool jsm_is_abandoned(const struct jsm_job *j)
{
    return rank_of(j->extras, true) == RANK_ABANDONED;
}

void jsm_unique_count_run(struct jsm_job *j, bool begins)
{
    if (j->extras != NULL && j->extras->values.unique_key.len > 0 &&
        j->tube->machine->level >= JSM_LEVEL_RECEIPTS) {
        uint32_t *n = &j->extras->values.open_runs;
        *n = begins ? *n + (*n < UINT32_MAX) : *n - (*n > 0);
    }
}

/* Different keys can share a slot. That can hide a duplicate, but never makes one up. */
static uint64_t slot_of(const struct jsm_tube *t, struct cb_span key)
{
    return cb_load_le(key.ptr, sizeof(uint64_t)) ^ cb_hash_u64(t->id);
}

static void add_twin(struct jsm_job *j)
{
    struct jsm_extras *x = j->extras;
    struct cb_map *index = &j->tube->machine->twins;
    if (x == NULL || x->values.unique_key.len == 0) {
        return;
    }
    uint64_t slot = slot_of(j->tube, x->values.unique_key);
    struct cb_heap *twins = cb_map_get(index, slot);
    if (twins == NULL) {
        twins = cb_malloc(sizeof(*twins));
        cb_heap_init(twins, twin_less);
        cb_map_put(index, slot, twins);
    }
    cb_heap_insert(twins, &x->twin);
}

static void remove_twin(struct jsm_job *j)
{
    struct jsm_extras *x = j->extras;
    struct cb_map *index = &j->tube->machine->twins;
    if (x == NULL || x->values.unique_key.len == 0) {
        return;
    }
    uint64_t slot = slot_of(j->tube, x->values.unique_key);
    struct cb_heap *twins = cb_map_get(index, slot);
    cb_heap_remove(twins, &x->twin);
    if (twins->len == 0) {
        cb_heap_fini(twins);
        cb_free(cb_map_remove(index, slot));
    }
}

void jsm_extras_placed(struct jsm_job *j)
{
    struct jsm_extras *x = j->extras;
    enum rank rank = rank_of(x, jsm_is_waiting(j));
    bool has_changed = x->rank != rank;
    x->rank = (uint8_t)rank;
    if (has_changed && x->values.unique_key.len > 0) {
        cb_heap_update(cb_map_get(&j->tube->machine->twins, slot_of(j->tube, x->values.unique_key)),
                       &x->twin);
    }
}

void jsm_extras_move(struct jsm_job *j, struct jsm_tube *to)
{
    remove_twin(j);
    j->tube = to;
    add_twin(j);
}

struct cb_span
jsm_unique_key(const struct jsm_tube *t, struct cb_span body, uint8_t key[CB_SHA256_SIZE])
{
    const struct cb_policy_value *unique = cb_policy_get(t->policy, CB_POLICY_UNIQUE);
    if (unique == NULL) {
        return CB_SPAN_NULL;
    }
    if (unique->text.len > 0) {
        body = cb_json_path_find(body, unique->text);
        if (body.len == 0) {
            return CB_SPAN_NULL;
        }
    }
    /* With the path in it, a key of an earlier policy matches nothing. */
    cb_sha256_labelled(unique->text, body, key);
    return cb_span(key, CB_SHA256_SIZE);
}

struct jsm_job *
jsm_unique_find(const struct jsm_tube *t, struct cb_span key, const struct jsm_job *except)
{
    enum { TOP_AND_CHILDREN = 3 };
    const struct cb_heap *twins = cb_map_get(&t->machine->twins, slot_of(t, key));
    bool has_ranks = t->machine->level >= JSM_LEVEL_RECEIPTS;
    struct jsm_job *found = NULL;
    enum rank best = RANK_OTHER;
    uint64_t n = twins != NULL ? twins->len : 0;
    /* Lazy jobs are ready, but the heap does not know that yet. */
    if (has_ranks && t->n_lazy == 0) {
        n = cb_min(n, except != NULL ? TOP_AND_CHILDREN : 1);
    }
    for (uint32_t i = 0; i < n; i++) {
        const struct jsm_extras *x = extras_of(twins->nodes[i]);
        struct jsm_job *j = x->job;
        if (j == except || j->tube != t || !cb_span_eq(x->values.unique_key, key) ||
            !(jsm_is_waiting(j) || jsm_is_lazy(j))) {
            continue;
        }
        enum rank rank = has_ranks ? rank_of(x, true) : RANK_WAITING;
        if (found == NULL || rank < best || (rank == best && j->id < found->id)) {
            found = j;
            best = rank;
        }
    }
    return found;
}

/* ---- storage ---- */

static struct cb_extras stored_values(const struct jsm_job *j)
{
    return j->extras != NULL ? j->extras->values : (struct cb_extras){0};
}

static struct cb_span copy_to(uint8_t **at, struct cb_span bytes)
{
    if (bytes.len == 0) {
        return CB_SPAN_NULL;
    }
    memcpy(*at, bytes.ptr, bytes.len);
    *at += bytes.len;
    return cb_span(*at - bytes.len, bytes.len);
}

static struct jsm_extras *create(struct jsm_job *j, const struct cb_extras *values)
{
    struct jsm_extras *x = cb_malloc(sizeof(*x) + values->origin.len + values->unique_key.len);
    *x = (struct jsm_extras){.values = *values, .job = j};
    x->rank = (uint8_t)rank_of(x, jsm_is_waiting(j));
    cb_heap_node_init(&x->twin);
    uint8_t *at = x->bytes;
    x->values.origin = copy_to(&at, values->origin);
    x->values.unique_key = copy_to(&at, values->unique_key);
    j->tube->machine->n_extras++;
    return x;
}

void jsm_extras_drop(struct jsm_job *j)
{
    remove_twin(j);
    j->tube->machine->n_extras -= j->extras != NULL;
    cb_free(j->extras);
    j->extras = NULL;
}

void jsm_extras_set(struct jsm_job *j, const struct cb_extras *x)
{
    struct jsm_extras *copy = cb_extras_are_empty(x) ? NULL : create(j, x);
    jsm_extras_drop(j);
    j->extras = copy;
    add_twin(j);
}

void jsm_extras_encode(const struct jsm_job *j, struct cb_buf *out)
{
    if (j->extras != NULL) {
        cb_put_u8(out, JSM_TAGGED);
        cb_extras_put(out, &j->extras->values, j->tube->machine->level);
    }
}

/* ---- the time at which a job was first due ---- */

uint64_t jsm_extras_due_age_ns(const struct jsm_job *j)
{
    const struct cb_extras x = stored_values(j);
    return cb_extras_due_age_ns(&x, j->delay);
}

void jsm_extras_restart(const struct jsm_job *j, uint64_t at_ns, struct cb_extras *x)
{
    x->due_age_ns = cb_clamp(at_ns - j->created_ns, 1, CB_CLUSTER_CLOCK_MAX);
}

/* ---- kicks ---- */

uint64_t jsm_kick_restart_ns(const struct jsm_tube *t, enum jsm_job_state from)
{
    /* Otherwise a buried job would expire at once, and a delayed one only after its old delay. */
    bool restarts = (from == JSM_JOB_BURIED || t->machine->level >= JSM_LEVEL_RECEIPTS) &&
                    cb_policy_get(t->policy, CB_POLICY_EXPIRE) != NULL;
    return restarts ? t->machine->now_ns : 0;
}

static struct cb_extras after_kick(const struct jsm_job *j, uint64_t restart_ns)
{
    struct cb_extras x = stored_values(j);
    x.attempts = x.attempts_before = 0;
    if (restart_ns != 0) {
        jsm_extras_restart(j, restart_ns, &x);
    }
    return x;
}

void jsm_extras_kick(struct jsm_job *j, uint64_t restart_ns)
{
    j->kicks++;
    if (restart_ns != 0 && cb_heap_node_is_in(&j->expiry)) {
        jsm_expiry_remove(j); /* its key changes; it is added again when it becomes ready */
    }
    if (j->extras != NULL || restart_ns != 0) {
        const struct cb_extras x = after_kick(j, restart_ns);
        jsm_extras_set(j, &x);
    }
}

struct cb_extras jsm_extras_get(const struct jsm_job *j)
{
    const struct jsm_splice *s = j->tube->n_splices > 0 ? jsm_splice_of(j) : NULL;
    return s != NULL ? after_kick(j, s->restart_ns) : stored_values(j);
}
