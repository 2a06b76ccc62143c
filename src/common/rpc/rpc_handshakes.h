/* The thread that accepts a server's TLS connections and runs their handshakes. Not for other
 * folders.
 *
 * However many peers connect, they use one core at most, and delay neither the event loop nor
 * established connections. Those that the thread has no time for wait in the kernel's backlog.
 * Owns:     the listening sockets, and each relay until its peer is authenticated.
 * Threads:  the loop calls both functions.
 * Errors:   close the one connection; refusals are logged. */
#ifndef CB_COMMON_RPC_RPC_HANDSHAKES_H
#define CB_COMMON_RPC_RPC_HANDSHAKES_H

#include "common/base/cb_list.h"
#include "common/rpc/rpc_thread.h"

/* Limits the unauthenticated connections. A further one closes an older one. */
#define RPC_HANDSHAKES_MAX 128

struct rpc_gate;

struct rpc_handshakes {
    struct rpc_thread *thread; /* NULL: not started. The rest belongs to it. */
    struct rpc_task start;
    struct rpc_task stop;
    struct cb_acceptor *acceptor;
    struct cb_list relays; /* oldest first */
    size_t count;
    uv_timer_t ticks;
};

/* Takes the gate's sockets. Authenticated connections are posted to rpc_relay_register. */
void rpc_handshakes_start(struct rpc_gate *g);
/* Closes the sockets and the unauthenticated connections, and joins the thread. */
void rpc_handshakes_stop(struct rpc_gate *g);

#endif
