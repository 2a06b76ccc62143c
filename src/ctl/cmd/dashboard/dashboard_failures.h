/* Finds when a tube's unusual failures began and ended. A diagnosis begins after the first failures
 * and outlasts the last, so the period comes from the times of the failed jobs. A zeroed struct is
 * empty.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_CTL_CMD_DASHBOARD_DASHBOARD_FAILURES_H
#define CB_CTL_CMD_DASHBOARD_DASHBOARD_FAILURES_H

#include "common/wire/wire_jobs.h"

/* Widens a selection, because a failure's time is computed from its age at each listing. */
#define DASHBOARD_FAILURES_MARGIN_MS 2000

struct dashboard_failures {
    int64_t earliest_ms, latest_ms; /* other failures did not cause the diagnosis */
    int64_t first_ms, last_ms, listed_ms;
    bool is_sampled;
    bool is_dated;   /* `first_ms` and `last_ms` are valid */
    bool continues;  /* the last one was recent at `listed_ms` */
    bool is_changed; /* since `listed_ms` */
    bool has_failed_jobs, has_retrying_jobs;
};

struct dashboard_failure {
    int64_t at_ms;
    bool is_final;
};

/* Takes a sample of the tube in which it has a symptom of failures. */
void dashboard_failures_sample(struct dashboard_failures *f,
                               int64_t now_ms,
                               const struct wire_tube_row *t);
/* Takes the tube's failed and retrying jobs, and reorders them. `is_complete` is false if the tube
 * has older ones. */
void dashboard_failures_date(struct dashboard_failures *f,
                             int64_t now_ms,
                             struct dashboard_failure *jobs,
                             size_t n,
                             bool is_complete);

#endif
