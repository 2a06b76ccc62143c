#include "node/jsm/features/expiry.h"

#include "node/jsm/features/activity.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/group.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/retry.h"
#include "node/jsm/seam/seam.h"

/* ---- when a job was first due ---- */

static uint64_t age_at_ns(const struct jsm_job *j, uint64_t at_ns)
{
    return cb_clamp(at_ns - j->created_ns, 1, CB_CLUSTER_CLOCK_MAX);
}

void jsm_expiry_set_due(struct jsm_job *j, uint64_t at_ns)
{
    CB_ASSERT(!cb_heap_node_is_in(&j->expiry_node));
    jsm_extras_edit(j)->due_age_ns = age_at_ns(j, at_ns);
}

static uint32_t whole_seconds(uint64_t ns)
{
    return (uint32_t)cb_min(ns / CB_NS_PER_S, UINT32_MAX);
}

void jsm_expiry_move(struct jsm_job *j, uint64_t delay_ns)
{
    jsm_expiry_set_due(j, jsm_time_add(j->tube->machine->now_ns, delay_ns));
    j->delay = whole_seconds(delay_ns + CB_NS_PER_S - 1);
    /* This rounding keeps the job from being younger than its delay when it is due. */
    j->extras->moved_age_s = whole_seconds(cb_excess(j->extras->due_age_ns, jsm_seconds(j->delay)));
}

void jsm_expiry_drop_delay(struct jsm_job *j)
{
    if (jsm_expiry_age_since_move_ns(j) >= jsm_seconds(j->delay)) { /* else it was kicked */
        struct jsm_extras *x = jsm_extras_edit(j);
        x->moved_age_s = (uint32_t)cb_min((uint64_t)x->moved_age_s + j->delay, UINT32_MAX);
    }
}

void jsm_expiry_keep_due(struct jsm_job *j)
{
    if (jsm_has(j->tube->machine, JSM_RULE_RELEASE_KEEPS_DUE_TIME)) {
        jsm_extras_edit(j)->due_age_ns = cb_max(jsm_expiry_due_age_ns(j), 1);
    }
}

/* Makes the job first due at that stamp, unless it is due later already. */
static void postpone(struct jsm_job *j, uint64_t at_ns)
{
    uint64_t age_ns = cb_max(age_at_ns(j, at_ns), jsm_expiry_due_age_ns(j));
    jsm_expiry_remove(j);
    jsm_extras_edit(j)->due_age_ns = age_ns;
    jsm_expiry_add(j);
    jsm_mark(j->tube->machine, &j->stored);
}

/* A restored job can be older than the cluster, so this compares ages. */
static bool is_before_put(const struct jsm_job *j, uint64_t at_ns)
{
    return j->tube->machine->now_ns - at_ns > jsm_job_age_ns(j);
}

void jsm_expiry_restart_at(struct jsm_job *j, uint64_t at_ns)
{
    if (jsm_expire_of(j->tube) != NULL && !is_before_put(j, at_ns)) {
        postpone(j, at_ns);
    } else {
        jsm_expiry_remove(j); /* its key may include its group's time */
        jsm_expiry_add(j);
    }
}

void jsm_expiry_renew(struct jsm_job *j)
{
    struct jsm *m = j->tube->machine;
    if (jsm_expire_of(j->tube) == NULL || !jsm_has(m, JSM_RULE_DUPLICATE_RENEWS_EXPIRY)) {
        return;
    }
    jsm_job_materialize(j);
    postpone(j, jsm_job_state(j) == CB_STATE_DELAYED ? j->deadline_ns : m->now_ns);
}

/* Otherwise a buried job would expire at once, and a delayed one only after its old delay. */
uint64_t jsm_expiry_kick_stamp(const struct jsm_tube *t, enum cb_state from)
{
    bool restarts = from == CB_STATE_BURIED || jsm_has(t->machine, JSM_RULE_KICK_RESTARTS_DELAYED);
    return restarts && jsm_expire_of(t) != NULL ? t->machine->now_ns : 0;
}

uint64_t jsm_expiry_age_after_kick_ns(const struct jsm_job *j, uint64_t stamp_ns)
{
    /* Its group may have restarted its time between a bulk kick and now. */
    uint64_t at_least_ns = jsm_group_place_of(j) != 0 ? jsm_expiry_due_age_ns(j) : 0;
    return cb_max(age_at_ns(j, stamp_ns), at_least_ns);
}

