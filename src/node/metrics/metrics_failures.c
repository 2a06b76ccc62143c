#include "node/metrics/metrics_failures.h"

#include <string.h>

#include "common/metrics/metrics.h"

#define AT(member) offsetof(struct metrics_tube_failures, member)

static const struct column {
    void (*begin)(struct cb_buf *out, const char *name, const char *help);
    const char *name, *help;
    size_t at;
} columns[] = {
    {metrics_gauge, "coolbeans_tube_jobs_failed", "A tube's buried jobs and dead letters.",
     AT(failed)},
    {metrics_gauge, "coolbeans_tube_jobs_retrying",
     "A tube's jobs that are delayed after a failed attempt.", AT(retrying)},
    {metrics_counter, "coolbeans_tube_runs_total", "Finished reservations of a tube's jobs.",
     AT(activity.total_runs)},
    {metrics_counter, "coolbeans_tube_failed_attempts_total", "Failed attempts of a tube's jobs.",
     AT(activity.total_failures)},
};

static void
write_column(const struct metrics_failures *f, const struct column *c, struct cb_buf *out)
{
    c->begin(out, c->name, c->help);
    for (size_t i = 0; i < f->n; i++) {
        uint64_t value;
        memcpy(&value, (const char *)&f->tubes[i] + c->at, sizeof(value));
        metrics_sample(out, c->name, &(struct metrics_label){"tube", f->tubes[i].name}, 1, value);
    }
}

/* A histogram for each tube would take seven times as many series. */
static void write_percentiles(const struct metrics_failures *f,
                              enum jsm_duration kind,
                              const char *name,
                              const char *help,
                              struct cb_buf *out)
{
    static const char *const percents[JSM_PERCENTILE_END] = {"50", "95", "99"};
    metrics_gauge(out, name, help);
    for (size_t i = 0; i < f->n; i++) {
        const uint64_t *ns = f->tubes[i].activity.percentiles_ns[kind];
        for (size_t p = 0; p < JSM_PERCENTILE_END && ns[p] != 0; p++) {
            const struct metrics_label labels[] = {{"tube", f->tubes[i].name},
                                                   {"percentile", cb_span_str(percents[p])}};
            metrics_sample_ns(out, name, labels, 2, ns[p]);
        }
    }
}

void metrics_failures(const struct metrics_failures *f, struct cb_buf *out)
{
    metrics_gauge_of(out, "coolbeans_jobs_failed", "Buried jobs and dead letters.", f->failed);
    metrics_gauge_of(out, "coolbeans_jobs_retrying",
                     "Jobs that are delayed after a failed attempt.", f->retrying);
    metrics_counter_of(out, "coolbeans_failed_attempts_total",
                       "Failed attempts, with or without a policy.", f->attempts);
    for (size_t i = 0; i < sizeof(columns) / sizeof(columns[0]); i++) {
        write_column(f, &columns[i], out);
    }
    write_percentiles(f, JSM_WAITED, "coolbeans_tube_wait_seconds",
                      "Time until a job's first reservation, in the last 5 to 10 minutes.", out);
    write_percentiles(f, JSM_RAN, "coolbeans_tube_run_seconds",
                      "Duration of a reservation, in the last 5 to 10 minutes.", out);
}
