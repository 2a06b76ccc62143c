/* Stops or restarts a member without an outage, under the maintenance lease.
 *
 * Owns:     nothing.
 * Threads:  one; it blocks, and prints on stderr what it waits for.
 * Errors:   false with a message that states whether the command was run. */
#ifndef CB_CTL_CMD_HEALTH_DOCTOR_STOP_H
#define CB_CTL_CMD_HEALTH_DOCTOR_STOP_H

#include "ctl/client/ctl_targets.h"

struct doctor_stop_request {
    const char *name;
    char **command; /* ends with NULL; if empty, systemctl runs, on the member's own host */
    bool restart;   /* the command starts the member again; wait until it is healthy */
    bool force;     /* proceed even if the cluster loses quorum */
    bool skip_config_check;
    bool prepare;      /* run nothing, and keep the lease: the caller stops the member */
    uint64_t lease_ns; /* how long the lease outlives an interrupted run */
};

/* Each wait takes at most t->timeout_ns. */
CB_MUST_USE bool
doctor_stop(const struct ctl_targets *t, const struct doctor_stop_request *q, struct cb_buf *error);

#endif
