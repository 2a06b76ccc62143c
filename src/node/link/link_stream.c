#include "node/link/link_stream.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/sys/cb_log.h"

#define KEEPALIVE_S 5
/* A peer that takes nothing for this long is gone: else what waits for it grows until TCP gives up.
 */
#define USER_TIMEOUT_MS 5000
#define RECORD_SIZE (16 * CB_KIB) /* the most that TLS puts into one */

/* Without these it is slower to notice a dead peer, and still right. */
static void tune(struct link_stream *s)
{
    uv_os_fd_t fd;
    unsigned timeout_ms = USER_TIMEOUT_MS;
    if (uv_tcp_nodelay(&s->tcp, 1) != 0 || uv_tcp_keepalive(&s->tcp, 1, KEEPALIVE_S) != 0 ||
        uv_fileno((const uv_handle_t *)&s->tcp, &fd) != 0 ||
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms) != 0) {
        cb_log(CB_LOG_WARN, "link.socket", "err=\"%s\"", strerror(errno));
    }
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    (void)suggested;
    const struct link_stream *s = handle->data;
    *buf = s->buffer;
}

static uv_buf_t bytes_of(const struct cb_buf *b)
{
    return (uv_buf_t){.base = (char *)b->base + b->start, .len = cb_buf_len(b)};
}

/* A handshake is a few KiB, which a new socket takes at once. */
static int send_handshake(struct link_stream *s)
{
    struct cb_buf *output = tls_stream_output(s->tls);
    if (cb_buf_len(output) == 0) {
        return 0;
    }
    uv_buf_t buf = bytes_of(output);
    int taken = uv_try_write((uv_stream_t *)&s->tcp, &buf, 1);
    cb_buf_clear(output);
    return taken < 0 ? taken : (size_t)taken < buf.len ? UV_ENOBUFS : 0;
}

static void decrypt(struct link_stream *s, struct cb_span wire)
{
    bool was_handshake = tls_stream_state(s->tls) == TLS_STREAM_HANDSHAKE;
    enum tls_stream_state state = tls_stream_read(s->tls, wire, &s->plain);
    int rv = was_handshake ? send_handshake(s) : 0;
    rv = state == TLS_STREAM_FAILED ? UV_EPROTO : state == TLS_STREAM_ENDED ? UV_EOF : rv;
    if (rv != 0) {
        s->events->ended(s->data, rv);
        return;
    }
    if (was_handshake && state == TLS_STREAM_OPEN && s->events->opened != NULL) {
        s->events->opened(s->data, 0);
    }
    if (cb_buf_len(&s->plain) > 0 && !uv_is_closing((const uv_handle_t *)&s->tcp)) {
        s->events->received(s->data, cb_buf_span(&s->plain));
        cb_buf_clear(&s->plain);
    }
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct link_stream *s = stream->data;
    if (n > 0 && s->tls != NULL) {
        decrypt(s, cb_span(buf->base, (size_t)n));
    } else if (n > 0) {
        s->events->received(s->data, cb_span(buf->base, (size_t)n));
    } else if (n < 0) {
        s->events->ended(s->data, (int)n);
    }
}

static int begin(struct link_stream *s)
{
    uv_os_fd_t fd;
    socklen_t len = sizeof s->number;
    if (uv_fileno((const uv_handle_t *)&s->tcp, &fd) != 0 ||
        getsockopt(fd, SOL_SOCKET, SO_COOKIE, &s->number, &len) != 0) {
        s->number = 0;
    }
    return uv_read_start((uv_stream_t *)&s->tcp, on_alloc, on_read);
}

static void on_connect(uv_connect_t *connect, int status)
{
    struct link_stream *s = connect->data;
    if (uv_is_closing((const uv_handle_t *)&s->tcp)) {
        return;
    }
    status = status == 0 ? begin(s) : status;
    if (status == 0 && s->tls != NULL) {
        status = send_handshake(s);
    }
    if (status != 0 || s->tls == NULL) {
        s->events->opened(s->data, status);
    }
}

int link_stream_connect(struct link_stream *s, uv_loop_t *loop, const struct sockaddr *to)
{
    /* With the family given there is a socket at once. */
    int rv = uv_tcp_init_ex(loop, &s->tcp, to->sa_family);
    if (rv != 0) { /* no socket, or no such family; an empty handle can be closed */
        CB_ASSERT(uv_tcp_init(loop, &s->tcp) == 0);
    }
    s->tcp.data = s;
    s->connect.data = s;
    if (rv != 0) {
        return rv;
    }
    tune(s);
    return uv_tcp_connect(&s->connect, &s->tcp, to, on_connect);
}

