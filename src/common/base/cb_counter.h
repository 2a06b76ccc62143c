/* The feature levels of the counters in cb_counter.def. */
#ifndef CB_COMMON_BASE_CB_COUNTER_H
#define CB_COMMON_BASE_CB_COUNTER_H

#include <stdint.h>

/* Returns how many counters exist at a feature level. They are the first rows of the list. Those of
 * level 1 always exist, even while the level is unknown (0). */
static inline uint32_t cb_counter_count(uint32_t level)
{
    uint32_t n = 0;
#define CB_COUNTER(symbol, key, since) n += (since) == 1 || (since) <= level;
#include "common/base/cb_counter.def"
    return n;
}

#endif
