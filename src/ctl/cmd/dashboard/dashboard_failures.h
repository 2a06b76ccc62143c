/* Finds when a tube's unusual failures began and ended. A diagnosis begins after the first failures
 * and outlasts the last. So the period begins with the first burst of failed jobs, and lasts while
 * that burst continues or the samples count more failures than usual. A zeroed struct is empty.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_CTL_CMD_DASHBOARD_DASHBOARD_FAILURES_H
#define CB_CTL_CMD_DASHBOARD_DASHBOARD_FAILURES_H

#include "common/wire/wire_jobs.h"

/* Widens a selection, because a failure's time is computed from its age at each listing. */
#define DASHBOARD_FAILURES_MARGIN_MS 2000
/* Limits a pause within one period, unless its failures are that rare anyway. */
#define DASHBOARD_FAILURES_PAUSE_MS 300000

struct dashboard_failures {
    int64_t earliest_ms, latest_ms; /* other failures did not cause the diagnosis */
    int64_t onset_ms;               /* a failure after this time caused it, if `has_onset` */
    int64_t busy_ms; /* the last sample with more failures than usual, if `was_busy` */
    int64_t first_ms, last_ms, gap_ms, listed_ms; /* a longer gap ends a burst */
    uint64_t usual_per_min;
    uint32_t n_unusual, n_earlier; /* of the diagnosis: all jobs, and those of earlier periods */
    bool is_sampled, has_onset, was_busy;
    bool is_busy;    /* at the last sample */
    bool is_sequel;  /* of another period within the same diagnosis */
    bool is_dated;   /* `first_ms`, `last_ms` and `gap_ms` are valid */
    bool continues;  /* the last one was recent at `listed_ms` */
    bool is_changed; /* since `listed_ms` */
    bool has_failed_jobs, has_retrying_jobs;
};

struct dashboard_failure {
    int64_t at_ms;
    bool is_final;
};

/* Returns whether the sample has failures that are too late for this period. They then belong to
 * the period that `dashboard_failures_sequel` returns. */
bool dashboard_failures_begin_again(const struct dashboard_failures *f,
                                    int64_t now_ms,
                                    const struct wire_tube_row *t);
struct dashboard_failures dashboard_failures_sequel(const struct dashboard_failures *f);
/* Takes a sample of the tube in which it has a symptom of failures. `is_start_seen` is false if the
 * symptom may be older than the interval of the samples. */
void dashboard_failures_sample(struct dashboard_failures *f,
                               int64_t now_ms,
                               const struct wire_tube_row *t,
                               bool is_start_seen);
/* Takes the tube's failed and retrying jobs, and reorders them. `is_complete` is false if more jobs
 * may have failed since `earliest_ms`. */
void dashboard_failures_date(struct dashboard_failures *f,
                             int64_t now_ms,
                             struct dashboard_failure *jobs,
                             size_t n,
                             bool is_complete);

#endif
