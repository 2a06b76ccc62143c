/* Loads a backup or a binlog with ordinary commands through a proxy, as release 0.2.0 did. It is
 * the fallback for scripts that cannot use load.h. The cluster keeps no record of such a load.
 *
 * Owns:     one connection during the call, and 240 bytes for each buried job.
 * Threads:  one; blocks.
 * Errors:   one line in r->error, which states how many jobs were put. */
#ifndef CB_CTL_CMD_BACKUP_PROXY_LOAD_H
#define CB_CTL_CMD_BACKUP_PROXY_LOAD_H

#include "ctl/cmd/backup/backup_run.h"
#include "ctl/cmd/backup/load_check.h"
#include "ctl/cmd/backup/survey.h"

enum proxy_load_result {
    PROXY_LOAD_DONE,
    PROXY_LOAD_FAILED,
    PROXY_LOAD_NODES_ARE_BACK /* the failure was transient, and nothing was changed */
};

/* Returns whether the command line has only options that a load through a proxy can honor. */
bool proxy_load_is_allowed(const struct backup_run *r);
/* `why` is the reason for the fallback, and r->error holds its message. `t` is NULL if the cluster
 * could not be selected. r->tally and `survey` describe the source. Prints the outcome. */
enum proxy_load_result proxy_load(struct backup_run *r,
                                  const char *verb,
                                  const struct survey *survey,
                                  const struct ctl_targets *t,
                                  enum load_access why);

#endif
