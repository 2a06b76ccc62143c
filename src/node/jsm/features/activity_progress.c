/* Measures whether a tube's work gets done: its known runs, its backlog, and series of failures and
 * expiries. ADR 42 gives the reasons for the numbers. */
#include "node/jsm/features/activity.h"

#define MINUTE_S 60
#define HOUR_S 3600
#define DAY_S 86400
#define MS_PER_S UINT64_C(1000)

/* A run is forgotten after two generations. Each lasts for a day and at least this many runs. */
#define GENERATION_RUNS 100
/* No run is overdue sooner. A worker that is started each minute returns within this time. */
#define RUN_LIMIT_MIN_MS 90000
/* No run is known in a new tube, or after a restart. A backlog that has grown for this long then
 * shows that runs should be shorter. */
#define GROWING_RUN_LIMIT_MS 240000
/* Limits the tubes that one worker's run excuses, and so the cost of a reserve. */
#define EXCUSED_WATCHES_MAX 256
/* A backlog that gains fewer jobs in a minute has stopped growing. */
#define GROWTH_MIN 5
/* A series of expiries ends once this many jobs have finished for each. */
#define FINISHED_PER_EXPIRY 9
#define EXPIRY_CREDIT_MAX (5 * FINISHED_PER_EXPIRY)

static uint32_t seconds_of(uint64_t ns)
{
    return (uint32_t)(ns / CB_NS_PER_S);
}

static uint32_t now_s_of(const struct jsm_tube *t)
{
    return seconds_of(t->machine->now_ns);
}

void jsm_progress_init(struct jsm_progress *p, uint64_t now_ns)
{
    p->generation_s = p->finished_s = p->growing_s = p->failing_s = seconds_of(now_ns);
}

/* ---- known runs ---- */

static uint32_t longest_run_ms(const struct jsm_progress *p)
{
    return (uint32_t)cb_max(p->longest_ms, p->earlier_longest_ms);
}

/* The fewer runs are known, the more the next one may differ from them. */
static uint64_t run_limit_ms(const struct jsm_activity *a)
{
    uint64_t n = a != NULL ? a->progress.known_runs : 0;
    if (n == 0) {
        return DAY_S * MS_PER_S;
    }
    uint64_t longest_ms = longest_run_ms(&a->progress);
    uint64_t limit_ms = cb_max(RUN_LIMIT_MIN_MS, 10 * longest_ms);
    if (n >= GENERATION_RUNS) {
        return cb_min(limit_ms, 3 * longest_ms + HOUR_S * MS_PER_S / 4);
    }
    return cb_max(limit_ms, cb_min(longest_ms * 1000 / (n * n), DAY_S * MS_PER_S));
}

void jsm_progress_learn_run(struct jsm_progress *p, uint64_t run_ns)
{
    p->longest_ms = (uint32_t)cb_clamp(run_ns / CB_NS_PER_MS, p->longest_ms, UINT32_MAX);
}

static void count_known_run(struct jsm_progress *p, uint32_t now_s)
{
    if (p->generation_runs >= GENERATION_RUNS && now_s - p->generation_s >= DAY_S) {
        p->earlier_longest_ms = p->longest_ms;
        p->longest_ms = p->generation_runs = 0;
        p->generation_s = now_s;
    }
    p->generation_runs += p->generation_runs < GENERATION_RUNS;
    p->known_runs += p->known_runs < GENERATION_RUNS;
}

/* A worker replaces its own excuse, but not the longer one of another worker. */
void jsm_progress_excuse_worker(const struct jsm_job *j, bool is_running)
{
    const struct jsm_conn *c = j->holder;
    if (c->n_watches < 2 || c->n_watches > EXCUSED_WATCHES_MAX) {
        return;
    }
    uint32_t until_s = now_s_of(j->tube);
    until_s += is_running ? (uint32_t)(run_limit_ms(j->tube->activity) / MS_PER_S) : JSM_RECENT_S;
    for (uint32_t i = 0; i < c->n_watches; i++) {
        struct jsm_tube *t = c->watches[i]->tube;
        if (t != j->tube && (t->excused_by == (uint32_t)c->seq || until_s > t->excused_until_s)) {
            t->excused_by = (uint32_t)c->seq;
            t->excused_until_s = until_s;
        }
    }
}

/* ---- series of failures and expiries ---- */

/* A rare event stays current for a few of its usual intervals. */
static uint32_t current_count(const struct jsm_series *s, uint32_t now_s)
{
    return now_s - s->last_s <= cb_max(MINUTE_S, UINT64_C(4) * s->interval_s) ? s->count : 0;
}

