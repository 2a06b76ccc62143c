/* Returns buried and dead-lettered jobs to work. The jobs are listed first, so one that fails again
 * meanwhile is not redriven twice.
 *
 * Owns:     the list of jobs.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_REDRIVE_H
#define CB_CTL_JOBS_CTL_REDRIVE_H

#include "ctl/jobs/ctl_batch.h"

/* A zeroed one has no jobs. */
struct ctl_redrive {
    char tube[CB_TUBE_NAME_MAX + 1];
    char origin[CB_TUBE_NAME_MAX + 1]; /* "": any */
    uint64_t of_symfony;   /* failed jobs that were not listed, since only Symfony can retry them */
    uint64_t from_outside; /* the same for dead letters whose origin a namespace cannot see */
    bool is_in_namespace;
    struct ctl_batch jobs;
};

/* Returns whether the job is buried, or was dead-lettered and is not reserved. */
bool ctl_redrive_applies(const struct wire_job_row *job);
/* Lists such jobs of the tube that match the filter and came from `origin`, which may be NULL.
 * Changes nothing. */
CB_MUST_USE bool ctl_redrive_list(struct ctl_redrive *r,
                                  struct ctl_queue *q,
                                  const char *tube,
                                  const char *origin,
                                  const struct ctl_filter *filter);
/* Redrives the next `most` jobs of the list, up to CTL_BATCH_MAX, unless they have changed.
 * They go to the tube `to`. If that is NULL, they go to their origin or stay in their tube. */
CB_MUST_USE bool
ctl_redrive_batch(struct ctl_redrive *r, struct ctl_queue *q, const char *to, uint64_t most);
void ctl_redrive_fini(struct ctl_redrive *r);

/* Redrives one job, unless it has changed since it was read. */
CB_MUST_USE bool ctl_redrive_job(struct ctl_queue *q, const struct ctl_job *job);

#endif
