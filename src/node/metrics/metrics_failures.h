/* Failed and retrying jobs, and the runs of each tube.
 *
 * Owns:     nothing.
 * Threads:  the loop's, between two applies. */
#ifndef CB_NODE_METRICS_METRICS_FAILURES_H
#define CB_NODE_METRICS_METRICS_FAILURES_H

#include "common/base/cb_buf.h"
#include "node/jsm/jsm_activity.h"
#include "node/metrics/metrics_jobs.h"

struct metrics_failures {
    uint64_t failed, retrying, attempts; /* of all tubes */
    size_t n;
    struct metrics_tube_failures {
        struct cb_span name;
        uint64_t failed, retrying;
        struct jsm_activity_view activity;
    } tubes[METRICS_TUBES_MAX]; /* those that have series of their own */
};

void metrics_failures(const struct metrics_failures *f, struct cb_buf *out);

#endif
