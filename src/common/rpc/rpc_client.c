#include "common/rpc/rpc_client.h"

#include <grpc/byte_buffer.h>
#include <grpc/slice.h>
#include <grpc/support/time.h>
#include <stdio.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/rpc/rpc_dialer.h"
#include "common/tls/tls.h"

#define KEEPALIVE_MS 500
/* Ticks for which a call waits for a connection when the previous attempt has failed. */
#define RETRY_WAIT_TICKS 2
/* A first lookup usually takes a millisecond. It is polled this often, and then with each tick. */
#define RESOLVE_POLLS 100

struct rpc_client {
    struct rpc *rpc;
    struct rpc_dialer dialer;
    struct rpc_ticker ticker; /* while there are calls or a connection attempt */
    bool is_ticking;
    uv_timer_t resolve_timer;
    unsigned resolve_polls;
    void (*moves)(void *ctx);
    void *ctx;
    struct cb_list waiting; /* struct call: those without a connection */
    struct cb_list running;
    bool closing;
    void (*close_cb)(void *ctx);
    void *close_ctx;
};

/* The part that streams and unary calls share. */
struct call {
    struct rpc_client *client;
    struct cb_list link;
    char *path;
    gpr_timespec deadline;
    struct rpc_conn *conn;
    struct rpc_stream *stream; /* NULL: this is the base of a struct rpc_unary */
    unsigned waited_ticks;
};

struct rpc_unary {
    struct call base;
    bool is_waiting;
    grpc_call *call;
    struct rpc_tag tag;
    rpc_unary_fn done;
    void *ctx;
    uint64_t silence_ns; /* after so long without data it is given up; 0: it has a deadline */
    uint64_t moved_ns;   /* the last data, or when it began */
    grpc_byte_buffer *request;
    grpc_byte_buffer *reply;
    grpc_metadata_array initial;
    grpc_metadata_array trailing;
    grpc_status_code code;
    grpc_slice details;
};

/* --- calls of both kinds --- */

static void start_unary(struct rpc_unary *u);

static struct rpc_unary *unary_of(struct call *c)
{
    return CB_CONTAINER(c, struct rpc_unary, base);
}

static bool is_waiting(struct call *c)
{
    return c->stream != NULL ? rpc_stream_is_waiting(c->stream) : unary_of(c)->is_waiting;
}

/* Frees nothing: the call's callback comes from the loop. */
static void abort_unary(struct rpc_unary *u, enum rpc_code code, const char *message)
{
    if (u->call != NULL) {
        (void)grpc_call_cancel_with_status(u->call, (grpc_status_code)code, message, NULL);
    } else if (u->is_waiting) {
        u->is_waiting = false;
        u->code = (grpc_status_code)code;
        u->details = grpc_slice_from_copied_string(message);
        rpc_defer(u->base.client->rpc, &u->tag);
    }
}

static void fail_waiting(struct call *c, enum rpc_code code, const char *message)
{
    if (c->stream != NULL) {
        rpc_stream_fail(c->stream, code, message);
    } else {
        abort_unary(unary_of(c), code, message);
    }
}

static void start_on(struct call *c, struct rpc_conn *conn)
{
    grpc_slice method = grpc_slice_from_copied_string(c->path);
    grpc_call *call =
        grpc_channel_create_call(conn->channel, NULL, GRPC_PROPAGATE_DEFAULTS,
                                 rpc_queue(c->client->rpc), method, NULL, c->deadline, NULL);
    grpc_slice_unref(method);
    CB_ASSERT(call != NULL);
    c->conn = conn;
    if (conn->calls++ == 0) {
        conn->silent_ticks = 0; /* gRPC sends no pings without a call */
    }
    cb_list_remove(&c->link);
    cb_list_push_back(&c->client->running, &c->link);
    if (c->stream != NULL) {
        rpc_stream_connect(c->stream, call, conn);
    } else {
        unary_of(c)->call = call;
        unary_of(c)->is_waiting = false;
        start_unary(unary_of(c));
    }
}

