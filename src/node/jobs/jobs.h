/* The gRPC service Jobs (proto/jobs.proto): what the command line and the dashboard ask a leader.
 *
 * A question waits until the proposer says that the machine may be read, then for the bodies that
 * lie on the disk. While nobody asks, nothing here runs.
 * Owns:     the questions that wait, the open tails, two handles of the loop.
 * Does not: change anything, or write to the log.
 * Threads:  the loop's.
 * Errors:   statuses of calls. */
#ifndef CB_NODE_JOBS_JOBS_H
#define CB_NODE_JOBS_JOBS_H

#include "common/rpc/rpc_server.h"
#include "node/proposer/proposer.h"

/* Limits the questions at once, and separately the tails; one more is RESOURCE_EXHAUSTED. Each may
 * hold a page. */
#define JOBS_READERS_MAX 32

struct jobs;

/* Before `server` is started. `*cluster` is the cluster's identity by the time this node serves.
 * The result, and all that is handed in, lives as long as the process. */
struct jobs *jobs_create(uv_loop_t *loop,
                         struct rpc_server *server,
                         struct proposer *proposer,
                         const uint64_t *cluster);
/* Before the server is closed: refuses what waits, and whatever still comes. */
void jobs_stop(struct jobs *j);

#endif
