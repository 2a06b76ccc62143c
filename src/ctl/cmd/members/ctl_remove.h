/* Removes a member under the maintenance lease, so that no other member is stopped meanwhile.
 *
 * Owns:     nothing.
 * Threads:  one; it blocks.
 * Errors:   enum cli_exit and a message. */
#ifndef CB_CTL_CMD_MEMBERS_CTL_REMOVE_H
#define CB_CTL_CMD_MEMBERS_CTL_REMOVE_H

#include "ctl/client/ctl_change.h"

/* Returns false, with an error, if the member must not be removed now. */
typedef bool (*ctl_remove_check_fn)(const struct ctl_status *s,
                                    const char *name,
                                    struct cb_buf *error);

/* Removes the member with the id of `m`, never a successor with its name. */
CB_MUST_USE enum cli_exit ctl_remove(const struct ctl_targets *t,
                                     const struct ctl_member *m,
                                     ctl_remove_check_fn check,
                                     struct cb_buf *error);

#endif
