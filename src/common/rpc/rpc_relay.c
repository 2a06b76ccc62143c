/* One connection through the gate. A side is read only while the other has taken all that came
 * before, so a relay holds one read's worth in each direction at most. */
#include <errno.h>
#include <grpc/grpc_posix.h>
#include <grpc/grpc_security.h>
#include <grpc/support/alloc.h>
#include <stdio.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_gate.h"
#include "common/rpc/rpc_tcp.h"
#include "common/sys/cb_log.h"
#include "common/tls/tls_access.h"
#include "common/tls/tls_stream.h"

struct side {
    union {
        uv_handle_t handle; /* its data is the relay */
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    };
    uv_write_t write;
    struct cb_buf writing; /* what the socket did not take at once */
};

struct relay {
    struct rpc_gate *gate;
    struct cb_list link; /* in the gate's strangers, then in `admitted` */
    struct side outer;   /* to the peer */
    struct side inner;   /* to gRPC */
    unsigned handles;
    bool is_admitted;
    bool is_closing;
    unsigned ticks;
    struct tls_stream *tls;
    struct cb_buf plain;
    char from[CB_ADDRESS_MAX];
    char alias[16]; /* what gRPC calls the peer: "fd:" and its descriptor of the pair */
};

/* Of the whole process, as descriptors are. */
static struct cb_list admitted = {&admitted, &admitted};

/* --- the end --- */

static void on_closed(uv_handle_t *handle)
{
    struct relay *r = handle->data;
    if (--r->handles == 0) {
        tls_stream_destroy(r->tls);
        cb_buf_fini(&r->plain);
        rpc_gate_unref(r->gate);
        cb_free(r);
    }
}

static void unlist(struct relay *r)
{
    cb_list_remove(&r->link);
    if (!r->is_admitted && --r->gate->n_strangers == 0) {
        rpc_ticker_stop(r->gate->rpc, &r->gate->ticker);
    }
}

static void close_relay(struct relay *r)
{
    if (!r->is_closing) {
        r->is_closing = true;
        unlist(r);
        uv_close(&r->outer.handle, on_closed);
        uv_close(&r->inner.handle, on_closed);
    }
}

static void refuse(struct relay *r, const char *why)
{
    tls_stream_log_refusal(r->tls, "grpc", r->from, why);
    close_relay(r);
}

/* --- bytes --- */

static void start_reading(struct relay *r, struct side *side);
static void pass_on(struct relay *r);

static struct side *opposite(struct relay *r, const struct side *side)
{
    return side == &r->outer ? &r->inner : &r->outer;
}

static void on_written(uv_write_t *write, int status)
{
    struct side *side = CB_CONTAINER(write, struct side, write);
    struct relay *r = side->handle.data;
    cb_buf_fini(&side->writing);
    /* What gRPC has said before it closed is still to be read and sent; its end follows that. */
    if (status != 0 && side == &r->outer) {
        close_relay(r);
    }
    if (!r->is_closing) {
        if (r->is_admitted) {
            start_reading(r, opposite(r, side));
        }
        pass_on(r);
    }
}

static uv_buf_t to_uv(const struct cb_buf *b)
{
    return (uv_buf_t){.base = (char *)b->base + b->start, .len = cb_buf_len(b)};
}

static void send_to(struct relay *r, struct side *side, struct cb_buf *bytes)
{
    if (r->is_closing || cb_buf_len(bytes) == 0 || cb_buf_len(&side->writing) > 0) {
        return;
    }
    uv_buf_t buf = to_uv(bytes);
    int taken = uv_try_write(&side->stream, &buf, 1);
    cb_buf_consume(bytes, taken > 0 ? (size_t)taken : 0);
    if (cb_buf_len(bytes) == 0) {
        return;
    }
    buf = to_uv(bytes);
    if (uv_write(&side->write, &side->stream, &buf, 1, on_written) != 0) {
        close_relay(r);
        return;
    }
    side->writing = cb_buf_take(bytes);
    (void)uv_read_stop(&opposite(r, side)->stream);
}

static struct relay *find(const char *alias)
{
    CB_LIST_FOREACH(link, &admitted)
    {
        struct relay *r = CB_CONTAINER(link, struct relay, link);
        if (strcmp(r->alias, alias) == 0) {
            return r;
        }
    }
    return NULL;
}

static void admit(struct relay *r)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
        refuse(r, strerror(errno));
        return;
    }
    (void)snprintf(r->alias, sizeof r->alias, "fd:%d", pair[1]);
    struct relay *earlier = find(r->alias);
    if (earlier != NULL) {
        earlier->alias[0] = '\0'; /* gRPC has closed that one, which has yet to notice */
    }
    unlist(r);
    r->is_admitted = true;
    cb_list_push_front(&admitted, &r->link);
    CB_ASSERT(uv_pipe_open(&r->inner.pipe, pair[0]) == 0);
    grpc_server_credentials *none = grpc_insecure_server_credentials_create();
    grpc_server_add_channel_from_fd(r->gate->server, pair[1], none);
    grpc_server_credentials_release(none);
    if (cb_buf_len(&r->outer.writing) == 0) {
        start_reading(r, &r->inner);
    }
}

