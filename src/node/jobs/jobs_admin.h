/* The gRPC service Admin (proto/queue.proto): passes an operator's operations to the proposer.
 *
 * Owns:     the calls whose operations are not applied yet.
 * Threads:  the loop's.
 * Errors:   statuses of calls. */
#ifndef CB_NODE_JOBS_JOBS_ADMIN_H
#define CB_NODE_JOBS_JOBS_ADMIN_H

#include "common/base/cb_list.h"
#include "common/rpc/rpc_server.h"
#include "node/proposer/proposer.h"

struct jobs_admin {
    const struct rpc_server *server;
    struct proposer *proposer;
    const uint64_t *cluster;
    struct cb_list calls;
    bool is_stopped;
};

/* Adds the service to `server`, before it is started. `a` must not move afterwards. */
void jobs_admin_init(struct jobs_admin *a,
                     struct rpc_server *server,
                     struct proposer *proposer,
                     const uint64_t *cluster);
/* Fails the waiting calls and all later ones, so that the server can close. */
void jobs_admin_stop(struct jobs_admin *a);

#endif
