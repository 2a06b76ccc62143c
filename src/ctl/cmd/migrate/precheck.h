/* The checks before a migration, for jobs that would run twice or expire.
 *
 * They change nothing. Each requires the lock, and m->record as the cluster has it, or zeroed.
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   false, with cli->error. */
#ifndef CB_CTL_CMD_MIGRATE_PRECHECK_H
#define CB_CTL_CMD_MIGRATE_PRECHECK_H

#include "ctl/cmd/migrate/migration.h"

/* Fails if the first job of a tube on beanstalkd is also in the cluster, or if the cluster has
 * recorded an export of its jobs that fits beanstalkd's ids. */
CB_MUST_USE bool precheck_copies(struct migration *m);
/* Prompts if the cluster's `expire` would remove jobs of beanstalkd as soon as they are moved. */
CB_MUST_USE bool precheck_expiry(struct migration *m);

#endif
