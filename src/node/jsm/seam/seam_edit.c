/* The features that an edit passes. */
#include "node/jsm/features/edit.h"
#include "node/jsm/features/expiry.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/group.h"
#include "node/jsm/seam/seam.h"

bool jsm_ask_is_edit(const struct jsm_job *j, uint32_t pri, uint32_t delay_s)
{
    return jsm_edit_matches(j, pri, delay_s);
}

/* The job becomes like one that was put with this delay. */
void jsm_on_job_edited(struct jsm_job *j, uint64_t delay_ns)
{
    jsm_edit_count(j);
    jsm_failure_clear(j); /* an operator may have buried and kicked it */
    jsm_expiry_set_due(j, jsm_time_add(j->tube->machine->now_ns, delay_ns));
    if (delay_ns > 0) {
        jsm_group_leave_order(j);
    }
}
