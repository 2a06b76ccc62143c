/* Stopping or restarting a member so that clients do not notice.
 *
 * Owns:     nothing.
 * Threads:  one; it blocks, and says on stderr what it waits for.
 * Errors:   a sentence, which says whether the command was run. */
#ifndef CB_CTL_CMD_HEALTH_DOCTOR_STOP_H
#define CB_CTL_CMD_HEALTH_DOCTOR_STOP_H

#include <stdbool.h>

#include "ctl/client/ctl_targets.h"

struct doctor_stop_request {
    const char *name;
    char **command; /* ended by NULL; without words it is systemctl, on the member's own host */
    bool restart;   /* the command starts the member again, and it is waited for */
    bool force;     /* also when the cluster does not survive it */
};

/* Each wait takes at most t->timeout_ns. */
CB_MUST_USE bool
doctor_stop(const struct ctl_targets *t, const struct doctor_stop_request *q, struct cb_buf *error);

#endif