static void pass_on(struct relay *r)
{
    enum tls_stream_state state = tls_stream_state(r->tls);
    if (state == TLS_STREAM_OPEN && !r->is_admitted && !r->is_closing) {
        admit(r);
    }
    send_to(r, &r->outer, tls_stream_output(r->tls));
    if (state == TLS_STREAM_FAILED) {
        refuse(r, NULL);
    } else if (state == TLS_STREAM_ENDED) {
        close_relay(r);
    } else {
        send_to(r, &r->inner, &r->plain);
    }
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    const struct relay *r = handle->data;
    (void)suggested;
    *buf = uv_buf_init(r->gate->buffer, sizeof r->gate->buffer);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct relay *r = stream->data;
    if (n < 0 && tls_stream_is_half_way(r->tls)) {
        refuse(r, "it gave up the handshake: it may not trust this node's certificate");
    } else if (n < 0) {
        close_relay(r);
    } else if (stream == &r->outer.stream) {
        (void)tls_stream_read(r->tls, cb_span(buf->base, (size_t)n), &r->plain);
        pass_on(r);
    } else {
        tls_stream_write(r->tls, cb_span(buf->base, (size_t)n));
        pass_on(r);
    }
}

static void start_reading(struct relay *r, struct side *side)
{
    if (uv_read_start(&side->stream, on_alloc, on_read) != 0) {
        close_relay(r);
    }
}

/* --- strangers --- */

static struct relay *oldest_stranger(const struct rpc_gate *g)
{
    return CB_CONTAINER(cb_list_first(&g->strangers), struct relay, link);
}

void rpc_relay_accept(struct rpc_gate *g, uv_stream_t *listener)
{
    uv_os_fd_t fd;
    struct relay *r = cb_malloc(sizeof *r);
    *r = (struct relay){.gate = g, .handles = 2, .tls = tls_stream_accept(g->tls, TLS_ROLE_PROXY)};
    CB_ASSERT(uv_tcp_init(listener->loop, &r->outer.tcp) == 0);
    CB_ASSERT(uv_pipe_init(listener->loop, &r->inner.pipe, 0) == 0);
    r->outer.handle.data = r->inner.handle.data = r;
    g->refs++;
    cb_list_push_back(&g->strangers, &r->link);
    if (g->n_strangers++ == 0) {
        rpc_ticker_start(g->rpc, &g->ticker);
    }
    if (uv_accept(listener, &r->outer.stream) != 0 || uv_fileno(&r->outer.handle, &fd) != 0 ||
        !rpc_tcp_peer(fd, r->from)) {
        close_relay(r); /* it is gone already */
        return;
    }
    (void)uv_tcp_nodelay(&r->outer.tcp, 1); /* slower without it, and still right */
    rpc_tcp_set_user_timeout(fd, RPC_USER_TIMEOUT_MS);
    start_reading(r, &r->outer);
    if (g->n_strangers > RPC_GATE_STRANGERS_MAX) {
        refuse(oldest_stranger(g), "too many connections had not said who they are");
    }
}

void rpc_relay_tick(struct rpc_ticker *ticker)
{
    struct rpc_gate *g = CB_CONTAINER(ticker, struct rpc_gate, ticker);
    CB_LIST_FOREACH_SAFE(link, next, &g->strangers)
    {
        struct relay *r = CB_CONTAINER(link, struct relay, link);
        if (++r->ticks > RPC_GATE_HANDSHAKE_MS / RPC_TICK_MS) {
            refuse(r, "it did not say in time who it is");
        }
    }
}

void rpc_relay_close_strangers(struct rpc_gate *g)
{
    while (g->n_strangers > 0) {
        close_relay(oldest_stranger(g));
    }
}

/* --- who calls --- */

/* gRPC keeps a descriptor open for as long as a call of that connection exists, so the alias cannot
 * have passed to another peer. test_rpc_tls.c holds the library to that. */
enum rpc_code rpc_relay_authorize(grpc_call *call, const char *path, const char **why)
{
    char *alias = grpc_call_get_peer(call);
    const struct relay *r = find(alias);
    gpr_free(alias);
    if (r == NULL) {
        *why = "the connection has ended";
        return RPC_UNAVAILABLE;
    }
    enum tls_role least = tls_access_least(path);
    if (tls_stream_role(r->tls) >= least) {
        return RPC_OK;
    }
    cb_log(CB_LOG_WARN, "tls.denied", "from=%s who=\"%s\" method=%s needs=%s", r->from,
           tls_stream_peer(r->tls), path, tls_role_name(least));
    *why = least == TLS_ROLE_NODE ? "only nodes may call this"
                                  : "this takes an operator's certificate";
    return RPC_PERMISSION_DENIED;
}

void rpc_relay_peer(grpc_call *call, char out[static CB_ADDRESS_MAX])
{
    char *peer = grpc_call_get_peer(call);
    const struct relay *r = find(peer);
    (void)snprintf(out, CB_ADDRESS_MAX, "%s", r != NULL ? r->from : peer);
    gpr_free(peer);
}
