/* Deletes the cluster's copy of a job whose original a client deleted while it was being moved.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   a warning that names the job, counted in m->uncancelled. No later run can delete it. */
#ifndef CB_CTL_CMD_MIGRATE_CANCEL_H
#define CB_CTL_CMD_MIGRATE_CANCEL_H

#include "ctl/cmd/migrate/migration.h"

/* `new_id` is the copy's id, or 0 if the load was resent and its reply did not have it. */
void cancel_copy(struct migration *m, const struct archive_job *original, uint64_t new_id);

#endif
