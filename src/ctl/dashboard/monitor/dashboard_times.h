/* The run times and waits of the last 24 hours. The leader reports percentiles of a window that
 * grows to ten minutes and then drops its first five. So each time gets the shortest window that
 * contains it, and a reading stays with the period that it covers. A zeroed struct is empty.
 *
 * Owns:     about 7 KiB for each tube that has run a job in that time.
 * Threads:  one. */
#ifndef CB_CTL_DASHBOARD_MONITOR_DASHBOARD_TIMES_H
#define CB_CTL_DASHBOARD_MONITOR_DASHBOARD_TIMES_H

#include "common/base/cb_map.h"
#include "common/wire/wire_jobs.h"
#include "ctl/cli/cli.h"

#define DASHBOARD_TIMES_TUBES_MAX 5000

enum dashboard_time { DASHBOARD_RUN, DASHBOARD_WAIT, DASHBOARD_N_TIMES };

struct dashboard_percentiles {
    uint32_t p50_ms, p99_ms; /* 0: nothing was measured */
};

struct dashboard_times {
    struct dashboard_readings *tubes[DASHBOARD_TIMES_TUBES_MAX];
    size_t n;
    struct cb_map by_name;
    int64_t now_s; /* of the last sample */
};

struct dashboard_percentiles dashboard_percentiles_of(const struct wire_tube_row *t,
                                                      enum dashboard_time kind);
/* Takes the tubes at this time of a monotonic clock. */
void dashboard_times_sample(struct dashboard_times *all,
                            int64_t now_s,
                            const struct wire_tube_row *tubes,
                            size_t n);
/* Returns disjoint segments, the oldest first: [begin_s, end_s, from_s, to_s, p50_ms, p99_ms]. The
 * percentiles cover the time from `from_s` to `to_s`. If `tube` is empty, each segment is that of
 * the tube with the highest p99, whose name follows: percentiles cannot be merged. */
json_t *dashboard_times_json(const struct dashboard_times *all,
                             struct cb_span tube,
                             enum dashboard_time kind);
void dashboard_times_fini(struct dashboard_times *all);

#endif
