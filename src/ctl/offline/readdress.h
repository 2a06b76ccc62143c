/* Changes the address of a stopped node that is its cluster's only member, as `coolbeans member
 * move` does for a running one. No other member has to agree, and no certificate is needed.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   as survivor.h; a corrupt or locked directory makes the process exit. */
#ifndef CB_CTL_OFFLINE_READDRESS_H
#define CB_CTL_OFFLINE_READDRESS_H

#include "common/base/cb_buf.h"

/* Fails if the directory does not belong to `name`. `*members` becomes the size of the cluster; if
 * that is above 1, nothing changes. The node must have a Raft log (census_has_log). */
CB_MUST_USE bool readdress_only_member(
    const char *dir, const char *name, const char *address, size_t *members, struct cb_buf *error);

#endif
