#include "ctl/cmd/dashboard/dashboard_failures.h"

#include "common/base/cb_math.h"
#include "common/base/cb_sort.h"

#define FAILING_WINDOW_MS 150000 /* a busy tube's `failing` counts no older failures */
#define AFTER_SAMPLE_MS 90000    /* limits how long after the last symptom a failure still counts */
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

void dashboard_failures_sample(struct dashboard_failures *f,
                               int64_t now_ms,
                               const struct wire_tube_row *t)
{
    const struct wire_tube_progress *p = &t->progress;
    int64_t window_ms = p->unusual_failures > 0 ? (int64_t)p->unusual_ms : FAILING_WINDOW_MS;
    int64_t earliest_ms = now_ms - window_ms - BURST_GAP_MIN_MS;
    f->earliest_ms = f->is_sampled ? earlier(f->earliest_ms, earliest_ms) : earliest_ms;
    f->latest_ms = now_ms + AFTER_SAMPLE_MS;
    f->is_changed |= !f->is_sampled || t->flow.failures > 0;
    f->is_sampled = true;
}

static int by_time(const void *a, const void *b)
{
    const struct dashboard_failure *x = a, *y = b;
    return (x->at_ms > y->at_ms) - (x->at_ms < y->at_ms);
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

/* Widens the period to all bursts of the sorted jobs. Single failures around them stay out. */
static void add_bursts(struct dashboard_failures *f, const struct dashboard_failure *jobs, size_t n)
{
    size_t low = n / 4, high = n - 1 - n / 4;
    int64_t mean_ms = (jobs[high].at_ms - jobs[low].at_ms) / (int64_t)cb_max(high - low, 1);
    int64_t gap_ms = later(BURST_GAP_FACTOR * mean_ms, BURST_GAP_MIN_MS);
    size_t largest = 0;
    for (size_t from = 0, to; from < n; from = to) {
        to = end_of_burst(jobs, n, from, gap_ms);
        largest = cb_max(largest, to - from);
    }
    /* Jobs that were retried or deleted since the last listing may have left only single ones. */
    size_t least = f->is_dated ? BURST_JOBS : cb_min(largest, BURST_JOBS);
    for (size_t from = 0, to; from < n; from = to) {
        to = end_of_burst(jobs, n, from, gap_ms);
        int64_t first_ms = jobs[from].at_ms, last_ms = jobs[to - 1].at_ms;
        bool touches = f->is_dated && first_ms <= f->last_ms + DASHBOARD_FAILURES_MARGIN_MS &&
                       last_ms >= f->first_ms;
        if (to - from < least && !touches) {
            continue;
        }
        f->first_ms = f->is_dated ? earlier(f->first_ms, first_ms) : first_ms;
        f->last_ms = f->is_dated ? later(f->last_ms, last_ms) : last_ms;
        f->is_dated = true;
        for (size_t i = from; i < to; i++) {
            *(jobs[i].is_final ? &f->has_failed_jobs : &f->has_retrying_jobs) = true;
        }
    }
    f->continues = f->is_dated && f->listed_ms - f->last_ms <= gap_ms;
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
    bool lacks_start = !f->is_dated && !is_complete && kept == n;
    f->listed_ms = now_ms;
    f->is_changed = f->continues = false;
    if (kept > 0) {
        cb_sort(jobs, kept, sizeof(*jobs), by_time);
        add_bursts(f, jobs, kept);
        f->first_ms = lacks_start ? f->earliest_ms : f->first_ms;
    }
}