static void dispatch(struct call *c, enum rpc_dialer_state state)
{
    const struct rpc_dialer *d = &c->client->dialer;
    if (state == RPC_DIALER_READY) {
        start_on(c, d->current);
    } else if (state == RPC_DIALER_FAILED ||
               (d->has_failed && c->waited_ticks >= RETRY_WAIT_TICKS)) {
        fail_waiting(c, RPC_UNAVAILABLE, d->error);
    } else if (gpr_time_cmp(gpr_now(GPR_CLOCK_MONOTONIC), c->deadline) >= 0) {
        fail_waiting(c, RPC_DEADLINE_EXCEEDED,
                     state == RPC_DIALER_RESOLVING ? d->error : "cannot connect: timed out");
    }
}

/* --- the client --- */

static bool has_calls(const struct rpc_client *client)
{
    return !cb_list_is_empty(&client->waiting) || !cb_list_is_empty(&client->running);
}

static bool needs_connection(const struct rpc_client *client)
{
    CB_LIST_FOREACH(link, &client->waiting)
    {
        if (is_waiting(CB_CONTAINER(link, struct call, link))) {
            return true;
        }
    }
    return false;
}

static void set_ticking(struct rpc_client *client, bool on)
{
    if (on != client->is_ticking) {
        client->is_ticking = on;
        (on ? rpc_ticker_start : rpc_ticker_stop)(client->rpc, &client->ticker);
    }
}

static void on_resolve_timer(uv_timer_t *timer);

/* Runs after every event that can change what the waiting calls should do. */
static void advance(void *ctx)
{
    struct rpc_client *client = ctx;
    if (client->closing) {
        return;
    }
    enum rpc_dialer_state state = rpc_dialer_advance(&client->dialer, needs_connection(client));
    CB_LIST_FOREACH_SAFE(link, next, &client->waiting)
    {
        struct call *c = CB_CONTAINER(link, struct call, link);
        if (is_waiting(c)) {
            dispatch(c, state);
        }
    }
    if (state == RPC_DIALER_RESOLVING && client->resolve_polls++ < RESOLVE_POLLS) {
        (void)uv_timer_start(&client->resolve_timer, on_resolve_timer, 1, 0);
    }
    set_ticking(client, has_calls(client) || state == RPC_DIALER_CONNECTING);
}

static void on_resolve_timer(uv_timer_t *timer)
{
    advance(timer->data);
}

static void tick_calls(const struct cb_list *calls, bool moves)
{
    uint64_t now = uv_hrtime();
    CB_LIST_FOREACH(link, calls)
    {
        struct call *c = CB_CONTAINER(link, struct call, link);
        c->waited_ticks++;
        if (c->stream == NULL) {
            struct rpc_unary *u = unary_of(c);
            u->moved_ns = moves ? now : cb_max(u->moved_ns, rpc_client_progress_ns(c->client));
            if (u->silence_ns != 0 && now - u->moved_ns > u->silence_ns) {
                abort_unary(u, RPC_DEADLINE_EXCEEDED, "no data was received");
            }
        } else if (c->conn != NULL && !c->conn->is_encrypted &&
                   tls_is_spoken(c->conn->config->tls)) {
            rpc_stream_cancel(c->stream); /* its user reopens it, now with TLS */
        }
    }
}

static void on_tick(struct rpc_ticker *t)
{
    struct rpc_client *client = CB_CONTAINER(t, struct rpc_client, ticker);
    bool moves = rpc_dialer_tick(&client->dialer);
    tick_calls(&client->waiting, moves);
    tick_calls(&client->running, moves);
    advance(client);
    if (moves && client->moves != NULL && !client->closing) {
        client->moves(client->ctx);
    }
}

struct rpc_client *rpc_client_create(struct rpc *rpc, const struct rpc_client_config *config)
{
    struct rpc_client *client = cb_calloc(1, sizeof *client);
    struct rpc_conn_config conn = {
        .rpc = rpc,
        .tls = rpc_tls(),
        .keepalive_ms = config->keepalive_ms != 0 ? config->keepalive_ms : KEEPALIVE_MS,
        .timeout_ms = config->connect_timeout_ms,
        .patience_ms = config->patience_ms,
        .changed = advance,
        .ctx = client,
    };
    (void)snprintf(conn.target, sizeof conn.target, "%s", config->target);
    rpc_dialer_init(&client->dialer, &conn);
    client->rpc = rpc;
    client->moves = config->moves;
    client->ctx = config->ctx;
    client->ticker.tick = on_tick;
    (void)uv_timer_init(rpc_loop(rpc), &client->resolve_timer); /* cannot fail */
    client->resolve_timer.data = client;
    cb_list_init(&client->waiting);
    cb_list_init(&client->running);
    rpc_object_opened(rpc);
    return client;
}

