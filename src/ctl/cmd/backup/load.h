/* Loads a backup or a binlog into a running cluster, each job once, whichever tubes are selected
 * and however often it runs (see load_parts.h).
 * The source's first record in the cluster holds the reserved ids.
 * Owns:     nothing after the call.
 * Threads:  one; blocks.
 * Errors:   false with one line in r->error. */
#ifndef CB_CTL_CMD_BACKUP_LOAD_H
#define CB_CTL_CMD_BACKUP_LOAD_H

#include "ctl/cmd/backup/backup_run.h"

/* Also prints the outcome; `verb` is "imported" or "restored". */
CB_MUST_USE bool load_into_cluster(struct backup_run *r, const char *verb);

#endif
