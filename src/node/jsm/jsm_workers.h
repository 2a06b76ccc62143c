/* Lists the connections that have waited for a job or reserved one, and their hosts.
 *
 * Owns:     nothing; a view is borrowed until the next jsm_apply.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_WORKERS_H
#define CB_NODE_JSM_JSM_WORKERS_H

#include "node/jsm/jsm.h"

/* Limits the tubes and the jobs that the view of one worker names. */
#define JSM_WORKER_ITEMS_MAX 8

struct jsm_worker_view {
    struct cb_span address, proxy; /* the address is empty if the proxy has not sent it */
    struct cb_span host;           /* as in cb_peer.h */
    bool is_waiting;
    uint64_t runs, failures;  /* since this member has known the connection */
    uint32_t n_tubes, n_jobs; /* including those that are not named */
    struct cb_span tubes[JSM_WORKER_ITEMS_MAX];
    struct {
        uint64_t id, running_ns;
        struct cb_span tube;
    } jobs[JSM_WORKER_ITEMS_MAX];
};

struct jsm_worker_listing {
    uint64_t session, seq; /* the position; both are 0 at the start and at the end */
    struct cb_span tube;   /* if not empty: only the workers that watch it */
    uint32_t steps;        /* limits the connections that are examined */
    /* Returns false to stop the listing in front of this worker. */
    bool (*visit)(void *data, const struct jsm_worker_view *worker);
    void *data;
};

/* Visits workers by proxy, in the order in which they connected, and advances the position. */
void jsm_list_workers(const struct jsm *m, struct jsm_worker_listing *l);

/* Like the figures of jsm_activity.h, those of hosts are not stored, and no result depends on them.
 * They cover at most this time. */
#define JSM_HOST_WINDOW_S 300
/* Limits the pairs of a host and a tube, those of a host and a namespace, and the hosts. Together
 * they take at most 4 MiB. */
#define JSM_HOST_ROWS_MAX 4096

struct jsm_host_view {
    struct cb_span name;     /* see cb_peer_host_or_ip */
    uint64_t runs, failures; /* including those of closed connections */
    uint64_t minute_runs, minute_failures;
};

struct jsm_host_listing {
    struct cb_span ns_name, tube; /* if not empty: only the runs in it */
    uint64_t elapsed_ns;          /* since the last entry */
    void (*visit)(void *data, const struct jsm_host_view *part);
    void *data;
};

/* Visits the parts of each host's figures, which the caller adds up. Returns false if a limit may
 * have dropped some. */
bool jsm_list_hosts(const struct jsm *m, const struct jsm_host_listing *l);

#endif
