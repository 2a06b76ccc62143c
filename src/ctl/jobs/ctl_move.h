/* Buries or kicks the jobs of a tube that match a filter, and takes a job from its worker. Both
 * need feature level 7.
 *
 * Owns:     the list of jobs.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_MOVE_H
#define CB_CTL_JOBS_CTL_MOVE_H

#include "ctl/jobs/ctl_batch.h"

struct ctl_move {
    const char *tube;
    enum cb_op op;  /* JOB_BURY or JOB_KICK */
    uint32_t state; /* that the jobs must have; 0: ready or delayed */
    uint64_t limit;
    struct ctl_batch jobs;
};

/* Lists the jobs, and changes nothing. */
CB_MUST_USE bool
ctl_move_list(struct ctl_move *m, struct ctl_queue *q, const struct ctl_filter *filter);
/* Moves the next jobs of the list, except those that were kicked, or have left the tube or the
 * state. */
CB_MUST_USE bool ctl_move_batch(struct ctl_move *m, struct ctl_queue *q);

/* Applies JOB_DELETE, JOB_BURY or JOB_KICK to a job that was read as reserved. Fails if that
 * reservation has ended, unless the job is now as the operation would leave it. */
CB_MUST_USE bool ctl_move_reserved(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job);

#endif
