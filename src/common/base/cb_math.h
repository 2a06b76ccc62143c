/* Comparisons and saturating arithmetic for unsigned sizes and times. */
#ifndef CB_COMMON_BASE_CB_MATH_H
#define CB_COMMON_BASE_CB_MATH_H

#include <stdint.h>

static inline uint64_t cb_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t cb_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* Returns `value` limited to [low, high], or `high` if the two contradict each other. */
static inline uint64_t cb_clamp(uint64_t value, uint64_t low, uint64_t high)
{
    return cb_min(cb_max(value, low), high);
}

/* Returns a - b, or 0 if b is larger. */
static inline uint64_t cb_excess(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

#endif
