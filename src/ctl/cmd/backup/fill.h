/* A running cluster as a sink: ordinary commands to a proxy, so its limits hold and a failover is
 * carried through. Ages and counters start anew.
 *
 * Owns:     the commands that have no answer yet, and a note of each buried job; not the proxy.
 * Threads:  one; blocks.
 * Errors:   in the proxy's buffer. Jobs that were put before a failure stay, and it says which. */
#ifndef CB_CTL_CMD_BACKUP_FILL_H
#define CB_CTL_CMD_BACKUP_FILL_H

#include "ctl/archive/archive.h"
#include "ctl/client/ctl_proxy.h"

/* No command chooses an id, so one is passed over by a put and a delete. This bounds how often. */
#define FILL_GAPS_MAX 500000

struct fill_config {
    struct beanstalk *proxy;
    const struct ctl_targets *targets; /* for further connections */
    bool keeps_pauses;
    /* For a cluster that never had a job. Becomes false when somebody else takes an id. */
    bool keeps_ids;
};

/* `config` outlives the sink. */
struct archive_sink *fill_sink(struct fill_config *config);

#endif
