/* The random choices that the files of seeded_log.h share. */
#ifndef CB_TESTS_UNIT_NODE_JSM_SEEDED_LOG_CHOICE_H
#define CB_TESTS_UNIT_NODE_JSM_SEEDED_LOG_CHOICE_H

#include "unit/node/jsm/seeded_log.h"

#define SEEDED_TUBES 24
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static inline uint32_t below(struct seeded_log *l, uint64_t n)
{
    return (uint32_t)cb_rng_below(&l->rng, n);
}

static inline bool percent(struct seeded_log *l, uint32_t p)
{
    return below(l, 100) < p;
}

/* The logs of released feature levels must not change. */
static inline unsigned keys_end(const struct seeded_log *l)
{
    if (l->last_level >= JSM_LEVEL_MOVE) {
        return l->last_level > JSM_LEVEL_MOVE ? CB_POLICY_KEY_END : CB_POLICY_GROUP_LAST;
    }
    return l->last_level > JSM_LEVEL_ORDER ? CB_POLICY_MAX_WAIT : CB_POLICY_KEEP;
}

#endif
