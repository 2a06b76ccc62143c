/* Finds when a tube's unusual failures began and ended. A diagnosis begins after the first failures
 * and outlasts the last. So the period grows from the densest failed jobs in both directions, while
 * failures are more frequent than usual. A zeroed struct is empty.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_CTL_DASHBOARD_MONITOR_DASHBOARD_FAILURES_H
#define CB_CTL_DASHBOARD_MONITOR_DASHBOARD_FAILURES_H

#include "common/wire/wire_jobs.h"

/* Widens a selection, because a failure's time is computed from its age at each listing. */
#define DASHBOARD_FAILURES_MARGIN_MS 2000
/* Limits a pause within one period, unless its failures are that rare anyway. */
#define DASHBOARD_FAILURES_PAUSE_MS 300000

struct dashboard_failures {
    int64_t earliest_ms, latest_ms; /* other failures did not cause the diagnosis */
    int64_t onset_ms;               /* a failure after this time caused it, if `has_onset` */
    int64_t busy_ms; /* the last sample with more failures than usual, if `was_busy` */
    int64_t first_ms, last_ms, listed_ms;
    int64_t overrun_ms; /* the last failure of the period's jobs, if it is after `last_ms` */
    int64_t retried_ms; /* the last listing in which one of them waited for a retry */
    int64_t usual_gap_ms, dense_gap_ms; /* mean times between failures */
    uint64_t first_id, last_id;         /* span the period's jobs; 0: none was listed */
    uint32_t peak_per_min;
    uint32_t n_unusual, n_earlier; /* of the diagnosis: all jobs, and those of earlier periods */
    bool is_sampled, has_onset, was_busy;
    bool is_busy;     /* at the last sample */
    bool is_sequel;   /* of another period within the same diagnosis */
    bool is_dated;    /* `first_ms`, `last_ms` and `overrun_ms` are valid */
    bool continues;   /* the last one was recent at `listed_ms` */
    bool is_followed; /* `retried_ms` was recent at `listed_ms` */
    bool is_listed;   /* at least once */
    bool is_changed;  /* possibly, since `listed_ms` */
    bool has_failed_jobs;
    bool has_retrying_jobs; /* at `listed_ms` */
};

struct dashboard_failure {
    int64_t at_ms;
    uint64_t id;
    bool is_final;
};

/* Returns whether later failures may still belong to the period. */
bool dashboard_failures_are_ongoing(const struct dashboard_failures *f);
/* Returns the time of the last failure of a dated period's jobs. */
int64_t dashboard_failures_until_ms(const struct dashboard_failures *f);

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