static void extend(struct jsm_series *s, uint32_t now_s)
{
    uint32_t interval_s = s->count > 0 ? (uint32_t)cb_min(now_s - s->last_s, HOUR_S) : 0;
    s->interval_s = s->count > 1 ? (3 * s->interval_s + interval_s) / 4 : interval_s;
    s->count += s->count < UINT32_MAX;
    s->last_s = now_s;
}

void jsm_progress_job_finishes(struct jsm_progress *p, uint64_t now_ns, bool ends_run)
{
    p->finished_s = p->failing_s = seconds_of(now_ns);
    p->expiry_credit -= p->expiry_credit > 0;
    if (p->expiry_credit == 0) {
        p->expiries.count = 0;
    }
    if (ends_run || p->last_cause == CB_CAUSE_BURY) { /* unlike a delete after the TTR */
        p->failures.count = 0;
    }
    if (ends_run) {
        count_known_run(p, p->finished_s);
        jsm_progress_learn_run(p, p->last_run_ns);
    }
}

/* Retries do not extend the series, or one bad job would look like a failing tube. */
void jsm_progress_run_fails(const struct jsm_job *j, uint32_t cause, bool is_failing)
{
    struct jsm_progress *p = &j->tube->activity->progress;
    uint32_t now_s = now_s_of(j->tube);
    if (!is_failing && current_count(&p->failures, now_s) < JSM_MANY_JOBS) {
        p->failing_s = now_s;
    }
    if (jsm_runs_of(j) == 1) {
        extend(&p->failures, now_s);
    }
    p->last_cause = cause;
}

void jsm_progress_job_expires(struct jsm_progress *p, uint64_t now_ns)
{
    uint32_t now_s = seconds_of(now_ns);
    if (now_s - p->expiries.last_s > DAY_S / 2) {
        p->expiries.count = 0;
    }
    extend(&p->expiries, now_s);
    p->expiry_credit =
        (uint32_t)cb_min(p->expiry_credit + FINISHED_PER_EXPIRY, (uint64_t)EXPIRY_CREDIT_MAX);
}

/* ---- the backlog ---- */

/* Each sample precedes the first change in its slice, so the oldest one within the minute has the
 * level of about a minute ago. */
static int32_t growth_of(const struct jsm_progress *p, uint32_t level, uint32_t now_s)
{
    const struct jsm_sample *oldest = NULL;
    for (const struct jsm_sample *s = p->samples; s < p->samples + JSM_SLICES; s++) {
        if (s->at_s != 0 && now_s - s->at_s < MINUTE_S &&
            (oldest == NULL || s->at_s < oldest->at_s)) {
            oldest = s;
        }
    }
    return oldest != NULL ? (int32_t)(level - oldest->level) : 0;
}

void jsm_progress_sample(struct jsm_progress *p, uint64_t now_ns, uint32_t level)
{
    uint32_t now_s = seconds_of(now_ns);
    if (growth_of(p, level, now_s) < GROWTH_MIN) {
        p->growing_s = now_s;
    }
    p->samples[now_s / JSM_SLICE_S % JSM_SLICES] = (struct jsm_sample){now_s, level};
    p->next_sample_ns = (uint64_t)(now_s / JSM_SLICE_S + 1) * JSM_SLICE_S * CB_NS_PER_S;
}

/* ---- limited groups ---- */

/* A group that reopens stays out of the backlog for as long as it was closed, up to JSM_RECENT_S.
 * So a rate keeps it out for good, but short retries do not. */
static void set_flow(struct jsm_group_count *g, enum jsm_group_flow flow, uint64_t now_ns)
{
    bool is_halted = jsm_activity_is_halted(flow);
    uint64_t halted_ns = cb_excess(now_ns, g->limited_ns);
    uint64_t until_ns = now_ns + cb_min(halted_ns, JSM_RECENT_S * CB_NS_PER_S);
    if (g->flow == JSM_GROUP_CLOSED && flow != JSM_GROUP_CLOSED) {
        g->waits_from_s = seconds_of(until_ns + CB_NS_PER_S - 1);
    }
    if (is_halted && !jsm_activity_is_halted(g->flow)) {
        g->limited_ns = cb_excess(now_ns, cb_excess(g->limited_ns, now_ns));
    } else if (!is_halted && jsm_activity_is_halted(g->flow)) {
        g->limited_ns = until_ns;
    }
    g->flow = (uint8_t)flow;
}

bool jsm_activity_is_limited(const struct jsm_group_count *g, uint64_t now_ns)
{
    return jsm_activity_is_halted(g->flow) || now_ns < g->limited_ns;
}

/* A starved group never changes, so nothing would count it again. The sums of reopened groups
 * therefore lapse after two epochs. */
