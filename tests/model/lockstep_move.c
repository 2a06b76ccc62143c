#include "model/lockstep_move.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "model/lockstep_policy.h"

static bool is_in_bulk(const struct model *m, const struct model_job *j)
{
    (void)m;
    return j->bulk != 0;
}

static bool has_awaited_worker(const struct model *m, const struct model_job *j)
{
    (void)m;
    return j->awaits_worker;
}

static uint64_t pick_time(struct cb_rng *rng, uint32_t delay_s, const struct model *m, uint64_t id)
{
    const struct model_job *j = model_job(m, id);
    const uint64_t times[] = {0,
                              m->now,
                              m->now + 1,
                              j != NULL ? j->deadline : 0,
                              cb_rng_chance(rng, 1, 20) ? UINT64_MAX : m->now / 2,
                              m->now + cb_rng_below(rng, delay_s * CB_NS_PER_S + 1)};
    return times[cb_min(cb_rng_below(rng, 10), 5)];
}

struct cb_command lockstep_move(struct cb_rng *rng,
                                const struct lockstep_profile *p,
                                const struct model *m,
                                struct cb_command q,
                                struct cb_span tube)
{
    static const uint32_t priorities[] = {0, 5, 5, 1024};
    uint32_t delay_s = cb_rng_chance(rng, 1, 3) ? 0 : (uint32_t)cb_rng_below(rng, p->delay_max + 1);
    q.pri = priorities[cb_rng_below(rng, 4)];
    q.count |= (uint32_t)cb_rng_below(rng, 4) * CB_MOVE_PRIORITY;
    if (q.op == CB_OP_JOB_MOVE) {
        q.position = pick_time(rng, delay_s, m, q.id);
        q.note = cb_rng_chance(rng, 2, 3) ? tube : CB_SPAN_NULL;
        return q;
    }
    const struct model_job *j =
        lockstep_pick_job(rng, m, cb_rng_chance(rng, 1, 2) ? is_in_bulk : has_awaited_worker);
    q.id = j != NULL ? j->id : 0;
    q.delay = delay_s;
    q.tube = q.op == CB_OP_MOVE_IN ? cb_span_str("tube-2") : CB_SPAN_NULL;
    return q;
}
