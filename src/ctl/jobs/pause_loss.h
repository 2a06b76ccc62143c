/* Warns when a change of the policies takes new jobs out of a group's pause. A job gets its group
 * when it is put, so a pause holds new jobs only while the tube's `group` stays the same.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   a note on stderr, because the policies have changed by then. */
#ifndef CB_CTL_JOBS_PAUSE_LOSS_H
#define CB_CTL_JOBS_PAUSE_LOSS_H

#include "ctl/client/ctl_policies.h"
#include "ctl/jobs/ctl_queue.h"

/* Prints a line on stderr for each such tube. Call it after the change, to miss no pause. */
void pause_loss_warn(struct ctl_queue *q, const struct ctl_policy_change *c);

#endif
