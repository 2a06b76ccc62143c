/* The end of a reservation. Every path but a delete and a bulk requeue goes through jsm_requeue.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_REQUEUE_H
#define CB_NODE_JSM_QUEUE_REQUEUE_H

#include "node/jsm/queue/job.h"

/* Ends the reservation by RELEASE, BURY, TIMEOUT, DISCONNECT or PROXY_LOST. */
void jsm_requeue(struct jsm_job *j, enum jsm_transition why);
/* Requeues a connection's jobs in the order of their reservations: those that `selects` returns
 * true for, or all if it is NULL. */
void jsm_requeue_held(struct jsm_conn *c,
                      enum jsm_transition why,
                      bool (*selects)(const struct jsm_job *j, enum jsm_transition why));

#endif
