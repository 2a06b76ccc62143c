/* The live migration from a beanstalkd. No job is copied: each is worked off where it lies, so
 * there is no moment in which a crash could lose or double one.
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

/* That a client takes: its own, the pair, the old server's. */
#define MIGRATE_DESCRIPTORS 4

struct migrate;

/* `address` is valid, and stays. */
struct migrate *migrate_start(const char *address);
/* Takes a duplicate of the client's socket. Returns the socket to serve instead; -1: refused. */
int migrate_adopt(void *migrate, int client);
/* Once those sockets are closed: gives the relays a moment to pass on the last answers. */
void migrate_stop(struct migrate *m);

#endif
