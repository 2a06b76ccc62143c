/* The clients' sockets: TCP on IPv4 and IPv6, unix sockets, sockets handed over by systemd;
 * with or without TLS.
 *
 * Bytes go to the engine as they come; answers are gathered during a turn of the loop and written
 * at its end, without a copy when the socket takes them.
 * Owns:     listeners and connections; the read buffer that all of them share.
 * Does not: parse anything or know the cluster.
 * Threads:  the loop's.
 * Errors:   of listening: a sentence. A client that the process has no descriptor for is accepted,
 *           closed and counted. */
#ifndef CB_PROXY_SERVER_SERVER_H
#define CB_PROXY_SERVER_SERVER_H

#include <stdint.h>
#include <uv.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_bytes.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_clock.h"
#include "common/sys/cb_parcel.h"
#include "common/tls/tls.h"
#include "proxy/engine/engine.h"

struct server;

/* What the listeners of one address have in common. */
struct server_port {
    uint64_t key;          /* the same in the next process, if that has this port too */
    struct tls *tls;       /* NULL: none; else it stays open while server_uses_tls */
    struct bs_scope scope; /* zeroed for an ordinary listener */
};

#define SERVER_BACKLOG 1024 /* beanstalkd's */

struct server_counters {
    uint64_t accepted;
    uint64_t refused; /* at the bound of connections, or of descriptors */
};

/* `clients_max` is the number of connections at once. */
struct server *server_create(uv_loop_t *loop, const struct cb_clock *clock, uint32_t clients_max);
/* Batches the replies through io_uring, if the kernel allows it. Call it at most once. */
void server_use_io_uring(struct server *s);

/* Takes a socket that listens already. Clients are accepted from server_start on. */
CB_MUST_USE bool
server_listen_fd(struct server *s, int fd, struct server_port port, struct cb_buf *error);
/* Gives the listener with that descriptor other settings, and applies them to its clients. A client
 * that cannot take them is drained: it gets no more jobs, and is closed when it has finished those
 * that it holds, or after `timeout_ns`. */
void server_change_listener(struct server *s, int fd, struct server_port port, uint64_t timeout_ns);
/* Closes the listener with that descriptor, and drains its clients in the same way. */
void server_remove_listener(struct server *s, int fd, uint64_t timeout_ns);
/* Returns whether a listener or a connection uses TLS. */
bool server_uses_tls(const struct server *s);
/* Closes the connections whose certificate is revoked, or whose CA is no longer trusted. */
void server_check_certificates(struct server *s);
/* Where clients connect, one line for each listener, as bound. */
void server_addresses(const struct server *s, struct cb_buf *out);

/* Puts something between each new client and the engine. `adopt` duplicates the client's socket,
 * and returns the unix socket to serve in its place; -1 refuses the client. */
void server_set_relay(struct server *s, int (*adopt)(void *data, int client), void *data);
void server_start(struct server *s, struct engine *engine);
/* At the end of a turn of the loop: writes answers, closes what is to be closed. */
void server_flush(struct server *s);
/* Closes handshakes, drained clients and silent hosts at their timeouts. Call it once a second. */
void server_tick(struct server *s);
/* Accepts no more. */
void server_stop_listening(struct server *s);
/* Ends all connections at once and frees `s` once libuv lets go of it, then calls `cb`. */
void server_destroy(struct server *s, void (*cb)(void *ctx), void *ctx);

struct server_counters server_counters(const struct server *s);

enum server_drain {
    SERVER_DRAIN_NONE,
    SERVER_DRAIN_TLS,
    SERVER_DRAIN_ALL,
};

/* Lets such clients finish their jobs, and gives them no others. All other commands are still
 * served, also on new connections. */
void server_withhold_jobs(struct server *s, enum server_drain whom);
/* Returns whether a TLS client has a job reserved, or a reload is still draining a client. */
bool server_has_jobs_to_finish(const struct server *s);

/* Accepts no more such clients, and closes each as soon as it holds and awaits nothing. */
void server_drain(struct server *s, enum server_drain whom);
/* How many of them are left. */
uint32_t server_count_draining(const struct server *s);
/* Closes the clients that cannot be handed over: those with TLS, and those that a reload drains. */
void server_prepare_save(struct server *s);
/* Adds each connection's descriptor and state, after server_prepare_save and engine_save. */
void server_save(const struct server *s, struct cb_parcel *out);
/* Takes `fd` as the next of them, after engine_restore. False: the bytes are damaged. */
CB_MUST_USE bool server_restore(struct server *s, int fd, struct cb_reader *in);

/* The engine's callbacks about clients (struct engine_ops); `ctx` is not used. */
void server_client_output(void *ctx, void *user);
void server_client_reading(void *ctx, void *user, bool on);
struct engine_delivery server_client_delivery(void *ctx, void *user);
bool server_client_has_ended(void *ctx, void *user);
void server_client_close(void *ctx, void *user, bool flush);

#endif
