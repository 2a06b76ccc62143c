/* The port of a server that has certificates. Not for other folders.
 *
 * gRPC's own listener cannot take connections with and without TLS on one port, which going over
 * to TLS needs; it does not say whom it refused; and it stops for good when strangers use up the
 * descriptors. So the gate accepts, and a relay shakes hands. Only an admitted peer reaches gRPC,
 * through a pair of sockets.
 *
 *     peer <-- TCP, TLS --> relay <-- socket pair --> gRPC
 *
 * Owns:     the listeners and the relays.
 * Threads:  the loop's.
 * Errors:   end the one connection; refusals are logged. */
#ifndef CB_COMMON_RPC_RPC_GATE_H
#define CB_COMMON_RPC_RPC_GATE_H

#include "common/rpc/rpc_internal.h"
#include "common/sys/cb_addr.h"
#include "common/tls/tls.h"

/* Handshakes at once; one more ends the oldest. Each may take a millisecond of the loop, and all
 * of them in one turn must not look like a dead leader. */
#define RPC_GATE_STRANGERS_MAX 128
#define RPC_GATE_HANDSHAKE_MS 5000 /* some retransmissions */

struct rpc_gate {
    struct rpc *rpc;
    struct tls *tls;
    grpc_server *server;
    struct cb_list listeners;
    struct cb_list strangers; /* relays in their handshake, oldest first */
    size_t n_strangers;
    struct rpc_ticker ticker; /* while there are strangers */
    size_t refs;              /* the server, each listener, each relay */
};

/* --- rpc_gate.c --- */

struct rpc_gate *rpc_gate_create(struct rpc *rpc, struct tls *tls, grpc_server *server);
enum rpc_listen_result
rpc_gate_listen(struct rpc_gate *g, const struct cb_addr *a, uint16_t *port, struct cb_buf *error);
void rpc_gate_start(struct rpc_gate *g);
/* Admits nobody any more. It is freed when gRPC has closed the connections; rpc_close waits. */
void rpc_gate_close(struct rpc_gate *g);
void rpc_gate_unref(struct rpc_gate *g);

/* --- rpc_relay.c --- */

void rpc_relay_accept(struct rpc_gate *g, uv_stream_t *listener);
void rpc_relay_tick(struct rpc_ticker *ticker);
void rpc_relay_close_strangers(struct rpc_gate *g);
/* RPC_OK when the peer of `call` may call `path`; else `*why` is for the peer. */
enum rpc_code rpc_relay_authorize(grpc_call *call, const char *path, const char **why);

#endif
