/* Failed attempts: `max-attempts`, `backoff`, `dead-letter`, and the redrive that undoes them.
 *
 * Owns:     a job's `attempts`, `attempts_before` and `failure`.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_RETRY_H
#define CB_NODE_JSM_FEATURES_RETRY_H

#include "node/jsm/queue/queue.h"

/* Returns the enum cb_failure of a reservation that ends in this way, or 0 if it has not failed. */
uint32_t jsm_retry_failure_of(const struct jsm_job *j, enum jsm_transition why);
/* Returns true if the attempt has failed, and the tube's policy counts attempts. */
bool jsm_retry_counts(const struct jsm_job *j, enum jsm_transition why);
/* Returns the tube's max-attempts, or 0 if a failing job could be released without end. */
uint32_t jsm_retry_release_limit(const struct jsm_tube *t);
/* Counts such an attempt. Returns true if it was the last, and the job is now buried or moved. */
bool jsm_retry_count_attempt(struct jsm_job *j, enum jsm_transition why);
/* Returns the delay after the attempt that was just counted, or 0 if there is none. */
uint64_t jsm_retry_backoff_ns(const struct jsm_job *j, enum jsm_transition why);
void jsm_retry_back_off(struct jsm_job *j, uint64_t delay_ns);
/* Makes the job ready in its tube's dead-letter tube, which it must have. */
void jsm_dead_letter(struct jsm_job *j, enum cb_failure failure);
void jsm_retry_clear_attempts(struct jsm_job *j);
/* Also clears `reserves` and `releases`, by which frameworks count attempts. */
void jsm_retry_start_afresh(struct jsm_job *j);
struct cb_reply jsm_redrive(struct jsm *m, const struct cb_command *cmd);

#endif
