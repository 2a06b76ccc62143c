/* The live migration from a beanstalkd. The proxy copies no job: workers process each job on the
 * server that has it, so a crash of the proxy cannot lose or duplicate one.
 *
 *     client -- relay --+-- socket pair -- the proxy's server, as any client
 *                       +-- a connection of its own to the old server
 *
 * Owns:     the relays, and a watch on the old server that logs what is left there. It lives until
 *           the process ends.
 * Threads:  one for each client and one for the watch. They block, and share nothing with the loop
 *           but sockets: a proxy that does not migrate runs none of this.
 * Errors:   a client that can't have a relay is refused. */
#ifndef CB_PROXY_MIGRATE_MIGRATE_H
#define CB_PROXY_MIGRATE_MIGRATE_H

#include <stdint.h>

/* That a client takes: its own, the pair, the old server's. */
#define MIGRATE_DESCRIPTORS 4

struct migrate;

/* All members are 0 while beanstalkd does not reply. */
struct migrate_report {
    uint64_t source; /* as in beanstalk_source.h */
    uint64_t total_jobs;
    uint64_t quiet_s; /* total_jobs has not changed for at least this long */
};

/* `address` is valid, and stays. */
struct migrate *migrate_start(const char *address, uint32_t job_size_max);
void migrate_set_job_size_max(struct migrate *m, uint32_t size);
struct migrate_report migrate_report(const struct migrate *m);
/* Takes a duplicate of the client's socket. Returns the socket to serve instead; -1: refused. */
int migrate_adopt(void *migrate, int client);
/* Closes each client as soon as it has no job reserved on either server. */
void migrate_drain(struct migrate *m);
/* Once those sockets are closed: gives the relays a moment to pass on the last answers. */
void migrate_stop(struct migrate *m);

#endif
