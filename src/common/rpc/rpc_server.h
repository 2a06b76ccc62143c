/* A gRPC server: methods by path, unary or with a stream.
 *
 *     server = rpc_server_create(rpc);
 *     rpc_server_add(server, methods, count);
 *     rpc_server_listen(server, "127.0.0.1:0", &port, &error);
 *     rpc_server_start(server);
 *     ...
 *     rpc_server_close(server, grace_ns, cb, ctx);
 *
 * Methods that were not added are answered UNIMPLEMENTED; calls beyond CB_RPC_CALLS_MAX at once
 * RESOURCE_EXHAUSTED. With rpc_use_tls a peer needs a certificate of the cluster, and a call that
 * its role does not allow (tls_access.h) is answered PERMISSION_DENIED. A call is confined to a
 * namespace by its certificate, or by the metadata "cb-namespace"; the same table says which
 * methods accept such a call.
 *
 * Owns:     the listeners, and every call until it has ended.
 * Threads:  the loop's.
 * Errors:   listening: enum rpc_listen_result with a sentence; the rest are statuses of calls. */
#ifndef CB_COMMON_RPC_RPC_SERVER_H
#define CB_COMMON_RPC_RPC_SERVER_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_span.h"
#include "common/rpc/rpc.h"
#include "common/rpc/rpc_stream.h"

struct rpc_server;
struct rpc_call;

/* Set one of the handlers. */
struct rpc_method {
    const char *path; /* "/coolbeans.v1.Queue/Session"; copied */
    void *ctx;        /* handed to the handler */
    /* Unary: `request` is valid during the call. `call` stays valid until it is answered, with
     * rpc_call_reply or rpc_call_fail, exactly once, now or later, also when the client has gone.
     */
    void (*on_call)(void *ctx, struct rpc_call *call, struct cb_span request);
    /* If either side streams: must call rpc_stream_accept; may already send or finish. */
    void (*on_stream)(void *ctx, struct rpc_stream *s);
};

enum rpc_listen_result {
    RPC_LISTEN_OK,
    RPC_LISTEN_BUSY,  /* another process has the port */
    RPC_LISTEN_ERROR, /* bad or foreign address, no right to it */
};

struct rpc_server *rpc_server_create(struct rpc *rpc);
/* Before rpc_server_start. A path may be added once. */
void rpc_server_add(struct rpc_server *server, const struct rpc_method *methods, size_t count);
/* Before rpc_server_start, until it succeeds. `*port` becomes the port that was
 * bound; on failure `error` (empty before) holds one sentence. Looks up a host name: may block. */
CB_MUST_USE enum rpc_listen_result rpc_server_listen(struct rpc_server *server,
                                                     const char *address,
                                                     uint16_t *port,
                                                     struct cb_buf *error);
void rpc_server_start(struct rpc_server *server);
/* Makes unknown methods fail with RPC_UNAVAILABLE and this message, which is borrowed. */
void rpc_server_set_unavailable(struct rpc_server *server, const char *message);

/* Stores the leader's address for all services of this server; "" if it is unknown. */
void rpc_server_set_leader(struct rpc_server *server, const char *leader);
const char *rpc_server_leader(const struct rpc_server *server);

/* Calls and streams that have not ended yet. */
size_t rpc_server_calls(const struct rpc_server *server);

/* Takes no more calls, finishes all streams with RPC_UNAVAILABLE, waits for the answers to unary
 * calls; after `grace_ns` what still hangs on a peer that does not read is cut off (3 s later when
 * the peer is frozen). Then frees the server and calls `cb`. Unary calls that a handler holds must
 * still be answered by it. on_closed of every stream comes before `cb`; no callback comes after
 * it. */
void rpc_server_close(struct rpc_server *server,
                      uint64_t grace_ns,
                      void (*cb)(void *ctx),
                      void *ctx);

/* Returns the namespace that the handler must confine the call to; empty: none. */
struct cb_span rpc_call_namespace(const struct rpc_call *call);
/* Returns true if the caller runs on this host. */
bool rpc_call_is_local(const struct rpc_call *call);
/* Logs who requests a change or a backup. The line ignores the log's level and rate limit. */
void rpc_call_audit(const struct rpc_call *call, const char *action, struct cb_span target);

/* Answers with the bytes of `reply`, which are taken. */
void rpc_call_reply(struct rpc_call *call, struct cb_buf *reply);
/* Answers with a status other than RPC_OK. */
void rpc_call_fail(struct rpc_call *call, enum rpc_code code, const char *message);
/* Like rpc_call_fail, and sends `leader` as the trailing metadata "cb-leader" unless it is "". */
void rpc_call_redirect(struct rpc_call *call,
                       enum rpc_code code,
                       const char *message,
                       const char *leader);

#endif
