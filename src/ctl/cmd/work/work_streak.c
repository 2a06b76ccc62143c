#include "ctl/cmd/work/work_streak.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

#define WAIT_MIN_NS (100 * CB_NS_PER_MS)

/* Remembers the job, and returns true if this failure needs a wait.
 *
 * A released job is normally the next to be reserved. If newer jobs overtake it, a backoff or a
 * redrive is at work, and a broken host would take each such retry as soon as it is ready. */
static bool add_job(struct work_streak *s, uint64_t id)
{
    for (uint64_t i = 0; i < cb_min(s->n_jobs, WORK_STREAK_MEMORY); i++) {
        struct work_streak_job *j = &s->jobs[i];
        if (j->id == id) {
            s->has_late_retry |= s->n_jobs - j->n_jobs >= s->slots;
            j->n_jobs = s->n_jobs;
            return ++j->retries % WORK_STREAK_TRIES == 0 || s->has_late_retry;
        }
    }
    s->jobs[s->n_jobs % WORK_STREAK_MEMORY] = (struct work_streak_job){id, s->n_jobs + 1, 0};
    s->n_jobs++;
    return true;
}

bool work_streak_on_failure(struct work_streak *s, uint64_t id, uint64_t now_ns)
{
    if (!add_job(s, id) || s->n_jobs <= WORK_STREAK_JOBS) {
        return false;
    }
    bool is_first = s->wait_ns == 0;
    s->wait_ns = cb_min(cb_max(2 * s->wait_ns, WAIT_MIN_NS), s->wait_max_ns);
    s->resume_ns = now_ns + s->wait_ns;
    return is_first && s->wait_ns > 0;
}

void work_streak_on_success(struct work_streak *s)
{
    s->n_jobs = s->wait_ns = s->resume_ns = 0;
    s->has_late_retry = false;
}
