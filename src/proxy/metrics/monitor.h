/* What a proxy tells of itself: /metrics, /livez, /readyz and /healthz over HTTP, and every few
 * seconds a profile to its leader, so that `coolbeans doctor` needs no way to the proxy's host.
 *
 * Owns:     the HTTP server and a timer.
 * Threads:  the loop's.
 * Errors:   an address that cannot be listened at ends the process with a sentence. */
#ifndef CB_PROXY_METRICS_MONITOR_H
#define CB_PROXY_METRICS_MONITOR_H

#include "proxy/server/server.h"

struct cb_pending_watch;
struct monitor;
struct tls;
struct wire_proxy;

/* What this points to must stay until monitor_close. */
struct monitor_config {
    const char *http; /* HOST:PORT; NULL: no HTTP */
    const char *name;
    const char *const *nodes; /* as the operator gave them */
    uint32_t n_nodes;
    uint32_t clients_max;
    const struct tls *tls;         /* may be NULL */
    struct tls *const *client_tls; /* a reload can set or clear the pointer */
    struct cb_pending_watch *pending;
    const uint64_t *job_size_max;                                  /* a reload changes it */
    const char *migrate_from;                                      /* may be NULL */
    void (*add_to_profile)(void *ctx, struct wire_proxy *profile); /* may be NULL */
    void *ctx;
    struct engine *engine;
    const struct server *server;
};

struct monitor *monitor_open(uv_loop_t *loop, const struct monitor_config *config);
/* Gives the engine a new profile now, before the timer does. */
void monitor_update_profile(struct monitor *m);
/* The proxy is about to end: it is not ready any more. */
void monitor_set_stopping(struct monitor *m);
/* Later turns of the loop free `m`. */
void monitor_close(struct monitor *m);

#endif
