#include "common/rpc/rpc_pump.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"

#define RECORD_ALERT 0x15
#define RECORD_HANDSHAKE 0x16

static void start_reading(struct rpc_pump *p, struct rpc_pump_side *side);
static void pass_on(struct rpc_pump *p);

static void end(struct rpc_pump *p)
{
    if (!p->is_closing) {
        p->events->ended(p);
    }
}

static struct rpc_pump_side *opposite(struct rpc_pump *p, const struct rpc_pump_side *side)
{
    return side == &p->outer ? &p->inner : &p->outer;
}

static void on_written(uv_write_t *write, int status)
{
    struct rpc_pump_side *side = CB_CONTAINER(write, struct rpc_pump_side, write);
    struct rpc_pump *p = side->handle.data;
    cb_buf_fini(&side->writing);
    /* If gRPC has closed its end, its last bytes must still be read and sent. */
    if (status != 0 && side == &p->outer) {
        end(p);
    }
    if (!p->is_closing) {
        if (p->is_attached) {
            start_reading(p, opposite(p, side));
        }
        pass_on(p);
    }
}

static uv_buf_t to_uv(const struct cb_buf *b)
{
    return (uv_buf_t){.base = (char *)b->base + b->start, .len = cb_buf_len(b)};
}

static void send_to(struct rpc_pump *p, struct rpc_pump_side *side, struct cb_buf *bytes)
{
    if (p->is_closing || cb_buf_len(bytes) == 0 || cb_buf_len(&side->writing) > 0) {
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
        end(p);
        return;
    }
    side->writing = cb_buf_take(bytes);
    (void)uv_read_stop(&opposite(p, side)->stream);
}

static void pass_on(struct rpc_pump *p)
{
    enum tls_stream_state state = tls_stream_state(p->tls);
    struct cb_buf *output = tls_stream_output(p->tls);
    if (state == TLS_STREAM_OPEN && !p->is_attached && !p->is_closing) {
        p->events->opened(p);
    }
    if (state == TLS_STREAM_FAILED && p->is_peer_plain && !p->is_attached) {
        cb_buf_append(output, RPC_PUMP_ALERT, RPC_PUMP_ALERT_LEN);
    }
    send_to(p, &p->outer, output);
    if (state == TLS_STREAM_FAILED || state == TLS_STREAM_ENDED) {
        end(p);
    } else {
        send_to(p, &p->inner, &p->plain);
    }
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    static char buffer[64 * CB_KIB]; /* consumed before the loop's next read */
    (void)handle;
    (void)suggested;
    *buf = uv_buf_init(buffer, sizeof buffer);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct rpc_pump *p = stream->data;
    if (n < 0) {
        end(p);
        return;
    }
    struct cb_span bytes = cb_span(buf->base, (size_t)n);
    if (stream == &p->inner.stream) {
        tls_stream_write(p->tls, bytes);
    } else if (n > 0) {
        if (!p->has_received) {
            p->has_received = true;
            p->is_peer_plain = bytes.ptr[0] != RECORD_HANDSHAKE && bytes.ptr[0] != RECORD_ALERT;
        }
        (void)tls_stream_read(p->tls, bytes, &p->plain);
    }
    pass_on(p);
}

static void start_reading(struct rpc_pump *p, struct rpc_pump_side *side)
{
    if (uv_read_start(&side->stream, on_alloc, on_read) != 0) {
        end(p);
    }
}

void rpc_pump_init(struct rpc_pump *p, uv_loop_t *loop, const struct rpc_pump_events *events)
{
    *p = (struct rpc_pump){.events = events, .handles = 2};
    CB_ASSERT(uv_tcp_init(loop, &p->outer.tcp) == 0);
    CB_ASSERT(uv_pipe_init(loop, &p->inner.pipe, 0) == 0);
    p->outer.handle.data = p->inner.handle.data = p;
}

void rpc_pump_start(struct rpc_pump *p, struct tls_stream *tls)
{
    p->tls = tls;
    start_reading(p, &p->outer);
    pass_on(p);
}

int rpc_pump_attach(struct rpc_pump *p)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
        return -1;
    }
    p->is_attached = true;
    CB_ASSERT(uv_pipe_open(&p->inner.pipe, pair[0]) == 0);
    if (cb_buf_len(&p->outer.writing) == 0) {
        CB_ASSERT(uv_read_start(&p->inner.stream, on_alloc, on_read) == 0);
    }
    return pair[1];
}

static void on_closed(uv_handle_t *handle)
{
    struct rpc_pump *p = handle->data;
    if (--p->handles == 0) {
        tls_stream_destroy(p->tls);
        cb_buf_fini(&p->plain);
        p->events->closed(p);
    }
}

void rpc_pump_close(struct rpc_pump *p)
{
    if (!p->is_closing) {
        p->is_closing = true;
        uv_close(&p->outer.handle, on_closed);
        uv_close(&p->inner.handle, on_closed);
    }
}
