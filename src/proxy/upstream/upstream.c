#include "proxy/upstream/upstream.h"

#include <stdio.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_client.h"
#include "common/rpc/rpc_stream.h"
#include "common/sys/cb_log.h"

#define SESSION_PATH "/coolbeans.v1.Queue/Session"
#define WATCH_PATH "/coolbeans.v1.Queue/Watch"
#define REACH_PATH "/coolbeans.v1.Queue/ReportReach"
#define REACH_TIMEOUT_NS (2 * CB_NS_PER_S)

struct upstream_node {
    struct upstream *upstream;
    struct rpc_client *client;
    char address[CB_ADDRESS_MAX];
    /* From the open watch; 0 and empty before its first message. */
    uint64_t cluster;
    char leader[CB_ADDRESS_MAX];
    char tls_error[RPC_ERROR_MAX]; /* the last one logged */
    struct rpc_stream *stream;     /* NULL: none, or one that was left and is ending */
    struct rpc_stream *watch;
    bool has_replied; /* on the last stream */
};

struct upstream {
    struct upstream_callbacks callbacks;
    struct wire_to_proxy message; /* kept for its arrays */
    void (*destroyed)(void *ctx);
    void *destroyed_ctx;
    uint64_t cluster; /* the proxy's own; 0: unknown */
    uint32_t n_open;  /* channels */
    uint32_t n_nodes;
    struct rpc *rpc;
    struct upstream_node nodes[];
};

static uint32_t number_of(const struct upstream_node *n)
{
    return (uint32_t)(n - n->upstream->nodes);
}

/* After a stale DNS record, a name can stay connected to the wrong node. */
static void reconnect(const struct upstream_node *n)
{
    if (rpc_client_reconnect(n->client) && n->watch != NULL) {
        rpc_stream_cancel(n->watch);
    }
}

static bool is_foreign(const struct upstream_node *n)
{
    return n->cluster != 0 && n->upstream->cluster != 0 && n->cluster != n->upstream->cluster;
}

/* Returns true if the leader should be at the address of `n`: according to the hint with which `n`
 * closed a session, or else according to any node. */
static bool should_lead(const struct upstream_node *n, const char *hint)
{
    if (hint != NULL) {
        return strcmp(hint, n->address) == 0;
    }
    for (uint32_t i = 0; i < n->upstream->n_nodes; i++) {
        if (strcmp(n->upstream->nodes[i].leader, n->address) == 0) {
            return true;
        }
    }
    return false;
}

static void on_moves(void *ctx)
{
    const struct upstream_node *n = ctx;
    if (n->stream != NULL) {
        n->upstream->callbacks.progress(n->upstream->callbacks.ctx, number_of(n));
    }
}

static void on_message(void *ctx, struct rpc_stream *s, struct cb_span bytes)
{
    struct upstream_node *n = ctx;
    struct upstream *u = n->upstream;
    if (n->stream != s) {
        return; /* it was left */
    }
    enum wire_error e = wire_to_proxy_decode(&u->message, bytes);
    if (e == WIRE_OK) {
        n->has_replied = true;
        u->callbacks.message(u->callbacks.ctx, number_of(n), &u->message);
    } else {
        u->callbacks.garbage(u->callbacks.ctx, number_of(n), wire_error_text(e));
    }
}

static void on_writable(void *ctx, struct rpc_stream *s)
{
    struct upstream_node *n = ctx;
    if (n->stream == s) {
        n->upstream->callbacks.writable(n->upstream->callbacks.ctx, number_of(n));
    }
}

static void on_closed(void *ctx, struct rpc_stream *s, const struct rpc_status *status)
{
    struct upstream_node *n = ctx;
    if (n->stream == s) {
        n->stream = NULL;
        if (!n->has_replied && should_lead(n, status->leader)) {
            reconnect(n);
        }
        n->upstream->callbacks.closed(n->upstream->callbacks.ctx, number_of(n), status->message,
                                      status->leader);
    }
}

static const struct rpc_stream_callbacks stream_callbacks = {
    .on_message = on_message,
    .on_writable = on_writable,
    .on_closed = on_closed,
    .is_dialogue = true,
};

static void on_told(void *ctx, struct rpc_stream *s, struct cb_span bytes)
{
    struct upstream_node *n = ctx;
    const struct upstream *u = n->upstream;
    struct wire_leadership m;
    enum wire_error e = wire_leadership_decode(&m, bytes);
    if (n->watch != s) {
        return;
    }
    if (e == WIRE_OK) {
        n->cluster = m.cluster;
        (void)snprintf(n->leader, sizeof n->leader, "%s", m.leader);
        n->tls_error[0] = '\0';
        u->callbacks.told(u->callbacks.ctx, number_of(n), &m);
    } else {
        rpc_stream_cancel(s); /* what it says makes no sense: it is asked anew */
    }
}

/* A proxy that has reached no node opens no session, so only its watches see the cause. */
static void log_tls_failure(struct upstream_node *n, const char *message)
{
    if (rpc_is_tls_failure(message) && strcmp(message, n->tls_error) != 0) {
        (void)snprintf(n->tls_error, sizeof n->tls_error, "%s", message);
        cb_log(CB_LOG_WARN, "tls.refused", "port=grpc node=%s why=\"%s\"", n->address, message);
    }
}

