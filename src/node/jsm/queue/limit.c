#include "node/jsm/queue/limit.h"

const struct jsm_limits jsm_default_limits = {
    .max =
        {
#define JSM_LIMIT(symbol, name, value) value,
#include "node/jsm/jsm_limit.def"
        },
    .few_watches = CB_FEW_WATCHES,
    .watches_per_step = CB_WATCHES_PER_STEP,
};

static void lower(struct jsm *m, enum jsm_limit limit, uint64_t to)
{
    if (to != 0) {
        m->limit_now[limit] = cb_min(to, m->limit_now[limit]);
    }
}

void jsm_lower_limits(struct jsm *m, struct jsm_lowered_limits lowered)
{
    m->lowered = lowered;
    memcpy(m->limit_now, m->limits_max.max, sizeof(m->limit_now));
    lower(m, JSM_LIMIT_ALL_WATCHES, lowered.watches);
    lower(m, JSM_LIMIT_REMEMBERED, lowered.remembered);
    lower(m, JSM_LIMIT_IDLE_TUBES, lowered.idle_tubes);
}

void jsm_set_limits(struct jsm *m, const struct jsm_limits *limits)
{
    CB_ASSERT(limits->max[JSM_LIMIT_BULK_KICKS] <= CB_BULK_KICKS_MAX);
    CB_ASSERT(limits->watches_per_step > 0);
    m->limits_max = *limits;
    jsm_lower_limits(m, m->lowered);
}

const char *jsm_limit_name(enum jsm_limit limit)
{
    static const char *const names[JSM_LIMIT_END] = {
#define JSM_LIMIT(symbol, name, value) name,
#include "node/jsm/jsm_limit.def"
    };
    return names[limit];
}

uint64_t jsm_limit_now(const struct jsm *m, enum jsm_limit limit)
{
    return m->limit_now[limit];
}

uint64_t jsm_limit_hits(const struct jsm *m, enum jsm_limit limit)
{
    return m->limit_hits[limit];
}

struct jsm_lowered_limits jsm_lowered_limits_now(const struct jsm *m)
{
    return m->lowered;
}
