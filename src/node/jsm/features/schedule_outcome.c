/* Remembers whether the last job of each schedule that has ended has failed for good. Nothing is
 * stored, and no result depends on it. */
#include "node/jsm/features/activity.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/schedule.h"

/* Limits the jobs whose schedule is known, to a few MiB. */
#define FOLLOWED_JOBS_MAX 65536

struct jsm_schedule_outcome *jsm_schedule_outcome_hold(struct jsm *m,
                                                       struct jsm_schedule_outcome *o)
{
    if (o == NULL) {
        o = cb_account_calloc(&m->memory.jobs, sizeof(*o));
        m->schedules->n_outcomes++;
    }
    o->refs++;
    return o;
}

void jsm_schedule_outcome_drop(struct jsm *m, struct jsm_schedule_outcome *o)
{
    if (o != NULL && --o->refs == 0) {
        m->schedules->n_outcomes--;
        cb_account_free(&m->memory.jobs, o, sizeof(*o));
    }
}

/* At the limit a schedule's last job replaces the one before it. */
void jsm_schedule_follow(struct jsm *m, struct jsm_schedule *s, uint64_t earlier_job)
{
    struct cb_map *jobs = &m->schedules->outcome_by_job;
    const struct jsm_job *j = jsm_job_get(m, s->view.progress.last_job);
    if (j == NULL) {
        return;
    }
    if (jobs->len >= FOLLOWED_JOBS_MAX && earlier_job != s->outcome->failed_job) {
        jsm_schedule_outcome_drop(m, cb_map_remove(jobs, earlier_job));
    }
    jsm_schedule_outcome_drop(m, cb_map_remove(jobs, j->id)); /* `unique` can return a job again */
    cb_map_put(jobs, j->id, jsm_schedule_outcome_hold(m, s->outcome));
    if (jsm_job_state(j) == CB_STATE_BURIED || jsm_failure_origin(j).len > 0) {
        s->outcome->failed_job = j->id;
    }
}

static struct jsm_schedule_outcome *outcome_of(const struct jsm_job *j)
{
    const struct cb_map *jobs = &j->tube->machine->schedules->outcome_by_job;
    return jobs->len > 0 ? cb_map_get(jobs, j->id) : NULL;
}

void jsm_schedule_buried_job_finishes(const struct jsm_job *j)
{
    struct jsm_schedule_outcome *o = outcome_of(j);
    if (o != NULL) {
        o->buries_to_work = true;
    }
}

/* A poll of an empty tube makes no entry, so its worker may seem to move on only at the next run.
 * A bury therefore counts at once, unless the workers are known to bury while they work. */
void jsm_schedule_job_fails(const struct jsm_job *j)
{
    struct jsm_schedule_outcome *o = outcome_of(j);
    if (o != NULL && !(o->buries_to_work && jsm_activity_is_set_aside(j))) {
        o->failed_job = j->id;
    }
}

void jsm_schedule_failure_is_handled(const struct jsm_job *j)
{
    struct jsm_schedule_outcome *o = outcome_of(j);
    if (o != NULL && o->failed_job == j->id) {
        o->failed_job = 0;
    }
}

/* A worker that consumes dead letters has not done their work. */
void jsm_schedule_job_is_deleted(const struct jsm_job *j)
{
    struct jsm_schedule_outcome *o = outcome_of(j);
    if (o != NULL && j->id > o->failed_job && jsm_failure_origin(j).len == 0) {
        o->failed_job = 0;
    }
}

void jsm_schedule_job_is_destroyed(const struct jsm_job *j)
{
    struct jsm *m = j->tube->machine;
    if (outcome_of(j) != NULL) {
        jsm_schedule_outcome_drop(m, cb_map_remove(&m->schedules->outcome_by_job, j->id));
    }
}

uint64_t jsm_schedule_failed_job(const struct jsm_schedule_view *s)
{
    const struct jsm_schedule *schedule = CB_CONTAINER(s, const struct jsm_schedule, view);
    return s->definition.is_paused ? 0 : schedule->outcome->failed_job;
}