void jsm_expiry_kicked(struct jsm_job *j, uint64_t stamp_ns)
{
    if (stamp_ns != 0) {
        uint64_t age_ns = jsm_expiry_age_after_kick_ns(j, stamp_ns);
        jsm_expiry_remove(j); /* its key changes; it is added again when it becomes ready */
        jsm_extras_edit(j)->due_age_ns = age_ns;
    }
}

/* ---- overdue jobs ---- */

/* A dead-letter tube often matches the pattern of the tubes that it serves, and so inherits an
 * `expire` that was meant for them. A last job, and a job of a stalled group, are exempt too. */
bool jsm_expiry_is_exempt(const struct jsm_job *j)
{
    const struct jsm *m = j->tube->machine;
    bool is_marked = j->body_condition == CB_CONDITION_FAILED;
    if ((j->extras == NULL && !is_marked) || !jsm_has(m, JSM_RULE_SPARE_DEAD_LETTERS)) {
        return false;
    }
    return jsm_is_last_job(j) || jsm_group_spares(j) ||
           cb_policies_spare(&m->policies->set, j->tube->policy, jsm_failure_origin(j), is_marked);
}

/* Turning `ordered` off must not delete the jobs that it has held back. */
uint64_t jsm_expiry_earliest_ns(const struct jsm_tube *t)
{
    uint64_t from_ns = t->groups != NULL ? t->groups->unordered_ns : 0;
    return from_ns != 0 ? jsm_time_add(from_ns, jsm_expire_of(t)->n * CB_NS_PER_S) : 0;
}

bool jsm_expiry_is_overdue(const struct jsm_job *j)
{
    const struct cb_policy_value *expire = jsm_expire_of(j->tube);
    if (expire == NULL || !jsm_job_is_waiting(j) ||
        j->tube->machine->now_ns < jsm_expiry_earliest_ns(j->tube)) {
        return false;
    }
    uint64_t resumed_ns = jsm_group_resumed_ns(j);
    if (resumed_ns != 0 && j->tube->machine->now_ns - resumed_ns < expire->n * CB_NS_PER_S) {
        return false;
    }
    const struct jsm_bulk_kick *kick = jsm_bulk_kick_of(j);
    uint64_t due_age_ns = kick != NULL && kick->stamp_ns != 0
                              ? jsm_expiry_age_after_kick_ns(j, kick->stamp_ns)
                              : jsm_expiry_due_age_ns(j);
    return cb_excess(jsm_job_age_ns(j), due_age_ns) >= expire->n * CB_NS_PER_S &&
           !jsm_expiry_is_exempt(j);
}

void jsm_expire(struct jsm *m, uint64_t id)
{
    struct jsm_job *j = jsm_job_get(m, id);
    if (j == NULL) {
        return;
    }
    if (!jsm_expiry_is_overdue(j)) {
        if (cb_heap_node_is_in(&j->expiry_node)) { /* it is exempt, or its time has restarted */
            jsm_expiry_remove(j);
            jsm_expiry_add(j);
        }
        return;
    }
    jsm_policy_count(m, jsm_expire_of(j->tube), CB_ACTION_EXPIRED);
    if (jsm_failure_origin(j).len == 0 && j->body_condition != CB_CONDITION_FAILED) {
        jsm_activity_job_expires(j->tube);
    }
    if (cb_policy_get(j->tube->policy, CB_POLICY_DEAD_LETTER) != NULL) {
        jsm_dead_letter(j, CB_FAILURE_EXPIRED);
    } else {
        jsm_job_delete(j, JSM_BY_EXPIRE);
    }
}

bool jsm_expiry_closes(const struct jsm_tube *t)
{
    if (jsm_has(t->machine, JSM_RULE_RESERVE_EXPIRES)) {
        return false;
    }
    const struct jsm_job *next = jsm_ask_next_job(t);
    return next != NULL && jsm_expiry_is_overdue(next);
}

void jsm_expiry_reopen_tubes(struct jsm *m)
{
    for (uint32_t i = 0; jsm_has(m, JSM_RULE_RESERVE_EXPIRES) && i < m->n_tubes; i++) {
        if (m->tubes[i]->policy != NULL && m->tubes[i]->waiters.len > 0) {
            jsm_tube_recheck(m->tubes[i]);
        }
    }
}
