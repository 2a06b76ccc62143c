#include "ctl/cmd/work/work_streak.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

#define WAIT_MIN_NS (100 * CB_NS_PER_MS)
#define WAIT_MAX_NS (2 * CB_NS_PER_S)

static void add_job(struct work_streak *s, uint64_t id)
{
    for (unsigned i = 0; i < s->n_ids; i++) {
        if (s->ids[i] == id) {
            return;
        }
    }
    s->ids[s->n_ids++] = id;
}

bool work_streak_on_failure(struct work_streak *s, uint64_t id, uint64_t now_ns)
{
    if (s->n_ids < WORK_STREAK_JOBS) {
        add_job(s, id);
        return false;
    }
    s->wait_ns = cb_clamp(2 * s->wait_ns, WAIT_MIN_NS, WAIT_MAX_NS);
    s->resume_ns = now_ns + s->wait_ns;
    return s->wait_ns == WAIT_MIN_NS;
}

void work_streak_on_success(struct work_streak *s)
{
    *s = (struct work_streak){0};
}
