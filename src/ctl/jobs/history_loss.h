/* Finds out whether a change of policies would remove records from the history.
 *
 * Owns:     nothing.
 * Threads:  one; it blocks.
 * Errors:   none. If the history cannot be searched in time, it assumes that records would go. */
#ifndef CB_CTL_JOBS_HISTORY_LOSS_H
#define CB_CTL_JOBS_HISTORY_LOSS_H

#include "common/base/cb_policy.h"
#include "ctl/jobs/ctl_queue.h"

enum history_loss {
    HISTORY_LOSS_LOWERED, /* the change names the shorter `keep`, which can be none */
    HISTORY_LOSS_REMOVED, /* the key disappears; a less specific pattern may still have it */
};

/* Appends a line if records would go for that cause. */
void history_loss_describe(struct ctl_queue *q,
                           const struct cb_policies *before,
                           const struct cb_policies *after,
                           enum history_loss cause,
                           struct cb_buf *out);

#endif
