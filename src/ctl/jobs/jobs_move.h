/* The new priority and due time of a move. A change has the new tube.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   false with one line in `error`, or in the queue's buffer. */
#ifndef CB_CTL_JOBS_JOBS_MOVE_H
#define CB_CTL_JOBS_JOBS_MOVE_H

#include "ctl/client/ctl_policies.h"
#include "ctl/jobs/ctl_queue.h"

/* A zeroed one keeps both values. */
struct jobs_move {
    bool has_priority, has_time;
    uint32_t priority;
    uint64_t due_ms;     /* as a Unix time */
    uint64_t due_ns;     /* by this host's monotonic clock */
    uint64_t cluster_ns; /* by the cluster clock; 0 until a batch needs it */
};

/* These fix the due time, so that all jobs get the same. */
void jobs_move_set_delay(struct jobs_move *m, uint32_t seconds);
CB_MUST_USE bool jobs_move_set_time(struct jobs_move *m, uint64_t at_ms, struct cb_buf *error);
CB_MUST_USE bool
jobs_move_set_priority(struct jobs_move *m, const char *text, struct cb_buf *error);
/* Returns the time that is left until then. */
uint64_t jobs_move_left_ns(const struct jobs_move *m);

/* Sets `cluster_ns`. Does nothing the second time. */
CB_MUST_USE bool jobs_move_prepare(struct jobs_move *m, struct ctl_queue *q);
/* Adds the new values to a JOB_MOVE, after jobs_move_prepare. */
void jobs_move_fill(const struct jobs_move *m, struct cb_command *command);

/* Appends a line for each of `unique` and `group` that differs between the two tubes. */
void jobs_move_compare_tubes(struct cb_buf *out,
                             const struct ctl_policies *all,
                             const char *from,
                             const char *to);

#endif
