#include "common/rpc/rpc_conn.h"

#include <errno.h>
#include <fcntl.h>
#include <grpc/grpc_posix.h>
#include <stdio.h>
#include <time.h>

#include "common/base/cb_mem.h"

#define CONNECT_TIMEOUT_MS 1500     /* two round trips by satellite */
#define CONNECT_TLS_TIMEOUT_MS 2250 /* and one for the handshake */
/* The reply to a ping can queue behind a large job, so gRPC's own timeout is not used. */
#define KEEPALIVE_TIMEOUT_MS 600000
/* gRPC sends at most one ping a second, whatever its configuration. */
#define PING_MS 1000
/* Time allowed for the reply to a ping, on top of the network's delay. */
#define PING_GRACE_MS 300
/* A node that was silent counts as overloaded for this time, and may then be silent for longer.
 * Otherwise each late reply to a ping would cost it another TLS handshake. */
#define OVERLOAD_TICKS (60000 / RPC_TICK_MS)
#define OVERLOAD_SILENCE_TICKS (18000 / RPC_TICK_MS)
/* Pings and other control frames stay below this number of bytes in a tick. */
#define DATA_MIN 256
#define HTTP2_FRAME_MIN 9

/* --- closing --- */

static int socket_of(const struct rpc_conn *c)
{
    uv_os_fd_t fd;
    return uv_fileno(&c->pump.outer.handle, &fd) == 0 ? fd : -1;
}

static void fail(struct rpc_conn *c, const char *prefix, const char *cause)
{
    c->state = c->state == RPC_CONN_ESTABLISHED ? RPC_CONN_LOST : RPC_CONN_FAILED;
    (void)snprintf(c->error, sizeof c->error, "%s%s", prefix, cause);
    (void)shutdown(socket_of(c), SHUT_RDWR); /* gRPC may hold a duplicate */
    rpc_pump_close(&c->pump);
}

static void fail_to_connect(struct rpc_conn *c, const char *cause)
{
    fail(c, "cannot connect: ", cause);
}

/* Names the side at fault. OpenSSL reports a rejection by the peer as "... alert REASON". */
static void fail_handshake(struct rpc_conn *c)
{
    char cause[RPC_ERROR_MAX - sizeof RPC_TLS_FAILED];
    const char *error = tls_stream_error(c->pump.tls);
    const char *alert = strstr(error, "alert ");
    time_t expiry = (time_t)tls_expires_s(c->config->tls);
    struct tm at;
    if (alert == NULL) {
        (void)snprintf(cause, sizeof cause, "node %s: %s", tls_stream_peer(c->pump.tls), error);
    } else if (expiry <= time(NULL) && gmtime_r(&expiry, &at) != NULL) {
        (void)strftime(cause, sizeof cause, "this client's certificate expired at %F %T UTC", &at);
    } else {
        (void)snprintf(cause, sizeof cause, "the node rejected this client's certificate (%s)",
                       alert + strlen("alert "));
    }
    fail(c, RPC_TLS_FAILED, cause);
}

static void on_ended(struct rpc_pump *p)
{
    struct rpc_conn *c = CB_CONTAINER(p, struct rpc_conn, pump);
    if (p->is_peer_plain) {
        fail(c, RPC_TLS_FAILED, "the node does not use TLS on this port");
    } else if (tls_stream_state(p->tls) == TLS_STREAM_FAILED) {
        fail_handshake(c);
    } else {
        fail_to_connect(c, "the node closed the connection");
    }
    c->config->changed(c->config->ctx);
}

static void unref(struct rpc_pump *p)
{
    struct rpc_conn *c = CB_CONTAINER(p, struct rpc_conn, pump);
    if (--c->refs == 0) {
        rpc_object_closed(c->rpc);
        rpc_pump_fini(p);
        cb_free(c);
    }
}

void rpc_conn_close(struct rpc_conn *c)
{
    c->config = NULL;
    rpc_pump_close(&c->pump);
    if (c->channel != NULL) {
        grpc_channel_destroy(c->channel);
    }
    unref(&c->pump);
}

/* --- connecting --- */

