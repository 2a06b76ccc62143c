/* The end of a reservation. Every path but `delete` goes through jsm_requeue, which applies the
 * tube's policy for failed attempts.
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
    JSM_REQUEUE_CONN_CLOSED, /* the worker disconnected */
    JSM_REQUEUE_PROXY,       /* the worker's proxy failed, stopped or was replaced */
};

/* Moves a reserved job to its destination, and offers it to a waiting worker if it is ready. */
void jsm_requeue(struct jsm_job *j, enum jsm_requeue_cause cause);
/* Requeues all jobs of a connection in the order of reservation. */
void jsm_requeue_all(struct jsm_conn *c, enum jsm_requeue_cause cause);
/* A bulk requeue can only make jobs ready in their own tube. This requeues the connection's failed
 * jobs first, unless it holds more than CB_BLAMED_JOBS_MAX. */
void jsm_requeue_before_bulk(struct jsm_conn *c, enum jsm_requeue_cause cause);
/* Delays the job, or makes it ready and offers it to a waiting worker if the delay is 0. */
void jsm_make_due_in(struct jsm_job *j, uint64_t delay_ns);
/* Makes the job ready in its tube's dead-letter tube, which it must have. */
void jsm_dead_letter(struct jsm_job *j, enum cb_failure failure);

#endif
