/* Loads a backup or a binlog into a running cluster, each job once, whichever tubes are selected
 * and however often it runs.
 *
 * A source is loaded in parts. A part is one tube, one namespace or the entire source, without the
 * tubes of earlier parts. The first run that needs an n-th part creates the source's n-th record in
 * the cluster, whose tag names the part, so all runs agree on the parts and their order. Record 0
 * also holds the reserved ids, and the position that the load has reached in the sequence of all
 * parts.
 * Owns:     nothing after the call.
 * Threads:  one; blocks.
 * Errors:   false with one line in r->error. */
#ifndef CB_CTL_CMD_BACKUP_LOAD_H
#define CB_CTL_CMD_BACKUP_LOAD_H

#include "ctl/cmd/backup/backup_run.h"

/* Also prints the outcome; `verb` is "imported" or "restored". */
CB_MUST_USE bool load_into_cluster(struct backup_run *r, const char *verb);

#endif
