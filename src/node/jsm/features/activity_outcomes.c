/* Counts what became of a tube's jobs, and compares its latest jobs with the earlier ones. ADR 42
 * gives the reasons for the numbers. */
#include "node/jsm/features/activity.h"

#define DAY_S 86400

/* A window closes once it is this old, and has this many outcomes. */
#define WINDOW_S 60
#define WINDOW_OUTCOMES 20
/* Fewer earlier jobs do not show what is usual. */
#define KNOWN_JOBS 100
/* A tube begins as if one of so many jobs had failed, which its own jobs soon outweigh. */
#define ASSUMED_JOBS 10
/* A count is unusual from this many times the usual one, plus this many. */
#define UNUSUAL_TIMES 3
#define UNUSUAL_PLUS 5
/* Unusual failures stay current for this long, so that a check under cron sees them. */
#define UNUSUAL_S 900
/* Unusual windows join the earlier ones only after this time. */
#define HELD_S (4 * 3600)
/* First runs no longer count as failing once no run has failed for this long. */
#define FAILING_S 300

static uint64_t ended_jobs(const struct jsm_counts *c)
{
    return c->of[JSM_FINISHED] + c->of[JSM_FAILED] + c->of[JSM_EXPIRED];
}

static uint64_t unhandled(const struct jsm_counts *c)
{
    return cb_excess(c->of[JSM_FAILED], c->of[JSM_HANDLED]);
}

static void add_counts(struct jsm_counts *sum, const struct jsm_counts *c)
{
    for (size_t i = 0; i < JSM_JOB_OUTCOME_END; i++) {
        sum->of[i] += c->of[i];
    }
}

static struct jsm_counts latest_of(const struct jsm_outcomes *o)
{
    struct jsm_counts latest = o->current.counts;
    add_counts(&latest, &o->previous.counts);
    return latest;
}

/* ---- windows ---- */

/* Halving lets a tube that has improved get a stricter measure. */
static void forget_some(struct jsm_outcomes *o, uint32_t now_s)
{
    if (now_s - o->halved_s >= DAY_S && ended_jobs(&o->earlier) >= UINT64_C(2) * KNOWN_JOBS) {
        for (size_t i = 0; i < JSM_JOB_OUTCOME_END; i++) {
            o->earlier.of[i] /= 2;
        }
        o->halved_s = now_s;
    }
}

/* The windows of an incident are held back, or it would soon be the tube's normal. */
static void close_window(struct jsm_outcomes *o, uint32_t now_s)
{
    forget_some(o, now_s);
    if (o->held.since_s != 0 && now_s - o->held.since_s >= HELD_S) {
        add_counts(&o->earlier, &o->held.counts);
        o->held = (struct jsm_outcome_window){0};
    }
    bool is_unusual = o->unusual_s != 0 && o->unusual_s + UNUSUAL_S >= o->previous.since_s;
    if (is_unusual && o->held.since_s == 0) {
        o->held.since_s = now_s;
    }
    add_counts(is_unusual ? &o->held.counts : &o->earlier, &o->previous.counts);
    o->previous = o->current;
    o->current = (struct jsm_outcome_window){.since_s = now_s};
}

static bool is_complete(const struct jsm_outcome_window *w, uint32_t now_s)
{
    const uint64_t *n = w->counts.of;
    return now_s - w->since_s >= WINDOW_S &&
           ended_jobs(&w->counts) + n[JSM_FIRST_FAILED] + n[JSM_FIRST_RELEASED] >= WINDOW_OUTCOMES;
}

/* ---- the comparisons ---- */

/* Workers also wait for something by delayed releases, so these count only where they are rare. */
static uint64_t first_failures(const struct jsm_outcomes *o, const struct jsm_counts *latest)
{
    uint64_t known = ended_jobs(&o->earlier);
    bool are_rare = known >= KNOWN_JOBS && 2 * o->earlier.of[JSM_FIRST_RELEASED] < known;
    return latest->of[JSM_FIRST_FAILED] + (are_rare ? latest->of[JSM_FIRST_RELEASED] : 0);
}

static bool first_runs_fail(const struct jsm_outcomes *o)
{
    const struct jsm_counts latest = latest_of(o);
    uint64_t n = first_failures(o, &latest);
    return n >= JSM_MANY_JOBS && n > latest.of[JSM_FINISHED];
}

/* `n` of `latest` jobs have failed for good. Workers also bury jobs and delete them soon, so the
 * measure is what the earlier windows kept at a time. */
