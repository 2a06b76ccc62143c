/* A channel to one address: unary calls and streams to the server there.
 *
 * No two clients share a connection. A call connects if necessary, using the addresses from
 * cb_resolve.h. If that fails, the call ends with RPC_UNAVAILABLE and the cause (see also
 * RPC_TLS_FAILED); callers retry at their own pace. While the target stays unreachable, calls fail
 * within 0.2 s and the attempt continues in the background.
 * A peer of which not one byte comes
 * for 1.3 s, and twice the time that the network takes, is gone: what runs on the
 * connection ends with RPC_UNAVAILABLE. One that is slow is not: a large message takes as long as
 * it does.
 *
 * Owns:      the connection, and every call until it has ended.
 * Life:      each call's `done` and each stream's on_closed comes exactly once, also when
 *            cancelled, and before the `cb` of rpc_client_close. No callback comes after that.
 * Threads:   the loop's.
 * Errors:    statuses of calls. */
#ifndef CB_COMMON_RPC_RPC_CLIENT_H
#define CB_COMMON_RPC_RPC_CLIENT_H

#include <stdint.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_span.h"
#include "common/rpc/rpc.h"
#include "common/rpc/rpc_stream.h"

struct rpc_client;
struct rpc_unary;

struct rpc_client_config {
    const char *target;          /* "host:port", a valid cb_addr with a port; copied */
    uint32_t keepalive_ms;       /* 0: 500; at least 100, which is what our servers allow */
    uint32_t connect_timeout_ms; /* 0: 1500, at least 100; until the server has spoken */
    uint32_t patience_ms;        /* raises that timeout once TCP has connected */
    /* More than pings has moved on the connection in the last tenth of a second, in either
     * direction; while calls or streams are open. NULL: nobody asks. */
    void (*moves)(void *ctx);
    void *ctx;
};

/* `reply` is empty unless the status is RPC_OK; it is valid during the call. */
typedef void (*rpc_unary_fn)(void *ctx, const struct rpc_status *status, struct cb_span reply);

struct rpc_client *rpc_client_create(struct rpc *rpc, const struct rpc_client_config *config);

/* Takes the bytes of `request`. What has no answer after `timeout_ns` ends with
 * RPC_DEADLINE_EXCEEDED. The call may be cancelled until `done` is called. */
struct rpc_unary *rpc_client_call(struct rpc_client *client,
                                  const char *path,
                                  struct cb_buf *request,
                                  uint64_t timeout_ns,
                                  rpc_unary_fn done,
                                  void *ctx);
/* The same for an answer that may be large: the time runs only while no data moves on the
 * connection. Each step of connecting restarts it too. */
struct rpc_unary *rpc_client_fetch(struct rpc_client *client,
                                   const char *path,
                                   struct cb_buf *request,
                                   uint64_t silence_ns,
                                   rpc_unary_fn done,
                                   void *ctx);
/* `done` comes later, with RPC_CANCELLED unless the answer was here already. */
void rpc_unary_cancel(struct rpc_unary *call);

/* A stream without a deadline. It can be sent on at once; what is sent waits for the connection.
 * `callbacks` must outlive it. */
struct rpc_stream *rpc_client_stream(struct rpc_client *client,
                                     const char *path,
                                     const struct rpc_stream_callbacks *callbacks,
                                     void *ctx);

/* Returns when the connection last completed a step of connecting (by uv_hrtime), or 0. */
uint64_t rpc_client_progress_ns(const struct rpc_client *client);
/* Returns whether the server's process, and not only its kernel, has accepted the connection. */
bool rpc_client_is_established(const struct rpc_client *client);

/* Reports that the wrong server answered. The name is looked up again, and later calls use a new
 * connection; running calls continue on the old one. Returns false if the connection is kept: the
 * target is numeric, or the connection is less than 0.5 s old. */
bool rpc_client_reconnect(struct rpc_client *client);

/* Cancels what still runs, waits for its end, frees the client, then calls `cb` from the loop. */
void rpc_client_close(struct rpc_client *client, void (*cb)(void *ctx), void *ctx);

#endif
