#include "node/jsm/features/edit.h"

#include "node/jsm/features/failure.h"

/* Below JSM_RULE_EDITS, a matching put reset `reserves` without setting `has_run`. It kept
 * `failure` and `timeouts`, so these count too. A dead letter can have expired without a run. */
bool jsm_edit_is_untried(const struct jsm_job *j)
{
    const struct jsm_extras *x = jsm_extras_of(j);
    bool has_run = jsm_runs_of(j) > 0 || x->has_run != 0 || x->failure != 0 || j->timeouts > 0;
    return !has_run && !jsm_failure_is_dead_letter(j);
}

void jsm_edit_job_leaves(struct jsm_job *j, enum jsm_transition why)
{
    if (why == JSM_BY_RESERVE_JOB && jsm_has(j->tube->machine, JSM_RULE_EDITS) &&
        jsm_edit_is_untried(j)) {
        jsm_extras_edit(j)->editable_from = j->stored_state;
    } else if (j->extras != NULL) {
        j->extras->editable_from = 0;
        j->extras->is_refundable = false;
    }
}

bool jsm_edit_is_possible(const struct jsm_job *j)
{
    return jsm_extras_of(j)->editable_from != 0;
}

/* Some workers take ready jobs by their ids. Their retries keep the priority, or have a delay. */
bool jsm_edit_matches(const struct jsm_job *j, uint32_t pri, uint32_t delay_s)
{
    const struct jsm_extras *x = jsm_extras_of(j);
    if (x->has_error != 0) {
        return false;
    }
    return x->editable_from == CB_STATE_DELAYED ||
           (x->editable_from == CB_STATE_READY && delay_s == 0 && pri != j->pri);
}

bool jsm_edit_keeps_time(const struct jsm_job *j)
{
    return jsm_has(j->tube->machine, JSM_RULE_EDIT_TIMES) &&
           jsm_extras_of(j)->editable_from == CB_STATE_READY;
}

void jsm_edit_count_grant(struct jsm_job *j)
{
    const struct cb_policy *p = j->tube->policy;
    if (jsm_edit_is_possible(j) && jsm_has(j->tube->machine, JSM_RULE_EDIT_REFUNDS)) {
        j->extras->is_refundable = cb_policy_get(p, CB_POLICY_RATE) != NULL ||
                                   cb_policy_get(p, CB_POLICY_GROUP_RATE) != NULL;
    }
}

/* Only the deadline shows when the job was granted, and a refund for another time would return
 * the grant of another job. */
void jsm_edit_touch(struct jsm_job *j)
{
    if (j->extras != NULL) {
        j->extras->is_refundable = false;
    }
}

bool jsm_edit_may_refund(const struct jsm_job *j)
{
    return jsm_extras_of(j)->is_refundable;
}

void jsm_edit_load(struct jsm_job *j, const struct cb_extras *x)
{
    if (x->may_refund != 0) {
        j->extras->is_refundable = true;
    }
}

void jsm_edit_count(struct jsm_job *j)
{
    jsm_extras_edit(j)->edits++;
}

void jsm_edit_start_afresh(struct jsm_job *j)
{
    struct jsm *m = j->tube->machine;
    bool has_run = jsm_has(m, JSM_RULE_EDITS) && !jsm_edit_is_untried(j);
    if (has_run || jsm_extras_of(j)->edits > 0) {
        struct jsm_extras *x = jsm_extras_edit(j);
        x->has_run = has_run;
        x->edits = 0;
        jsm_mark(m, &j->stored);
    }
}
