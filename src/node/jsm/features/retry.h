/* Failed attempts: `max-attempts`, `backoff`, `dead-letter`, and the redrive that undoes them.
 *
 * Owns:     a job's `attempts`, `attempts_before` and `failure`.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_RETRY_H
#define CB_NODE_JSM_FEATURES_RETRY_H

#include "node/jsm/queue/queue.h"

/* Returns the enum cb_failure of a reservation that ends in this way, or 0 if it has not failed. */
uint32_t jsm_retry_failure_of(const struct jsm_job *j, enum jsm_transition why);
/* Counts a failed attempt. Returns true if the policy has then decided where the job goes. */
bool jsm_retry(struct jsm_job *j, enum jsm_transition why, uint64_t delay_ns);
/* A bulk requeue can only make jobs ready in their own tube. This requeues the connection's failed
 * jobs first, unless it holds more than JSM_LIMIT_BLAMED_JOBS. */
void jsm_retry_before_bulk(struct jsm_conn *c, enum jsm_transition why);
/* Makes the job ready in its tube's dead-letter tube, which it must have. */
void jsm_dead_letter(struct jsm_job *j, enum cb_failure failure);
void jsm_retry_clear_attempts(struct jsm_job *j);
/* Also clears `reserves` and `releases`, by which frameworks count attempts. */
void jsm_retry_start_afresh(struct jsm_job *j);
struct cb_reply jsm_redrive(struct jsm *m, const struct cb_command *cmd);

#endif
