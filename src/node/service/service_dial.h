/* The calling side of Cluster: peers_net.call over gRPC.
 *
 * Owns:     a connection to each address that was called lately.
 * Threads:  the loop's.
 * Errors:   peers_result. */
#ifndef CB_NODE_SERVICE_SERVICE_DIAL_H
#define CB_NODE_SERVICE_SERVICE_DIAL_H

#include "common/rpc/rpc.h"
#include "node/peers/peers_net.h"

struct service_dial;

struct service_dial *service_dial_create(struct rpc *rpc, const struct cb_clock *clock);
void service_dial_call(struct service_dial *d, const struct peers_call *call);
/* The next call to an address that has failed does not wait for the end of the backoff. */
void service_dial_forget_failures(struct service_dial *d);
/* Before rpc_close, which waits for what is under way to fail. */
void service_dial_destroy(struct service_dial *d);

#endif