uint64_t rpc_client_progress_ns(const struct rpc_client *client)
{
    return client->dialer.current != NULL ? client->dialer.current->progress_ns : 0;
}

bool rpc_client_is_established(const struct rpc_client *client)
{
    return client->dialer.current != NULL && client->dialer.current->state == RPC_CONN_ESTABLISHED;
}

bool rpc_client_reconnect(struct rpc_client *client)
{
    return rpc_dialer_reconnect(&client->dialer);
}

static void on_closed(uv_handle_t *handle)
{
    struct rpc_client *client = handle->data;
    void (*cb)(void *ctx) = client->close_cb;
    void *ctx = client->close_ctx;
    struct rpc *rpc = client->rpc;
    set_ticking(client, false);
    cb_free(client);
    cb(ctx);
    rpc_object_closed(rpc);
}

static void close_when_idle(struct rpc_client *client)
{
    if (client->closing && !has_calls(client)) {
        rpc_dialer_fini(&client->dialer);
        uv_close((uv_handle_t *)&client->resolve_timer, on_closed);
    }
}

static void cancel_calls(const struct cb_list *calls)
{
    CB_LIST_FOREACH(link, calls)
    {
        struct call *c = CB_CONTAINER(link, struct call, link);
        if (c->stream != NULL) {
            rpc_stream_cancel(c->stream);
        } else {
            rpc_unary_cancel(unary_of(c));
        }
    }
}

void rpc_client_close(struct rpc_client *client, void (*cb)(void *ctx), void *ctx)
{
    CB_ASSERT(!client->closing);
    client->closing = true;
    client->close_cb = cb;
    client->close_ctx = ctx;
    cancel_calls(&client->waiting);
    cancel_calls(&client->running);
    close_when_idle(client);
}

static void
add_call(struct rpc_client *client, struct call *c, const char *path, gpr_timespec deadline)
{
    CB_ASSERT(!client->closing);
    c->client = client;
    c->path = cb_strdup(path);
    c->deadline = deadline;
    cb_list_push_back(&client->waiting, &c->link);
    advance(client);
}

/* The next tick closes a replaced connection and stops the ticker. */
static void remove_call(struct call *c)
{
    cb_list_remove(&c->link);
    cb_free(c->path);
    if (c->conn != NULL) {
        c->conn->calls--;
    }
    close_when_idle(c->client);
}

/* --- streams --- */

static void stream_ended(void *owner, struct cb_list *link)
{
    (void)link;
    remove_call(owner);
    cb_free(owner);
}

struct rpc_stream *rpc_client_stream(struct rpc_client *client,
                                     const char *path,
                                     const struct rpc_stream_callbacks *callbacks,
                                     void *ctx)
{
    struct call *c = cb_calloc(1, sizeof *c);
    c->stream = rpc_stream_open(client->rpc, NULL, false, stream_ended, c);
    rpc_stream_accept(c->stream, callbacks, ctx);
    add_call(client, c, path, gpr_inf_future(GPR_CLOCK_MONOTONIC));
    return c->stream;
}

/* --- unary calls --- */

static void
report(struct rpc_unary *u, enum rpc_code code, const char *message, struct cb_span reply)
{
    struct rpc_status status = {.code = code, .message = message, .leader = NULL};
    rpc_conn_explain(u->base.conn, &status);
    u->done(u->ctx, &status, reply);
}

