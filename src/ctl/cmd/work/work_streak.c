#include "ctl/cmd/work/work_streak.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

#define WAIT_MIN_NS (100 * CB_NS_PER_MS)

/* Remembers the job, and returns true if it is new. A kick or a redrive makes it new again, or a
 * broken host would bury all redriven jobs without a wait. */
static bool add_job(struct work_streak *s, struct work_streak_job job)
{
    for (uint64_t i = 0; i < cb_min(s->n_jobs, WORK_STREAK_MEMORY); i++) {
        if (s->jobs[i].id == job.id) {
            bool is_kicked = s->jobs[i].kicks != job.kicks;
            s->jobs[i] = job;
            return is_kicked;
        }
    }
    s->jobs[s->n_jobs++ % WORK_STREAK_MEMORY] = job;
    return true;
}

bool work_streak_on_failure(struct work_streak *s, struct work_streak_job job, uint64_t now_ns)
{
    if (!add_job(s, job) || s->n_jobs <= WORK_STREAK_JOBS) {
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
}
