/* Chooses a log's mix of operations, its policy keys and its limits. */
#include "common/base/cb_hash.h"
#include "unit/node/jsm/seeded_log_choice.h"

/* Each log lacks some operations and has many of a few others, which reaches states that an even
 * mix never does. */
static void choose_weights(struct seeded_log *l)
{
    /* clang-format off */
    static const uint8_t usual[CB_OP_END] = {
        [CB_OP_CONN_HALF_CLOSE] = 2, [CB_OP_CONN_CLOSE] = 3, [CB_OP_PUT] = 30,
        [CB_OP_PUT_REJECTED] = 1, [CB_OP_USE] = 6, [CB_OP_WATCH] = 8, [CB_OP_IGNORE] = 4,
        [CB_OP_RESERVE] = 8, [CB_OP_RESERVE_WITH_TIMEOUT] = 14, [CB_OP_RESERVE_JOB] = 6,
        [CB_OP_DELETE] = 12, [CB_OP_RELEASE] = 10, [CB_OP_BURY] = 8, [CB_OP_TOUCH] = 3,
        [CB_OP_KICK] = 4, [CB_OP_KICK_JOB] = 2, [CB_OP_PAUSE_TUBE] = 1, [CB_OP_DELETE_IF] = 1,
        [CB_OP_KICK_IF] = 3, [CB_OP_BURY_IF] = 6, [CB_OP_RAISE_NEXT_ID] = 1, [CB_OP_LEASE] = 1,
        [CB_OP_LOAD_FIND] = 1, [CB_OP_LOAD_BEGIN] = 1, [CB_OP_LOAD_PAUSE] = 1,
        [CB_OP_LOAD_JOB] = 4, [CB_OP_CONN_ABORT] = 2, [CB_OP_CONN_DROP] = 1, [CB_OP_CONN_SET] = 4,
        [CB_OP_RESERVE_AHEAD] = 6, [CB_OP_POLICIES_SET] = 1, [CB_OP_REDRIVE] = 3,
        [CB_OP_DELETE_HERE] = 1, [CB_OP_DELETE_HERE_IF] = 1, [CB_OP_PUT_TRACKED] = 30,
        [CB_OP_CONN_RECEIVED] = 2, [CB_OP_CONN_DOUBT] = 3, [CB_OP_PUT_RECEIVED] = 1,
        [CB_OP_SCHEDULES_SET] = 1, [CB_OP_SCHEDULE_STEP] = 4, [CB_OP_NAMESPACE_OPEN] = 1,
        [CB_OP_RESERVE_JOB_IN] = 1, [CB_OP_DELETE_IN] = 1, [CB_OP_KICK_JOB_IN] = 1,
        [CB_OP_PAUSE_KEPT] = 1,
        [CB_OP_PUT_LATE] = 8, [CB_OP_CONN_ARRIVED] = 3, [CB_OP_RESERVE_AGAIN] = 3,
        [CB_OP_JOB_DELETE] = 1, [CB_OP_JOB_BURY] = 1, [CB_OP_JOB_KICK] = 1,
        [CB_OP_TUBE_PAUSE] = 1, [CB_OP_NAMESPACE_CAPS] = 1, [CB_OP_JOB_ERROR] = 4,
        [CB_OP_GROUP_PAUSE] = 2, [CB_OP_LOAD_GROUP_PAUSE] = 1, [CB_OP_JOB_DELETE_REVISION] = 1,
        [CB_OP_MOVE] = 3, [CB_OP_MOVE_IN] = 1, [CB_OP_JOB_MOVE] = 3,
        [CB_OP_PATTERN_PAUSE] = 1, [CB_OP_LOAD_PATTERN_PAUSE] = 1};
    /* clang-format on */
    static const uint8_t factors[] = {0, 1, 1, 1, 2, 6};
    for (uint32_t op = 1; op < CB_OP_END; op++) {
        if (op == CB_OP_NAMESPACE_OPEN ||
            ((op != CB_OP_JOB_ERROR || l->last_level > JSM_LEVEL_ORDER) &&
             cb_op_specs[op].level <= l->last_level)) {
            l->weights[op] = usual[op] * (uint32_t)factors[below(l, COUNT(factors))];
        }
    }
    l->weights[CB_OP_PUT] += 10;
}

static void choose_small_limits(struct seeded_log *l)
{
    static const struct {
        enum jsm_limit which;
        uint32_t least, most;
    } ranges[] = {
        {JSM_LIMIT_WATCHES, 3, 20},    {JSM_LIMIT_ALL_WATCHES, 10, 60},
        {JSM_LIMIT_TUBES, 1, 4},       {JSM_LIMIT_IDLE_TUBES, 0, 1},
        {JSM_LIMIT_REMEMBERED, 1, 8},  {JSM_LIMIT_OPEN_PUTS, 1, 4},
        {JSM_LIMIT_STANDBYS, 0, 2},    {JSM_LIMIT_STANDBY_BYTES, 0, 100},
        {JSM_LIMIT_RESULTS, 4, 16},    {JSM_LIMIT_RESULT_BYTES, 100, 1000},
        {JSM_LIMIT_BLAMED_JOBS, 1, 4}, {JSM_LIMIT_BULK_KICKS, 1, 2},
        {JSM_LIMIT_SCHEDULES, 1, 3},   {JSM_LIMIT_SCHEDULE_BYTES, 60, 200},
    };
    for (size_t i = 0; i < COUNT(ranges); i++) {
        if (percent(l, 50)) {
            l->bounds.max[ranges[i].which] =
                ranges[i].least + below(l, ranges[i].most - ranges[i].least + 1);
        }
    }
    l->bounds.few_watches = 2;
    l->bounds.watches_per_step = 1 + below(l, 4);
}

void seeded_log_init(struct seeded_log *l, uint64_t seed, uint32_t level, uint32_t raise_before)
{
    static const uint32_t steps[] = {1, 1, 2, 2, 3, 5, 8, 30, 1000};
    static const uint32_t n_tubes[] = {1, 2, 2, 3, 3, 6, SEEDED_TUBES};
    static const uint32_t tick_ms[] = {10, 100, 250, 1000};
    *l = (struct seeded_log){.last_level = level, .bounds = jsm_default_limits};
    cb_rng_init(&l->rng, cb_hash_u64(seed) + level);
    l->raise_at = raise_before > 0 ? raise_before / 2 + below(l, raise_before / 2) : 0;
    l->steps = steps[below(l, COUNT(steps))];
    l->n_tubes = n_tubes[below(l, COUNT(n_tubes))];
    l->n_conns = 1 + below(l, SEEDED_CONNS);
    l->items_max = percent(l, 30) ? 32 : 8;
    l->jobs_max = percent(l, 10) ? 400 : 10 + below(l, 50);
    l->seconds_max = percent(l, 60) ? 3 : 20;
    l->tick_ns = tick_ms[below(l, COUNT(tick_ms))] * CB_NS_PER_MS;
    for (unsigned key = 0; key < keys_end(l); key++) {
        if (cb_policy_specs[key].level <= level && percent(l, 35)) {
            l->keys |= UINT64_C(1) << key;
        }
    }
    choose_weights(l);
    if (level == JSM_LEVEL_ORDER && seed >= 400) { /* the earlier logs were recorded without it */
        l->weights[CB_OP_JOB_ERROR] = 20;
    }
    if (percent(l, 50)) {
        choose_small_limits(l);
    }
}

void seeded_log_fini(struct seeded_log *l)
{
    for (size_t i = 0; i < COUNT(l->texts); i++) {
        cb_buf_fini(&l->texts[i]);
    }
}
