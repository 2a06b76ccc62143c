/* Batches: a last job is handed out only when its group has no other job (ADR 43). */
#include "common/base/cb_json_path.h"
#include "node/jsm/features/group.h"

bool jsm_group_marks_last(const struct jsm_tube *t, struct cb_span body)
{
    const struct cb_policy_value *path = cb_policy_get(t->policy, CB_POLICY_GROUP_LAST);
    return path != NULL && cb_span_eq(cb_json_path_find(body, path->text), cb_span_str("true"));
}

void jsm_last_jobs_add(const struct jsm_member *member)
{
    struct jsm_group *g = member->group;
    struct jsm *m = g->tube->machine;
    if (!jsm_is_last_job(member->job)) {
        return;
    }
    CB_ASSERT(member->place == 0);
    if (g->batch == NULL) {
        g->batch = cb_account_calloc(&m->memory.jobs, sizeof(*g->batch));
        g->batch->freed_ns = m->now_ns;
        cb_heap_init(&g->batch->ready, jsm_ready_less, &m->memory.jobs);
        cb_list_init(&g->batch->holding);
    }
    g->batch->n_last++;
}

void jsm_last_jobs_free(struct jsm_group *g)
{
    if (g->batch != NULL) {
        cb_list_remove(&g->batch->holding);
        cb_heap_fini(&g->batch->ready);
        cb_account_free(&g->tube->machine->memory.jobs, g->batch, sizeof(*g->batch));
        g->batch = NULL;
    }
}

void jsm_last_jobs_remove(const struct jsm_member *member)
{
    struct jsm_group *g = member->group;
    CB_ASSERT(g->batch != NULL);
    if (!jsm_is_last_job(member->job)) {
        g->batch->freed_ns = g->tube->machine->now_ns;
    } else if (--g->batch->n_last == 0) {
        CB_ASSERT(g->batch->ready.len == 0);
        jsm_last_jobs_count(g);
        jsm_last_jobs_free(g);
    }
}

void jsm_last_jobs_count(struct jsm_group *g)
{
    struct jsm_groups *groups = g->tube->groups;
    struct jsm_last_jobs *batch = g->batch;
    uint32_t n_held = jsm_last_jobs_must_wait(g) ? batch->ready.len : 0;
    if (n_held == 0) {
        cb_list_remove(&batch->holding);
    } else if (batch->n_held == 0) {
        cb_list_push_back(&groups->holding, &batch->holding);
    }
    groups->n_held_last = groups->n_held_last + n_held - batch->n_held;
    jsm_activity_count_held(g->tube, batch->n_held, n_held);
    batch->n_held = n_held;
}

bool jsm_last_jobs_are_blocked(const struct jsm_group *g)
{
    return g->batch != NULL && g->batch->n_held > 0 && g->n_buried == g->n_jobs - g->batch->n_last;
}

uint64_t jsm_last_job_limit_wait_ns(const struct jsm_job *j, uint64_t wait_ns, uint64_t elapsed_ns)
{
    if (!jsm_is_last_job(j)) {
        return wait_ns;
    }
    const struct jsm_group *g = jsm_member_of(j)->group;
    uint64_t free_ns = j->tube->machine->now_ns + elapsed_ns - g->batch->freed_ns;
    return jsm_last_jobs_must_wait(g) ? 0 : cb_min(wait_ns, free_ns);
}

bool jsm_group_keeps_in_tube(const struct jsm_job *j)
{
    const struct jsm_member *member = jsm_member_of(j);
    const struct cb_policy *p = j->tube->policy;
    return member != NULL && (cb_policy_is_ordered(p) || member->group->batch != NULL ||
                              cb_policy_get(p, CB_POLICY_GROUP_LAST) != NULL);
}
