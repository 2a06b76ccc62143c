/* A job's optional fields, and the index that finds a job by its unique key.
 *
 * Jobs with equal keys are twins. A release or a kick can create them, and never drops one. The
 * index holds the jobs of all states, because a bulk kick or requeue does not visit its jobs. */
#include "common/base/cb_json_path.h"
#include "common/base/cb_math.h"
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_origin.h"
#include "node/jsm/jsm_tags.h"

/* The order of twins. */
enum rank { RANK_WAITING, RANK_ABANDONED, RANK_OTHER };

/* Every failed job gets one, even in a full cluster, so it is smaller than a struct cb_extras. */
struct jsm_extras {
#define CB_EXTRA(name, type, level, tag) CB_TYPE_##type name;
#define CB_EXTRA_APART(...)
#include "common/base/cb_extra.def"
    struct jsm_job *job;
    struct jsm_origin *origin;
    struct jsm_member *member;
    struct cb_heap_node twin;
    uint8_t rank; /* enum rank, when it was last placed or ranked */
    uint8_t key_len;
    uint8_t key[];
};

/* The jobs of one slot. */
struct twins {
    struct cb_heap heap;
    uint64_t lazy_batch; /* the ranks cover the lazy jobs up to this batch */
};

/* With so many jobs, a visit of all is worth the leader's attention (jsm_limits.c). */
#define CROWDED 256

/* ---- twins ---- */

static struct cb_span key_of(const struct jsm_extras *x)
{
    return x->key_len > 0 ? cb_span(x->key, x->key_len) : CB_SPAN_NULL;
}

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
    return x->open_runs > 0 || x->job->timeouts > 0 ? RANK_ABANDONED : RANK_WAITING;
}

bool jsm_is_abandoned(const struct jsm_job *j)
{
    return rank_of(j->extras, true) == RANK_ABANDONED;
}

void jsm_unique_count_run(struct jsm_job *j, bool begins)
{
    if (j->extras != NULL && j->extras->key_len > 0 &&
        jsm_has(j->tube->machine, JSM_RULE_OPEN_RUNS)) {
        uint32_t *n = &j->extras->open_runs;
        *n = begins ? *n + (*n < UINT32_MAX) : *n - (*n > 0);
    }
}

/* Different keys can share a slot. That can hide a duplicate, but never makes one up. */
static uint64_t slot_of(const struct jsm_tube *t, struct cb_span key)
{
    return cb_load_le(key.ptr, sizeof(uint64_t)) ^ cb_hash_u64(t->id);
}

static struct twins *twins_of(const struct jsm_tube *t, struct cb_span key)
{
    return cb_map_get(&t->machine->twins, slot_of(t, key));
}

static void add_twin(struct jsm_job *j)
{
    struct jsm_extras *x = j->extras;
    struct jsm *m = j->tube->machine;
    if (x == NULL || x->key_len == 0) {
        return;
    }
    struct twins *twins = twins_of(j->tube, key_of(x));
    if (twins == NULL) {
        twins = cb_account_calloc(&m->memory.jobs, sizeof(*twins));
        cb_heap_init(&twins->heap, twin_less, &m->memory.jobs);
        cb_map_put(&m->twins, slot_of(j->tube, key_of(x)), twins);
    }
    cb_heap_insert(&twins->heap, &x->twin);
    m->n_crowded_keys += twins->heap.len == CROWDED;
}

static void remove_twin(struct jsm_job *j)
{
    struct jsm_extras *x = j->extras;
    struct jsm *m = j->tube->machine;
    if (x == NULL || x->key_len == 0) {
        return;
    }
    struct twins *twins = twins_of(j->tube, key_of(x));
    m->n_crowded_keys -= twins->heap.len == CROWDED;
    cb_heap_remove(&twins->heap, &x->twin);
    if (twins->heap.len == 0) {
        (void)cb_map_remove(&m->twins, slot_of(j->tube, key_of(x)));
        cb_heap_fini(&twins->heap);
        cb_account_free(&m->memory.jobs, twins, sizeof(*twins));
    }
}

