/* Failed and retrying jobs: their counts, and an index of them across all tubes.
 *
 * Only the cause and time of a job's last failure are stored. The rest follows from the jobs, and
 * no result depends on it.
 * Owns:     the index.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_FAILURE_H
#define CB_NODE_JSM_JSM_FAILURE_H

#include "node/jsm/jsm.h"

struct jsm_job;

/* Stores that the job is set back now. The caller then moves it to its next state. */
void jsm_failure_record(struct jsm_job *j, uint32_t cause);
/* Moves the job in the counts and the index to where it belongs in `state`; 0 removes it. */
void jsm_failure_index(struct jsm_job *j, uint8_t state);
/* Takes note of a job's new body, which may be evicted later. */
void jsm_failure_read_body(struct jsm_job *j, struct cb_span body);
/* Completes a view that has its state and extras. */
void jsm_failure_view(const struct jsm_job *j, struct jsm_job_view *out);

#endif
