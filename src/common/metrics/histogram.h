/* Durations counted in buckets, as Prometheus wants them.
 *
 * All histograms have the same bounds, so zeroed memory is an empty one. Counting takes a few
 * comparisons of integers and needs no library: the pure machines may do it.
 * Owns:     nothing.
 * Does not: read a clock.
 * Threads:  one.
 * Errors:   none. */
#ifndef CB_COMMON_METRICS_HISTOGRAM_H
#define CB_COMMON_METRICS_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#define HISTOGRAM_BUCKETS 26
#define HISTOGRAM_NS_PER_S UINT64_C(1000000000)

struct histogram {
    uint64_t counts[HISTOGRAM_BUCKETS]; /* each duration is in the first bucket that holds it */
    /* The sum has two parts: as nanoseconds alone, it would overflow when a million jobs have
     * waited for six hours. */
    uint64_t sum_s;
    uint64_t sum_ns; /* less than a second */
};

/* The longest duration of a bucket: from 25 microseconds to a day, and then all the rest. */
static inline uint64_t histogram_bound_ns(size_t bucket)
{
    static const uint64_t bounds[HISTOGRAM_BUCKETS] = {
        25000,          50000,       100000,       250000,       500000,        1000000,
        2500000,        5000000,     10000000,     25000000,     50000000,      100000000,
        250000000,      500000000,   1000000000,   2500000000,   5000000000,    10000000000,
        30000000000,    60000000000, 300000000000, 900000000000, 3600000000000, 21600000000000,
        86400000000000, UINT64_MAX};
    return bounds[bucket];
}

/* Returns the bucket. */
static inline size_t histogram_add(struct histogram *h, uint64_t ns)
{
    size_t bucket = 0;
    while (ns > histogram_bound_ns(bucket)) {
        bucket++;
    }
    h->counts[bucket]++;
    h->sum_ns += ns;
    if (h->sum_ns >= HISTOGRAM_NS_PER_S) {
        h->sum_s += h->sum_ns / HISTOGRAM_NS_PER_S;
        h->sum_ns %= HISTOGRAM_NS_PER_S;
    }
    return bucket;
}

static inline uint64_t histogram_count(const struct histogram *h)
{
    uint64_t count = 0;
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        count += h->counts[i];
    }
    return count;
}

/* 0 for an empty one. */
static inline uint64_t histogram_mean_us(const struct histogram *h)
{
    uint64_t count = histogram_count(h);
    return count > 0 ? (h->sum_s * 1000000 + h->sum_ns / 1000) / count : 0;
}

#endif
