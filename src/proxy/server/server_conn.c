/* One client's socket. */
#include <errno.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_tcp.h"
#include "proxy/server/server_internal.h"

static uint64_t now(const struct server_conn *c)
{
    return server_now(c->server);
}

void server_conn_mark(struct server_conn *c)
{
    if (!cb_list_is_linked(&c->dirty)) {
        cb_list_push_back(&c->server->dirty, &c->dirty);
    }
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct server_conn *c = handle->data;
    struct server *s = c->server;
    tls_stream_destroy(c->tls);
    cb_free(c);
    server_handle_closed(s);
}

void server_conn_close(struct server_conn *c)
{
    if (uv_is_closing(&c->h.handle)) {
        return;
    }
    if (c->client != NULL) {
        engine_client_gone(c->client, now(c));
    }
    c->client = NULL;
    cb_list_remove(&c->dirty);
    cb_list_remove(&c->link);
    cb_list_remove(&c->handshake);
    cb_list_remove(&c->draining);
    c->server->n_conns--;
    c->server->n_tls_conns -= c->tls != NULL;
    uv_close(&c->h.handle, on_handle_closed);
}

void server_conn_dismiss(struct server_conn *c)
{
    if (c->client != NULL) {
        engine_client_dismiss(c->client);
    }
    server_conn_close(c);
}

void server_conns_close_silent(struct server *s)
{
    s->check_phase = (s->check_phase + 1) % CB_TCP_CHECK_S;
    CB_LIST_FOREACH_SAFE(it, tmp, &s->conns)
    {
        struct server_conn *c = CB_CONTAINER(it, struct server_conn, link);
        int fd = server_handle_fd(&c->h);
        if (fd % CB_TCP_CHECK_S == s->check_phase && cb_tcp_give_up_if_silent(fd)) {
            c->has_failed = true;
            server_conn_close(c);
        }
    }
}

/* ---- reading ---- */

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct server_conn *c = handle->data;
    (void)suggested;
    buf->base = c->server->buffer;
    buf->len = sizeof c->server->buffer;
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct server_conn *c = stream->data;
    if (n > 0 && c->tls != NULL) {
        server_tls_read(c, cb_span(buf->base, (size_t)n));
    } else if (n > 0) {
        engine_client_read(c->client, cb_span(buf->base, (size_t)n), now(c));
    } else if (n == UV_EOF && c->client != NULL) {
        engine_client_eof(c->client, now(c));
    } else if (n < 0) {
        c->close_now = c->has_failed = true;
        server_conn_mark(c);
    }
}

static void start_reading(struct server_conn *c)
{
    int e = uv_read_start(&c->h.stream, on_alloc, on_read);
    if (e != 0 && e != UV_EALREADY) {
        c->close_now = true;
        server_conn_mark(c);
    }
}

/* ---- accepting ---- */

struct server_conn *server_conn_create(struct server *s, bool is_unix)
{
    struct server_conn *c = cb_calloc(1, sizeof *c);
    c->server = s;
    cb_list_init(&c->link);
    cb_list_init(&c->dirty);
    cb_list_init(&c->handshake);
    cb_list_init(&c->draining);
    int e = is_unix ? uv_pipe_init(s->loop, &c->h.pipe, 0) : uv_tcp_init(s->loop, &c->h.tcp);
    CB_ASSERT(e == 0);
    c->h.handle.data = c;
    server_handle_opened(s);
    return c;
}

void server_conn_begin(struct server_conn *c, const struct server_listener *l)
{
    if (l != NULL) {
        c->port = l->port;
        c->listener_fd = server_handle_fd(&l->h);
    }
    c->server->n_conns++;
    cb_list_push_back(&c->server->conns, &c->link);
    start_reading(c);
}

void server_set_relay(struct server *s, int (*adopt)(void *data, int client), void *data)
{
    s->adopt = adopt;
    s->adopt_data = data;
}

