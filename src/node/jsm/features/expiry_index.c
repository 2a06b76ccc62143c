/* The jobs that will expire next: a heap for each tube, and a heap of those tubes. */
#include "node/jsm/features/expiry.h"

#include "node/jsm/features/group.h"

#define BLOCKS_PER_ENTRY 256
#define RETURNED_PER_ENTRY 4096

static const struct jsm_job *job_of(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, const struct jsm_job, expiry_node);
}

/* The offset keeps the order of loaded jobs that are older than the cluster. */
static uint64_t due_key(const struct jsm_job *j)
{
    uint64_t key = j->created_ns + CB_CLUSTER_CLOCK_MAX + jsm_expiry_due_age_ns(j);
    const struct jsm_member *member = jsm_member_of(j);
    return member != NULL && member->indexed_resumed_ns != 0
               ? cb_max(key, member->indexed_resumed_ns + CB_CLUSTER_CLOCK_MAX)
               : key;
}

static bool due_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return due_key(job_of(a)) < due_key(job_of(b));
}

static uint64_t expires_ns(const struct jsm_job *j)
{
    return cb_excess(due_key(j) + jsm_expire_of(j->tube)->n * CB_NS_PER_S, CB_CLUSTER_CLOCK_MAX);
}

static const struct jsm_tube *tube_of(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, const struct jsm_tube, expiring_node);
}

static bool tube_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return tube_of(a)->next_expiry_ns < tube_of(b)->next_expiry_ns;
}

void jsm_expiry_init(struct jsm *m)
{
    m->expiry_index = cb_account_calloc(&m->memory.jobs, sizeof(*m->expiry_index));
    cb_heap_init(&m->expiry_index->tubes, tube_less, &m->memory.jobs);
    cb_list_init(&m->expiry_index->indexing);
}

void jsm_expiry_fini(struct jsm *m)
{
    cb_heap_fini(&m->expiry_index->tubes);
    cb_account_free(&m->memory.jobs, m->expiry_index, sizeof(*m->expiry_index));
}

void jsm_expiry_tube_init(struct jsm_tube *t)
{
    cb_heap_init(&t->expiring_jobs, due_less, &t->machine->memory.jobs);
    cb_heap_node_init(&t->expiring_node);
    cb_list_init(&t->indexing_link);
}

void jsm_expiry_tube_fini(struct jsm_tube *t)
{
    cb_heap_fini(&t->expiring_jobs);
    cb_list_remove(&t->indexing_link);
    if (cb_heap_node_is_in(&t->expiring_node)) {
        cb_heap_remove(&t->machine->expiry_index->tubes, &t->expiring_node);
    }
}

void jsm_expiry_update(struct jsm_tube *t)
{
    struct cb_heap *tubes = &t->machine->expiry_index->tubes;
    bool is_in = cb_heap_node_is_in(&t->expiring_node);
    if (t->expiring_jobs.len == 0 || jsm_expire_of(t) == NULL) {
        if (is_in) {
            cb_heap_remove(tubes, &t->expiring_node);
        }
        return;
    }
    uint64_t at_ns =
        cb_max(expires_ns(job_of(cb_heap_top(&t->expiring_jobs))), jsm_expiry_earliest_ns(t));
    bool has_moved = at_ns != t->next_expiry_ns;
    t->next_expiry_ns = at_ns;
    if (!is_in) {
        cb_heap_insert(tubes, &t->expiring_node);
    } else if (has_moved) {
        cb_heap_update(tubes, &t->expiring_node);
    }
}

void jsm_expiry_add(struct jsm_job *j)
{
    /* A deferred job is added when it is materialized, which can restart its time. */
    if (jsm_expire_of(j->tube) == NULL || cb_heap_node_is_in(&j->expiry_node) ||
        jsm_job_is_deferred(j) || !jsm_job_is_waiting(j)) {
        return;
    }
    if (jsm_group_spares(j)) {
        jsm_group_set_aside(j);
    } else if (jsm_expiry_is_exempt(j)) {
        j->tube->has_exempt_jobs = true;
    } else {
        if (jsm_member_of(j) != NULL) {
            jsm_member_of(j)->indexed_resumed_ns = jsm_group_resumed_ns(j);
        }
        cb_heap_insert(&j->tube->expiring_jobs, &j->expiry_node);
        jsm_expiry_update(j->tube);
    }
}

