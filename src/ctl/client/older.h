/* What the tool does itself because the leader is of an earlier release. Each status has a leader.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_CLIENT_OLDER_H
#define CB_CTL_CLIENT_OLDER_H

#include "common/wire/wire_change.h"
#include "ctl/client/ctl_maintenance.h"

/* 0.1.0 gives no verdicts. Fills them in: a member is healthy if it provably follows the leader. */
void ctl_older_evaluate(struct ctl_status *s);
/* 0.2.0 reports only that puts are refused. Returns the cause, or "". */
const char *ctl_older_problem(const struct ctl_member *leader);
/* 0.2.0 notices a dead member up to an election timeout late. Returns false if such a leader would
 * lose quorum without the member `name`. Later releases refuse that themselves. */
CB_MUST_USE bool
ctl_older_check_quorum(const struct ctl_status *s, const char *name, struct cb_buf *error);
/* 0.2.0 has no maintenance lease. Like ctl_maintenance_take, but with a time slot per member. */
CB_MUST_USE bool
ctl_older_take_slot(struct ctl_maintenance *m, const struct ctl_status *s, struct cb_buf *why);
/* Releases up to 0.3.0 choose a successor without regard to its health. Returns `q`, with a healthy
 * member's name if it leaves that choice to such a leader. */
struct wire_change_request ctl_older_name_successor(const struct ctl_status *s,
                                                    struct wire_change_request q);

#endif
