#include "common/rpc/rpc_server.h"

#include <grpc/grpc_posix.h>
#include <grpc/slice.h>
#include <grpc/support/time.h>
#include <stdio.h>
#include <string.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "common/rpc/rpc_gate.h"
#include "common/rpc/rpc_internal.h"
#include "common/rpc/rpc_tcp.h"
#include "common/sys/cb_log.h"
#include "common/tls/tls_access.h"

#define ROLES (TLS_ROLE_NODE - TLS_ROLE_VIEWER + 1)
/* The window is a setting of a gRPC server, so each role has a second one with a fixed window. */
#define SERVERS (2 * ROLES)

/* Each role has its own gRPC server, which gets the connections of that role. A call's rights
 * follow from where it arrives, because gRPC has no reliable way to tell its connection. */
struct role_server {
    struct rpc_server *owner;
    enum tls_role role;
    grpc_server *grpc;
    struct rpc_tag shutdown;
};

/* One for each method, and one without a method for all other paths: the call that is awaited. An
 * accept is always posted, since the library would queue without bound what finds none. */
struct accept {
    struct rpc_server *server;
    const struct role_server *at;
    struct rpc_method method; /* path NULL: any other */
    char *path;
    void *handle; /* the library's, of a registered method */
    struct rpc_tag tag;
    grpc_call *call;
    grpc_call_details details;
    grpc_metadata_array metadata;
    gpr_timespec deadline;
};

struct rpc_server {
    struct rpc *rpc;
    struct role_server roles[SERVERS];
    struct rpc_gate *gate;
    struct accept *accepts[(CB_RPC_METHODS_MAX + 1) * SERVERS];
    size_t count;
    size_t posted; /* accepts that wait for a call */
    size_t calls;  /* not yet ended */
    struct cb_list streams;
    char leader[CB_ADDRESS_MAX];

    bool started;
    bool closing;
    unsigned shut_down; /* counts the role servers */
    uv_timer_t grace;
    void (*close_cb)(void *ctx);
    void *close_ctx;
};

static void close_when_idle(struct rpc_server *server);

/* --- calls --- */

static void call_ended(void *owner)
{
    struct rpc_server *server = owner;
    server->calls--;
    close_when_idle(server);
}

static void stream_ended(void *owner, struct cb_list *link)
{
    cb_list_remove(link);
    call_ended(owner);
}

static void open_stream(struct rpc_server *server, const struct rpc_method *method, grpc_call *call)
{
    struct rpc_stream *s = rpc_stream_open(server->rpc, call, true, stream_ended, server);
    cb_list_push_back(&server->streams, rpc_stream_link(s));
    struct rpc_peer peer;
    rpc_gate_find_peer(server->gate, call, &peer);
    rpc_stream_start(s, &peer);
    method->on_stream(method->ctx, s);
    CB_ASSERT(rpc_stream_is_accepted(s));
}

static void deny(struct rpc_server *server, const char *path, grpc_call *call)
{
    enum tls_role least = tls_access_least(path);
    struct rpc_peer peer;
    rpc_gate_find_peer(server->gate, call, &peer);
    cb_log(CB_LOG_WARN, "tls.denied", "from=%s who=\"%s\" method=%s needs=%s", peer.address,
           peer.identity, path, tls_role_name(least));
    const char *why = least == TLS_ROLE_NODE ? "only nodes may call this"
                                             : "this needs an operator's certificate";
    rpc_call_reject(server->rpc, call, RPC_PERMISSION_DENIED, why, call_ended, server);
}

static void dispatch(struct accept *a, grpc_call *call)
{
    struct rpc_server *server = a->server;
    bool full = server->calls >= CB_RPC_CALLS_MAX;
    server->calls++;
    if (a->path != NULL && !tls_role_includes(a->at->role, tls_access_least(a->path))) {
        deny(server, a->path, call);
    } else if (full) {
        cb_log(CB_LOG_WARN, "rpc.calls.full", "max=%u", (unsigned)CB_RPC_CALLS_MAX);
        rpc_call_reject(server->rpc, call, RPC_RESOURCE_EXHAUSTED,
                        "too many calls are open on this server", call_ended, server);
    } else if (a->path == NULL) {
        rpc_call_reject(server->rpc, call, RPC_UNIMPLEMENTED, "unknown method", call_ended, server);
    } else if (a->method.kind == RPC_UNARY) {
        rpc_call_accept(server->rpc, call, &a->method, call_ended, server);
    } else {
        open_stream(server, &a->method, call);
    }
}

/* --- accepting --- */

static void post(struct accept *a)
{
    struct rpc_server *server = a->server;
    grpc_completion_queue *queue = rpc_queue(server->rpc);
    grpc_call_error e;
    a->call = NULL;
    server->posted++;
    rpc_tag_arm(server->rpc, &a->tag);
    if (a->path == NULL) {
        e = grpc_server_request_call(a->at->grpc, &a->call, &a->details, &a->metadata, queue, queue,
                                     &a->tag);
    } else {
        e = grpc_server_request_registered_call(a->at->grpc, a->handle, &a->call, &a->deadline,
                                                &a->metadata, NULL, queue, queue, &a->tag);
    }
    CB_ASSERT(e == GRPC_CALL_OK);
}

