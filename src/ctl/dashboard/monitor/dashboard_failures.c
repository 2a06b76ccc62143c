#include "ctl/dashboard/monitor/dashboard_failures.h"

#include "common/base/cb_math.h"
#include "common/base/cb_sort.h"

#define MINUTE_MS 60000
#define FLOW_MS 70000            /* a sample's failures of the last minute are no older */
#define INTERVAL_MS 35000        /* limits the time between two samples */
#define FAILING_WINDOW_MS 150000 /* a busy tube's `failing` counts no older failures */
#define AFTER_SAMPLE_MS 90000    /* limits how long after the last symptom a failure still counts */
#define BUSY_PLUS 2    /* a busy minute has this many failures more than its spacing allows */
#define USUAL_FACTOR 3 /* unusual failures are this many times as frequent */
#define DENSE_FACTOR 4 /* a period's failures can be this many times as rare as its densest */
#define SYMPTOM_JOBS 5 /* fewer failures cause no symptom */
#define LEADING_JOBS 4 /* fewer failures before a burst may be chance */
#define BURST_SPACING_MS 5000

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Returns the mean time between failures up to which they count as unusual. The peak's share keeps
 * a period together whose failures are only a little more frequent than usual. */
static int64_t spacing_of(const struct dashboard_failures *f, int64_t most_ms)
{
    int64_t peak_gap_ms = MINUTE_MS / later(f->peak_per_min, 1);
    int64_t unusual_ms = later(f->usual_gap_ms / USUAL_FACTOR, peak_gap_ms * 4 / 3);
    return later(later(earlier(unusual_ms, most_ms), DENSE_FACTOR * f->dense_gap_ms), 1);
}

static int64_t longest_pause_ms(const struct dashboard_failures *f)
{
    return later(DASHBOARD_FAILURES_PAUSE_MS, 2 * spacing_of(f, MINUTE_MS));
}

bool dashboard_failures_are_ongoing(const struct dashboard_failures *f)
{
    return !f->is_dated || f->continues || f->is_busy;
}

int64_t dashboard_failures_until_ms(const struct dashboard_failures *f)
{
    return later(f->last_ms, f->overrun_ms);
}

/* ---- samples ---- */

/* Measures the time before the last minute. One failure is added, because a short time without any
 * proves little. */
static int64_t earlier_gap_ms(const struct wire_tube_row *t)
{
    uint64_t window_ms = cb_max(cb_excess(t->activity.window_ms, MINUTE_MS), MINUTE_MS);
    return (int64_t)(window_ms / (cb_excess(t->activity.failures, t->flow.failures) + 1));
}

static bool exceeds_usual(const struct dashboard_failures *f, const struct wire_tube_row *t)
{
    return t->flow.failures >= MINUTE_MS / spacing_of(f, MINUTE_MS) + BUSY_PLUS;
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
    return f->is_dated && exceeds_usual(f, t) && pause_ms > longest_pause_ms(f);
}

