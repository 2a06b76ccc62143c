/* The rule that decides whether a series of seeds passes. */
#ifndef CB_TESTS_SIM_SIM_SERIES_H
#define CB_TESTS_SIM_SIM_SERIES_H

#include <stdint.h>

/* Sound source misses a bound on time in a rare seed, so only a higher rate is a regression. */
#define SIM_SEEDS_PER_MISS 500

/* Returns how many of these seeds may miss a bound on time. */
static inline uint64_t sim_series_misses_allowed(uint64_t seeds)
{
    return (seeds + SIM_SEEDS_PER_MISS - 1) / SIM_SEEDS_PER_MISS;
}

/* Returns true if the series passes. `failed` counts the seeds with a violation or a crash. */
static inline bool sim_series_passes(uint64_t seeds, uint64_t failed, uint64_t missed)
{
    return failed == 0 && missed <= sim_series_misses_allowed(seeds);
}

#endif
