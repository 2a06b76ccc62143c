/* Random policies and redrives, for the lock-step test and the simulator. */
#ifndef CB_TESTS_MODEL_LOCKSTEP_POLICY_H
#define CB_TESTS_MODEL_LOCKSTEP_POLICY_H

#include "common/base/cb_rng.h"
#include "model/model.h"

/* Appends a set for these tubes. Now and then it has a cycle of dead-letter tubes, or a key above
 * `level`. */
void lockstep_policies(struct cb_rng *rng,
                       const struct cb_span *tubes,
                       uint32_t n_tubes,
                       uint32_t level,
                       struct cb_buf *out);
/* Returns true if the set gives the tube each wanted key. */
bool lockstep_has_keys(struct cb_span policies, struct cb_span tube, const bool *wants);
/* Returns a job for which `wanted` holds if there is one, mostly; NULL if there is no job. */
const struct model_job *lockstep_pick_job(struct cb_rng *rng,
                                          const struct model *m,
                                          bool (*wanted)(const struct model *m,
                                                         const struct model_job *j));
/* Returns a change of a namespace's caps, mostly to a little more than it holds. */
struct cb_command lockstep_caps(struct cb_rng *rng, const struct model *m, struct cb_span ns);

bool lockstep_has_failed(const struct model *m, const struct model_job *j);
/* Gives a job that is to be loaded a group, and a place or the mark of a last job. */
void lockstep_loaded_group(struct cb_rng *rng, const struct model *m, struct cb_extras *x);

/* Returns the share of puts and releases that have no delay. */
uint32_t lockstep_undelayed_percent(const struct model *m);
/* Returns a pattern that matches some of the tubes. */
struct cb_span lockstep_pattern(struct cb_rng *rng);

#endif
