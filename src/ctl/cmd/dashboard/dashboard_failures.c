#include "ctl/cmd/dashboard/dashboard_failures.h"

#include "common/base/cb_math.h"
#include "common/base/cb_sort.h"

#define MINUTE_MS 60000
#define FLOW_MS 70000            /* a sample's failures of the last minute are no older */
#define INTERVAL_MS 35000        /* limits the time between two samples */
#define FAILING_WINDOW_MS 150000 /* a busy tube's `failing` counts no older failures */
#define AFTER_SAMPLE_MS 90000    /* limits how long after the last symptom a failure still counts */
#define BUSY_FACTOR 3            /* a busy minute has this many times the usual failures, */
#define BUSY_PLUS 3              /* and this many more */
#define SYMPTOM_JOBS 5           /* fewer failures cause no symptom */
#define BURST_JOBS 10            /* fewer failures apart from the others may be chance */
#define BURST_GAP_FACTOR 8       /* of the mean time between failures; it ends a burst */
#define BURST_GAP_MIN_MS 5000

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* ---- samples ---- */

/* Returns the failures of a minute before the last one. */
static uint64_t earlier_per_min(const struct wire_tube_row *t)
{
    uint64_t window_ms = cb_max(cb_excess(t->activity.window_ms, MINUTE_MS), MINUTE_MS);
    return cb_excess(t->activity.failures, t->flow.failures) * MINUTE_MS / window_ms;
}

static bool exceeds_usual(const struct dashboard_failures *f, const struct wire_tube_row *t)
{
    return t->flow.failures >= BUSY_FACTOR * f->usual_per_min + BUSY_PLUS;
}

/* The samples also count the failures of jobs that have since been retried or deleted. */
static void extend_by_samples(struct dashboard_failures *f)
{
    if (f->is_dated && f->was_busy) {
        f->last_ms = later(f->last_ms, f->busy_ms - FLOW_MS);
    }
}

bool dashboard_failures_begin_again(const struct dashboard_failures *f,
                                    int64_t now_ms,
                                    const struct wire_tube_row *t)
{
    int64_t pause_ms = now_ms - INTERVAL_MS - f->last_ms;
    return f->is_dated && exceeds_usual(f, t) &&
           pause_ms > later(DASHBOARD_FAILURES_PAUSE_MS, f->gap_ms);
}

struct dashboard_failures dashboard_failures_sequel(const struct dashboard_failures *f)
{
    CB_ASSERT(f->is_dated);
    return (struct dashboard_failures){.is_sequel = true,
                                       .earliest_ms = f->last_ms + FLOW_MS,
                                       .usual_per_min = f->usual_per_min,
                                       .n_earlier = f->n_unusual};
}

void dashboard_failures_sample(struct dashboard_failures *f,
                               int64_t now_ms,
                               const struct wire_tube_row *t,
                               bool is_start_seen)
{
    const struct wire_tube_progress *p = &t->progress;
    if (!f->is_sampled) {
        f->has_onset = is_start_seen && t->flow.failures > 0;
        f->onset_ms = now_ms - INTERVAL_MS;
    }
    if (!f->is_sampled && !f->is_sequel) {
        int64_t window_ms = p->unusual_failures > 0 ? (int64_t)p->unusual_ms : FAILING_WINDOW_MS;
        f->earliest_ms = now_ms - window_ms - BURST_GAP_MIN_MS;
        f->usual_per_min = is_start_seen ? UINT64_MAX : 0;
    }
    f->usual_per_min = cb_min(f->usual_per_min, earlier_per_min(t));
    /* Without listed jobs, only the samples can show that rare failures continue. */
    bool has_jobs = f->has_failed_jobs || f->has_retrying_jobs;
    f->is_busy = has_jobs ? exceeds_usual(f, t) : t->flow.failures > 0;
    if (f->is_busy) {
        f->was_busy = true;
        f->busy_ms = now_ms;
    }
    extend_by_samples(f);
    f->n_unusual = p->unusual_failures;
    f->latest_ms = now_ms + AFTER_SAMPLE_MS;
    f->is_changed |= !f->is_sampled || t->flow.failures > 0;
    f->is_sampled = true;
}

/* ---- listings ---- */

static int by_time(const void *a, const void *b)
{
    const struct dashboard_failure *x = a, *y = b;
    return (x->at_ms > y->at_ms) - (x->at_ms < y->at_ms);
}

