/* Reads the policy of the tube of `coolbeans work`, for a warning at the start. Only the nodes have
 * the policies, and a worker needs no access to them, so every failure is silent. A child process
 * reads it while the first jobs run.
 *
 * Owns:     that process, until work_policy_end. It dies with the main thread.
 * Threads:  any, unless stated. */
#ifndef CB_CTL_CMD_WORK_WORK_POLICY_H
#define CB_CTL_CMD_WORK_WORK_POLICY_H

#include "ctl/client/ctl_targets.h"

struct work_policy_query {
    const char *address, *tube, *ns; /* as in struct work */
    uint64_t tries;
    const struct ctl_targets *cluster; /* NULL: the proxy names the nodes */
};

/* Starts the reader. It forks, so call it before any other thread exists. */
void work_policy_start(const struct work_policy_query *q);
/* Waits for the reader, or ends it once `stop_fd` is readable. Returns true if it has read the
 * policy, and `work` would bury a job before its max-attempts acts. */
bool work_policy_wait(int stop_fd);
/* Call it before a command starts. Ends the reader if the limit on processes is too low for both.
 * Returns true if the reader still exists. */
bool work_policy_yield(void);
/* Ends the reader, if there is one. Its processes and memory are free at the return. */
void work_policy_end(void);

#endif
