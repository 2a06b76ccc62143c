/* An edit: a reserve-job and a release that give a job that has never run a new time or priority.
 * It is no run and no attempt (docs/reference/policies.md, "Edits").
 *
 * Owns:     a job's `edits`, `editable_from` and `has_run`.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_EDIT_H
#define CB_NODE_JSM_FEATURES_EDIT_H

#include "node/jsm/features/extras.h"

/* Stores whether the job, which is about to leave its state, begins a possible edit. */
void jsm_edit_job_leaves(struct jsm_job *j, enum jsm_transition why);
/* Returns true if the job's present reservation can still turn out to be an edit. */
bool jsm_edit_is_possible(const struct jsm_job *j);
/* Returns true if this release of the reserved job is an edit. */
bool jsm_edit_matches(const struct jsm_job *j, uint32_t pri, uint32_t delay_s);
/* Counts the edit of a job that has no state. */
void jsm_edit_count(struct jsm_job *j);
/* To be called before the job's `reserves` returns to 0, or its failure is cleared. */
void jsm_edit_start_afresh(struct jsm_job *j);

#endif
