#include "ctl/cmd/work/work_streak.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

#define WAIT_MIN_NS (100 * CB_NS_PER_MS)

/* Remembers the job, and returns true if this failure needs a wait.
 *
 * A released job is normally the next to be reserved. If newer jobs overtake it, another host has
 * taken it, or a backoff or a redrive is at work. Then each wait can save a try. */
static bool add_job(struct work_streak *s, uint64_t id)
{
    for (uint64_t i = 0; i < cb_min(s->n_jobs, WORK_STREAK_MEMORY); i++) {
        struct work_streak_job *j = &s->jobs[i];
        if (j->id == id) {
            s->is_overtaken |= s->n_jobs - j->n_jobs >= s->slots;
            j->n_jobs = s->n_jobs;
            return ++j->retries % WORK_STREAK_TRIES == 0 || s->is_overtaken;
        }
    }
    if (s->n_jobs >= s->slots) {
        s->is_overtaken |= s->jobs[(s->n_jobs - s->slots) % WORK_STREAK_MEMORY].retries == 0;
    }
    s->jobs[s->n_jobs % WORK_STREAK_MEMORY] = (struct work_streak_job){id, s->n_jobs + 1, 0};
    s->n_jobs++;
    return true;
}

bool work_streak_on_failure(struct work_streak *s, uint64_t id, uint64_t now_ns)
{
    /* A wait below the limit may be too short for a busy host to take the job. */
    bool needs_wait = add_job(s, id) || s->wait_ns < s->wait_max_ns;
    if (!needs_wait || s->n_jobs <= WORK_STREAK_JOBS) {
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
    s->is_overtaken = false;
}