struct dashboard_failures dashboard_failures_sequel(const struct dashboard_failures *f)
{
    CB_ASSERT(f->is_dated);
    return (struct dashboard_failures){.is_sequel = true,
                                       .earliest_ms = f->last_ms + FLOW_MS,
                                       .usual_gap_ms = f->usual_gap_ms,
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
        f->earliest_ms = now_ms - window_ms - BURST_SPACING_MS;
        f->usual_gap_ms = is_start_seen ? earlier_gap_ms(t) : INT64_MAX;
    }
    f->peak_per_min = (uint32_t)cb_max(f->peak_per_min, t->flow.failures);
    /* Without listed jobs, only the samples can show that rare failures continue. */
    f->is_busy = f->last_id != 0 ? exceeds_usual(f, t) : t->flow.failures > 0;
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

/* Returns the middle one of the SYMPTOM_JOBS densest jobs, of which the last is not before
 * `from_ms`, and notes their density. */
static size_t find_densest(struct dashboard_failures *f,
                           const struct dashboard_failure *jobs,
                           size_t n,
                           int64_t from_ms)
{
    CB_ASSERT(n >= SYMPTOM_JOBS && jobs[n - 1].at_ms >= from_ms);
    size_t middle = 0;
    int64_t least_ms = INT64_MAX;
    for (size_t last = SYMPTOM_JOBS - 1; last < n; last++) {
        int64_t span_ms = jobs[last].at_ms - jobs[last + 1 - SYMPTOM_JOBS].at_ms;
        if (jobs[last].at_ms >= from_ms && span_ms < least_ms) {
            least_ms = span_ms;
            middle = last - SYMPTOM_JOBS / 2;
        }
    }
    int64_t gap_ms = least_ms / (SYMPTOM_JOBS - 1) + 1;
    f->dense_gap_ms = f->dense_gap_ms == 0 ? gap_ms : earlier(f->dense_gap_ms, gap_ms);
    return middle;
}

enum direction { BACKWARD = -1, FORWARD = 1 };

struct reach {
    enum direction direction;
    int64_t spacing_ms;
    int64_t surplus; /* of failures, that the first step needs */
};

/* Moves an edge of the period over the sorted jobs beyond it, as far as they have failed at least
 * once in each spacing on average. So many failures bridge a pause, and a single one does not. */
static int64_t move_edge(const struct dashboard_failures *f,
                         const struct dashboard_failure *jobs,
                         size_t n,
                         int64_t edge_ms,
                         struct reach r)
{
    const int64_t pause_ms = longest_pause_ms(f);
    int64_t passed = -r.surplus;
    for (size_t i = 0; i < n; i++) {
        int64_t at_ms = jobs[r.direction == FORWARD ? i : n - 1 - i].at_ms;
        int64_t distance_ms = (at_ms - edge_ms) * r.direction;
        if (distance_ms > pause_ms) {
            break;
        }
        passed += distance_ms > 0;
        if (distance_ms > 0 && passed * r.spacing_ms >= distance_ms) {
            edge_ms = at_ms;
            passed = 0;
        }
    }
    return edge_ms;
}

/* The samples date the start if the jobs that caused the diagnosis are not listed. */
static void find_start(struct dashboard_failures *f,
                       const struct dashboard_failure *jobs,
                       size_t n,
                       bool is_complete)
{
    bool has_cause = f->has_onset && n > 0 && jobs[n - 1].at_ms >= f->onset_ms;
    if (n >= SYMPTOM_JOBS && (has_cause || !f->has_onset)) {
        f->last_ms = jobs[find_densest(f, jobs, n, has_cause ? f->onset_ms : f->earliest_ms)].at_ms;
    } else if (has_cause) {
        f->last_ms = jobs[n - 1].at_ms;
    } else {
        f->first_ms = f->last_ms = f->onset_ms;
        f->is_dated = f->has_onset;
        return;
    }
    /* Older failures need more evidence, so that a user does not retry unrelated jobs. */
    const struct reach burst = {BACKWARD, spacing_of(f, BURST_SPACING_MS), 0};
    const struct reach lead = {BACKWARD, spacing_of(f, MINUTE_MS), LEADING_JOBS};
    f->first_ms = move_edge(f, jobs, n, move_edge(f, jobs, n, f->last_ms, burst), lead);
    if (!is_complete) {
        f->first_ms = earlier(f->first_ms, f->has_onset ? f->onset_ms : f->earliest_ms);
    }
    f->is_dated = true;
}

/* Lists select by a job's last failure, so the selection must follow the period's retries. */
static void note_own_jobs(struct dashboard_failures *f,
                          int64_t now_ms,
                          const struct dashboard_failure *jobs,
                          size_t n)
{
    f->has_retrying_jobs = false;
    for (size_t i = 0; i < n; i++) {
        const struct dashboard_failure *j = &jobs[i];
        bool is_within = j->at_ms <= f->last_ms + DASHBOARD_FAILURES_MARGIN_MS;
        bool is_retry = f->is_followed && j->id >= f->first_id && j->id <= f->last_id;
        if (j->at_ms < f->first_ms - DASHBOARD_FAILURES_MARGIN_MS || !(is_within || is_retry)) {
            continue;
        }
        f->first_id = f->last_id == 0 ? j->id : cb_min(f->first_id, j->id);
        f->last_id = cb_max(f->last_id, j->id);
        if (!is_within) {
            f->overrun_ms = later(f->overrun_ms, j->at_ms);
        }
        f->has_failed_jobs |= j->is_final;
        f->has_retrying_jobs |= !j->is_final;
    }
    f->retried_ms = f->has_retrying_jobs ? now_ms : f->retried_ms;
    /* A job is in neither list while it runs. */
    f->is_followed = (f->is_followed || f->has_retrying_jobs) &&
                     now_ms - f->retried_ms <= DASHBOARD_FAILURES_PAUSE_MS;
}

void dashboard_failures_date(struct dashboard_failures *f,
                             int64_t now_ms,
                             struct dashboard_failure *jobs,
                             size_t n,
                             bool is_complete)
{
    size_t from = 0, to = n;
    f->listed_ms = now_ms;
    f->is_listed = true;
    f->is_changed = false;
    cb_sort(jobs, n, sizeof(*jobs), by_time);
    while (from < to && jobs[from].at_ms < f->earliest_ms) {
        from++;
    }
    while (from < to && jobs[to - 1].at_ms > f->latest_ms) {
        to--;
    }
    const struct dashboard_failure *causes = from < to ? jobs + from : NULL;
    /* Later listings can lack the first jobs, and must not move the start. */
    if (!f->is_dated) {
        find_start(f, causes, to - from, is_complete);
        f->overrun_ms = f->last_ms;
    } else if (to - from >= SYMPTOM_JOBS) { /* the first failures may have been slower */
        (void)find_densest(f, causes, to - from, f->earliest_ms);
    }
    if (!f->is_dated) {
        return;
    }
    const struct reach tail = {FORWARD, spacing_of(f, MINUTE_MS), 0};
    f->last_ms = move_edge(f, causes, to - from, f->last_ms, tail);
    extend_by_samples(f);
    CB_ASSERT(f->first_ms <= f->last_ms);
    f->continues = now_ms - f->last_ms <= tail.spacing_ms;
    note_own_jobs(f, now_ms, jobs, n);
}
