/* What the files of the composition share. Internal to this folder. */
#ifndef CB_PROXY_PROXY_INTERNAL_H
#define CB_PROXY_PROXY_INTERNAL_H

#include <sys/utsname.h>
#include <uv.h>

#include "proxy/engine/engine.h"
#include "proxy/metrics/monitor.h"
#include "proxy/proxy.h"
#include "proxy/proxy_state.h"
#include "proxy/server/server.h"
#include "proxy/upstream/upstream.h"

/* In the service manager's descriptor store: the clients, between two processes. */
#define PROXY_PARCEL_NAME "stored-clients"

/* See proxy_leave.c. */
enum proxy_phase {
    PROXY_SERVING,
    PROXY_FINISHING,
    PROXY_DRAINING,
    PROXY_QUIESCING,
    PROXY_CLOSING,
    PROXY_GONE, /* nothing more may be sent, to clients or to the cluster */
};

/* One address of the options. */
struct proxy_port {
    struct cb_addr address;
    struct server_port server;
    char name[40]; /* how the names of its sockets in the descriptor store begin */
    size_t n_sockets;
};

struct proxy {
    struct proxy_options *options;
    const struct cb_clock *clock;
    uv_loop_t loop;
    uv_prepare_t prepare; /* the turn's end before the loop sleeps, for what timers did */
    uv_check_t check;     /* and after it has handled what came */
    uint64_t turn_cpu_ns;
    uv_timer_t timer;
    uint64_t timer_ns; /* what it is set to, in boot time */
    uv_signal_t on_term;
    uv_signal_t on_int;
    uv_signal_t on_usr1;
    uv_signal_t on_usr2;
    uv_signal_t on_hup;
    struct migrate *migrate; /* NULL without --migrate-from */
    struct server *server;
    struct engine *engine;
    struct upstream *upstream;
    struct monitor *monitor;
    struct rpc *rpc;
    struct tls *tls;        /* in the cluster; NULL: none */
    struct tls *client_tls; /* of --listen-tls; NULL: none */
    uv_timer_t tls_timer;
    struct proxy_port ports[PROXY_ADDRESSES_MAX];
    size_t n_ports;
    int parcel_fd; /* what the last process has handed over; -1: nothing */
    enum proxy_phase phase;
    uint64_t phase_ends_ns; /* at the latest */
    bool hands_over;
    uint64_t detached_ns; /* since when there is no leader; 0: there is one */
    bool told_detached;
    /* For `stats`. */
    struct utsname uname;
    uint64_t started_ns;
    char id[17];
    char name[CB_PROXY_NAME_MAX + 1];
    char address[CB_ADDRESS_MAX];
    /* What it remembers. */
    char *state_dir; /* NULL: it does not */
    struct proxy_state state;
    bool is_saving;
    bool has_more_to_save; /* it has changed since */
    bool has_attached;
    struct wire_leadership told[ENGINE_NODES_MAX]; /* last, by each node */
    /* --nodes, and those that it remembered at its start; for the start alone. */
    const char *nodes[CB_CLUSTER_NODES_MAX];
    uint32_t n_nodes;
};

static inline uint64_t proxy_now(const struct proxy *p)
{
    return cb_clock_boottime_ns(p->clock);
}

/* --- proxy_listen.c --- */
void proxy_listen(struct proxy *p);
/* Once this process has closed them too, new clients are refused. */
void proxy_unstore_listeners(const struct proxy *p);

/* --- proxy_leave.c --- */
/* Begins a restart for SIGUSR2, else a stop. */
void proxy_leave(struct proxy *p, int signal);
/* After each flush. True: the next phase has begun. */
bool proxy_leave_step(struct proxy *p);
/* Between server_start and the first turn of the loop. */
void proxy_take_over(struct proxy *p);

/* --- proxy_tls.c --- */
void proxy_tls_open(struct proxy *p);
void proxy_tls_reload(struct proxy *p);

/* --- proxy_start.c --- */
_Noreturn void proxy_die_of(const struct cb_buf *error);
void proxy_become_user(const char *user);
void proxy_tell_ready(const struct proxy *p);

/* --- proxy_identity.c --- */
/* Reads what was written there before; as the user that writes it. */
void proxy_remember(struct proxy *p);
/* Its name and where operators find it; after proxy_listen and proxy_remember. */
void proxy_identify(struct proxy *p);
/* Has another name from its next start on. False: it could not note that. */
CB_MUST_USE bool proxy_rename(struct proxy *p);
/* Sets p->nodes; after proxy_remember. */
void proxy_find_nodes(struct proxy *p);
/* Remembers who the members are: once it has attached, so that it is clear which cluster is its. */
void proxy_keep_nodes(struct proxy *p);

/* --- proxy_log.c --- */
void proxy_note(void *ctx, enum engine_note note, uint32_t node, uint64_t number, const char *text);
void proxy_facts(void *ctx, struct bs_stats *out);

#endif
