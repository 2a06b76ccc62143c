/* The end of a reservation. Every path but `delete` takes the job's next place from
 * jsm_destination_of.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_REQUEUE_H
#define CB_NODE_JSM_JSM_REQUEUE_H

#include "node/jsm/jsm.h"

struct jsm_conn;
struct jsm_job;

enum jsm_requeue_cause {
    JSM_REQUEUE_RELEASE,
    JSM_REQUEUE_BURY,
    JSM_REQUEUE_TTR,
    JSM_REQUEUE_CONN_CLOSED,   /* the worker disconnected */
    JSM_REQUEUE_SESSION_ENDED, /* the worker's proxy failed or was replaced */
};

struct jsm_destination {
    enum jsm_job_state state; /* not JSM_JOB_RESERVED */
    uint32_t delay;           /* seconds, for JSM_JOB_DELAYED */
    struct cb_span tube;      /* empty: the job stays in its tube */
};

/* Returns where a reserved job goes. Must not change anything: it may be called twice for a job. */
struct jsm_destination jsm_destination_of(const struct jsm_job *j, enum jsm_requeue_cause cause);

/* Moves a reserved job to its destination, and offers it to a waiting worker if it is ready. */
void jsm_requeue(struct jsm_job *j, enum jsm_requeue_cause cause);
/* Requeues all jobs of a connection in the order of reservation. */
void jsm_requeue_all(struct jsm_conn *c, enum jsm_requeue_cause cause);
/* A bulk requeue can only make jobs ready in their own tube. This requeues the connection's other
 * jobs first. Above feature level 2 it visits every reserved job within one entry. */
void jsm_requeue_before_bulk(struct jsm_conn *c, enum jsm_requeue_cause cause);

#endif
