/* Schedules (ADR 30). jsm_schedule.h explains them, and has the reads.
 *
 * Owns:     the schedules.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_SCHEDULE_H
#define CB_NODE_JSM_FEATURES_SCHEDULE_H

#include "node/jsm/jsm_schedule.h"
#include "node/jsm/queue/queue.h"

/* Shared by a schedule and its jobs, which can outlive it. */
struct jsm_schedule_outcome {
    uint64_t failed_job; /* see jsm_schedule_failed_job */
    uint32_t refs;
    bool buries_to_work; /* a worker has deleted a job that it had buried for its run */
};

struct jsm_schedule {
    struct jsm_stored stored;
    uint64_t id; /* the revision at its last definition */
    struct jsm_schedule_view view;
    struct jsm_schedule_outcome *outcome;
    uint8_t bytes[];
};

struct jsm_schedules {
    struct jsm_stored stored; /* has a record from the first change on */
    struct jsm_schedules_view view;
    uint64_t last_revision;
    uint64_t bytes;            /* of all definitions */
    struct jsm_schedule **all; /* by name */
    uint32_t cap, n_outcomes;
    struct cb_map outcome_by_job;
};

void jsm_schedules_init(struct jsm *m);
void jsm_schedules_fini(struct jsm *m);
struct cb_reply jsm_schedules_set(struct jsm *m, const struct cb_command *cmd);
struct cb_reply jsm_schedule_step(struct jsm *m, const struct cb_command *cmd);
/* Returns false if a schedule's record is missing. */
bool jsm_schedules_load_done(struct jsm *m);

/* ---- schedule_outcome.c ---- */

/* Returns `o` with a further reference, or a new outcome if it is NULL. */
struct jsm_schedule_outcome *jsm_schedule_outcome_hold(struct jsm *m,
                                                       struct jsm_schedule_outcome *o);
void jsm_schedule_outcome_drop(struct jsm *m, struct jsm_schedule_outcome *o);
/* Links the schedule's last job to it. `earlier_job` is the one before that, or 0. */
void jsm_schedule_follow(struct jsm *m, struct jsm_schedule *s, uint64_t earlier_job);
/* These five do nothing for a job of no schedule. */
void jsm_schedule_buried_job_finishes(const struct jsm_job *j);
void jsm_schedule_job_fails(const struct jsm_job *j);
void jsm_schedule_failure_is_handled(const struct jsm_job *j);
void jsm_schedule_job_is_deleted(const struct jsm_job *j);
void jsm_schedule_job_is_destroyed(const struct jsm_job *j);

#endif
