/* Finds out which other members of a survivor's cluster still run, and whether recovering from the
 * survivor would lose more than necessary or create a second cluster.
 *
 * Owns:     nothing.
 * Threads:  one; blocks up to the timeout.
 * Errors:   as archive.h. */
#ifndef CB_CTL_CMD_BACKUP_PREFLIGHT_H
#define CB_CTL_CMD_BACKUP_PREFLIGHT_H

#include <stdio.h>

#include "common/sys/cb_options.h"
#include "ctl/offline/survivor.h"

struct preflight {
    const struct survivor *survivor;
    bool can_start; /* the survivor could still vote in its cluster */
    /* Members that count as lost if their state is unknown. */
    const struct cb_option_list *assumed_lost;
    uint64_t timeout_ns;
};

/* Lists the members on `out` unless that is NULL. Returns whether recovery may proceed. */
CB_MUST_USE bool
preflight_allows_recovery(const struct preflight *c, FILE *out, struct cb_buf *error);

#endif