/* Takes `fd`, which is -1 with errno set if the process is out of descriptors. */
static void open_channel(struct rpc_conn *c, int fd, enum rpc_conn_state state)
{
    if (fd < 0) {
        fail_to_connect(c, strerror(errno));
        return;
    }
    char key[] = GRPC_ARG_DEFAULT_AUTHORITY;
    char target[CB_ADDRESS_MAX];
    memcpy(target, c->config->target, sizeof target);
    grpc_arg args[] = {
        {.type = GRPC_ARG_STRING, .key = key, .value.string = target},
        rpc_int_arg(GRPC_ARG_KEEPALIVE_TIME_MS, (int)c->config->keepalive_ms),
        rpc_int_arg(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, KEEPALIVE_TIMEOUT_MS),
        rpc_int_arg(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0), /* no limit */
        rpc_int_arg(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, (int)CB_STREAM_MESSAGE_MAX),
        rpc_int_arg(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0),
        rpc_int_arg(GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0),
        rpc_int_arg(GRPC_ARG_ENABLE_CHANNELZ, 0),
        rpc_int_arg(GRPC_ARG_HTTP2_HPACK_TABLE_SIZE_DECODER, RPC_CURRENT_TABLE_SIZE),
        rpc_int_arg(GRPC_ARG_TCP_MIN_READ_CHUNK_SIZE, RPC_READ_BYTES_MIN),
#if !CB_GRPC_IS_1_51
        rpc_int_arg(RPC_ARG_PING_TIMEOUT_MS, KEEPALIVE_TIMEOUT_MS),
#endif
    };
    grpc_channel_args list = {.num_args = sizeof args / sizeof args[0], .args = args};
    grpc_channel_credentials *none = grpc_insecure_credentials_create();
    c->channel = grpc_channel_create_from_fd(target, fd, none, &list);
    grpc_channel_credentials_release(none);
    c->state = state;
}

/* In TLS 1.3 a client finishes its handshake before the server has checked its certificate. Only
 * the server's first data shows that it was accepted. */
static void on_opened(struct rpc_pump *p)
{
    struct rpc_conn *c = CB_CONTAINER(p, struct rpc_conn, pump);
    c->progress_ns = uv_hrtime();
    if (cb_buf_len(&p->plain) > 0) {
        int pair[2];
        bool has_pair = rpc_pump_open_pair(pair);
        if (has_pair) {
            rpc_pump_attach(p, pair[0]);
        }
        open_channel(c, has_pair ? pair[1] : -1, RPC_CONN_ESTABLISHED);
        c->config->changed(c->config->ctx);
    }
}

static void on_connect(uv_connect_t *request, int status)
{
    struct rpc_conn *c = CB_CONTAINER(request, struct rpc_conn, connect);
    if (c->pump.is_closing) {
        return;
    }
    c->progress_ns = status == 0 ? uv_hrtime() : 0;
    if (status != 0) {
        fail_to_connect(c, uv_strerror(status));
    } else if (c->is_encrypted) {
        rpc_pump_start(&c->pump, tls_stream_connect(c->config->tls));
        return;
    } else {
        open_channel(c, fcntl(socket_of(c), F_DUPFD_CLOEXEC, 0), RPC_CONN_OPEN);
    }
    c->config->changed(c->config->ctx);
}

struct rpc_conn *rpc_conn_open(const struct rpc_conn_config *config, const union cb_endpoint *at)
{
    static const struct rpc_pump_events events = {
        .opened = on_opened, .ended = on_ended, .closed = unref};
    struct rpc_conn *c = cb_malloc(sizeof *c);
    *c = (struct rpc_conn){.config = config, .rpc = config->rpc, .at = *at, .refs = 2};
    c->is_encrypted = tls_is_spoken(config->tls);
    c->overload_ticks = c->is_encrypted && config->follows_silence ? OVERLOAD_TICKS : 0;
    rpc_object_opened(c->rpc);
    rpc_pump_open(&c->pump, rpc_home(c->rpc), &events);
    int error = uv_tcp_connect(&c->connect, &c->pump.outer.tcp, &at->any, on_connect);
    if (error != 0) {
        fail_to_connect(c, uv_strerror(error));
    } else {
        rpc_tcp_configure(socket_of(c));
    }
    return c;
}