/* The connection that takes the place of `accepted`; NULL: there is none. */
static struct server_conn *through_relay(struct server_conn *accepted)
{
    struct server *s = accepted->server;
    uv_os_fd_t fd;
    CB_ASSERT(uv_fileno(&accepted->h.handle, &fd) == 0);
    fd = s->adopt(s->adopt_data, fd);
    uv_close(&accepted->h.handle, on_handle_closed);
    if (fd < 0) {
        return NULL;
    }
    struct server_conn *c = server_conn_create(s, true);
    CB_ASSERT(uv_pipe_open(&c->h.pipe, fd) == 0);
    return c;
}

void server_conn_connect(struct server_conn *c, const struct bs_scope *scope)
{
    char peer[CB_ADDRESS_MAX];
    if (c->port.scope.name[0] != '\0') {
        engine_add_namespace(c->server->engine, scope);
    }
    if (scope->may != 0 && !engine_admits(c->server->engine, scope)) {
        c->server->counters.refused++;
        cb_log(CB_LOG_WARN, "namespace.refused",
               "namespace=%s reason=\"it is at max-clients, or the proxy has %d other namespaces\"",
               scope->name, CB_PROXY_NAMESPACES_MAX);
        server_conn_close(c);
        return;
    }
    c->client = engine_client_connected(c->server->engine, c, now(c));
    if (server_socket_peer(server_handle_fd(&c->h), c->h.handle.type == UV_NAMED_PIPE, peer)) {
        engine_client_set_peer(c->client, peer);
    }
    if (scope->may != 0) {
        engine_client_confine(c->client, scope);
    }
    server_conn_withhold_jobs(c);
}

void server_conn_accept(struct server_listener *l)
{
    struct server *s = l->server;
    struct server_conn *c = server_conn_create(s, l->is_unix);
    if (uv_accept(&l->h.stream, &c->h.stream) != 0 || s->n_conns >= s->clients_max) {
        server_refused(s);
        uv_close(&c->h.handle, on_handle_closed);
        return;
    }
    if (!l->is_unix) {
        /* Only a hint each: a socket that is already dead refuses them, and its read says so. */
        (void)uv_tcp_nodelay(&c->h.tcp, 1);
        cb_tcp_enable_probes(server_handle_fd(&c->h));
    }
    if (s->adopt != NULL && (c = through_relay(c)) == NULL) {
        server_refused(s);
        return;
    }
    s->counters.accepted++;
    server_conn_begin(c, l);
    if (l->port.tls != NULL) {
        s->n_tls_conns++;
        server_tls_begin(c);
    } else {
        server_conn_connect(c, &l->port.scope);
    }
}

/* ---- writing ---- */

static void on_written(uv_write_t *write, int status)
{
    struct server_conn *c = write->data;
    c->is_writing = false;
    if (uv_is_closing(&c->h.handle)) {
        return;
    }
    if (status != 0) {
        c->close_now = c->has_failed = true;
    } else if (c->tls == NULL) {
        engine_client_wrote(c->client, 1, now(c));
    }
    server_conn_mark(c);
}

/* Waits for room with a single byte. libuv does not report how much of a failed write was sent,
 * and the engine must know which jobs the client can have read. */
static void write_later(struct server_conn *c, struct cb_buf *out)
{
    c->write_byte = cb_buf_span(out).ptr[0];
    cb_buf_consume(out, 1);
    uv_buf_t buf = {.base = (char *)&c->write_byte, .len = 1};
    c->write.data = c;
    c->is_writing = uv_write(&c->write, &c->h.stream, &buf, 1, on_written) == 0;
    if (!c->is_writing) {
        c->close_now = c->has_failed = true;
    }
}

