/* One client between two servers: which of them gets a command, and what the client is told.
 *
 * The cluster alone keeps which tubes the client uses and watches; the old server is told when it
 * matters. So producers never wait for it, and a new connection to it needs no history.
 * Owns:     the three sides.
 * Threads:  its own; one command at a time.
 * Errors:   without the old server the cluster answers alone. A command about one of its jobs then
 *           has no true answer, and ends the client's connection, as beanstalkd's death would. */
#ifndef CB_PROXY_MIGRATE_MIGRATE_RELAY_H
#define CB_PROXY_MIGRATE_MIGRATE_RELAY_H

#include "common/beanstalk/beanstalk.h"

/* Both servers count from 1, so this is added to the old one's ids. It leaves them readable, and
 * exact in every language that has doubles. */
#define MIGRATE_ID_OFFSET UINT64_C(1000000000000)

/* Its maker sets the sockets and the callback, and zeroes the rest. */
struct migrate_relay {
    struct beanstalk client, cluster, old;
    bool (*connect_old)(void *data, struct beanstalk *old);
    void *data;
    struct cb_buf command; /* as the client wrote it */
    bool has_told_watches;
};

/* Until the client or the cluster's side ends; then all is closed. */
void migrate_relay_run(struct migrate_relay *r);

#endif