static void name_peer(const struct link_stream *s, char from[static LINK_FROM_MAX])
{
    struct sockaddr_storage at;
    int len = sizeof at;
    char host[INET6_ADDRSTRLEN];
    const struct sockaddr *any = (const struct sockaddr *)&at;
    snprintf(from, LINK_FROM_MAX, "?");
    if (uv_tcp_getpeername(&s->tcp, (struct sockaddr *)&at, &len) != 0) {
        return;
    }
    if (any->sa_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)&at;
        uv_ip4_name(v4, host, sizeof host);
        snprintf(from, LINK_FROM_MAX, "%s:%u", host, ntohs(v4->sin_port));
    } else if (any->sa_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)&at;
        uv_ip6_name(v6, host, sizeof host);
        snprintf(from, LINK_FROM_MAX, "[%s]:%u", host, ntohs(v6->sin6_port));
    }
}

int link_stream_accept(struct link_stream *s,
                       uv_loop_t *loop,
                       int fd,
                       char from[static LINK_FROM_MAX])
{
    CB_ASSERT(uv_tcp_init(loop, &s->tcp) == 0);
    s->tcp.data = s;
    CB_ASSERT(uv_tcp_open(&s->tcp, fd) == 0);
    tune(s);
    name_peer(s, from);
    return begin(s);
}

static void on_written(uv_write_t *write, int status)
{
    struct link_stream *s = write->data;
    s->is_writing = false;
    cb_buf_fini(&s->encrypted);
    s->events->written(s->data, status);
}

/* Frames come in many small pieces, and each record has its price. */
static void encrypt_all(struct link_stream *s, const uv_buf_t *bufs, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        bool is_large = bufs[i].len >= RECORD_SIZE;
        if (!is_large) {
            cb_buf_append(&s->plain, bufs[i].base, bufs[i].len);
        }
        if (is_large || i + 1 == n || cb_buf_len(&s->plain) >= 2 * RECORD_SIZE) {
            tls_stream_write(s->tls, cb_buf_span(&s->plain));
            cb_buf_clear(&s->plain);
        }
        if (is_large) {
            tls_stream_write(s->tls, cb_span(bufs[i].base, bufs[i].len));
        }
    }
    s->encrypted = cb_buf_take(tls_stream_output(s->tls));
}

/* Mostly the socket takes all. uv_write would cost an epoll_ctl and a turn of the loop even
 * then. */
static int write_bytes(struct link_stream *s, uv_buf_t *bufs, unsigned n)
{
    int rv = uv_try_write((uv_stream_t *)&s->tcp, bufs, n);
    if (rv < 0 && rv != UV_EAGAIN) {
        return rv;
    }
    size_t taken = rv < 0 ? 0 : (size_t)rv;
    for (; n > 0 && taken >= bufs->len; bufs++, n--) {
        taken -= bufs->len;
    }
    if (n == 0) {
        cb_buf_fini(&s->encrypted);
        return 0;
    }
    bufs->base += taken;
    bufs->len -= taken;
    s->write.data = s;
    rv = uv_write(&s->write, (uv_stream_t *)&s->tcp, bufs, n, on_written);
    s->is_writing = rv == 0;
    return rv;
}

int link_stream_write(struct link_stream *s, uv_buf_t *bufs, unsigned n)
{
    CB_ASSERT(!s->is_writing);
    if (s->tls == NULL) {
        return write_bytes(s, bufs, n);
    }
    encrypt_all(s, bufs, n);
    if (tls_stream_state(s->tls) == TLS_STREAM_FAILED) {
        return UV_EPROTO;
    }
    uv_buf_t encrypted = bytes_of(&s->encrypted);
    return write_bytes(s, &encrypted, 1);
}

size_t link_stream_travelling(const struct link_stream *s)
{
    uv_os_fd_t fd;
    int bytes = 0;
    bool is_known =
        uv_fileno((const uv_handle_t *)&s->tcp, &fd) == 0 && ioctl(fd, SIOCOUTQ, &bytes) == 0;
    return is_known && bytes > 0 ? (size_t)bytes : 0;
}

const char *link_stream_strerror(const struct link_stream *s, int status)
{
    if (status == UV_EPROTO && s->tls != NULL) {
        return tls_stream_error(s->tls);
    }
    return status == UV_EOF ? "it has closed the connection" : uv_strerror(status);
}

static void on_closed(uv_handle_t *handle)
{
    struct link_stream *s = handle->data;
    tls_stream_destroy(s->tls);
    cb_buf_fini(&s->plain);
    cb_buf_fini(&s->encrypted);
    s->events->closed(s->data);
}

void link_stream_close(struct link_stream *s)
{
    if (!uv_is_closing((const uv_handle_t *)&s->tcp)) {
        uv_close((uv_handle_t *)&s->tcp, on_closed);
    }
}
