/* Why a job was last set back, where a dead letter came from, and an index of the failed and
 * retrying jobs of all tubes. The index follows the records, and no result depends on it.
 *
 * Owns:     a job's `cause`, `cause_age_ns`, `has_error` and `origin`; the index.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_FAILURE_H
#define CB_NODE_JSM_FEATURES_FAILURE_H

#include "node/jsm/features/extras.h"

struct jsm_failure_index {
    struct cb_map in_condition[CB_CONDITION_END - 1]; /* [condition - 1]: an index/idset.h */
    struct cb_map origins;                            /* by the hash of the name */
    struct cb_list all_origins;
    uint64_t n_origin_ids;   /* in the trees of all origins */
    uint64_t max_origin_ids; /* JSM_ORIGIN_IDS_MAX, unless a test lowers it */
};

void jsm_failures_init(struct jsm *m);
void jsm_failures_fini(struct jsm *m);

/* Stores that the job is set back now. The caller then gives it its next state. */
void jsm_failure_record(struct jsm_job *j, uint32_t cause);
/* Returns true if the connection may send an error text for the job's present run. */
bool jsm_failure_may_report(const struct jsm_conn *c, const struct jsm_job *j);
/* Stores that the run of this job has an error, if the connection may report that. */
void jsm_failure_note_error(const struct jsm_conn *c, uint64_t id);
/* Sets the tube that dead-lettered the job. An empty name removes it. */
void jsm_failure_set_origin(struct jsm_job *j, struct cb_span name);
/* Returns an empty span unless the job is a dead letter. */
struct cb_span jsm_failure_origin(const struct jsm_job *j);
/* Returns true also for a job whose framework has marked it as failed. */
bool jsm_failure_is_dead_letter(const struct jsm_job *j);
/* Removes the cause and the origin. */
void jsm_failure_clear(struct jsm_job *j);
/* Notes what a new body says about the job, because the body may be evicted later. */
void jsm_failure_read_body(struct jsm_job *j, struct cb_span body);

/* For a job that has entered its state, is about to leave it, or has changed within it. */
void jsm_failure_index(struct jsm_job *j);
void jsm_failure_unindex(struct jsm_job *j);
void jsm_failure_reindex(struct jsm_job *j);
/* Completes a view that has its state and extras. */
void jsm_failure_view(const struct jsm_job *j, struct jsm_job_view *out);

#endif
