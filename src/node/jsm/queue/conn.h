/* Clients' connections: the tube that each uses, the tubes that it watches, and its reserved jobs.
 *
 * Owns:     the connections and their watches.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_CONN_H
#define CB_NODE_JSM_QUEUE_CONN_H

#include "node/jsm/queue/job.h"
#include "node/jsm/queue/timer.h"

/* Above this many watches a connection finds one by a map instead of a scan. */
#define JSM_WATCH_SCAN_MAX 16
/* Removing a watch, and perhaps its tube, costs as much as this many visits of a watch. */
#define JSM_CLOSE_WEIGHT 8

struct jsm_watch {
    struct jsm_conn *conn;
    struct jsm_tube *tube;
    struct cb_heap_node node; /* in tube->waiters while the connection waits */
    uint64_t order;           /* there: its arrival, or UINT64_MAX while it is parked */
    struct cb_list parked;    /* in session->parked */
    uint32_t place;           /* in conn->watches */
};

/* A reserve that has found no job. */
struct jsm_wait {
    bool active;
    bool has_deadline;
    uint64_t request;
    uint64_t arrival; /* earlier arrivals are served first */
    /* Without `has_deadline` it is 0, or the time of DEADLINE_SOON: after jsm_wait_overtake, or
     * for a reserve that arrived while a TTR was extended. */
    uint64_t deadline_ns;
};

struct jsm_conn {
    struct jsm_stored stored;
    struct jsm_session *session;
    uint64_t number;
    uint64_t seq;        /* of its opening */
    struct cb_list link; /* in session->conns, or in session->retired_conns */
    struct jsm_timer timer;
    struct jsm_tube *used;
    struct jsm_watch **watches; /* in list order */
    uint32_t n_watches, watches_cap;
    uint32_t watch_bytes;        /* that they take in its record */
    struct cb_map watch_by_tube; /* by tube id; empty up to JSM_WATCH_SCAN_MAX watches */
    struct cb_heap held;         /* its reserved jobs, by deadline and id */
    struct jsm_wait wait;
    struct jsm_bulk_requeue *bulk_requeue; /* it has closed with many jobs; else NULL */
    char *peer;                            /* the client's address, or NULL */
    uint64_t undelivered_from;             /* while it closes: the first request without a reply */
    bool is_producer, is_worker, is_half_closed;
    bool is_retired; /* it has closed, but the records of its jobs still name it */

#define JSM_CONN_FIELD(feature, type, name) type name;
#include "node/jsm/seam/fields.def"
};

/* ---- opening and closing ---- */

/* Opens a connection on the tube `default`, unless it exists or the session has too many. */
void jsm_conn_open(struct jsm_session *s, uint64_t number);
/* Creates a connection without tubes. */
struct jsm_conn *jsm_conn_create(struct jsm_session *s, uint64_t number, uint64_t seq);
/* Returns NULL if there is none. It also finds a retired one. */
struct jsm_conn *jsm_conn_get(const struct jsm_session *s, uint64_t number);
/* The client will send nothing more, so no reserve of it waits. */
void jsm_conn_half_close(struct jsm_conn *c);
/* Notes, before a close, that the replies from `first_request` on never reached the client. The
 * jobs that they carried stay reserved, but no longer count that reserve. */
void jsm_conn_note_undelivered(struct jsm_conn *c, uint64_t first_request);
/* Returns false if that note covers this job, which the connection holds. */
bool jsm_conn_may_have_delivered(const struct jsm_conn *c, const struct jsm_job *j);
/* Requeues its jobs and frees it. With more jobs than steps it starts a bulk requeue instead. */
void jsm_conn_close(struct jsm_conn *c, enum jsm_transition why);
/* Takes it out of its tubes and the counts. */
void jsm_conn_retire(struct jsm_conn *c);
/* Deletes its record and frees it. */
void jsm_conn_finish(struct jsm_conn *c);
/* Frees it without any effect on others. */
void jsm_conn_destroy(struct jsm_conn *c);

/* ---- tubes ---- */

void jsm_conn_use(struct jsm_conn *c, struct jsm_tube *t);
/* Returns NULL if it does not watch the tube. */
struct jsm_watch *jsm_conn_find_watch(const struct jsm_conn *c, const struct jsm_tube *t);
/* Returns false if it has reached a limit of watches. */
bool jsm_conn_may_watch_more(const struct jsm_conn *c);
void jsm_conn_watch(struct jsm_conn *c, struct jsm_tube *t);
void jsm_conn_ignore(struct jsm_conn *c, struct jsm_watch *w);
void jsm_conn_set_tubes(struct jsm_conn *c, const struct cb_tube_list *tubes);
/* Returns the steps that an entry is charged for one visit of its watches. */
uint32_t jsm_conn_watch_steps(const struct jsm_conn *c);

/* ---- jobs and statistics ---- */

/* For job.c. */
void jsm_conn_hold(struct jsm_conn *c, struct jsm_job *j);
void jsm_conn_unhold(struct jsm_conn *c, struct jsm_job *j);
/* To be called after a held job, the wait or the session's status has changed. */
void jsm_conn_update_timer(struct jsm_conn *c);
void jsm_conn_set_peer(struct jsm_conn *c, struct cb_span peer);
void jsm_conn_set_producer(struct jsm_conn *c);
void jsm_conn_set_worker(struct jsm_conn *c);

#endif