void jsm_extras_placed(struct jsm_job *j)
{
    struct jsm_extras *x = j->extras;
    enum rank rank = rank_of(x, jsm_is_waiting(j));
    bool has_changed = x->rank != rank;
    x->rank = (uint8_t)rank;
    if (has_changed && x->key_len > 0) {
        cb_heap_update(&twins_of(j->tube, key_of(x))->heap, &x->twin);
    }
}

/* Lazy jobs are ready, but were not placed. This ranks them once for each batch. */
static void rank_lazy_jobs(const struct jsm *m, struct twins *twins)
{
    if (twins->lazy_batch == m->n_lazy_batches || !jsm_is_settling(m)) {
        return;
    }
    twins->lazy_batch = m->n_lazy_batches;
    for (uint32_t i = 0; i < twins->heap.len; i++) {
        struct jsm_extras *x = CB_CONTAINER(twins->heap.nodes[i], struct jsm_extras, twin);
        if (x->rank == RANK_OTHER && jsm_is_lazy(x->job)) {
            x->rank = (uint8_t)rank_of(x, true);
        }
    }
    cb_heap_rebuild(&twins->heap);
}

void jsm_extras_move(struct jsm_job *j, struct jsm_tube *to)
{
    remove_twin(j);
    j->tube = to;
    add_twin(j);
    if (jsm_member_of(j) != NULL) {
        jsm_group_follow_move(j->extras->member);
    }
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

static bool
is_waiting_twin(const struct jsm_extras *x, const struct jsm_tube *t, struct cb_span key)
{
    const struct jsm_job *j = x->job;
    return j->tube == t && cb_span_eq(key_of(x), key) && (jsm_is_waiting(j) || jsm_is_lazy(j));
}

/* Older releases take the lowest id whatever its rank, and so visit all twins. */
static struct jsm_job *
find_oldest(const struct cb_heap *twins, const struct jsm_tube *t, struct cb_span key)
{
    struct jsm_job *found = NULL;
    for (uint32_t i = 0; i < twins->len; i++) {
        const struct jsm_extras *x = extras_of(twins->nodes[i]);
        if (is_waiting_twin(x, t, key) && (found == NULL || x->job->id < found->id)) {
            found = x->job;
        }
    }
    return found;
}

struct jsm_job *
jsm_unique_find(const struct jsm_tube *t, struct cb_span key, const struct jsm_job *except)
{
    struct twins *twins = twins_of(t, key);
    if (twins == NULL || (except != NULL && twins->heap.len == 1)) {
        return NULL;
    }
    if (!jsm_has(t->machine, JSM_RULE_PREFER_UNABANDONED)) {
        return find_oldest(&twins->heap, t, key);
    }
    rank_lazy_jobs(t->machine, twins);
    /* `except` is the top, so the next one is its lesser child. */
    struct cb_heap_node *const *nodes = twins->heap.nodes;
    unsigned at = except == NULL ? 0 : twins->heap.len > 2 && twin_less(nodes[2], nodes[1]) ? 2 : 1;
    const struct jsm_extras *x = extras_of(nodes[at]);
    return is_waiting_twin(x, t, key) ? x->job : NULL;
}

/* ---- storage ---- */

static struct cb_extras stored_values(const struct jsm_job *j)
{
    const struct jsm_extras *x = j->extras;
    struct cb_extras values = {0};
    if (x == NULL) {
        return values;
    }
#define CB_EXTRA(name, ...) values.name = x->name;
#define CB_EXTRA_APART(...)
#include "common/base/cb_extra.def"
    values.unique_key = key_of(x);
    if (x->origin != NULL) {
        values.origin = cb_span(x->origin->name, x->origin->len);
    }
    if (x->member != NULL) {
        values.group = cb_span(x->member->group->name, x->member->group->name_len);
        values.place = x->member->place;
    }
    return values;
}

struct jsm_member *jsm_member_of(const struct jsm_job *j)
{
    return j->extras != NULL ? j->extras->member : NULL;
}

/* Takes the membership from the job's present extras, or creates it for a new job. */
static struct jsm_member *take_member(struct jsm_job *j, const struct cb_extras *values)
{
    struct jsm_member *member = jsm_member_of(j);
    if (member != NULL) {
        j->extras->member = NULL;
    } else if (values->group.len > 0) {
        member = cb_account_malloc(&j->tube->machine->memory.jobs, sizeof(*member));
        *member = (struct jsm_member){.job = j, .place = values->place};
        jsm_group_add(member, values->group);
    }
    return member;
}

/* Takes the origin from the job's present extras if it stays the same. */
static struct jsm_origin *take_origin(struct jsm_job *j, struct cb_span name)
{
    struct jsm_origin *o = j->extras != NULL ? j->extras->origin : NULL;
    if (o == NULL || !cb_span_eq(cb_span(o->name, o->len), name)) {
        return jsm_origin_add(j->tube->machine, name, j->id);
    }
    j->extras->origin = NULL;
    return o;
}

static struct jsm_extras *create(struct jsm_job *j, const struct cb_extras *values)
{
    struct jsm *m = j->tube->machine;
    struct cb_span key = values->unique_key;
    struct jsm_extras *x = cb_account_malloc(&m->memory.jobs, sizeof(*x) + key.len);
    *x = (struct jsm_extras){.job = j, .key_len = (uint8_t)key.len};
#define CB_EXTRA(name, ...) x->name = values->name;
#define CB_EXTRA_APART(...)
#include "common/base/cb_extra.def"
    x->rank = (uint8_t)rank_of(x, jsm_is_waiting(j));
    cb_heap_node_init(&x->twin);
    x->origin = take_origin(j, values->origin);
    x->member = take_member(j, values);
    if (key.len > 0) {
        memcpy(x->key, key.ptr, key.len);
    }
    return x;
}

void jsm_extras_drop(struct jsm_job *j)
{
    struct jsm *m = j->tube->machine;
    struct jsm_extras *x = j->extras;
    if (x != NULL) {
        remove_twin(j);
        jsm_origin_remove(m, x->origin, j->id);
        cb_account_free(&m->memory.jobs, x->member, sizeof(*x->member));
        cb_account_free(&m->memory.jobs, x, sizeof(*x) + x->key_len);
        j->extras = NULL;
    }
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
        const struct cb_extras values = stored_values(j);
        cb_put_u8(out, JSM_TAGGED);
        cb_extras_put(out, &values, j->tube->machine->level);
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

void jsm_extras_restart_now(struct jsm_job *j)
{
    struct cb_extras x = {0};
    jsm_extras_restart(j, j->tube->machine->now_ns, &x);
    j->extras->due_age_ns = cb_max(x.due_age_ns, jsm_extras_due_age_ns(j));
}

/* ---- kicks ---- */

uint64_t jsm_kick_restart_ns(const struct jsm_tube *t, enum jsm_job_state from)
{
    /* Otherwise a buried job would expire at once, and a delayed one only after its old delay. */
    bool restarts =
        (from == JSM_JOB_BURIED || jsm_has(t->machine, JSM_RULE_KICK_RESTARTS_DELAYED)) &&
        cb_policy_get(t->policy, CB_POLICY_EXPIRE) != NULL;
    return restarts ? t->machine->now_ns : 0;
}

static struct cb_extras after_kick(const struct jsm_job *j, uint64_t restart_ns)
{
    struct cb_extras x = stored_values(j);
    x.attempts = x.attempts_before = 0;
    if (restart_ns != 0) {
        /* Its group may have restarted its time between a bulk kick and now. */
        uint64_t at_least_ns = x.place != 0 ? cb_extras_due_age_ns(&x, j->delay) : 0;
        jsm_extras_restart(j, restart_ns, &x);
        x.due_age_ns = cb_max(x.due_age_ns, at_least_ns);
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
