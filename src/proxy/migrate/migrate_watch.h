/* Polls beanstalkd's stats for the relays, and logs the progress of the migration.
 *
 * Owns:     a connection to beanstalkd.
 * Threads:  its own, until the process exits.
 * Errors:   a beanstalkd that does not reply is logged and tried again. */
#ifndef CB_PROXY_MIGRATE_MIGRATE_WATCH_H
#define CB_PROXY_MIGRATE_MIGRATE_WATCH_H

/* The thread's function. `shared` is a struct migrate_shared. */
void *migrate_watch_run(void *shared);

#endif
