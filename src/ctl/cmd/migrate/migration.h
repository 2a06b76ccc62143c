/* The connections of a `migrate` command, its lock on beanstalkd, and the cluster's record of it.
 *
 * Owns:     the connections, until the command ends.
 * Threads:  one; calls block.
 * Errors:   false or NULL, with cli->error. */
#ifndef CB_CTL_CMD_MIGRATE_MIGRATION_H
#define CB_CTL_CMD_MIGRATE_MIGRATION_H

#include "common/beanstalk/beanstalk_source.h"
#include "ctl/cli/cli.h"
#include "ctl/client/ctl_load.h"

struct migration {
    struct cli *cli;
    const char *address;
    const struct ctl_targets *targets;
    struct ctl_leader *leader;
    struct beanstalk old, proxy;
    struct cb_buf proxy_error;
    struct beanstalk_source server; /* as last read */
    struct ctl_source record;
    uint64_t highest_id; /* on beanstalkd, as last found; may be too high */
    bool knows_highest_id;
    uint64_t moved, renumbered, pauses;
    uint64_t uncancelled; /* copies that remain of jobs that clients deleted */
    json_t *new_ids;      /* with --json: [old, new] for each renumbered job */
};

/* Connects to the beanstalkd that the first operand names, and to the cluster. */
struct migration *migration_open(struct cli *cli);
CB_MUST_USE bool migration_refresh(struct migration *m);
/* Waits until no other `migrate` command works on this beanstalkd. The lock is a watch, so it ends
 * with the connection, and a command that has lost it cannot change beanstalkd any more. */
CB_MUST_USE bool migration_lock(struct migration *m);
CB_MUST_USE bool migration_unlock(struct migration *m);
/* Sets highest_id. With a binlog, this puts and deletes a job on beanstalkd. */
CB_MUST_USE bool migration_find_highest_id(struct migration *m);
/* Reads the record, or creates it and reserves the ids below `ids_below`. 0 chooses a default. */
CB_MUST_USE bool migration_reserve_ids(struct migration *m, uint64_t ids_below);

static inline bool migration_keeps_id(const struct migration *m, uint64_t id)
{
    return id >= m->record.ids_from && id < m->record.ids_below;
}

#endif