int rpc_conn_plain_socket(const struct rpc_conn *c)
{
    return c->is_encrypted ? -1 : socket_of(c);
}

/* --- monitoring --- */

/* Without TLS gRPC reads the socket, so only the kernel's counters show what arrived. A TLS alert
 * is shorter than any HTTP/2 frame, even with the FIN, which the kernel counts as one byte. */
static void update_state(struct rpc_conn *c, struct rpc_tcp_info *info)
{
    if (c->channel == NULL || c->pump.is_closing || !rpc_tcp_read(socket_of(c), info)) {
        return;
    }
    if (c->state == RPC_CONN_OPEN && (info->received >= HTTP2_FRAME_MIN || info->lacks_counters)) {
        c->state = RPC_CONN_ESTABLISHED;
    }
    if (info->is_connected) {
        return;
    }
    if (c->state != RPC_CONN_OPEN) {
        c->state = RPC_CONN_LOST; /* the socket stays open: replies may still be unread */
    } else if (info->received >= RPC_PUMP_ALERT_LEN) {
        fail(c, RPC_TLS_FAILED, "the node requires TLS, but this client connected without it");
    } else {
        fail_to_connect(c, "the node closed the connection without a reply");
    }
}

enum rpc_conn_state rpc_conn_poll(struct rpc_conn *c)
{
    struct rpc_tcp_info info;
    update_state(c, &info);
    return c->state;
}

void rpc_conn_explain(struct rpc_conn *c, struct rpc_status *status)
{
    if (c != NULL && status->code == RPC_UNAVAILABLE &&
        (c->was_silent || rpc_conn_poll(c) == RPC_CONN_FAILED)) {
        status->message = c->error;
    }
}

/* Pings make an idle peer send something, so a peer is alive while any bytes move. The kernel of a
 * frozen process still acknowledges data, so acknowledgements count only while the ping is queued
 * behind unsent bytes. Returns the number of bytes that moved. */
static uint64_t check_silence(struct rpc_conn *c, const struct rpc_tcp_info *info)
{
    uint64_t bytes = info->received - c->seen.received;
    if (info->unsent > 0 || c->seen.unsent > 0) {
        bytes += info->acked - c->seen.acked;
    }
    c->seen = *info;
    c->silent_ticks = bytes > 0 || info->lacks_counters ? 0 : c->silent_ticks + 1;
    uint64_t network_ms = (2 * info->rtt_us + 4 * info->rttvar_us) / 1000;
    uint32_t ping_ms = c->config->keepalive_ms > PING_MS ? c->config->keepalive_ms : PING_MS;
    if (c->silent_ticks < (ping_ms + PING_GRACE_MS + network_ms) / RPC_TICK_MS) {
        c->overload_ticks -= c->overload_ticks > 0;
    } else if (c->overload_ticks > 0 && !info->is_retransmitting &&
               c->silent_ticks < OVERLOAD_SILENCE_TICKS) {
        c->overload_ticks = OVERLOAD_TICKS;
    } else {
        c->was_silent = true;
        fail(c, "", "the node stopped responding");
    }
    return bytes;
}

bool rpc_conn_tick(struct rpc_conn *c)
{
    struct rpc_tcp_info info = c->seen;
    update_state(c, &info);
    if (c->state == RPC_CONN_ESTABLISHED) {
        return check_silence(c, &info) >= DATA_MIN;
    }
    uint32_t usual_ms = c->is_encrypted ? CONNECT_TLS_TIMEOUT_MS : CONNECT_TIMEOUT_MS;
    uint32_t timeout_ms = c->config->timeout_ms != 0 ? c->config->timeout_ms : usual_ms;
    if (c->pump.tls != NULL) {
        timeout_ms <<= c->config->handshake_doublings;
    }
    if (c->progress_ns != 0 && timeout_ms < c->config->patience_ms) {
        timeout_ms = c->config->patience_ms;
    }
    if (c->state < RPC_CONN_ESTABLISHED && ++c->ticks > timeout_ms / RPC_TICK_MS) {
        c->has_timed_out = true;
        fail_to_connect(c, "timed out");
    }
    return false;
}