/* What the library filled in for the last call. */
static void reset(struct accept *a)
{
    grpc_call_details_destroy(&a->details);
    grpc_call_details_init(&a->details);
    grpc_metadata_array_destroy(&a->metadata);
    grpc_metadata_array_init(&a->metadata);
}

static void on_accept(struct rpc_tag *tag, bool ok)
{
    struct accept *a = CB_CONTAINER(tag, struct accept, tag);
    struct rpc_server *server = a->server;
    server->posted--;
    if (!ok) {
        close_when_idle(server); /* only the end of the server fails an accept */
        return;
    }
    grpc_call *call = a->call;
    reset(a);
    if (server->closing) {
        server->calls++;
        rpc_call_reject(server->rpc, call, RPC_UNAVAILABLE, "the server is shutting down",
                        call_ended, server);
        close_when_idle(server);
        return;
    }
    post(a);
    dispatch(a, call);
}

static void add_accept(const struct role_server *at, const struct rpc_method *method)
{
    struct rpc_server *server = at->owner;
    CB_ASSERT(!server->started);
    struct accept *a = cb_calloc(1, sizeof *a);
    a->server = server;
    a->at = at;
    if (method != NULL) {
        CB_ASSERT(method->kind == RPC_UNARY ? method->on_call != NULL : method->on_stream != NULL);
        a->method = *method;
        a->path = cb_strdup(method->path);
        a->method.path = a->path;
        /* Without the payload: it is read under our own count of calls. */
        a->handle = grpc_server_register_method(at->grpc, a->path, NULL, GRPC_SRM_PAYLOAD_NONE, 0);
        CB_ASSERT(a->handle != NULL); /* NULL: the path was added before */
    }
    rpc_tag_init(&a->tag, on_accept);
    grpc_call_details_init(&a->details);
    grpc_metadata_array_init(&a->metadata);
    server->accepts[server->count++] = a;
}

static void free_accept(struct accept *a)
{
    grpc_call_details_destroy(&a->details);
    grpc_metadata_array_destroy(&a->metadata);
    cb_free(a->path);
    cb_free(a);
}

/* --- start --- */

static grpc_server *create_server(bool has_fixed_window)
{
    grpc_arg args[] = {
        /* Clients look after their connections by pings; the default would call them abusive. */
        rpc_int_arg(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 100),
        rpc_int_arg(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0),
        /* The kernel detects a lost host within 10 s, by a ping that is not acknowledged
         * (RPC_USER_TIMEOUT_MS). The peer's own reply may queue behind large messages. */
        rpc_int_arg(GRPC_ARG_KEEPALIVE_TIME_MS, 5000),
        rpc_int_arg(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 600000),
        rpc_int_arg(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1),
        rpc_int_arg(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0), /* as many as it takes */
        rpc_int_arg(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, (int)CB_STREAM_MESSAGE_MAX),
        rpc_int_arg(GRPC_ARG_MAX_CONCURRENT_STREAMS, CB_RPC_CALLS_PER_CONN_MAX),
        rpc_int_arg(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0),
        rpc_int_arg(GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0),
        rpc_int_arg(GRPC_ARG_ENABLE_CHANNELZ, 0),
        rpc_int_arg(GRPC_ARG_HTTP2_BDP_PROBE, !has_fixed_window),
        /* A connection keeps its last read buffer, which would have up to 4 MiB. */
        rpc_int_arg(GRPC_ARG_TCP_MAX_READ_CHUNK_SIZE, RPC_BUFFER_BYTES),
#if !CB_GRPC_IS_1_51
        rpc_int_arg(RPC_ARG_PING_TIMEOUT_MS, 600000),
        /* gRPC would cancel part of a burst before `dispatch` can apply CB_RPC_CALLS_MAX. */
        rpc_int_arg("grpc.server.max_pending_requests", 2 * CB_RPC_CALLS_MAX),
        rpc_int_arg("grpc.server.max_pending_requests_hard_limit", 2 * CB_RPC_CALLS_MAX),
        /* This also counts closed streams, and so refuses a client that obeys the limit. */
        rpc_int_arg("grpc.http.overload_protection", 0),
#endif
    };
    grpc_channel_args list = {.num_args = sizeof args / sizeof args[0], .args = args};
    return grpc_server_create(&list, NULL);
}

static void on_shutdown(struct rpc_tag *tag, bool ok);

static void admit(void *ctx, int fd, enum tls_role role, bool is_current)
{
    struct rpc_server *server = ctx;
    CB_ASSERT(role >= TLS_ROLE_VIEWER && role <= TLS_ROLE_NODE);
    bool has_fixed_window = !is_current && rpc_turns_of_older_clients(server->rpc) > 0;
    size_t index = role - TLS_ROLE_VIEWER + (has_fixed_window ? ROLES : 0);
    grpc_server_credentials *none = grpc_insecure_server_credentials_create();
    grpc_server_add_channel_from_fd(server->roles[index].grpc, fd, none);
    grpc_server_credentials_release(none);
}

