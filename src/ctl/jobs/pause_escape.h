/* Counts the jobs that would leave a pause by going to another tube. A pause of a tube or of a
 * group stays with its tube, so such a job can run at once.
 *
 * Owns:     the pauses of each tube that it has read.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_PAUSE_ESCAPE_H
#define CB_CTL_JOBS_PAUSE_ESCAPE_H

#include <jansson.h>

#include "ctl/jobs/ctl_queue.h"

/* Zero it first. */
struct pause_escape {
    uint64_t of_tube, of_group;
    uint64_t unsure; /* their tube has more paused groups than the leader lists */
    json_t *tubes;
    struct ctl_tubes all; /* listed once the jobs have come from many tubes */
    uint64_t listing_ms;  /* how long that took */
};

/* Counts the job if its tube or its group is paused in `from`. Only a pattern that holds `to` for
 * as long as `from` makes up for the tube's pause. `to` must be the same in each call. */
CB_MUST_USE bool pause_escape_add(struct pause_escape *e,
                                  struct ctl_queue *q,
                                  struct cb_span from,
                                  struct cb_span group,
                                  const char *to);
/* Appends a line that begins with `prefix` for each count that is not 0. */
void pause_escape_print(struct cb_buf *out,
                        const struct pause_escape *e,
                        const char *prefix,
                        const char *to);
void pause_escape_fini(struct pause_escape *e);

#endif
