/* Connects one client to the cluster and to beanstalkd, and routes each command to one or both.
 *
 * Only the cluster tracks the client's used and watched tubes. They are copied to beanstalkd when a
 * command needs them, so producers never wait for beanstalkd.
 * Owns:     the three connections.
 * Threads:  its own.
 * Errors:   while beanstalkd is down, only the cluster replies. A command for a job on beanstalkd
 *           then closes the client's connection, as a crash of beanstalkd would. */
#ifndef CB_PROXY_MIGRATE_MIGRATE_RELAY_H
#define CB_PROXY_MIGRATE_MIGRATE_RELAY_H

#include "common/beanstalk/beanstalk.h"
#include "proxy/migrate/migrate_shared.h"

/* The jobs that a client has reserved on one server, and not finished. */
struct migrate_held {
    uint64_t *ids;
    size_t n, cap;
};

/* The creator sets the first four members, and zeroes the others. */
struct migrate_relay {
    struct beanstalk client, cluster, old;
    struct migrate_shared *shared;

    struct cb_buf command; /* as the client wrote it */
    bool is_in_command;    /* only a part of it has arrived */
    struct cb_buf batch;   /* commands for the cluster that have not been sent yet */
    unsigned n_batched;    /* replies that the cluster owes for them */
    struct migrate_held held_in_cluster, held_on_old;
    uint64_t last_cluster_id; /* of the client's last put or peek-STATE */
    uint64_t peeked_old_id;   /* of the client's last peek-STATE that found a job on beanstalkd */
    bool is_peek_stale;       /* the connection to beanstalkd has closed since then */
    bool is_tool;             /* coolbeans takes its ids from the cluster's job list */
    bool has_copied_watches;
    uint64_t copied_pauses;
    struct migrate_group *group, own_group;
};

/* Serves the client until it or the cluster disconnects, and then closes all connections. */
void migrate_relay_run(struct migrate_relay *r);

#endif