static bool is_unusual(const struct jsm_outcomes *o, uint64_t n, uint64_t latest)
{
    uint64_t known = ended_jobs(&o->earlier) + ASSUMED_JOBS;
    uint64_t failed = o->earlier.of[JSM_KEPT] + 1;
    if (n < UNUSUAL_PLUS) {
        return false;
    }
    bool is_nearly_all = 10 * n > 9 * latest; /* that must never become usual */
    return is_nearly_all || (n - UNUSUAL_PLUS) * known >= UNUSUAL_TIMES * latest * failed;
}

static bool is_current(const struct jsm_surge *s, uint32_t now_s)
{
    return s->kept > 0 && now_s - s->last_s < UNUSUAL_S;
}

static void judge_final_failure(struct jsm_outcomes *o, uint32_t now_s)
{
    const struct jsm_counts latest = latest_of(o);
    struct jsm_surge *s = &o->surge;
    uint64_t n = unhandled(&latest);
    uint64_t *kept = &o->current.counts.of[JSM_KEPT];
    *kept = cb_max(*kept, unhandled(&o->current.counts));
    s->later++;
    if (!is_unusual(o, n, ended_jobs(&latest))) {
        return;
    }
    if (is_current(s, now_s)) {
        s->kept += s->later;
    } else {
        s->kept = n;
        s->first_s = o->previous.since_s;
    }
    s->later = 0;
    s->last_s = o->unusual_s = now_s;
}

/* ---- events ---- */

static void advance(struct jsm_outcomes *o, uint32_t now_s)
{
    if (!o->has_begun) {
        o->has_begun = true;
        o->previous.since_s = o->current.since_s = o->halved_s = now_s;
    } else if (is_complete(&o->current, now_s)) {
        close_window(o, now_s);
    }
}

void jsm_outcomes_count(struct jsm_outcomes *o, enum jsm_job_outcome outcome, uint32_t now_s)
{
    CB_ASSERT(outcome != JSM_HANDLED && outcome != JSM_KEPT && outcome != JSM_FAILED);
    advance(o, now_s);
    o->current.counts.of[outcome]++;
}

/* The periods reach back to the failure, so that handling the job takes it out of them. */
void jsm_outcomes_count_failure(struct jsm_outcomes *o, uint32_t failed_s, uint32_t now_s)
{
    CB_ASSERT(failed_s <= now_s);
    advance(o, now_s);
    o->current.since_s = (uint32_t)cb_min(o->current.since_s, failed_s);
    o->previous.since_s = (uint32_t)cb_min(o->previous.since_s, failed_s);
    o->surge.first_s = (uint32_t)cb_min(o->surge.first_s, failed_s);
    o->current.counts.of[JSM_FAILED]++;
    judge_final_failure(o, now_s);
}

bool jsm_outcomes_run_fails(struct jsm_outcomes *o, uint32_t now_s)
{
    bool is_failing = first_runs_fail(o);
    o->failed_run_s = now_s;
    if (is_failing) {
        o->unusual_s = now_s;
    }
    return is_failing;
}

void jsm_outcomes_failure_is_handled(struct jsm_outcomes *o, uint32_t failed_s)
{
    struct jsm_surge *s = &o->surge;
    if (failed_s >= o->previous.since_s) {
        (failed_s >= o->current.since_s ? &o->current : &o->previous)->counts.of[JSM_HANDLED]++;
    }
    if (failed_s > s->last_s) {
        s->later -= s->later > 0;
    } else if (failed_s >= s->first_s) {
        s->kept -= s->kept > 0;
    }
}

struct jsm_outcomes_view jsm_outcomes_view(const struct jsm_outcomes *o, uint32_t now_s)
{
    struct jsm_outcomes_view v = {0};
    if (now_s - o->failed_run_s < FAILING_S && first_runs_fail(o)) {
        const struct jsm_counts latest = latest_of(o);
        v.first_failures = (uint32_t)cb_min(first_failures(o, &latest), UINT32_MAX);
        v.finished = (uint32_t)cb_min(latest.of[JSM_FINISHED], UINT32_MAX);
    }
    if (is_current(&o->surge, now_s)) {
        v.unusual_failures = (uint32_t)cb_min(o->surge.kept + o->surge.later, UINT32_MAX);
        v.unusual_s = now_s - o->surge.first_s;
        v.unusual_end_s = now_s - o->surge.last_s;
    }
    return v;
}
