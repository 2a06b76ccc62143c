/* Expiry of waiting jobs.
 *
 * JSM_ITEM_EXPIRE_JOB removes a job, and it checks the job itself. The index merely tells the
 * leader which jobs to name, so it can be built over many entries and may differ between members.
 * A reserve that meets an overdue job removes it too (jsm_reserve.c). */
#include "common/base/cb_math.h"
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_window.h"

#define SHEETS_PER_ENTRY 256

static const struct cb_policy_value *expire_of(const struct jsm_tube *t)
{
    return cb_policy_get(t->policy, CB_POLICY_EXPIRE);
}

/* A dead-letter tube often matches the pattern of the tubes that it serves, and so inherits an
 * `expire` that was meant for them. A job that waits for its group is exempt too. */
static bool is_exempt(const struct jsm_job *j)
{
    const struct jsm *m = j->tube->machine;
    bool is_marked = j->body_condition == CB_CONDITION_FAILED;
    return (j->extras != NULL || is_marked) && jsm_has(m, JSM_RULE_SPARE_DEAD_LETTERS) &&
           (jsm_group_holds_back(j) || cb_policies_spare(&m->policies.set, j->tube->policy,
                                                         jsm_extras_get(j).origin, is_marked));
}

/* Turning `ordered` off must not delete the jobs that it has held back. */
static uint64_t earliest_expiry_ns(const struct jsm_tube *t)
{
    uint64_t from_ns = t->groups != NULL ? t->groups->unordered_ns : 0;
    return from_ns != 0 ? jsm_time_add(from_ns, expire_of(t)->n * CB_NS_PER_S) : 0;
}

bool jsm_is_overdue(const struct jsm_job *j)
{
    const struct cb_policy_value *expire = expire_of(j->tube);
    if (expire == NULL || !(jsm_is_waiting(j) || jsm_is_lazy(j)) ||
        j->tube->machine->now_ns < earliest_expiry_ns(j->tube)) {
        return false;
    }
    const struct cb_extras x = jsm_extras_get(j);
    uint64_t due_age_ns = cb_extras_due_age_ns(&x, j->delay);
    return cb_excess(jsm_job_age_ns(j), due_age_ns) >= expire->n * CB_NS_PER_S && !is_exempt(j);
}

void jsm_expire(struct jsm *m, uint64_t id)
{
    struct jsm_job *j = jsm_job_get(m, id);
    if (j == NULL) {
        return;
    }
    if (!jsm_is_overdue(j)) {
        if (cb_heap_node_is_in(&j->expiry)) { /* it has become exempt, or was kicked in bulk */
            jsm_expiry_remove(j);
            jsm_expiry_add(j);
        }
        return;
    }
    jsm_policy_count(m, expire_of(j->tube), CB_ACTION_EXPIRED);
    if (cb_policy_get(j->tube->policy, CB_POLICY_DEAD_LETTER) != NULL) {
        jsm_dead_letter(j, CB_FAILURE_EXPIRED);
    } else {
        jsm_windows_forget_job(m, id);
        jsm_job_delete(j);
    }
}

void jsm_expiry_renew(struct jsm_tube *t, uint64_t id)
{
    struct jsm *m = t->machine;
    if (expire_of(t) == NULL || !jsm_has(m, JSM_RULE_DUPLICATE_RENEWS_EXPIRY)) {
        return;
    }
    struct jsm_job *j = jsm_job_settled(m, id);
    struct cb_extras x = jsm_extras_get(j);
    jsm_extras_restart(j, j->state == JSM_JOB_DELAYED ? j->deadline_ns : m->now_ns, &x);
    x.due_age_ns = cb_max(x.due_age_ns, jsm_extras_due_age_ns(j));
    if (cb_heap_node_is_in(&j->expiry)) {
        jsm_expiry_remove(j);
    }
    jsm_extras_set(j, &x);
    jsm_expiry_add(j);
    jsm_mark(m, &j->stored);
}

void jsm_expiry_restart(struct jsm_job *j)
{
    if (expire_of(j->tube) == NULL) {
        return;
    }
    if (cb_heap_node_is_in(&j->expiry)) {
        jsm_expiry_remove(j);
    }
    jsm_extras_restart_now(j);
    jsm_expiry_add(j);
    jsm_mark(j->tube->machine, &j->stored);
}

/* ---- the index ---- */

static const struct jsm_job *job_of(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, const struct jsm_job, expiry);
}

/* The offset keeps the order of loaded jobs that are older than the cluster. */
static uint64_t due_key(const struct jsm_job *j)
{
    return j->created_ns + CB_CLUSTER_CLOCK_MAX + jsm_extras_due_age_ns(j);
}

static bool due_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return due_key(job_of(a)) < due_key(job_of(b));
}

static uint64_t expires_ns(const struct jsm_job *j)
{
    return cb_excess(due_key(j) + expire_of(j->tube)->n * CB_NS_PER_S, CB_CLUSTER_CLOCK_MAX);
}