/* False when the socket takes no more, or is broken. */
static bool write_now(struct server_conn *c, struct cb_buf *out)
{
    uv_buf_t buf = {.base = (char *)out->base + out->start, .len = cb_buf_len(out)};
    int n = uv_try_write(&c->h.stream, &buf, 1);
    if (n == UV_EAGAIN) {
        write_later(c, out);
        return false;
    }
    if (n < 0) {
        c->close_now = c->has_failed = true;
        return false;
    }
    cb_buf_consume(out, (size_t)n);
    if (c->tls == NULL) {
        engine_client_wrote(c->client, (size_t)n, now(c)); /* may take and answer more commands */
    }
    return true;
}

void server_conns_send(struct server *s)
{
    struct server_conn *conns[SERVER_RING_SENDS];
    struct server_send sends[SERVER_RING_SENDS];
    unsigned n = 0;
    CB_LIST_FOREACH(it, &s->dirty)
    {
        struct server_conn *c = CB_CONTAINER(it, struct server_conn, dirty);
        if (c->close_now || c->tls != NULL || c->is_writing) {
            continue;
        }
        conns[n] = c;
        sends[n] = (struct server_send){.fd = server_handle_fd(&c->h),
                                        .bytes = cb_buf_span(engine_client_output(c->client))};
        if (sends[n].bytes.len > 0 && ++n == SERVER_RING_SENDS) {
            break;
        }
    }
    if (n < 2) {
        return;
    }
    server_ring_send(s->ring, sends, n);
    /* Update all buffers first, because the engine can add output for any client. */
    for (unsigned i = 0; i < n; i++) {
        cb_buf_consume(engine_client_output(conns[i]->client), sends[i].sent);
    }
    for (unsigned i = 0; i < n; i++) {
        if (sends[i].sent > 0) {
            engine_client_wrote(conns[i]->client, sends[i].sent, server_now(s));
        }
    }
}

void server_conn_flush(struct server_conn *c)
{
    while (!c->close_now && !c->is_writing) {
        struct cb_buf *out =
            c->tls != NULL ? server_tls_output(c) : engine_client_output(c->client);
        if (cb_buf_len(out) == 0) {
            c->close_now = server_conn_is_done(c);
            break;
        }
        if (!write_now(c, out)) {
            break;
        }
    }
    if (c->close_now) {
        server_conn_close(c);
    }
}

/* ---- what the engine asks for ---- */

void server_client_output(void *ctx, void *user)
{
    (void)ctx;
    server_conn_mark(user);
}

void server_client_reading(void *ctx, void *user, bool on)
{
    struct server_conn *c = user;
    (void)ctx;
    if (on) {
        start_reading(c);
    } else {
        (void)uv_read_stop(&c->h.stream);
    }
}

struct engine_delivery server_client_delivery(void *ctx, void *user)
{
    enum { TLS_RECORD_OVERHEAD_MAX = 29 };
    struct server_conn *c = user;
    uv_os_fd_t fd = -1;
    (void)ctx;
    (void)uv_fileno(&c->h.handle, &fd); /* a socket that a handover could not open has none */
    /* A write to a closed unix socket fails at once, so it needs no acknowledgement. */
    size_t n = c->h.handle.type == UV_TCP ? server_socket_unacknowledged(fd) : 0;
    c->has_failed |= server_socket_take_error(fd);
    if (c->tls != NULL && n > 0) {
        n = cb_max(cb_excess(n, TLS_RECORD_OVERHEAD_MAX), 1);
    }
    return (struct engine_delivery){.unacknowledged = n, .was_reset = c->has_failed};
}

bool server_client_has_ended(void *ctx, void *user)
{
    const struct server_conn *c = user;
    uv_os_fd_t fd = -1;
    (void)ctx;
    return c->has_failed || uv_fileno(&c->h.handle, &fd) != 0 || server_socket_has_ended(fd);
}

/* Not from within: the engine is in the middle of something. */
void server_client_close(void *ctx, void *user, bool flush)
{
    struct server_conn *c = user;
    (void)ctx;
    c->close_flushed = true;
    c->close_now = c->close_now || !flush;
    (void)uv_read_stop(&c->h.stream);
    server_conn_mark(c);
}
