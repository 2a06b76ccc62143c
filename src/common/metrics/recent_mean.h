/* The mean of the latest durations: those of the last 10 to 20 seconds, but at least 20 of them.
 *
 * Owns:     nothing. Zeroed memory has no durations.
 * Threads:  one.
 * Errors:   none. */
#ifndef CB_COMMON_METRICS_RECENT_MEAN_H
#define CB_COMMON_METRICS_RECENT_MEAN_H

#include <stdint.h>

#define RECENT_MEAN_WINDOW_NS UINT64_C(10000000000)
/* A window stays open until it has this many durations, so that one outlier decides nothing. */
#define RECENT_MEAN_COUNT_MIN 20

struct recent_mean {
    struct recent_mean_window {
        uint64_t began_ns, count, sum_ns;
    } current, previous;
};

static inline void recent_mean_add(struct recent_mean *m, uint64_t ns, uint64_t now_ns)
{
    if (m->current.count >= RECENT_MEAN_COUNT_MIN &&
        now_ns - m->current.began_ns >= RECENT_MEAN_WINDOW_NS) {
        m->previous = m->current;
        m->current = (struct recent_mean_window){0};
    }
    m->current.began_ns = m->current.count == 0 ? now_ns : m->current.began_ns;
    m->current.count++;
    m->current.sum_ns += ns;
}

/* Returns the mean in microseconds, rounded up. It is 0 only without durations. */
static inline uint64_t recent_mean_us(const struct recent_mean *m)
{
    uint64_t count = m->current.count + m->previous.count;
    return count > 0 ? (m->current.sum_ns + m->previous.sum_ns) / count / 1000 + 1 : 0;
}

#endif
