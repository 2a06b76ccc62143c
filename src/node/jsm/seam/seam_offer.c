/* The features that decide which job a worker gets. */
#include "node/jsm/features/expiry.h"
#include "node/jsm/features/gate.h"
#include "node/jsm/features/group.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/throttle.h"
#include "node/jsm/seam/seam.h"

struct cb_heap *jsm_ask_ready_heap(const struct jsm_job *j)
{
    const struct jsm_member *member = jsm_member_of(j);
    if (member == NULL) {
        return &j->tube->ready;
    }
    return jsm_is_last_job(j) ? &member->group->batch->ready : &member->group->ready;
}

struct jsm_gate *jsm_ask_gate(const struct jsm_tube *t, struct cb_span group)
{
    return jsm_gate_find(t, group);
}

bool jsm_ask_is_closed(const struct jsm_gate *gate)
{
    return jsm_gate_cause(gate, gate->tube->groups->rules.max_grants) != CB_GATE_OPEN;
}

uint64_t jsm_ask_recent_grants(const struct jsm_gate *gate)
{
    return gate->state.grants.sum;
}

struct jsm_job *jsm_ask_next_job(const struct jsm_tube *t)
{
    return t->groups != NULL ? jsm_groups_next(t) : jsm_tube_first_ready(t);
}

/* A tube with groups competes with its oldest job. If it used the job whose turn it is, one new job
 * would put all its older ones behind the other tubes. */
const struct jsm_job *jsm_ask_contender(const struct jsm_job *next)
{
    return next->tube->groups != NULL ? jsm_groups_oldest(next->tube) : next;
}

bool jsm_ask_is_paused(const struct jsm_tube *t)
{
    return t->pattern_pause != nullptr;
}

enum cb_throttle jsm_ask_throttle(const struct jsm_tube *t)
{
    if (t->policy == NULL) {
        return CB_THROTTLE_NONE;
    }
    enum cb_throttle throttle = jsm_throttle_of(t);
    return throttle == CB_THROTTLE_NONE && jsm_expiry_closes(t) ? CB_THROTTLE_EXPIRING : throttle;
}

bool jsm_ask_may_hold_back(const struct jsm_tube *t)
{
    return t->groups != NULL || cb_policy_get(t->policy, CB_POLICY_CONCURRENCY) != NULL ||
           cb_policy_get(t->policy, CB_POLICY_RATE) != NULL ||
           cb_policy_get(t->policy, CB_POLICY_EXPIRE) != NULL;
}

/* A release that starts a backoff must not wait behind the worker's further reserves either. */
bool jsm_ask_limits_workers(const struct jsm_tube *t)
{
    return t->policy != NULL && jsm_has(t->machine, JSM_RULE_FLAG_LIMITED_GRANTS) &&
           (cb_policy_get(t->policy, CB_POLICY_CONCURRENCY) != NULL ||
            jsm_group_rules(t).limit != 0 ||
            cb_policy_get(t->policy, CB_POLICY_GROUP_BACKOFF) != NULL);
}

bool jsm_ask_is_unusable(const struct jsm_job *j)
{
    return j->tube->policy != NULL && jsm_expiry_is_overdue(j);
}

void jsm_on_unusable_job(struct jsm_job *j)
{
    jsm_expire(j->tube->machine, j->id);
}
