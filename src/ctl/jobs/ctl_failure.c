#include "ctl/jobs/ctl_failure.h"

#include <stdio.h>

#include "common/base/cb_math.h"
#include "ctl/cli/ctl_text.h"

static const char *const explanations[] = {
    [CB_FAILURE_TTR] = "its TTR expired",
    [CB_FAILURE_DISCONNECT] = "its worker disconnected",
    [CB_FAILURE_RELEASE] = "its worker released it",
    [CB_FAILURE_EXPIRED] = "it waited too long",
    [CB_CAUSE_BURY] = "it was buried",
    [CB_CAUSE_EXCEPTION] = "its handler threw an exception",
    [CB_CAUSE_CONNECTION_LOST] = "its worker lost the connection, and may still be running it",
};

const char *ctl_failure_explain(uint32_t cause)
{
    return cb_cause_name(cause) != NULL ? explanations[cause] : NULL;
}

/* Without a policy's count, each run of a job that still failed was an attempt. Laravel counts in
 * the same way. */
static uint64_t attempts_of(const struct wire_job_row *job)
{
    uint64_t runs = cb_excess(job->reserves, job->edits);
    if (job->attempts > 0 || job->cause == CB_CAUSE_CONNECTION_LOST) {
        return job->attempts + (job->cause == CB_CAUSE_BURY && runs > job->attempts);
    }
    return job->condition != CB_CONDITION_NONE ? runs : 0;
}

uint32_t ctl_failure_body_bytes(const struct wire_tube_row *tube)
{
    bool has_failures = tube != NULL && tube->dead_letters + tube->retrying > 0;
    return has_failures ? CTL_BODY_FAILURE_BYTES : CTL_BODY_TYPE_BYTES;
}

struct cb_span ctl_failure_owner(const struct wire_job_row *job, const char *listed_tube)
{
    if (job->origin.len > 0 && (job->state == CB_STATE_READY || job->state == CB_STATE_BURIED)) {
        return job->origin;
    }
    return job->tube.len > 0 ? job->tube : cb_span_str(listed_tube);
}

struct ctl_failure ctl_failure_of(const struct wire_job_row *job)
{
    uint32_t cause = cb_cause_name(job->cause) != NULL ? job->cause : job->failure;
    struct ctl_failure f = {.attempts = attempts_of(job) + ctl_body_attempts(job->body),
                            .cause = cb_cause_name(cause),
                            .origin = ctl_body_transport(job->body)};
    f.explanation = ctl_failure_explain(cause);
    if (job->origin.len > 0) {
        (void)snprintf(f.origin.name, sizeof(f.origin.name), "%.*s", CTL_TEXT(job->origin));
    }
    return f;
}

struct cb_span ctl_failure_error(const struct wire_job_row *job, struct ctl_payload_text *space)
{
    if (job->error.len > 0) {
        return job->error;
    }
    *space = ctl_payload_error(job->body);
    return ctl_payload_span(space);
}
