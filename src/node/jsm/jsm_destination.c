/* The rule for where a job goes when its reservation ends. It has its own object file so that a
 * test can link another rule. */
#include "node/jsm/jsm_internal.h"

struct jsm_destination jsm_destination_of(const struct jsm_job *j, enum jsm_requeue_cause cause)
{
    if (cause == JSM_REQUEUE_BURY) {
        return (struct jsm_destination){.state = JSM_JOB_BURIED};
    }
    if (cause == JSM_REQUEUE_RELEASE && j->delay > 0) {
        return (struct jsm_destination){.state = JSM_JOB_DELAYED, .delay = j->delay};
    }
    return (struct jsm_destination){.state = JSM_JOB_READY};
}