static int64_t gap_of(const struct dashboard_failure *jobs, size_t n)
{
    if (n < 2) {
        return BURST_GAP_MIN_MS;
    }
    size_t low = n / 4, high = n - 1 - n / 4;
    int64_t mean_ms = (jobs[high].at_ms - jobs[low].at_ms) / (int64_t)(high - low);
    return later(BURST_GAP_FACTOR * mean_ms, BURST_GAP_MIN_MS);
}

/* Returns the end of the burst that begins at `from`. */
static size_t
end_of_burst(const struct dashboard_failure *jobs, size_t n, size_t from, int64_t gap_ms)
{
    do {
        from++;
    } while (from < n && jobs[from].at_ms - jobs[from - 1].at_ms <= gap_ms);
    return from;
}

/* Returns the size of a burst, or 0 if it cannot have caused the diagnosis. */
static size_t weigh(const struct dashboard_failures *f, size_t size, int64_t last_ms)
{
    bool fits = f->has_onset ? last_ms >= f->onset_ms : size >= SYMPTOM_JOBS;
    return fits || size >= BURST_JOBS ? size : 0;
}

/* Spans the large bursts of the sorted jobs, or else the largest one. The samples date the start if
 * the jobs that caused the diagnosis are not listed. */
static void find_start(struct dashboard_failures *f,
                       const struct dashboard_failure *jobs,
                       size_t n,
                       bool is_complete)
{
    size_t least = 1;
    f->gap_ms = gap_of(jobs, n);
    for (size_t from = 0, to; from < n; from = to) {
        to = end_of_burst(jobs, n, from, f->gap_ms);
        least = cb_clamp(weigh(f, to - from, jobs[to - 1].at_ms), least, BURST_JOBS);
    }
    for (size_t from = 0, to; from < n; from = to) {
        to = end_of_burst(jobs, n, from, f->gap_ms);
        if (weigh(f, to - from, jobs[to - 1].at_ms) >= least) {
            f->first_ms = f->is_dated ? f->first_ms : jobs[from].at_ms;
            f->last_ms = jobs[to - 1].at_ms;
            f->is_dated = true;
        }
    }
    if (f->is_dated && !is_complete) {
        f->first_ms = earlier(f->first_ms, f->has_onset ? f->onset_ms : f->earliest_ms);
    } else if (!f->is_dated && f->has_onset) {
        f->first_ms = f->last_ms = f->onset_ms;
        f->gap_ms = BURST_GAP_MIN_MS;
        f->is_dated = true;
    }
}

/* The last failures of a trickle come after the last busy sample. */
static bool belongs(const struct dashboard_failures *f, int64_t at_ms)
{
    bool is_trickle = at_ms <= f->busy_ms + INTERVAL_MS && at_ms - f->last_ms <= INTERVAL_MS;
    return at_ms - f->last_ms <= f->gap_ms || (f->was_busy && (at_ms <= f->busy_ms || is_trickle));
}

static void find_end(struct dashboard_failures *f, const struct dashboard_failure *jobs, size_t n)
{
    if (n >= BURST_JOBS) { /* the first few failures may have been slower than the rest */
        f->gap_ms = earlier(f->gap_ms, gap_of(jobs, n));
    }
    for (const struct dashboard_failure *j = jobs; j < jobs + n && belongs(f, j->at_ms); j++) {
        if (j->at_ms >= f->first_ms - DASHBOARD_FAILURES_MARGIN_MS) {
            f->last_ms = later(f->last_ms, j->at_ms);
            f->has_failed_jobs |= j->is_final;
            f->has_retrying_jobs |= !j->is_final;
        }
    }
    CB_ASSERT(f->first_ms <= f->last_ms);
}

void dashboard_failures_date(struct dashboard_failures *f,
                             int64_t now_ms,
                             struct dashboard_failure *jobs,
                             size_t n,
                             bool is_complete)
{
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        if (jobs[i].at_ms >= f->earliest_ms && jobs[i].at_ms <= f->latest_ms) {
            jobs[kept++] = jobs[i];
        }
    }
    cb_sort(jobs, kept, sizeof(*jobs), by_time);
    /* Later listings can lack the first jobs, and must not move the start. */
    if (!f->is_dated) {
        find_start(f, jobs, kept, is_complete);
    }
    extend_by_samples(f);
    if (f->is_dated && kept > 0) {
        find_end(f, jobs, kept);
    }
    f->listed_ms = now_ms;
    f->is_changed = false;
    f->continues = f->is_dated && now_ms - f->last_ms <= f->gap_ms;
}
