/* Deletes exactly the jobs that were counted, so that a confirmation covers all that is deleted.
 *
 * Owns:     the list of jobs.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_CLEAR_H
#define CB_CTL_JOBS_CTL_CLEAR_H

#include "ctl/jobs/ctl_batch.h"

/* A zeroed one has no jobs. */
struct ctl_clear {
    char tube[CB_TUBE_NAME_MAX + 1];
    uint32_t state;                  /* 0: any but reserved */
    uint64_t dead_letters, retrying; /* of the listed jobs */
    struct ctl_batch jobs;
};

/* Lists the tube's jobs in that state that match the filter. Changes nothing in the cluster. */
CB_MUST_USE bool ctl_clear_list(struct ctl_clear *c,
                                struct ctl_queue *q,
                                const char *tube,
                                uint32_t state,
                                const struct ctl_filter *filter);
/* Deletes the next jobs of the list, except those that have left the state or are reserved. */
CB_MUST_USE bool ctl_clear_batch(struct ctl_clear *c, struct ctl_queue *q);
void ctl_clear_fini(struct ctl_clear *c);

/* Deletes one job. Fails if it has left the tube or the state in which it was read. */
CB_MUST_USE bool ctl_clear_job(struct ctl_queue *q, const struct ctl_job *job);

#endif
