/* The repairs that `status` and `doctor` both print, and the reason why no leader was found.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   none. */
#ifndef CB_CTL_CLIENT_CTL_REPAIR_H
#define CB_CTL_CLIENT_CTL_REPAIR_H

#include "ctl/client/ctl_status.h"

#define CTL_REPAIR_IDENTITY                                                                        \
    "set COOLBEANS_IDENTITY to an operator bundle of this cluster, such as admin.bundle, or use "  \
    "sudo on a host where 'coolbeans install' has run"

/* Returns the subject of advice about `m`, or about the cluster if `m` is NULL. A member that is
 * down is assumed to be installed like the others. The result borrows from
 * `s`. */
struct cb_advice ctl_repair_subject(const struct ctl_status *s, const struct ctl_member *m);

/* Sets `has_moved` of the members. It can block for `timeout_ms` for each unhealthy one. */
void ctl_repair_find_moved(struct ctl_status *s, unsigned timeout_ms);
/* Appends the repair for members that have moved. Returns false if none has. */
bool ctl_repair_moved(const struct ctl_status *s, struct cb_buf *out);
/* Appends the repair for a member that has moved, has lost its data, or has the data of another
 * cluster. Returns false if none of these applies. */
bool ctl_repair_member(const struct ctl_status *s, const struct ctl_member *m, struct cb_buf *out);
/* Appends the repair for a cluster whose reachable members have no leader. */
void ctl_repair_quorum(const struct ctl_status *s, struct cb_buf *out);

/* Appends the lines of `status` for a cluster without a leader, with their repair. */
void ctl_repair_describe_outage(const struct ctl_status *s, struct cb_buf *out);
/* Appends why `s` has no leader. That is a lost quorum only if this host can query the nodes. */
void ctl_repair_explain_no_leader(const struct ctl_status *s, struct cb_buf *out);
/* Returns true if a health verdict says that the member's history differs from another's. */
bool ctl_repair_is_other_history(const char *verdict);

#endif
