/* A TCP connection between a client and a proxy, as Linux implements it.
 *
 * A close with unread bytes is a reset. Any other close looks like a half-close to the proxy: its
 * next write succeeds, is never acknowledged, and brings a reset. Acknowledgements can be delayed.
 *
 * Owns:     the sockets, and the proxy's side of them: it calls the engine as the daemon does.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_SOCKET_H
#define CB_TESTS_SIM_SIM_SOCKET_H

#include "sim/sim.h"

#define SIM_SOCKET_LATENCY_MAX_NS (200 * UINT64_C(1000))

struct sim_socket;

/* The client's callbacks. None is called after the client's end was closed. */
struct sim_socket_ops {
    void (*received)(void *user, struct cb_span bytes);
    /* The proxy closed the connection, or a fault reset it. The client's end is closed already. */
    void (*lost)(void *user, bool by_proxy);
    /* sim_socket_has_room has become true. May be NULL. */
    void (*writable)(void *user);
};

/* Returns a random proxy that accepts connections, or NULL. */
struct sim_proxy *sim_socket_pick_proxy(struct sim *s);
struct sim_socket *
sim_socket_open(struct sim_proxy *p, const struct sim_socket_ops *ops, void *user);
/* Makes a socket that was just opened connect to the listener of that namespace. */
void sim_socket_confine(struct sim_socket *k, const char *ns);
/* Returns from when the proxy has given the connection no jobs, or 0. */
uint64_t sim_socket_withheld_ns(const struct sim_socket *k);
/* Returns the history's number of the connection. */
uint32_t sim_socket_number(const struct sim_socket *k);
/* Returns the last grant for the connection, which must have had one. */
struct sim_grant sim_socket_last_grant(const struct sim_socket *k);
bool sim_socket_has_room(const struct sim_socket *k);
void sim_socket_write(struct sim_socket *k, struct cb_span bytes);
void sim_socket_half_close(struct sim_socket *k);
/* The client reads no more, as when its process is being killed. Its host still acknowledges. */
void sim_socket_stop_reading(struct sim_socket *k);
struct cb_span sim_socket_unread(const struct sim_socket *k);
/* Ends the client's use of `k`. */
void sim_socket_close(struct sim_socket *k);
/* The same with a reset, as from SO_LINGER or a load balancer. */
void sim_socket_abort(struct sim_socket *k);

/* Returns the user of the proxy's connection `conn` if it has these `ops`, and both ends are open.
 * Otherwise returns NULL. */
void *sim_socket_user(const struct sim_proxy *p, uint64_t conn, const struct sim_socket_ops *ops);
/* Calls `each` for every open socket with these `ops`. It may close that socket. */
void sim_sockets_each(struct sim *s, const struct sim_socket_ops *ops, void (*each)(void *user));

#endif
