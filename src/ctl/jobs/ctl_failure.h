/* Describes the failure of a job, whether a policy, a worker or a framework handled it.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_JOBS_CTL_FAILURE_H
#define CB_CTL_JOBS_CTL_FAILURE_H

#include "common/wire/wire_jobs.h"
#include "ctl/jobs/ctl_body.h"
#include "ctl/jobs/ctl_payload.h"

struct ctl_failure {
    uint64_t attempts;
    const char *cause, *explanation; /* NULL if they are unknown */
    struct ctl_body_type origin; /* a tube, or a transport of Symfony; empty if it never moved */
};

/* Returns a clause such as "its TTR expired", or NULL if the cause is no known failure. */
const char *ctl_failure_explain(uint32_t cause);
/* Returns how much of each body a list of the tube needs to name its jobs. `tube` may be NULL. */
uint32_t ctl_failure_body_bytes(const struct wire_tube_row *tube);
/* Returns the origin of a failed dead letter, and otherwise the tube of the job or of its list. */
struct cb_span ctl_failure_owner(const struct wire_job_row *job, const char *listed_tube);
/* The row should have CTL_BODY_FAILURE_BYTES of the body. */
struct ctl_failure ctl_failure_of(const struct wire_job_row *job);
/* Returns the worker's last error text, or else the one in the body, for which it uses `space`. */
struct cb_span ctl_failure_error(const struct wire_job_row *job, struct ctl_payload_text *space);

#endif
