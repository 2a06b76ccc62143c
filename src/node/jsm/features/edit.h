/* An edit: a reserve-job and a release that give a job that has never run a new time or priority.
 * It is no run and no attempt (docs/reference/policies.md, "Edits").
 *
 * Owns:     a job's `edits`, `editable_from`, `has_run` and `may_refund`.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_EDIT_H
#define CB_NODE_JSM_FEATURES_EDIT_H

#include "node/jsm/features/extras.h"

/* Returns true if the job has never run, and is no dead letter. */
bool jsm_edit_is_untried(const struct jsm_job *j);
/* Stores whether the job, which is about to leave its state, begins a possible edit. */
void jsm_edit_job_leaves(struct jsm_job *j, enum jsm_transition why);
/* Returns true if the job's present reservation can still turn out to be an edit. */
bool jsm_edit_is_possible(const struct jsm_job *j);
/* Returns true if this release of the reserved job is an edit. */
bool jsm_edit_matches(const struct jsm_job *j, uint32_t pri, uint32_t delay_s);
/* Returns true if an edit that ends the reservation changes only the priority. */
bool jsm_edit_keeps_time(const struct jsm_job *j);
/* To be called after the rates have counted the job's reservation, and before it is touched. */
void jsm_edit_count_grant(struct jsm_job *j);
void jsm_edit_touch(struct jsm_job *j);
/* Returns true if an edit returns that grant. It was made one TTR before the job's deadline. */
bool jsm_edit_may_refund(const struct jsm_job *j);
/* Completes a job that has the extras of its record. */
void jsm_edit_load(struct jsm_job *j, const struct cb_extras *x);
/* Counts the edit of a job that has no state. */
void jsm_edit_count(struct jsm_job *j);
/* To be called before the job's `reserves` returns to 0, or its failure is cleared. */
void jsm_edit_start_afresh(struct jsm_job *j);

#endif
