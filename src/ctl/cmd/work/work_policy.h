/* Reads the policy of the tube of `coolbeans work`, for a warning at the start. Only the nodes have
 * the policies, and a worker needs no access to them, so every failure is silent.
 *
 * Owns:     nothing.
 * Threads:  the only one, since it forks. It blocks, for about a second if a server is silent. */
#ifndef CB_CTL_CMD_WORK_WORK_POLICY_H
#define CB_CTL_CMD_WORK_WORK_POLICY_H

#include "ctl/client/ctl_targets.h"
#include "ctl/cmd/work/work_loop.h"

/* Returns true if the policy can be read, and `work` would bury a job before its max-attempts acts.
 * If `cluster` is NULL, the worker's proxy names the nodes. */
bool work_policy_limits_attempts(const struct work *w, const struct ctl_targets *cluster);

#endif
