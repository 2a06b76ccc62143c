#include "ctl/cmd/work/work_streak.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

#define WAIT_MIN_NS (100 * CB_NS_PER_MS)
/* A lone worker's wait also counts for this many retries. Endless retries must still be slowed. */
#define RETRIES_PER_WAIT 2

static void add_job(struct work_streak *s, uint64_t id)
{
    for (unsigned i = 0; i < s->n_ids; i++) {
        if (s->ids[i] == id) {
            return;
        }
    }
    s->ids[s->n_ids++] = id;
}

bool work_streak_is_long(const struct work_streak *s)
{
    return s->n_ids == WORK_STREAK_JOBS;
}

bool work_streak_on_failure(struct work_streak *s, uint64_t id, uint64_t attempt, uint64_t now_ns)
{
    if (!work_streak_is_long(s)) {
        add_job(s, id);
        return false;
    }
    if (s->is_alone && attempt > 1 && s->free_retries > 0) {
        s->free_retries--;
        return false;
    }
    s->free_retries = s->is_alone ? s->free_retries + RETRIES_PER_WAIT : 0;
    bool is_first = s->wait_ns == 0;
    s->wait_ns = cb_min(cb_max(2 * s->wait_ns, WAIT_MIN_NS), s->wait_max_ns);
    s->resume_ns = now_ns + s->wait_ns;
    return is_first && s->wait_ns > 0;
}

void work_streak_on_success(struct work_streak *s)
{
    *s = (struct work_streak){.wait_max_ns = s->wait_max_ns};
}