static void report_reply(struct rpc_unary *u)
{
    grpc_slice reply;
    if (u->reply == NULL) {
        report(u, RPC_INTERNAL, "the response has no message", CB_SPAN_NULL);
    } else if (!rpc_bytes_borrow(u->reply, &reply)) {
        report(u, RPC_INTERNAL, RPC_BAD_COMPRESSION, CB_SPAN_NULL);
    } else {
        report(u, RPC_OK, "", rpc_slice_span(&reply));
        grpc_slice_unref(reply);
    }
}

static void unary_free(struct rpc_unary *u)
{
    grpc_byte_buffer_destroy(u->request);
    if (u->reply != NULL) {
        grpc_byte_buffer_destroy(u->reply);
    }
    grpc_metadata_array_destroy(&u->initial);
    grpc_metadata_array_destroy(&u->trailing);
    grpc_slice_unref(u->details);
    if (u->call != NULL) {
        grpc_call_unref(u->call);
    }
    remove_call(&u->base);
    cb_free(u);
}

static void on_unary(struct rpc_tag *tag, bool ok)
{
    (void)ok; /* a batch with RECV_STATUS always succeeds; the status says what happened */
    struct rpc_unary *u = CB_CONTAINER(tag, struct rpc_unary, tag);
    if (u->code == GRPC_STATUS_OK) {
        report_reply(u);
    } else {
        char *message = rpc_slice_str(u->details);
        report(u, (enum rpc_code)u->code, message, CB_SPAN_NULL);
        cb_free(message);
    }
    unary_free(u);
}

static void start_unary(struct rpc_unary *u)
{
    grpc_op ops[6] = {
        rpc_first_op(),
        {.op = GRPC_OP_SEND_MESSAGE},
        {.op = GRPC_OP_SEND_CLOSE_FROM_CLIENT},
        {.op = GRPC_OP_RECV_INITIAL_METADATA},
        {.op = GRPC_OP_RECV_MESSAGE},
        {.op = GRPC_OP_RECV_STATUS_ON_CLIENT},
    };
    ops[1].data.send_message.send_message = u->request;
    ops[3].data.recv_initial_metadata.recv_initial_metadata = &u->initial;
    ops[4].data.recv_message.recv_message = &u->reply;
    ops[5].data.recv_status_on_client.trailing_metadata = &u->trailing;
    ops[5].data.recv_status_on_client.status = &u->code;
    ops[5].data.recv_status_on_client.status_details = &u->details;
    rpc_start_batch(u->base.client->rpc, u->call, ops, 6, &u->tag);
}

static struct rpc_unary *start_call(struct rpc_client *client,
                                    const char *path,
                                    struct cb_buf *request,
                                    gpr_timespec deadline,
                                    rpc_unary_fn done,
                                    void *ctx)
{
    struct rpc_unary *u = cb_calloc(1, sizeof *u);
    u->is_waiting = true;
    u->done = done;
    u->ctx = ctx;
    u->moved_ns = uv_hrtime();
    u->request = rpc_bytes_give(request);
    u->details = grpc_empty_slice();
    grpc_metadata_array_init(&u->initial);
    grpc_metadata_array_init(&u->trailing);
    rpc_tag_init(&u->tag, on_unary);
    add_call(client, &u->base, path, deadline);
    return u;
}

struct rpc_unary *rpc_client_call(struct rpc_client *client,
                                  const char *path,
                                  struct cb_buf *request,
                                  uint64_t timeout_ns,
                                  rpc_unary_fn done,
                                  void *ctx)
{
    gpr_timespec timeout = gpr_time_from_nanos((int64_t)timeout_ns, GPR_TIMESPAN);
    gpr_timespec deadline = gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), timeout);
    return start_call(client, path, request, deadline, done, ctx);
}

struct rpc_unary *rpc_client_fetch(struct rpc_client *client,
                                   const char *path,
                                   struct cb_buf *request,
                                   uint64_t silence_ns,
                                   rpc_unary_fn done,
                                   void *ctx)
{
    struct rpc_unary *u =
        start_call(client, path, request, gpr_inf_future(GPR_CLOCK_MONOTONIC), done, ctx);
    u->silence_ns = silence_ns;
    return u;
}

void rpc_unary_cancel(struct rpc_unary *call)
{
    abort_unary(call, RPC_CANCELLED, "CANCELLED");
}
