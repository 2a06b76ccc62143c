/* Groups in the reference model (docs/reference/groups.md). A group is only a name that jobs
 * share, and each question scans the jobs.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_MODEL_MODEL_GROUP_H
#define CB_TESTS_MODEL_MODEL_GROUP_H

#include "common/base/cb_group.h"
#include "model/model.h"
#include "node/jsm/jsm_group.h"

bool model_is_ordered(const struct model *m, const struct model_tube *t);
/* Returns the number of jobs of one group that workers may hold, or 0 if there is no limit. */
uint64_t model_group_limit(const struct model *m, const struct model_tube *t);
/* Returns an empty span if the body has no group in this tube. */
struct cb_span model_group_of(const struct model *m,
                              const struct model_tube *t,
                              struct cb_span body,
                              uint8_t name[CB_GROUP_NAME_MAX]);
/* Returns true if the tube's policy marks the job, which has its group and body, as a last job. */
bool model_marks_last(const struct model *m, const struct model_job *j);
/* Returns true for a last job whose group has a job that is none. */
bool model_waits_for_batch(const struct model *m, const struct model_job *j);
bool model_must_stay_in_tube(const struct model *m, const struct model_job *j);

/* Returns the job that a reserve gets if the tube is open, or NULL. */
struct model_job *model_next_job(const struct model *m, const struct model_tube *t);
/* The same, if groups took no turns. The tube competes with other tubes by this job. */
struct model_job *model_oldest_job(const struct model *m, const struct model_tube *t);
/* Returns the last job in the group's order, or NULL. */
struct model_job *
model_group_last(const struct model *m, const struct model_tube *t, struct cb_span name);
/* Returns true if the job, which its proxy gives back, must wait until its TTR ends. */
bool model_must_await_worker(const struct model *m, const struct model_job *j);
bool model_worker_may_have_moved(const struct model *m, const struct model_job *j);
bool model_awaits_worker(const struct model_job *j);
/* Returns the time before which the job's wait does not count for `expire`, or 0. */
uint64_t model_group_resumed(const struct model *m, const struct model_job *j);
/* Returns true if `ordered` keeps the job from expiring. */
bool model_is_held_back(const struct model *m, const struct model_job *j);
/* Returns true for exactly one job of each group. */
bool model_represents_group(const struct model *m, const struct model_job *j);
struct jsm_group_view model_view_group(const struct model *m, const struct model_job *j);

/* The events in a job's life. The job need not have a group. */
void model_group_enter_tube(struct model *m, struct model_job *j);
void model_group_load(struct model *m, struct model_job *j, const struct cb_extras *x);
void model_group_join_order(struct model *m, struct model_job *j);
void model_group_take_turn(struct model *m, const struct model_job *j);
void model_group_leave_state(struct model *m, const struct model_job *j);
void model_group_leave_order(struct model *m, struct model_job *j);
void model_group_leave_tube(struct model *m, struct model_job *j);

/* Pauses the tubes whose rules have changed, for one step per group. */
void model_groups_policies_changed(struct model *m, const struct cb_policies *before);
void model_groups_level_raised(struct model *m);
void model_groups_catch_up(struct model *m);

#endif