static void on_unwatched(void *ctx, struct rpc_stream *s, const struct rpc_status *status)
{
    struct upstream_node *n = ctx;
    if (n->watch == s) {
        n->watch = NULL;
        n->cluster = 0;
        n->leader[0] = '\0';
        log_tls_failure(n, status->message);
        n->upstream->callbacks.unwatched(n->upstream->callbacks.ctx, number_of(n));
    }
}

static const struct rpc_stream_callbacks watch_callbacks = {
    .on_message = on_told,
    .on_closed = on_unwatched,
};

struct upstream *
upstream_create(struct rpc *rpc, uint32_t n_max, const struct upstream_callbacks *callbacks)
{
    struct upstream *u = cb_calloc(1, sizeof *u + n_max * sizeof u->nodes[0]);
    u->callbacks = *callbacks;
    u->rpc = rpc;
    u->n_nodes = n_max;
    for (uint32_t i = 0; i < n_max; i++) {
        u->nodes[i].upstream = u;
    }
    return u;
}

static void channel_closed(void *ctx)
{
    struct upstream *u = ctx;
    if (--u->n_open == 0 && u->destroyed != NULL) {
        void (*cb)(void *) = u->destroyed;
        void *cb_ctx = u->destroyed_ctx;
        wire_to_proxy_fini(&u->message);
        cb_free(u);
        cb(cb_ctx);
    }
}

void upstream_set_node(struct upstream *u, uint32_t node, const char *address)
{
    struct upstream_node *n = &u->nodes[node];
    CB_ASSERT(node < u->n_nodes && n->stream == NULL && n->watch == NULL);
    if (n->client != NULL) {
        rpc_client_close(n->client, channel_closed, u);
    }
    const struct rpc_client_config config = {.target = address, .moves = on_moves, .ctx = n};
    n->client = rpc_client_create(u->rpc, &config);
    (void)snprintf(n->address, sizeof n->address, "%s", address);
    u->n_open++;
}

void upstream_open(struct upstream *u, uint32_t node)
{
    struct upstream_node *n = &u->nodes[node];
    CB_ASSERT(n->stream == NULL);
    n->has_replied = false;
    n->stream = rpc_client_stream(n->client, SESSION_PATH, &stream_callbacks, n);
}

void upstream_close(struct upstream *u, uint32_t node)
{
    struct rpc_stream *s = u->nodes[node].stream;
    if (s != NULL) {
        u->nodes[node].stream = NULL;
        rpc_stream_cancel(s);
    }
}

void upstream_send(struct upstream *u, uint32_t node, const struct wire_to_node *m)
{
    struct rpc_stream *s = u->nodes[node].stream;
    struct cb_buf bytes = CB_BUF_NULL;
    if (s == NULL || !rpc_stream_can_send(s)) {
        return; /* at its end: `closed` comes, and all is sent again elsewhere */
    }
    u->cluster = m->has_attach ? m->attach.cluster : u->cluster;
    /* Checked here because a watch may never send again, while a session sends every second. */
    for (uint32_t i = 0; i < u->n_nodes; i++) {
        if (is_foreign(&u->nodes[i])) {
            reconnect(&u->nodes[i]);
        }
    }
    wire_to_node_encode(m, &bytes);
    rpc_stream_send(s, &bytes);
    cb_buf_fini(&bytes);
}

void upstream_watch(struct upstream *u, uint32_t node, const struct wire_watch *who)
{
    struct upstream_node *n = &u->nodes[node];
    struct cb_buf request = CB_BUF_NULL;
    CB_ASSERT(n->watch == NULL);
    wire_watch_encode(who, &request);
    n->watch = rpc_client_stream(n->client, WATCH_PATH, &watch_callbacks, n);
    rpc_stream_send(n->watch, &request);
    rpc_stream_end(n->watch);
    cb_buf_fini(&request);
}

static void on_reach_done(void *ctx, const struct rpc_status *status, struct cb_span reply)
{
    (void)reply;
    const struct upstream_node *n = ctx;
    const struct upstream *u = n->upstream;
    if (u->destroyed == NULL) {
        u->callbacks.reach_done(u->callbacks.ctx, number_of(n), status->code == RPC_OK);
    }
}

void upstream_report_reach(struct upstream *u, uint32_t node, const struct wire_reach *m)
{
    struct upstream_node *n = &u->nodes[node];
    struct cb_buf request = CB_BUF_NULL;
    wire_reach_encode(m, &request);
    (void)rpc_client_call(n->client, REACH_PATH, &request, REACH_TIMEOUT_NS, on_reach_done, n);
    cb_buf_fini(&request);
}

void upstream_destroy(struct upstream *u, void (*cb)(void *ctx), void *ctx)
{
    CB_ASSERT(u->n_open > 0); /* there is a node */
    u->destroyed = cb;
    u->destroyed_ctx = ctx;
    for (uint32_t i = 0; i < u->n_nodes; i++) {
        u->nodes[i].stream = NULL;
        u->nodes[i].watch = NULL;
    }
    for (uint32_t i = 0, n = u->n_nodes; i < n; i++) {
        if (u->nodes[i].client != NULL) {
            rpc_client_close(u->nodes[i].client, channel_closed, u);
        }
    }
}
