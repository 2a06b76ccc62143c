/* Buries or kicks the jobs of a tube that match a filter, and changes a single job. Both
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

enum ctl_move_result {
    CTL_MOVE_DONE,     /* also if the job is now as the operation would leave it */
    CTL_MOVE_OUTDATED, /* the job has changed since it was read; there is no error */
    CTL_MOVE_FAILED,
};

/* Applies JOB_DELETE, JOB_BURY or JOB_KICK to a job as it was read, also a reserved one. */
enum ctl_move_result ctl_move_job(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job);

#endif
