/* The features that a touch, a release with another delay, and an edit pass. */
#include "node/jsm/features/activity.h"
#include "node/jsm/features/edit.h"
#include "node/jsm/features/expiry.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/gate.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/throttle.h"
#include "node/jsm/seam/seam.h"

bool jsm_ask_is_edit(const struct jsm_job *j, uint32_t pri, uint32_t delay_s)
{
    return jsm_edit_matches(j, pri, delay_s);
}

void jsm_on_job_touching(struct jsm_job *j)
{
    jsm_activity_touch(j);
    jsm_edit_touch(j);
}

void jsm_on_delay_changing(struct jsm_job *j, enum jsm_transition why)
{
    jsm_expiry_keep_due(j);
    if (why == JSM_BY_EDIT && jsm_edit_keeps_time(j)) {
        jsm_expiry_drop_delay(j);
    }
}

/* The job becomes like one that was put with this delay. */
void jsm_on_edit(struct jsm_job *j, uint64_t delay_ns)
{
    const struct jsm *m = j->tube->machine;
    bool keeps_time = jsm_edit_keeps_time(j);
    /* Earlier policies may not have counted the grant, or may have had another period. */
    if (jsm_edit_may_refund(j) && j->seq >= m->policies->since_seq) {
        uint64_t granted_ns = j->deadline_ns - jsm_seconds(j->ttr);
        jsm_throttle_refund(j->tube, granted_ns);
        jsm_gate_refund(j, granted_ns);
    }
    jsm_job_take_out(j, JSM_BY_EDIT);
    jsm_edit_count(j);
    jsm_failure_clear(j); /* an operator may have buried and kicked it */
    if (!jsm_has(m, JSM_RULE_EDIT_TIMES)) {
        jsm_expiry_set_due(j, jsm_time_add(m->now_ns, delay_ns));
    } else if (!keeps_time) {
        jsm_expiry_move(j, delay_ns);
    }
    if (delay_ns > 0) {
        jsm_group_leave_order(j);
    }
}