static uint32_t epoch_of(uint64_t now_ns)
{
    return seconds_of(now_ns) / JSM_RECENT_S + 2;
}

static uint32_t reopened_in(const struct jsm_tube *t, uint32_t epoch)
{
    if (epoch == t->reopened_epoch) {
        return t->n_reopened;
    }
    return epoch + 1 == t->reopened_epoch ? t->n_reopened_before : 0;
}

static void
count_reopened(struct jsm_tube *t, struct jsm_group_count *g, uint32_t ready, bool is_reopened)
{
    uint32_t epoch = epoch_of(t->machine->now_ns);
    t->n_reopened_before = reopened_in(t, epoch - 1) - (g->epoch == epoch - 1 ? g->ready : 0);
    t->n_reopened = reopened_in(t, epoch) - (g->epoch == epoch ? g->ready : 0);
    t->n_reopened += is_reopened ? ready : 0;
    t->reopened_epoch = epoch;
    g->epoch = is_reopened ? epoch : 0;
}

void jsm_activity_count_group(struct jsm_tube *t,
                              struct jsm_group_count *g,
                              uint32_t ready,
                              enum jsm_group_flow flow)
{
    t->n_closed += (jsm_activity_is_halted(flow) ? ready : 0) -
                   (jsm_activity_is_halted(g->flow) ? g->ready : 0);
    t->n_held_back +=
        (flow != JSM_GROUP_OPEN ? ready : 0) - (g->flow != JSM_GROUP_OPEN ? g->ready : 0);
    set_flow(g, flow, t->machine->now_ns);
    bool is_limited = jsm_activity_is_limited(g, t->machine->now_ns);
    bool is_reopened = is_limited && !jsm_activity_is_halted(flow);
    if (is_reopened || g->epoch != 0) {
        count_reopened(t, g, ready, is_reopened);
    }
    t->limited_change += is_limited ? ready - g->ready : 0;
    g->ready = ready;
}

/* ---- reading ---- */

void jsm_progress_view(const struct jsm_activity *a, uint64_t now_ns, struct jsm_progress_view *out)
{
    const struct jsm_progress *p = &a->progress;
    uint32_t now_s = seconds_of(now_ns);
    *out = (struct jsm_progress_view){
        .run_limit_ms = run_limit_ms(a),
        .longest_run_ms = longest_run_ms(p),
        .unfinished_s = now_s - p->finished_s,
        .failing_s = now_s - p->failing_s,
        .failed_jobs = current_count(&p->failures, now_s),
        .expired_jobs = current_count(&p->expiries, now_s),
        .last_cause = p->last_cause,
    };
}

/* A worker that polls watches one tube at a time, so the tube's last worker is checked too. */
static bool is_worker_elsewhere(const struct jsm_tube *t, uint64_t now_ns)
{
    const struct jsm_conn *c = jsm_activity_active_worker(t, now_ns);
    if (c != NULL && c->held.len == 0) {
        return true;
    }
    if (c != NULL) {
        const struct jsm_job *j = jsm_job_of(c->held.nodes[0]);
        uint64_t running_ns = jsm_activity_running_ns(j) + (now_ns - t->machine->now_ns);
        if (running_ns / CB_NS_PER_MS < run_limit_ms(j->tube->activity)) {
            return true;
        }
    }
    return t->n_watching > 0 && seconds_of(now_ns) < t->excused_until_s;
}

struct jsm_backlog_view jsm_read_backlog(const struct jsm *m, uint32_t place, uint64_t elapsed_ns)
{
    CB_ASSERT(place < m->n_tubes);
    const struct jsm_tube *t = m->tubes[place];
    uint64_t now_ns = m->now_ns + elapsed_ns;
    uint32_t epoch = epoch_of(now_ns);
    struct jsm_backlog_view v = {
        .run_limit_ms = run_limit_ms(t->activity),
        .held_back = t->n_held_back,
        .limited = t->n_closed + reopened_in(t, epoch) + reopened_in(t, epoch - 1),
        .is_worker_elsewhere =
            t->n_ready > 0 && t->n_reserved == 0 && is_worker_elsewhere(t, now_ns),
    };
    if (t->activity != NULL) {
        const struct jsm_progress *p = &t->activity->progress;
        v.level = jsm_activity_level(t);
        v.growth = growth_of(p, v.level, seconds_of(now_ns));
        v.growing_s = v.growth >= GROWTH_MIN ? seconds_of(now_ns) - p->growing_s : 0;
        if (p->known_runs == 0 && v.growing_s * MS_PER_S >= GROWING_RUN_LIMIT_MS) {
            v.run_limit_ms = GROWING_RUN_LIMIT_MS;
        }
    }
    return v;
}
