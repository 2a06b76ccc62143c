/* What the files of the server share. Internal to this folder. */
#ifndef CB_PROXY_SERVER_SERVER_INTERNAL_H
#define CB_PROXY_SERVER_SERVER_INTERNAL_H

#include "common/base/cb_list.h"
#include "common/tls/tls_stream.h"
#include "proxy/server/server.h"
#include "proxy/server/server_ring.h"

#define SERVER_READ_SIZE 65536 /* of the buffer that all connections share */

union server_handle {
    uv_handle_t handle;
    uv_stream_t stream;
    uv_tcp_t tcp;
    uv_pipe_t pipe;
};

struct server_listener {
    struct cb_list link;
    struct server *server;
    union server_handle h;
    struct server_port port;
    bool is_unix;
    bool is_feed; /* see cb_feed.h */
    char address[CB_ADDRESS_MAX];
};

struct server_conn {
    struct cb_list link;  /* in server.conns */
    struct cb_list dirty; /* in server.dirty: something is to be written or closed */
    struct server *server;
    struct engine_client *client; /* NULL during a handshake, and once it is closed */
    struct server_port port;      /* a copy, because the listener may close first */
    int listener_fd;              /* -1 once a reload drains it */
    struct cb_list draining;      /* in server.draining */
    uint64_t drained_by_ns;
    union server_handle h;
    uv_write_t write;
    uint8_t write_byte; /* all that `write` sends */
    bool is_writing;
    bool close_now;
    bool has_failed; /* a read or a write, or the kernel has reported a reset */
    bool close_flushed;
    bool is_restored;         /* the previous process has handed it over */
    struct tls_stream *tls;   /* NULL: none, and the rest is unused */
    struct cb_list handshake; /* in server.handshakes */
    uint64_t handshake_by_ns;
    size_t encrypted_len; /* of the answers that are in the output of `tls` */
    bool tls_ended;
};

struct server {
    uv_loop_t *loop;
    const struct cb_clock *clock;
    struct engine *engine;
    int (*adopt)(void *data, int client); /* NULL: there is no relay */
    void *adopt_data;
    uint32_t clients_max;
    uint32_t n_conns; /* those with an open handle */
    uint32_t n_tls_conns;
    enum server_drain withholds;
    enum server_drain drain;
    struct cb_list handshakes; /* the oldest first */
    struct cb_list draining;   /* connections that a reload closes once they are idle */
    struct cb_list listeners;
    struct cb_list conns;
    struct cb_list dirty;
    struct server_ring *ring; /* NULL: io_uring is not available */
    struct server_counters counters;
    uint32_t n_handles; /* listeners and connections that libuv still knows */
    int check_phase;    /* spreads the checks for silent hosts over the ticks */
    bool destroying;
    void (*destroyed)(void *ctx);
    void *destroyed_ctx;
    char buffer[SERVER_READ_SIZE];
    struct cb_buf plain; /* what `buffer` was decrypted to */
};

static inline uint64_t server_now(const struct server *s)
{
    return cb_clock_boottime_ns(s->clock);
}

static inline int server_handle_fd(const union server_handle *h)
{
    int fd;
    CB_ASSERT(uv_fileno(&h->handle, &fd) == 0);
    return fd;
}

/* --- server_socket.c: sockets that listen, without libuv --- */
/* Sets the address and kind of `l`. False unless `fd` is a listening stream socket or a feed. */
bool server_socket_describe(int fd, struct server_listener *l);
/* Describes a client by its address, or by its process if it uses a unix socket. */
bool server_socket_peer(int fd, bool is_unix, char out[static CB_ADDRESS_MAX]);

/* Returns true if the socket has an error, which this clears. */
bool server_socket_take_error(int fd);
/* Returns true if the peer has closed or half-closed it, even behind unread bytes. */
bool server_socket_has_ended(int fd);
/* Returns the written bytes that a TCP socket's peer has not acknowledged, also after a reset. */
size_t server_socket_unacknowledged(int fd);

/* --- server_conn.c --- */
void server_conn_accept(struct server_listener *l);
/* Makes it a client of the engine, or closes it at a limit of `scope`. */
void server_conn_connect(struct server_conn *c, const struct bs_scope *scope);
/* Its handle has no socket yet; once it has, server_conn_begin. */
struct server_conn *server_conn_create(struct server *s, bool is_unix);
/* `l` is NULL for a restored client whose listener no longer exists. */
void server_conn_begin(struct server_conn *c, const struct server_listener *l);
/* It is to be flushed at the end of this turn. */
void server_conn_mark(struct server_conn *c);
void server_conn_flush(struct server_conn *c);
/* Sends the output of several marked connections at once. They stay marked. */
void server_conns_send(struct server *s);
void server_conn_close(struct server_conn *c);
/* Closes the clients whose host is gone. Call it about once a second. */
void server_conns_close_silent(struct server *s);
/* Closes it without counting its jobs as failed. */
void server_conn_dismiss(struct server_conn *c);

/* --- server_tls.c --- */
void server_tls_begin(struct server_conn *c);
/* Narrows a listener's scope by the client's certificate. Returns why that fails, or NULL. */
const char *server_tls_narrow(const struct server_conn *c, struct bs_scope *scope);
void server_tls_tick(struct server *s);
void server_tls_read(struct server_conn *c, struct cb_span wire);
/* What is to be written next; only while no write is under way. */
struct cb_buf *server_tls_output(struct server_conn *c);

/* --- server_handover.c --- */
/* Does nothing unless server_withhold_jobs has named such clients. */
void server_conn_withhold_jobs(struct server_conn *c);
/* It is to be closed once its output is written. */
bool server_conn_is_done(const struct server_conn *c);

/* --- server.c --- */
/* Adds the listener's namespace, before certificates can use up the limit of namespaces. */
void server_listener_reserve(const struct server_listener *l);
void server_listener_close(struct server_listener *l);
void server_handle_opened(struct server *s);
/* Counts and logs a client that there was no room for. */
void server_refused(struct server *s);
/* May free `s`. */
void server_handle_closed(struct server *s);

#endif
