#include "ctl/jobs/ctl_redrive.h"

#include <inttypes.h>
#include <stdio.h>

bool ctl_redrive_applies(const struct wire_job_row *job)
{
    return job->state == CB_STATE_BURIED ||
           (job->origin.len > 0 && job->state != CB_STATE_RESERVED);
}

static void add(void *data, const struct wire_job_row *job)
{
    struct ctl_redrive *r = data;
    if (r->origin[0] != '\0' && !cb_span_eq(job->origin, cb_span_str(r->origin))) {
        return;
    }
    if (ctl_redrive_applies(job)) {
        ctl_batch_add(&r->jobs, job);
    } else if (job->condition == CB_CONDITION_FAILED && job->origin.len == 0) {
        bool is_outside = r->is_in_namespace && job->cause != CB_CAUSE_EXCEPTION;
        *(is_outside ? &r->from_outside : &r->of_symfony) += 1;
    }
}

bool ctl_redrive_list(struct ctl_redrive *r,
                      struct ctl_queue *q,
                      const char *tube,
                      const char *origin,
                      const struct ctl_filter *filter)
{
    (void)snprintf(r->tube, sizeof(r->tube), "%s", tube);
    (void)snprintf(r->origin, sizeof(r->origin), "%s", origin != NULL ? origin : "");
    r->is_in_namespace = q->targets->ns != NULL;
    q->adds_errors = filter->grep != NULL; /* so that it selects what `jobs --failed` lists */
    bool ok = ctl_batch_list(&r->jobs, q, tube, 0, filter, add, r);
    q->adds_errors = false;
    return ok;
}

/* A redrive counts as a kick, so the leader refuses to redrive the same entry twice. */
bool ctl_redrive_batch(struct ctl_redrive *r, struct ctl_queue *q, const char *to, uint64_t most)
{
    const struct cb_command command = {.op = CB_OP_REDRIVE,
                                       .tube = cb_span_str(r->tube),
                                       .note = to != NULL ? cb_span_str(to) : CB_SPAN_NULL};
    return ctl_batch_apply(&r->jobs, q, command, most);
}

void ctl_redrive_fini(struct ctl_redrive *r)
{
    ctl_batch_fini(&r->jobs);
    *r = (struct ctl_redrive){0};
}

bool ctl_redrive_job(struct ctl_queue *q, const struct ctl_job *job)
{
    struct ctl_redrive r = {0};
    memcpy(r.tube, job->tube, sizeof(r.tube));
    add(&r, &job->row);
    bool ok = ctl_redrive_batch(&r, q, NULL, 1);
    if (ok && r.jobs.done == 0) {
        cb_buf_printf(q->error, "job %" PRIu64 " %s", job->row.id,
                      r.jobs.count > 0 ? "has changed meanwhile"
                                       : "is not buried, and is not a waiting dead letter");
        ok = false;
    }
    ctl_redrive_fini(&r);
    return ok;
}
