/* The time of day by a majority of the voters' wall clocks. A report counts from its arrival, so
 * its error makes a run late, never early.
 *
 * Owns:     nothing. A zeroed struct has no reports.
 * Threads:  one. */
#ifndef CB_NODE_SCHEDULER_WALL_CLOCKS_H
#define CB_NODE_SCHEDULER_WALL_CLOCKS_H

#include <stddef.h>

#include "common/base/cb_limits.h"

/* Limits how long a report counts. */
#define WALL_CLOCKS_REPORT_NS (10 * CB_NS_PER_S)
/* Clocks agree if they differ by at most this much. */
#define WALL_CLOCKS_TOLERANCE_S 60

struct wall_clocks {
    struct wall_report {
        uint64_t member, wall_ns, boot_ns;
    } reports[CB_CLUSTER_NODES_MAX + 1];
};

struct wall_time {
    uint64_t earliest_ns; /* a majority shows this time or a later one; 0: too few reports */
    uint64_t latest_ns;   /* a majority shows this time or an earlier one */
};

void wall_clocks_record(struct wall_clocks *w, struct wall_report report);
struct wall_time wall_clocks_read(const struct wall_clocks *w,
                                  const uint64_t *voters,
                                  size_t n_voters,
                                  uint64_t boot_ns);

static inline bool wall_time_is_agreed(struct wall_time t)
{
    return t.earliest_ns != 0 &&
           t.latest_ns - t.earliest_ns <= WALL_CLOCKS_TOLERANCE_S * CB_NS_PER_S;
}

#endif
