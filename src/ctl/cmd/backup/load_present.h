/* The dead letters of a backup that its own cluster still has. `clear TUBE` leaves them, so the
 * restore of that tube must not add copies.
 *
 * Owns:     their ids.
 * Threads:  one; blocks.
 * Errors:   false with one line in r->error. */
#ifndef CB_CTL_CMD_BACKUP_LOAD_PRESENT_H
#define CB_CTL_CMD_BACKUP_LOAD_PRESENT_H

#include "ctl/client/ctl_leader.h"
#include "ctl/cmd/backup/backup_run.h"
#include "ctl/cmd/backup/survey.h"

/* Sorted numbers. A zeroed one is empty. */
struct load_ids {
    struct cb_buf bytes;
};

/* Ids must be added in rising order. */
void load_ids_add(struct load_ids *ids, uint64_t id);
bool load_ids_contain(const struct load_ids *ids, uint64_t id);
void load_ids_fini(struct load_ids *ids);

/* Lists the cluster's failed jobs that came from the tubes of --tube, if the source has dead
 * letters of them. The source must be a backup of this cluster. */
[[nodiscard]] bool load_present_read(struct load_ids *out,
                                     const struct backup_run *r,
                                     const struct survey *source,
                                     struct ctl_leader *leader);

#endif
