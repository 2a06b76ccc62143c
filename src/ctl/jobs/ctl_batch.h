/* A list of one tube's jobs, to which an operator's operation is applied in batches. The jobs are
 * listed first, so the work is finite although producers and workers continue. The leader skips a
 * job that has changed since, so an operation never applies twice.
 *
 * Owns:     the list: 24 bytes for each job.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_BATCH_H
#define CB_CTL_JOBS_CTL_BATCH_H

#include "common/base/cb_command.h"
#include "ctl/jobs/ctl_queue.h"

/* Other clients' commands wait behind no more than these. */
#define CTL_BATCH_MAX 1000

/* A zeroed one has no jobs. */
struct ctl_batch {
    uint64_t count;     /* jobs that were added */
    uint64_t done;      /* jobs to which the operation applied */
    struct cb_buf jobs; /* those not yet tried */
};

void ctl_batch_add(struct ctl_batch *b, const struct wire_job_row *job);
/* Puts each group's jobs in its order, because a waiting worker gets the first that becomes ready.
 * Then it keeps at most `limit` jobs. */
void ctl_batch_sort(struct ctl_batch *b, uint64_t limit);
/* Returns the id of the next job, or 0 at the end. */
uint64_t ctl_batch_next(const struct ctl_batch *b);
/* Applies `command` to the next `most` jobs, up to CTL_BATCH_MAX, with the id and kicks of each. */
CB_MUST_USE bool
ctl_batch_apply(struct ctl_batch *b, struct ctl_queue *q, struct cb_command command, uint64_t most);
void ctl_batch_fini(struct ctl_batch *b);

#endif
