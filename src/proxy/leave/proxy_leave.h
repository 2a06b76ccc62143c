/* Drains the clients at a stop, and hands them to the next process at a restart.
 *
 * Owns:     the phase of the shutdown.
 * Threads:  the loop's.
 * Errors:   a failed handover is logged, and closes the clients' connections. */
#ifndef CB_PROXY_LEAVE_PROXY_LEAVE_H
#define CB_PROXY_LEAVE_PROXY_LEAVE_H

#include "proxy/listen/proxy_listen.h"

/* See proxy_leave.c. */
enum proxy_phase {
    PROXY_SERVING,
    PROXY_FINISHING,
    PROXY_WITHHOLDING,
    PROXY_DRAINING,
    PROXY_QUIESCING,
    PROXY_CLOSING,
    PROXY_GONE, /* nothing more may be sent, to clients or to the cluster */
};

struct proxy_leave {
    /* Set by the owner. */
    const struct cb_clock *clock;
    const struct proxy_listen *listen;
    struct server *server;
    struct engine *engine;
    char *generated_name; /* of CB_PROXY_NAME_MAX + 1 bytes; NULL if the operator chose the name */
    const char *unsaved_name; /* the generated name of a start that cannot use the state file */
    bool is_migrating;
    bool serves_until_finished; /* a stop accepts clients until no worker has a job */
    /* Zero at first. */
    enum proxy_phase phase;
    uint64_t phase_ends_ns; /* at the latest */
    bool restarts;          /* the service manager keeps a parcel for the next process */
    bool hands_over;
};

/* Begins a restart for SIGUSR2, and otherwise a stop. Workers get `timeout_ns` to finish. */
void proxy_leave_begin(struct proxy_leave *p, int signal, uint64_t timeout_ns);
/* Advances the shutdown after a flush. Returns true if the next phase has begun. */
bool proxy_leave_step(struct proxy_leave *p);
/* Adopts the previous process's clients, between server_start and the first turn of the loop. */
void proxy_leave_take_over(struct proxy_leave *p);

#endif