void jsm_expiry_remove(struct jsm_job *j)
{
    if (cb_heap_node_is_in(&j->expiry_node)) {
        cb_heap_remove(&j->tube->expiring_jobs, &j->expiry_node);
        jsm_expiry_update(j->tube);
    }
}

/* When `expire` is unset, the jobs stay in the index until they change their state. */
void jsm_expiry_policy_set(struct jsm_tube *t, const struct cb_policy *old)
{
    bool had_expire = cb_policy_get(old, CB_POLICY_EXPIRE) != NULL;
    jsm_expiry_update(t);
    if (jsm_expire_of(t) == NULL) {
        cb_list_remove(&t->indexing_link);
    } else if ((!had_expire || t->has_exempt_jobs) && t->catalog.root != NULL) {
        t->indexing_id = 0;
        t->has_exempt_jobs = false;
        cb_list_remove(&t->indexing_link);
        cb_list_push_back(&t->machine->expiry_index->indexing, &t->indexing_link);
    }
}

void jsm_expiry_index_some(struct jsm *m)
{
    struct jsm_job *j;
    for (unsigned n = 0; n < RETURNED_PER_ENTRY && (j = jsm_groups_take_returned(m)) != NULL; n++) {
        jsm_expiry_add(j);
    }
    struct cb_list *link;
    for (unsigned n = 0;
         n < BLOCKS_PER_ENTRY && (link = cb_list_first(&m->expiry_index->indexing)) != NULL; n++) {
        struct jsm_tube *t = CB_CONTAINER(link, struct jsm_tube, indexing_link);
        const struct jsm_job *next = jsm_job_get(m, t->indexing_id);
        const struct jsm_block *s = next != NULL && next->tube == t
                                        ? next->block
                                        : jsm_catalog_seek(&t->catalog, t->indexing_id);
        for (unsigned slot = 0; s != NULL && slot < s->n_used; slot++) {
            if (s->jobs[slot] != NULL) {
                jsm_expiry_add(s->jobs[slot]);
            }
        }
        s = s != NULL ? jsm_catalog_block(&t->catalog, s->link.next) : NULL;
        if (s != NULL) {
            t->indexing_id = s->first_id;
        } else {
            cb_list_remove(link);
        }
    }
}

/* ---- what the leader asks ---- */

uint64_t jsm_expiry_next_ns(const struct jsm *m)
{
    if (!cb_list_is_empty(&m->expiry_index->indexing) ||
        !cb_list_is_empty(&m->all_groups->returned)) {
        return m->now_ns;
    }
    const struct cb_heap_node *first = cb_heap_top(&m->expiry_index->tubes);
    return first != NULL ? tube_of(first)->next_expiry_ns : JSM_NEVER;
}

/* Steps through a binary heap in preorder. `descends` is false to skip the subtree below `pos`.
 * Returns 0 after the last position. Positions beyond the heap's end must be skipped too. */
static uint64_t next_in_heap(uint64_t pos, bool descends)
{
    if (descends) {
        return 2 * pos + 1;
    }
    while (pos > 0 && pos % 2 == 0) {
        pos = (pos - 1) / 2;
    }
    return pos > 0 ? pos + 1 : 0;
}

static uint32_t
read_overdue_jobs(const struct jsm_tube *t, uint64_t at_ns, uint64_t *ids, uint32_t max)
{
    const struct cb_heap *jobs = &t->expiring_jobs;
    uint32_t n = 0;
    uint64_t pos = 0;
    do {
        bool is_overdue = pos < jobs->len && expires_ns(job_of(jobs->nodes[pos])) <= at_ns;
        if (is_overdue) {
            ids[n++] = job_of(jobs->nodes[pos])->id;
        }
        pos = next_in_heap(pos, is_overdue);
    } while (pos != 0 && n < max);
    return n;
}

uint32_t jsm_read_overdue(const struct jsm *m, uint64_t at_ns, uint64_t *ids, uint32_t max)
{
    const struct cb_heap *tubes = &m->expiry_index->tubes;
    uint32_t n = 0;
    uint64_t pos = 0;
    CB_ASSERT(max > 0);
    do {
        bool is_overdue = pos < tubes->len && tube_of(tubes->nodes[pos])->next_expiry_ns <= at_ns;
        if (is_overdue) {
            n += read_overdue_jobs(tube_of(tubes->nodes[pos]), at_ns, ids + n, max - n);
        }
        pos = next_in_heap(pos, is_overdue);
    } while (pos != 0 && n < max);
    return n;
}
