/* An ordered group that cannot continue, because its first job has failed or may still be running
 * in a worker that has lost its connection. Such a group is "stalled". Its later jobs do not
 * expire, or the operator who repairs it would lose its backlog. */
#include "node/jsm/features/failure.h"
#include "node/jsm/features/group.h"

/* ---- a worker that has lost its connection ---- */

static bool is_ordered(const struct jsm_job *j)
{
    return jsm_member_of(j) != NULL && j->tube->groups->rules.is_ordered;
}

bool jsm_group_worker_may_have_moved(const struct jsm_job *j)
{
    /* An earlier worker that did not release the job could delete it under this one. */
    return is_ordered(j) && j->reserves - 1 == j->releases &&
           jsm_has(j->tube->machine, JSM_RULE_DELETE_WHILE_DETACHED) &&
           jsm_bulk_requeue_of(j->holder) == NULL && j->holder->session->is_detached;
}

bool jsm_group_must_await_worker(const struct jsm_job *j, enum jsm_transition why)
{
    const struct jsm *m = j->tube->machine;
    return why == JSM_BY_PROXY_LOST && is_ordered(j) && jsm_has(m, JSM_RULE_AWAIT_WORKER) &&
           jsm_conn_may_have_delivered(j->holder, j) && j->deadline_ns > m->now_ns;
}

void jsm_group_await_worker(struct jsm_job *j)
{
    jsm_failure_record(j, CB_CAUSE_CONNECTION_LOST);
    jsm_job_make_due_in(j, JSM_BY_AWAIT_WORKER, j->deadline_ns - j->tube->machine->now_ns);
}

/* Every other way into the delayed state replaces the cause. */
bool jsm_group_awaits_worker(const struct jsm_job *j)
{
    return j->stored_state == CB_STATE_DELAYED &&
           jsm_extras_of(j)->cause == CB_CAUSE_CONNECTION_LOST;
}

/* ---- the time of the later jobs ---- */

/* Its proxy may have crashed, which is certain only when the session ends. */
static bool has_detached_holder(const struct jsm_job *j)
{
    return j->stored_state == CB_STATE_RESERVED && j->holder->session->is_detached;
}

/* A job that fails again and again is ready or reserved most of the time. */
static bool stalls(const struct jsm_job *first)
{
    return first->stored_state == CB_STATE_BURIED || first->stored_state == CB_STATE_DELAYED ||
           jsm_runs_of(first) > (first->stored_state == CB_STATE_RESERVED) ||
           (has_detached_holder(first) && jsm_bulk_requeue_of(first->holder) == NULL);
}

bool jsm_group_is_behind(const struct jsm_job *j)
{
    const struct jsm_member *member = jsm_member_of(j);
    if (member == NULL) {
        return false;
    }
    const struct jsm_job *first = jsm_group_first(member->group);
    if (!jsm_has(j->tube->machine, JSM_RULE_ORDERED_JOBS_EXPIRE)) {
        return member->group->n_held > 0 || first != j;
    }
    return jsm_group_awaits_worker(j) || (first != NULL && first != j && stalls(first));
}

bool jsm_group_spares(const struct jsm_job *j)
{
    return jsm_group_is_behind(j) && j->tube->groups->rules.is_ordered;
}

uint64_t jsm_group_resumed_ns(const struct jsm_job *j)
{
    const struct jsm_member *member = jsm_member_of(j);
    return member != NULL && jsm_group_first(member->group) != j ? member->group->resumed_ns : 0;
}

/* The stall may continue in the job's next state. A later call then moves the time again. */
void jsm_group_may_resume(struct jsm_group *g, bool was_retry)
{
    struct jsm *m = g->tube->machine;
    const struct jsm_job *first = jsm_group_first(g);
    if (first != NULL && has_detached_holder(first)) {
        jsm_groups_review_detached(m);
    }
    if (first != NULL && g->tube->groups->rules.expires_all && (was_retry || stalls(first))) {
        g->id = g->id != 0 ? g->id : m->next_seq++;
        g->resumed_ns = m->now_ns;
        jsm_mark(m, &g->stored);
    }
}

/* ---- spared jobs, which the index of `expire` needs back later ---- */

/* An attach visits no group, so jobs behind a detached holder wait in a list that it can return at
 * once. */
static struct cb_list *list_of_spared(struct jsm_group *g)
{
    const struct jsm_job *first = jsm_group_first(g);
    return first != NULL && has_detached_holder(first)
               ? &g->tube->machine->all_groups->behind_detached
               : &g->spared;
}

void jsm_group_set_aside(const struct jsm_job *j)
{
    struct jsm_member *member = jsm_member_of(j);
    cb_list_remove(&member->spared);
    cb_list_push_back(list_of_spared(member->group), &member->spared);
}

void jsm_groups_review_detached(struct jsm *m)
{
    cb_list_move_all(&m->all_groups->returned, &m->all_groups->behind_detached);
}

void jsm_group_return_spared(struct jsm_group *g)
{
    const struct jsm_group_rules *rules = &g->tube->groups->rules;
    if (cb_list_is_empty(&g->spared)) {
        return;
    }
    if (!rules->is_ordered ||
        (rules->expires_all && (g->first.len == 0 || !stalls(jsm_group_first(g))))) {
        cb_list_move_all(&g->tube->machine->all_groups->returned, &g->spared);
        return;
    }
    struct cb_list *list = list_of_spared(g);
    if (list != &g->spared) { /* the stall has a new reason */
        cb_list_move_all(list, &g->spared);
    }
}

struct jsm_job *jsm_groups_take_returned(struct jsm *m)
{
    struct cb_list *link = cb_list_first(&m->all_groups->returned);
    if (link == NULL) {
        return NULL;
    }
    cb_list_remove(link);
    return CB_CONTAINER(link, struct jsm_member, spared)->job;
}
