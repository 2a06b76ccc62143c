/* Makes the streams of older clients take turns with large messages. Not for other folders.
 *
 * gRPC accepts all of a message once a receive has started, and every stream needs one for its
 * heartbeats. So a connection that has sent much since its last receive began is read further only
 * in its turn. The turn lasts until the next receive, and so covers a message that is still queued.
 * Owns:     the process's line of connections.
 * Threads:  any; one lock guards all intakes.
 * Source:   ADR 34 */
#ifndef CB_COMMON_RPC_RPC_INTAKE_H
#define CB_COMMON_RPC_RPC_INTAKE_H

#include <stdbool.h>
#include <stddef.h>

/* One connection's count. */
struct rpc_intake;

/* The connection gets the first reference. So many `turns` can be in progress at once. */
struct rpc_intake *rpc_intake_create(unsigned turns);
/* Counts bytes that were read, and returns true if more may be. After false, ask again with 0. */
bool rpc_intake_admit(struct rpc_intake *in, size_t len);

/* These do nothing for NULL. Each stream holds a reference, and nothing is limited without one. */
void rpc_intake_ref(struct rpc_intake *in);
void rpc_intake_unref(struct rpc_intake *in);
/* Ends the turn, because a stream starts its next receive. */
void rpc_intake_restart(struct rpc_intake *in);

#endif
