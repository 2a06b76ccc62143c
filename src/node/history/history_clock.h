/* Converts the cluster's clock to the time of day as it was at each moment.
 *
 * Records have the cluster's clock, which orders them alike on all members. Its distance from the
 * wall clocks changes when those are set, or when it loses time in an outage. Each change starts a
 * new period, so it moves no earlier record. Times are milliseconds.
 * Owns:     nothing. A zeroed struct has no periods.
 * Threads:  one at a time. */
#ifndef CB_NODE_HISTORY_HISTORY_CLOCK_H
#define CB_NODE_HISTORY_HISTORY_CLOCK_H

#include <stddef.h>
#include <stdint.h>

/* Limits the periods. Beyond it, the smallest change is forgotten. */
#define HISTORY_PERIODS_MAX 1024

struct history_clock {
    struct history_period {
        int64_t from_ms; /* the first period also covers all earlier times */
        int64_t to_wall_ms;
    } periods[HISTORY_PERIODS_MAX];
    size_t n;
    int64_t guess_ms; /* applies while there is no period */
};

/* Starts a period, unless the last one is nearly the same or later. Returns true if it did. */
bool history_clock_set(struct history_clock *c, struct history_period period);
/* Returns 0 for a time before 1970. */
uint64_t history_clock_to_wall(const struct history_clock *c, uint64_t cluster_ms);
/* These return the first time whose time of day is at least `wall_ms`, and the last one whose time
 * of day is at most that. Where a clock was set back, times between them can be outside. */
int64_t history_clock_first(const struct history_clock *c, uint64_t wall_ms);
int64_t history_clock_last(const struct history_clock *c, uint64_t wall_ms);

#endif
