/* A running cluster as a source of jobs: one read transaction of one member's store, fetched in
 * parts as a member that is far behind does (ADR 10). It has all that the leader had applied when
 * the fetch began. Without a leader it has all of that member's log, or the fetch fails.
 *
 * Owns:     a connection, for the call.
 * Threads:  one; blocks.
 * Errors:   as archive.h. */
#ifndef CB_CTL_CMD_BACKUP_FETCH_H
#define CB_CTL_CMD_BACKUP_FETCH_H

#include "ctl/archive/archive.h"
#include "ctl/client/ctl_status.h"

/* Whom to ask: the member `name`, or without one the most advanced follower that is well, or else
 * the leader. NULL: see `error`. */
const struct ctl_member *
fetch_choose(const struct ctl_status *s, const char *name, struct cb_buf *error);
/* `rate` is in bytes a second. Without a leader, the archive's time is that of its last entry. */
CB_MUST_USE bool fetch_read(const struct ctl_status *s,
                            const struct ctl_member *from,
                            uint64_t rate,
                            struct archive_sink *sink,
                            struct cb_buf *error);

#endif
