/* The port of a server. Not for other folders.
 *
 * gRPC's own listener stops for good when descriptors run out, cannot take connections with and
 * without TLS on one port, and does not log whom it refused. The gate therefore accepts every
 * connection. Without certificates it passes the socket to gRPC. With them a relay does the
 * handshake, and only an admitted peer reaches gRPC, through a pair of sockets.
 *
 *     peer <-- TCP, TLS --> relay <-- socket pair --> gRPC
 *
 * Owns:     the listeners and the relays.
 * Threads:  the loop's.
 * Errors:   close the one connection; refusals are logged. */
#ifndef CB_COMMON_RPC_RPC_GATE_H
#define CB_COMMON_RPC_RPC_GATE_H

#include "common/rpc/rpc_internal.h"
#include "common/sys/cb_acceptor.h"
#include "common/tls/tls.h"

/* Handshakes at once; one more ends the oldest. Each may take a millisecond of the loop, and all
 * of them in one turn must not look like a dead leader. */
#define RPC_GATE_STRANGERS_MAX 128
#define RPC_GATE_HANDSHAKE_MS 5000 /* some retransmissions */

struct rpc_gate {
    struct rpc *rpc;
    struct tls *tls; /* NULL: no TLS */
    grpc_server *server;
    struct cb_listen sockets; /* until rpc_gate_start gives them to the acceptor */
    struct cb_acceptor *acceptor;
    struct cb_list strangers; /* relays in their handshake, oldest first */
    size_t n_strangers;
    struct rpc_ticker ticker; /* while there are strangers */
    size_t refs;              /* the server and each relay */
};

/* --- rpc_gate.c --- */

struct rpc_gate *rpc_gate_create(struct rpc *rpc, struct tls *tls, grpc_server *server);
enum rpc_listen_result
rpc_gate_listen(struct rpc_gate *g, const char *address, uint16_t *port, struct cb_buf *error);
void rpc_gate_start(struct rpc_gate *g);
/* Gives a connected socket to gRPC, which closes it. */
void rpc_gate_pass(struct rpc_gate *g, int fd);
/* Admits nobody any more. It is freed when gRPC has closed the connections; rpc_close waits. */
void rpc_gate_close(struct rpc_gate *g);
void rpc_gate_unref(struct rpc_gate *g);

/* --- rpc_relay.c --- */

/* Takes the accepted socket `fd`, and starts the handshake. */
void rpc_relay_accept(struct rpc_gate *g, int fd);
void rpc_relay_tick(struct rpc_ticker *ticker);
void rpc_relay_close_strangers(struct rpc_gate *g);
/* RPC_OK when the peer of `call` may call `path`; else `*why` is for the peer. */
enum rpc_code rpc_relay_authorize(grpc_call *call, const char *path, const char **why);

#endif
