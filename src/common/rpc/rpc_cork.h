/* Makes a window update share its packet with the next message. Not for other folders.
 *
 * gRPC 1.51 writes an HTTP/2 window update whenever a receive starts, which doubles the packets and
 * the peer's wake-ups. With TLS the pump holds them. Without it gRPC writes to the TCP socket
 * itself, so the socket is corked (tcp(7), TCP_CORK) from a received message to the next send.
 * Owns:     a duplicate of the socket.
 * Threads:  the loop's, except for rpc_cork_push.
 * Errors:   none. All functions ignore a NULL cork. */
#ifndef CB_COMMON_RPC_RPC_CORK_H
#define CB_COMMON_RPC_RPC_CORK_H

#include "common/rpc/rpc_internal.h"

struct rpc_cork;

/* Returns NULL if `fd` is not a TCP socket, or descriptors have run out. `io` is the other thread
 * that may call rpc_cork_push, or NULL. */
struct rpc_cork *rpc_cork_open(struct rpc *rpc, int fd, struct rpc_io *io);
/* Holds the socket's output for a short time, after a message of `len` bytes was received. */
void rpc_cork_hold(struct rpc_cork *c, size_t len);
/* Returns `c` if it holds the output, or else NULL. The caller must then call rpc_cork_push. */
CB_MUST_USE struct rpc_cork *rpc_cork_take(struct rpc_cork *c);
/* Sends the output that was held. */
void rpc_cork_push(const struct rpc_cork *c);
/* Takes and pushes. */
void rpc_cork_release(struct rpc_cork *c);
void rpc_cork_close(struct rpc_cork *c);

#endif
