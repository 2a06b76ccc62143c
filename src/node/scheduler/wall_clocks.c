#include "node/scheduler/wall_clocks.h"

#include "common/base/cb_assert.h"

/* Returns the place of the member's report, or else of the oldest one. */
static size_t place_of(const struct wall_clocks *w, uint64_t member)
{
    size_t oldest = 0;
    for (size_t i = 0; i < sizeof(w->reports) / sizeof(w->reports[0]); i++) {
        if (w->reports[i].member == member) {
            return i;
        }
        oldest = w->reports[i].boot_ns < w->reports[oldest].boot_ns ? i : oldest;
    }
    return oldest;
}

void wall_clocks_record(struct wall_clocks *w, struct wall_report report)
{
    w->reports[place_of(w, report.member)] = report;
}

struct wall_time wall_clocks_read(const struct wall_clocks *w,
                                  const uint64_t *voters,
                                  size_t n_voters,
                                  uint64_t boot_ns)
{
    uint64_t sorted[CB_CLUSTER_NODES_MAX] = {0};
    size_t n = 0;
    CB_ASSERT(n_voters <= CB_CLUSTER_NODES_MAX);
    for (size_t i = 0; i < n_voters; i++) {
        const struct wall_report *r = &w->reports[place_of(w, voters[i])];
        uint64_t age_ns = boot_ns - r->boot_ns;
        if (r->member == voters[i] && r->wall_ns != 0 && age_ns < WALL_CLOCKS_REPORT_NS) {
            size_t at = n++;
            for (; at > 0 && sorted[at - 1] > r->wall_ns + age_ns; at--) {
                sorted[at] = sorted[at - 1];
            }
            sorted[at] = r->wall_ns + age_ns;
        }
    }
    size_t majority = n_voters / 2 + 1;
    return n < majority ? (struct wall_time){0}
                        : (struct wall_time){sorted[n - majority], sorted[majority - 1]};
}