struct rpc_server *rpc_server_create(struct rpc *rpc)
{
    struct rpc_server *server = cb_calloc(1, sizeof *server);
    server->rpc = rpc;
    for (size_t r = 0; r < SERVERS; r++) {
        struct role_server *at = &server->roles[r];
        *at = (struct role_server){.owner = server,
                                   .role = (enum tls_role)(TLS_ROLE_VIEWER + r % ROLES),
                                   .grpc = create_server(r >= ROLES)};
        grpc_server_register_completion_queue(at->grpc, rpc_queue(rpc), NULL);
        rpc_tag_init(&at->shutdown, on_shutdown);
    }
    server->gate = rpc_gate_create(rpc, rpc_tls(), admit, server);
    cb_list_init(&server->streams);
    (void)uv_timer_init(rpc_loop(rpc), &server->grace); /* cannot fail */
    server->grace.data = server;
    rpc_object_opened(rpc);
    return server;
}

void rpc_server_add(struct rpc_server *server, const struct rpc_method *methods, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        CB_ASSERT(server->count / SERVERS < CB_RPC_METHODS_MAX);
        for (size_t r = 0; r < SERVERS; r++) {
            add_accept(&server->roles[r], &methods[i]);
        }
    }
}

enum rpc_listen_result rpc_server_listen(struct rpc_server *server,
                                         const char *address,
                                         uint16_t *port,
                                         struct cb_buf *error)
{
    CB_ASSERT(!server->started);
    return rpc_gate_listen(server->gate, address, port, error);
}

void rpc_server_start(struct rpc_server *server)
{
    CB_ASSERT(!server->started);
    rpc_start_io_threads(server->rpc);
    for (size_t r = 0; r < SERVERS; r++) {
        add_accept(&server->roles[r], NULL);
        grpc_server_start(server->roles[r].grpc);
    }
    server->started = true;
    for (size_t i = 0; i < server->count; i++) {
        post(server->accepts[i]);
    }
    rpc_gate_start(server->gate);
}

void rpc_server_set_leader(struct rpc_server *server, const char *leader)
{
    (void)snprintf(server->leader, sizeof server->leader, "%s", leader);
}

const char *rpc_server_leader(const struct rpc_server *server)
{
    return server->leader;
}

size_t rpc_server_calls(const struct rpc_server *server)
{
    return server->calls;
}

/* --- end --- */

static void on_grace_closed(uv_handle_t *handle)
{
    struct rpc_server *server = handle->data;
    void (*cb)(void *ctx) = server->close_cb;
    void *ctx = server->close_ctx;
    struct rpc *rpc = server->rpc;
    cb_free(server);
    cb(ctx);
    rpc_object_closed(rpc);
}

/* The notification may come before the last tags of calls and accepts. */
static void close_when_idle(struct rpc_server *server)
{
    if (server->shut_down < SERVERS || server->calls > 0 || server->posted > 0) {
        return;
    }
    server->shut_down = 0; /* once */
    for (size_t r = 0; r < SERVERS; r++) {
        grpc_server_destroy(server->roles[r].grpc);
    }
    for (size_t i = 0; i < server->count; i++) {
        free_accept(server->accepts[i]);
    }
    uv_close((uv_handle_t *)&server->grace, on_grace_closed);
}

static void on_shutdown(struct rpc_tag *tag, bool ok)
{
    (void)ok;
    struct rpc_server *server = CB_CONTAINER(tag, struct role_server, shutdown)->owner;
    server->shut_down++;
    close_when_idle(server);
}

static void on_grace(uv_timer_t *timer)
{
    struct rpc_server *server = timer->data;
    if (!uv_is_closing((uv_handle_t *)timer)) {
        for (size_t r = 0; r < SERVERS; r++) {
            grpc_server_cancel_all_calls(server->roles[r].grpc);
        }
    }
}

void rpc_server_close(struct rpc_server *server,
                      uint64_t grace_ns,
                      void (*cb)(void *ctx),
                      void *ctx)
{
    CB_ASSERT(!server->closing);
    server->closing = true;
    server->close_cb = cb;
    server->close_ctx = ctx;
    rpc_gate_close(server->gate);
    for (size_t r = 0; r < SERVERS; r++) {
        struct role_server *at = &server->roles[r];
        rpc_tag_arm(server->rpc, &at->shutdown);
        grpc_server_shutdown_and_notify(at->grpc, rpc_queue(server->rpc), &at->shutdown);
    }
    CB_LIST_FOREACH(link, &server->streams)
    {
        rpc_stream_finish(rpc_stream_of_link(link), RPC_UNAVAILABLE, "the server is shutting down",
                          NULL);
    }
    (void)uv_timer_start(&server->grace, on_grace, grace_ns / CB_NS_PER_MS, 0);
}
