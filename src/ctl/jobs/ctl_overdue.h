/* Counts the jobs that a change of the policies would delete at once.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_OVERDUE_H
#define CB_CTL_JOBS_CTL_OVERDUE_H

#include "common/base/cb_policy.h"
#include "ctl/jobs/ctl_queue.h"

struct ctl_overdue {
    uint64_t jobs, tubes;
    char first_tube[CB_TUBE_NAME_MAX + 1];
};

/* Leaves out the jobs that `before` deletes at least as early. */
CB_MUST_USE bool ctl_overdue_count(struct ctl_queue *q,
                                   const struct cb_policies *before,
                                   const struct cb_policies *after,
                                   struct ctl_overdue *out);

#endif
