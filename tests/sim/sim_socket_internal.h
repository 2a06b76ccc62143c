/* The proxy's end of a simulated socket, for sim_socket.c and sim_leave.c.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_SOCKET_INTERNAL_H
#define CB_TESTS_SIM_SIM_SOCKET_INTERNAL_H

#include "sim/sim_socket.h"

struct sim_socket {
    struct cb_list link;     /* in sim.conns */
    struct cb_list at_proxy; /* in proxy.conns, while the engine knows it */
    struct sim *sim;
    struct sim_proxy *proxy;
    uint32_t number;        /* the history's */
    uint64_t engine_number; /* the proxy's, of this process */
    uint64_t instance;      /* that process */
    struct sim_delivery *delivery;
    unsigned events; /* that refer to it */
    size_t up_bytes;
    uint64_t up_last_ns, down_last_ns;
    uint64_t eof_ns; /* when the end of input reaches the proxy's kernel; 0: it was not sent */

    const struct sim_socket_ops *ops; /* NULL: the client has closed its end */
    void *user;
    struct cb_buf client_unread;
    bool client_reads, client_half_closed;

    struct bs_scope scope; /* of its listener */
    uint64_t withheld_ns;  /* from when the proxy gave it no jobs; 0: it does */
    uint64_t busy_ns;      /* when it last sent something, or in a drain held or awaited a job */
    struct engine_client *server; /* NULL: not accepted yet, or gone */
    struct cb_buf server_unread;
    bool server_reads, server_closes, server_flushes, server_eof, server_error;
};

void sim_socket_withhold_jobs(struct sim_socket *k);
/* Closes the proxy's end, without the engine having asked for that. */
void sim_socket_dismiss(struct sim_socket *k);

#endif
