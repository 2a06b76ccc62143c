#include "node/history/history_clock.h"

#include <stdlib.h>
#include <string.h>

/* A member's reading of both clocks varies by less than this. */
#define CHANGE_MIN_MS 250

static int64_t change_at(const struct history_clock *c, size_t i)
{
    return llabs(c->periods[i].to_wall_ms - c->periods[i - 1].to_wall_ms);
}

bool history_clock_set(struct history_clock *c, struct history_period period)
{
    if (c->n > 0 && (period.from_ms <= c->periods[c->n - 1].from_ms ||
                     llabs(period.to_wall_ms - c->periods[c->n - 1].to_wall_ms) < CHANGE_MIN_MS)) {
        return false;
    }
    if (c->n == HISTORY_PERIODS_MAX) {
        size_t smallest = 1;
        for (size_t i = 2; i < c->n; i++) {
            smallest = change_at(c, i) < change_at(c, smallest) ? i : smallest;
        }
        memmove(&c->periods[smallest], &c->periods[smallest + 1],
                (--c->n - smallest) * sizeof(period));
    }
    c->periods[c->n++] = period;
    return true;
}

static int64_t offset_of(const struct history_clock *c, size_t i)
{
    return c->n > 0 ? c->periods[i].to_wall_ms : c->guess_ms;
}

uint64_t history_clock_to_wall(const struct history_clock *c, uint64_t cluster_ms)
{
    size_t i = c->n > 0 ? c->n - 1 : 0;
    while (i > 0 && (int64_t)cluster_ms < c->periods[i].from_ms) {
        i--;
    }
    int64_t ms = (int64_t)(cluster_ms + (uint64_t)offset_of(c, i));
    return ms > 0 ? (uint64_t)ms : 0;
}

int64_t history_clock_first(const struct history_clock *c, uint64_t wall_ms)
{
    size_t i = 0;
    while (i + 1 < c->n && (int64_t)wall_ms - offset_of(c, i) >= c->periods[i + 1].from_ms) {
        i++;
    }
    int64_t ms = (int64_t)wall_ms - offset_of(c, i);
    return i > 0 && ms < c->periods[i].from_ms ? c->periods[i].from_ms : ms;
}

int64_t history_clock_last(const struct history_clock *c, uint64_t wall_ms)
{
    size_t i = c->n > 0 ? c->n - 1 : 0;
    while (i > 0 && (int64_t)wall_ms - offset_of(c, i) < c->periods[i].from_ms) {
        i--;
    }
    int64_t ms = (int64_t)wall_ms - offset_of(c, i);
    return i + 1 < c->n && ms >= c->periods[i + 1].from_ms ? c->periods[i + 1].from_ms - 1 : ms;
}
