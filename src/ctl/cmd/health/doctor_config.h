/* Checks that a member could start again, before it is stopped.
 *
 * Owns:     nothing.
 * Threads:  one; it may run coolbeans-node --check-config, whose errors go to stderr.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CMD_HEALTH_DOCTOR_CONFIG_H
#define CB_CTL_CMD_HEALTH_DOCTOR_CONFIG_H

#include "common/base/cb_assert.h"
#include "ctl/client/ctl_status.h"

/* Uses the running node's own check of its file. If the member is this host's service, also runs
 * the installed program, which may be newer than the running one. */
CB_MUST_USE bool
doctor_config_check(const struct ctl_member *m, bool is_local_service, struct cb_buf *error);

/* Returns false if the installed node's configuration has no address with the member's port. The
 * member is then another node on this host, such as one of `coolbeans dev`. */
bool doctor_config_may_be_service(const struct ctl_member *m);

#endif
