#include "node/jsm/features/edit.h"

#include "node/jsm/features/failure.h"

/* Below JSM_RULE_EDITS, a matching put reset `reserves` without setting `has_run`. It kept
 * `failure` and `timeouts`, so these count too. A dead letter can have expired without a run. */
static bool is_untried(const struct jsm_job *j)
{
    const struct jsm_extras *x = jsm_extras_of(j);
    bool has_run = jsm_runs_of(j) > 0 || x->has_run != 0 || x->failure != 0 || j->timeouts > 0;
    bool is_dead = jsm_failure_origin(j).len > 0 || j->body_condition == CB_CONDITION_FAILED;
    return !has_run && !is_dead;
}

void jsm_edit_job_leaves(struct jsm_job *j, enum jsm_transition why)
{
    if (why == JSM_BY_RESERVE_JOB && jsm_has(j->tube->machine, JSM_RULE_EDITS) && is_untried(j)) {
        jsm_extras_edit(j)->editable_from = j->stored_state;
    } else if (j->extras != NULL) {
        j->extras->editable_from = 0;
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

void jsm_edit_count(struct jsm_job *j)
{
    jsm_extras_edit(j)->edits++;
}

void jsm_edit_start_afresh(struct jsm_job *j)
{
    struct jsm *m = j->tube->machine;
    bool has_run = jsm_has(m, JSM_RULE_EDITS) && !is_untried(j);
    if (has_run || jsm_extras_of(j)->edits > 0) {
        struct jsm_extras *x = jsm_extras_edit(j);
        x->has_run = has_run;
        x->edits = 0;
        jsm_mark(m, &j->stored);
    }
}
