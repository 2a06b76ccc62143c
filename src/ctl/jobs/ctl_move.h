/* Buries or kicks the jobs of a tube that match a filter. The jobs are listed first, so the work
 * is finite although producers and workers continue.
 *
 * Owns:     the list: 24 bytes for each job.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_MOVE_H
#define CB_CTL_JOBS_CTL_MOVE_H

#include "ctl/jobs/ctl_queue.h"

struct ctl_move {
    const char *tube;
    bool is_kick;   /* otherwise it buries */
    uint32_t state; /* that the jobs must have; 0: ready or delayed */
    uint64_t limit;

    uint64_t count; /* jobs that were listed, up to the limit */
    uint64_t tried, moved;
    struct cb_buf jobs;
};

/* Lists the jobs, and changes nothing. */
CB_MUST_USE bool
ctl_move_list(struct ctl_move *m, struct ctl_queue *q, const struct ctl_filter *filter);
/* Moves the next jobs of the list, except those that were kicked, or have left the tube or the
 * state. */
CB_MUST_USE bool ctl_move_batch(struct ctl_move *m, struct ctl_queue *q);
void ctl_move_fini(struct ctl_move *m);

#endif
