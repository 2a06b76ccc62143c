/* One client connection to one IP address, and the gRPC channel on it. Not for other folders.
 *
 * gRPC receives a connected descriptor, so it never resolves, reconnects or handles TLS
 * (ADR 21).
 * Owns:     the socket and the channel.
 * Threads:  the loop's.
 * Errors:   RPC_CONN_FAILED, with a message in `error`. */
#ifndef CB_COMMON_RPC_RPC_CONN_H
#define CB_COMMON_RPC_RPC_CONN_H

#include "common/rpc/rpc_internal.h"
#include "common/rpc/rpc_pump.h"
#include "common/rpc/rpc_tcp.h"
#include "common/sys/cb_resolve.h"

enum rpc_conn_state {
    RPC_CONN_CONNECTING,
    RPC_CONN_OPEN,        /* there is a channel, but the server has sent nothing yet */
    RPC_CONN_ESTABLISHED, /* the server has sent HTTP/2 data */
    RPC_CONN_FAILED,      /* closed before it was established */
    RPC_CONN_LOST,        /* closed afterwards */
};

struct rpc_conn_config {
    struct rpc *rpc;
    struct tls *tls; /* may be NULL */
    char target[CB_ADDRESS_MAX];
    uint32_t keepalive_ms;
    uint32_t timeout_ms;          /* until it is established; 0: the default */
    uint32_t patience_ms;         /* raises that timeout once TCP has connected */
    unsigned handshake_doublings; /* of that timeout, once a TLS handshake has started */
    bool follows_silence;         /* the last connection was closed because the node was silent */
    /* Called from the loop after a socket event has changed the state. */
    void (*changed)(void *ctx);
    void *ctx;
};

struct rpc_conn {
    const struct rpc_conn_config *config; /* NULL after rpc_conn_close */
    struct rpc *rpc;
    union cb_endpoint at;
    enum rpc_conn_state state;
    char error[RPC_ERROR_MAX];
    bool is_encrypted;
    bool has_timed_out;
    bool was_silent;
    grpc_channel *channel;
    struct rpc_pump pump; /* without TLS it only holds the socket */
    uv_connect_t connect;
    unsigned refs;        /* the owner and the pump */
    uint64_t progress_ns; /* the last completed step of connecting; 0: TCP has not connected */
    unsigned ticks;
    unsigned silent_ticks;
    unsigned overload_ticks;  /* until the node no longer counts as overloaded */
    struct rpc_tcp_info seen; /* at the last tick */
    struct cb_list link;      /* for the owner */
    size_t calls;             /* counted by the owner */
};

/* Starts to connect. The result may already have failed. `config` must outlive it. */
struct rpc_conn *rpc_conn_open(const struct rpc_conn_config *config, const union cb_endpoint *at);
/* Updates the state from the kernel, and returns it. */
enum rpc_conn_state rpc_conn_poll(struct rpc_conn *c);
/* Enforces the timeouts; call it every RPC_TICK_MS. Returns true if more than pings has moved. */
bool rpc_conn_tick(struct rpc_conn *c);
/* Replaces gRPC's status message with the cause, if it never connected or the node was silent. */
void rpc_conn_explain(struct rpc_conn *c, struct rpc_status *status);
/* Returns the TCP socket if gRPC writes to it directly, or else -1. */
int rpc_conn_plain_socket(const struct rpc_conn *c);
void rpc_conn_close(struct rpc_conn *c);

#endif
