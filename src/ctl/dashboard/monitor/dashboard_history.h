/* Named series of the last 24 hours, with the highest or the lowest value of every five minutes.
 * A zeroed struct is empty.
 *
 * Owns:     about 1.2 KiB for each series. A series exists only while it has a value other than 0.
 * Threads:  one. */
#ifndef CB_CTL_DASHBOARD_MONITOR_DASHBOARD_HISTORY_H
#define CB_CTL_DASHBOARD_MONITOR_DASHBOARD_HISTORY_H

#include "ctl/cli/cli.h"

#define DASHBOARD_HISTORY_STEP_S 300
#define DASHBOARD_HISTORY_STEPS 288
#define DASHBOARD_HISTORY_SERIES_MAX 20000

struct dashboard_history {
    struct dashboard_series **series; /* sorted by name */
    size_t n;
    uint64_t step;        /* the current one, counted from the clock's zero */
    bool is_first_sample; /* of that step */
    bool is_sampled[DASHBOARD_HISTORY_STEPS];
};

/* Begins a sample at this time of a monotonic clock. Series that get no value in it are 0. */
void dashboard_history_begin(struct dashboard_history *h, uint64_t now_s);
void dashboard_history_add(struct dashboard_history *h, struct cb_span name, uint64_t value);
/* Keeps the lowest value instead. A series must get it in every sample. */
void dashboard_history_add_low(struct dashboard_history *h, struct cb_span name, uint64_t value);
/* Returns an array from the oldest sample to the newest, with null for steps without a sample. */
json_t *dashboard_history_json(const struct dashboard_history *h, struct cb_span name);
void dashboard_history_fini(struct dashboard_history *h);

#endif
