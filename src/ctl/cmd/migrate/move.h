/* Moves the jobs of a running beanstalkd into the cluster.
 *
 * Each batch is read from held tubes, loaded together with its journal, and only then deleted from
 * beanstalkd. A crash therefore leaves at most one batch on both servers, where no worker can
 * reserve the originals, and the next run deletes them.
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   false, with cli->error. The tubes then stay held. */
#ifndef CB_CTL_CMD_MIGRATE_MOVE_H
#define CB_CTL_CMD_MIGRATE_MOVE_H

#include "ctl/cmd/migrate/migration.h"

/* Requires the lock and a current record. Succeeds with jobs left in m->server if workers keep them
 * reserved for the whole timeout, or if producers keep adding jobs. */
CB_MUST_USE bool move_all(struct migration *m, bool reorders_buried);

#endif