static const struct jsm_tube *tube_of(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, const struct jsm_tube, expiry.node);
}

bool jsm_expiry_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return tube_of(a)->expiry.at_ns < tube_of(b)->expiry.at_ns;
}

void jsm_expiry_update(struct jsm_tube *t)
{
    struct jsm_expiry *e = &t->expiry;
    struct cb_heap *tubes = &t->machine->expiring;
    bool is_in = cb_heap_node_is_in(&e->node);
    if (e->jobs.len == 0 || expire_of(t) == NULL) {
        if (is_in) {
            cb_heap_remove(tubes, &e->node);
        }
        return;
    }
    uint64_t at_ns = cb_max(expires_ns(job_of(cb_heap_top(&e->jobs))), earliest_expiry_ns(t));
    bool has_moved = at_ns != e->at_ns;
    e->at_ns = at_ns;
    if (!is_in) {
        cb_heap_insert(tubes, &e->node);
    } else if (has_moved) {
        cb_heap_update(tubes, &e->node);
    }
}

void jsm_expiry_init(struct jsm_tube *t)
{
    cb_heap_init(&t->expiry.jobs, due_less, &t->machine->memory.jobs);
    cb_heap_node_init(&t->expiry.node);
    cb_list_init(&t->expiry.link);
}

void jsm_expiry_fini(struct jsm_tube *t)
{
    cb_heap_fini(&t->expiry.jobs);
    cb_list_remove(&t->expiry.link);
    if (cb_heap_node_is_in(&t->expiry.node)) {
        cb_heap_remove(&t->machine->expiring, &t->expiry.node);
    }
}

void jsm_expiry_add(struct jsm_job *j)
{
    /* A lazy job is added when it is settled, which can restart its time. */
    if (!jsm_is_waiting(j) || expire_of(j->tube) == NULL || cb_heap_node_is_in(&j->expiry) ||
        jsm_is_lazy(j)) {
        return;
    }
    if (is_exempt(j)) {
        j->tube->expiry.has_exempt = true;
    } else {
        cb_heap_insert(&j->tube->expiry.jobs, &j->expiry);
        jsm_expiry_update(j->tube);
    }
}

void jsm_expiry_remove(struct jsm_job *j)
{
    cb_heap_remove(&j->tube->expiry.jobs, &j->expiry);
    jsm_expiry_update(j->tube);
}

/* When `expire` is unset, the jobs stay in the index until they change their state. */
void jsm_expiry_reset(struct jsm_tube *t, bool had_expire)
{
    jsm_expiry_update(t);
    if (expire_of(t) == NULL) {
        cb_list_remove(&t->expiry.link);
    } else if ((!had_expire || t->expiry.has_exempt) && t->catalog.root != NULL) {
        t->expiry.next_id = 0;
        t->expiry.has_exempt = false;
        cb_list_remove(&t->expiry.link);
        cb_list_push_back(&t->machine->indexing, &t->expiry.link);
    }
}

void jsm_expiry_index_some(struct jsm *m)
{
    struct cb_list *link;
    for (unsigned n = 0; n < SHEETS_PER_ENTRY && (link = cb_list_first(&m->indexing)) != NULL;
         n++) {
        struct jsm_tube *t = CB_CONTAINER(link, struct jsm_tube, expiry.link);
        const struct jsm_job *next = jsm_job_get(m, t->expiry.next_id);
        const struct jsm_sheet *s = next != NULL && next->tube == t
                                        ? next->sheet
                                        : jsm_catalog_seek(&t->catalog, t->expiry.next_id);
        for (unsigned slot = 0; s != NULL && slot < s->n_used; slot++) {
            if (s->jobs[slot] != NULL) {
                jsm_expiry_add(s->jobs[slot]);
            }
        }
        s = s != NULL ? jsm_catalog_sheet(&t->catalog, s->link.next) : NULL;
        if (s != NULL) {
            t->expiry.next_id = s->first_id;
        } else {
            cb_list_remove(link);
        }
    }
}

/* ---- what the leader asks ---- */

uint64_t jsm_next_chore_ns(const struct jsm *m)
{
    if (!cb_list_is_empty(&m->indexing)) {
        return m->now_ns;
    }
    const struct cb_heap_node *first = cb_heap_top(&m->expiring);
    return cb_min(first != NULL ? tube_of(first)->expiry.at_ns : JSM_NEVER,
                  jsm_windows_purge_ns(m));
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
    const struct cb_heap *jobs = &t->expiry.jobs;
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
    const struct cb_heap *tubes = &m->expiring;
    uint32_t n = 0;
    uint64_t pos = 0;
    CB_ASSERT(max > 0);
    do {
        bool is_overdue = pos < tubes->len && tube_of(tubes->nodes[pos])->expiry.at_ns <= at_ns;
        if (is_overdue) {
            n += read_overdue_jobs(tube_of(tubes->nodes[pos]), at_ns, ids + n, max - n);
        }
        pos = next_in_heap(pos, is_overdue);
    } while (pos != 0 && n < max);
    return n;
}
