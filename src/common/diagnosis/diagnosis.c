#include "common/diagnosis/diagnosis.h"

#include "common/base/cb_command.h"
#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"

#define POLL_MS 30000 /* a worker that polls sleeps for less */
#define CRON_MS 75000 /* a worker that is started each minute returns sooner */
#define MINUTE_MS 60000
#define SHARED_MS 240000 /* a worker that serves several tubes may be away for so long */
#define MANY_JOBS 10     /* fewer may be chance */
#define FEW_EXPIRIES 5   /* the same where runs are rare, since each expiry loses a job */
#define FEW_RESERVES 3   /* a running job with more is likely to fail again */

const char *const symptom_names[SYMPTOM_END] = {
    [SYMPTOM_STALLED] = "stalled",   [SYMPTOM_FAILING] = "failing", [SYMPTOM_BEHIND] = "behind",
    [SYMPTOM_EXPIRING] = "expiring", [SYMPTOM_LOOPING] = "looping", [SYMPTOM_BLOCKED] = "blocked",
    [SYMPTOM_FULL] = "full",         [SYMPTOM_FAILED] = "failed",
};

const char *const alarm_names[ALARM_END] = {
    [ALARM_FULL] = "full",       [ALARM_LOOPING] = "looping", [ALARM_NO_WORKERS] = "no_workers",
    [ALARM_STOPPED] = "stopped", [ALARM_LATE] = "late",       [ALARM_FAILED] = "failed",
};

/* ---- figures ---- */

/* Returns false for a tube that has had no worker. */
static bool has_progress(const struct wire_tube_row *t)
{
    return t->progress.run_limit_ms != 0;
}

static uint64_t backlog_of(const struct wire_tube_row *t)
{
    return has_progress(t) ? t->progress.backlog : t->ready;
}

uint64_t diagnosis_idle_ms(const struct wire_tube_row *t)
{
    return t->flow.quiet_ms != 0 ? cb_min(t->open_ms, t->flow.quiet_ms) : t->open_ms;
}

uint64_t diagnosis_backlog_age_ms(const struct wire_tube_row *t)
{
    return has_progress(t) ? t->progress.backlog_ms : t->oldest_ready_ms;
}

int64_t diagnosis_growth(const struct wire_tube_row *t)
{
    if (has_progress(t)) {
        return (int64_t)t->progress.backlog_rise - t->progress.backlog_fall;
    }
    int64_t change = (int64_t)cb_min(t->ready, UINT32_MAX) - t->flow.earlier_ready;
    return t->flow.earlier_ms >= POLL_MS ? change * MINUTE_MS / t->flow.earlier_ms : 0;
}

uint64_t diagnosis_drain_ms(const struct wire_tube_row *t)
{
    int64_t growth = diagnosis_growth(t);
    return growth < 0 ? backlog_of(t) * MINUTE_MS / (uint64_t)-growth : UINT64_MAX;
}

uint64_t diagnosis_finished(const struct wire_tube_row *t)
{
    return cb_excess(t->flow.runs, (uint64_t)t->flow.failures + t->progress.postponed);
}

bool diagnosis_has_overdue_run(const struct wire_tube_row *t)
{
    return has_progress(t) && t->flow.suspect.running_ms > t->progress.run_limit_ms;
}

/* A watcher may be busy in another tube. Producers watch `default` too, so that tells nothing. */
static bool has_worker(const struct wire_tube_row *t)
{
    return t->reserved > 0 || t->flow.is_worker_active ||
           (t->watching > 0 && !cb_span_eq(cb_namespace_strip(cb_namespace_of(t->name), t->name),
                                           cb_span_str("default")));
}

static bool lacks_workers(const struct wire_tube_row *t)
{
    return diagnosis_has_work(t) && diagnosis_idle_ms(t) >= POLL_MS && !has_worker(t);
}

/* Returns CONCERN_NORMAL unless a group has more than a short run or one quick retry in its way. */
static enum concern judge_blocker(const struct wire_tube_row *t)
{
    const struct wire_tube_suspect *s = &t->flow.suspect;
    if (s->role != WIRE_SUSPECT_BLOCKS) { /* the row does not describe the job */
        return t->groups.blocked_ms >= MINUTE_MS ? CONCERN_NOTICE : CONCERN_NORMAL;
    }
    if (s->state == CB_STATE_BURIED) {
        return CONCERN_TROUBLE;
    }
    bool may_wait_for_gate = has_progress(t) ? s->is_gated : t->groups.closed > 0;
    if (may_wait_for_gate || s->blocked_ms < MINUTE_MS) {
        return CONCERN_NORMAL;
    }
    bool is_failing = cb_cause_name(s->cause) != NULL && s->cause != CB_CAUSE_CONNECTION_LOST &&
                      (s->state != CB_STATE_RESERVED || s->reserves > FEW_RESERVES);
    return is_failing ? CONCERN_TROUBLE : CONCERN_NOTICE;
}

/* ---- symptoms; none depends on another ---- */

/* Returns for how long the tube has been overdue for a run, or 0. */
static uint64_t overdue_ms(const struct wire_tube_row *t)
{
    const struct wire_tube_progress *p = &t->progress;
    return p->is_worker_elsewhere ? 0 : cb_excess(p->stopped_ms, p->run_limit_ms);
}

static bool is_stalled(const struct wire_tube_row *t)
{
    bool may_return = t->flow.quiet_ms != 0 && diagnosis_idle_ms(t) < CRON_MS;
    return (lacks_workers(t) && !may_return) || overdue_ms(t) > 0;
}

/* Jobs were available for a minute, and one of them has waited for more than a poll. */
static bool has_backlog(const struct wire_tube_row *t)
{
    /* Without progress, the figures include the jobs of groups that cannot run. */
    bool counts_closed_groups =
        !has_progress(t) && (t->groups.closed > 0 || judge_blocker(t) != CONCERN_NORMAL);
    return diagnosis_has_work(t) && t->open_ms >= MINUTE_MS &&
           diagnosis_backlog_age_ms(t) >= POLL_MS && !counts_closed_groups;
}

/* One batch of puts during a long run is no growth, so this needs more than a minute. */
static bool grows_without_runs(const struct wire_tube_row *t)
{
    const struct wire_tube_progress *p = &t->progress;
    return diagnosis_idle_ms(t) >= POLL_MS &&
           p->growing_ms >= (p->is_worker_elsewhere ? SHARED_MS : CRON_MS);
}

/* With few runs a minute the jobs are long ones, and some of them always wait. */
static bool is_behind(const struct wire_tube_row *t)
{
    const struct wire_tube_flow *f = &t->flow;
    if (!has_backlog(t) || lacks_workers(t)) {
        return false;
    }
    bool grows =
        diagnosis_growth(t) >= MANY_JOBS && (f->earlier_ms >= POLL_MS || grows_without_runs(t));
    bool stays = f->is_overtaken ||
                 (f->earlier_ms >= POLL_MS && diagnosis_drain_ms(t) > DIAGNOSIS_LONG_WAIT_MS);
    return grows || (f->runs >= MANY_JOBS && stays) ||
           (t->reserved == 0 && diagnosis_idle_ms(t) >= DIAGNOSIS_LONG_WAIT_MS);
}

static uint64_t failed_jobs(const struct wire_tube_row *t)
{
    return t->buried + t->dead_letters + t->failed_elsewhere;
}

/* The node compares the latest jobs with the earlier ones. Without progress, runs count. */
static bool is_failing(const struct wire_tube_row *t)
{
    const struct wire_tube_flow *f = &t->flow;
    const struct wire_tube_progress *p = &t->progress;
    bool is_most = UINT64_C(2) * f->failures > f->runs;
    if (p->failed_jobs >= MANY_JOBS && (is_most || f->runs < MANY_JOBS)) {
        return true;
    }
    if (!p->counts_jobs) {
        return is_most && cb_excess(f->failures, p->set_aside) >= MANY_JOBS;
    }
    return p->first_failures > 0 && t->ready + t->reserved + t->delayed + failed_jobs(t) > 0;
}

static bool is_expiring(const struct wire_tube_row *t)
{
    const struct wire_tube_progress *p = &t->progress;
    bool is_notable = UINT64_C(10) * p->expired > t->flow.runs;
    return (p->expired >= MANY_JOBS && is_notable) ||
           (p->expired_jobs >= FEW_EXPIRIES && (is_notable || t->flow.runs < MANY_JOBS));
}

static bool has_many_retries(const struct wire_tube_row *t)
{
    /* Without a flow there is only the longer period, which can only have more. */
    uint64_t successes = t->flow.quiet_ms != 0 ? cb_excess(t->flow.runs, t->flow.failures)
                                               : cb_excess(t->activity.runs, t->activity.failures);
    return t->retrying >= MANY_JOBS && t->retrying > cb_max(successes, failed_jobs(t));
}

static unsigned bit_if(bool holds, unsigned place)
{
    return (unsigned)holds << place;
}

/* The user's limit replaces all guesses. `expire` can keep every job below it while none runs. */
static unsigned waiting_symptoms(const struct wire_tube_row *t)
{
    if (t->max_wait_ms == 0) {
        bool is_open = t->pause_left_ms == 0;
        return bit_if(is_open && is_stalled(t), SYMPTOM_STALLED) |
               bit_if(is_open && is_behind(t), SYMPTOM_BEHIND);
    }
    bool is_quiet = t->flow.quiet_ms == 0 || t->flow.quiet_ms > t->max_wait_ms;
    return bit_if(diagnosis_is_late(t), is_quiet ? SYMPTOM_STALLED : SYMPTOM_BEHIND) |
           bit_if(is_expiring(t) && t->progress.stopped_ms > t->max_wait_ms, SYMPTOM_STALLED);
}

static unsigned symptoms_of(const struct wire_tube_row *t)
{
    unsigned always = waiting_symptoms(t) | bit_if(t->flow.is_full, SYMPTOM_FULL) |
                      bit_if(t->progress.unusual_failures > 0, SYMPTOM_FAILED);
    if (t->pause_left_ms > 0) {
        return always;
    }
    return always | bit_if(is_failing(t), SYMPTOM_FAILING) |
           bit_if(is_expiring(t), SYMPTOM_EXPIRING) |
           bit_if(t->flow.suspect.role == WIRE_SUSPECT_LOOPS, SYMPTOM_LOOPING) |
           bit_if(judge_blocker(t) == CONCERN_TROUBLE, SYMPTOM_BLOCKED);
}

/* ---- causes ---- */

struct cause {
    enum tube_state state;
    enum concern concern; /* that it accounts for */
};

static enum concern trouble_if(bool holds, enum concern otherwise)
{
    return holds ? CONCERN_TROUBLE : otherwise;
}

static enum concern notice_if(bool holds)
{
    return holds ? CONCERN_NOTICE : CONCERN_NORMAL;
}

static bool is_too_slow(const struct diagnosis *d)
{
    return diagnosis_has(d, SYMPTOM_STALLED) || diagnosis_has(d, SYMPTOM_BEHIND);
}

/* The first rule that matches applies. One that cannot explain a symptom gives way. */
static struct cause explain_waiting(const struct wire_tube_row *t, const struct diagnosis *d)
{
    const struct wire_tube_flow *f = &t->flow;
    bool is_old = diagnosis_has_work(t) && t->oldest_ready_ms >= POLL_MS;
    bool is_slow = is_too_slow(d);
    bool is_guessed = t->max_wait_ms == 0; /* otherwise a wait is either normal or trouble */
    enum concern by_age = trouble_if(is_slow, notice_if(is_guessed && is_old));
    bool is_limited =
        diagnosis_has_work(t) && (t->throttle != 0 || (f->recent_throttle != 0 && is_old));
    enum concern blocker = judge_blocker(t);
    if (t->pause_left_ms > 0) {
        return (struct cause){TUBE_PAUSED, CONCERN_NOTICE};
    }
    if (diagnosis_has(d, SYMPTOM_LOOPING)) {
        return (struct cause){TUBE_LOOPING, CONCERN_TROUBLE};
    }
    if (lacks_workers(t)) {
        return (struct cause){TUBE_NO_WORKERS, trouble_if(is_slow, notice_if(is_guessed))};
    }
    if (blocker == CONCERN_TROUBLE) {
        return (struct cause){TUBE_BLOCKED, blocker};
    }
    if (diagnosis_has_overdue_run(t)) {
        return (struct cause){TUBE_HELD, trouble_if(is_slow, CONCERN_NOTICE)};
    }
    if (t->reserved > 0 && (f->quiet_ms >= MINUTE_MS || diagnosis_has(d, SYMPTOM_STALLED))) {
        return (struct cause){TUBE_HELD, by_age};
    }
    if (is_slow) {
        return (struct cause){is_limited && !is_guessed ? TUBE_LIMITED : TUBE_BEHIND, by_age};
    }
    if (blocker == CONCERN_NOTICE) {
        return (struct cause){TUBE_BLOCKED, blocker};
    }
    if (t->groups.closed > 0 && (t->throttle == 0 || t->throttle == WIRE_THROTTLE_GROUP)) {
        return (struct cause){TUBE_GROUPS_CLOSED, t->groups.paused > 0 ? CONCERN_NOTICE : by_age};
    }
    if (is_limited) {
        return (struct cause){TUBE_LIMITED, by_age};
    }
    if (is_guessed && is_old && t->open_ms >= MINUTE_MS) {
        return (struct cause){TUBE_BEHIND, CONCERN_NOTICE};
    }
    return (struct cause){TUBE_OK, CONCERN_NORMAL};
}

static struct cause explain_runs(const struct wire_tube_row *t)
{
    if (t->progress.unusual_failures > 0) {
        return (struct cause){TUBE_FAILED, CONCERN_TROUBLE};
    }
    if (has_many_retries(t) || t->progress.endless_job != 0) {
        return (struct cause){TUBE_RETRYING, CONCERN_NOTICE};
    }
    if (failed_jobs(t) > 0) {
        return (struct cause){TUBE_FAILED, CONCERN_NOTICE};
    }
    if (t->progress.postponed >= MANY_JOBS && diagnosis_finished(t) == 0) {
        return (struct cause){TUBE_POSTPONED, CONCERN_NOTICE};
    }
    return (struct cause){t->retrying > 0 ? TUBE_RETRYING : TUBE_OK, CONCERN_NORMAL};
}

/* ---- the result ---- */

/* Returns true if the tube has been stalled or behind for long, and finished no job. Its workers
 * may be busy with another tube's batch for hours, so that is no reason for an alarm. */
static bool has_stopped(const struct wire_tube_row *t, const struct diagnosis *d)
{
    const struct wire_tube_progress *p = &t->progress;
    bool stays_behind = diagnosis_has(d, SYMPTOM_BEHIND) && t->open_ms >= DIAGNOSIS_LONG_WAIT_MS &&
                        !p->is_worker_elsewhere && p->unfinished_ms >= DIAGNOSIS_LONG_WAIT_MS &&
                        (p->growing_ms >= DIAGNOSIS_LONG_WAIT_MS || t->flow.runs >= MANY_JOBS);
    return stays_behind ||
           (diagnosis_has(d, SYMPTOM_STALLED) && overdue_ms(t) >= DIAGNOSIS_LONG_WAIT_MS);
}

static unsigned waiting_alarms(const struct wire_tube_row *t, const struct diagnosis *d)
{
    if (t->max_wait_ms != 0) {
        return bit_if(is_too_slow(d), ALARM_LATE);
    }
    if (d->wait == TUBE_NO_WORKERS && diagnosis_idle_ms(t) >= DIAGNOSIS_LONG_WAIT_MS) {
        return 1U << ALARM_NO_WORKERS;
    }
    return bit_if(has_stopped(t, d), ALARM_STOPPED);
}

static unsigned alarms_of(const struct wire_tube_row *t, const struct diagnosis *d)
{
    const struct wire_tube_progress *p = &t->progress;
    uint64_t failing_ms = p->first_failures > 0 ? p->unfinished_ms : p->failing_ms;
    return waiting_alarms(t, d) | bit_if(diagnosis_has(d, SYMPTOM_FULL), ALARM_FULL) |
           bit_if(diagnosis_has(d, SYMPTOM_LOOPING), ALARM_LOOPING) |
           bit_if(diagnosis_has(d, SYMPTOM_FAILING) && failing_ms >= DIAGNOSIS_LONG_WAIT_MS,
                  ALARM_STOPPED) |
           bit_if(diagnosis_has(d, SYMPTOM_FAILED), ALARM_FAILED);
}

struct diagnosis diagnose(const struct wire_tube_row *t)
{
    struct diagnosis d = {.symptoms = symptoms_of(t)};
    const struct cause wait = explain_waiting(t, &d);
    const struct cause runs = explain_runs(t);
    /* An operator who pauses a failing tube must see that it is still paused. */
    bool is_about_runs =
        wait.state == TUBE_OK || (runs.concern > wait.concern && wait.state != TUBE_PAUSED);
    const struct cause worst = is_about_runs ? runs : wait;
    d.wait = wait.state;
    d.state = worst.state;
    d.concern = trouble_if(d.symptoms != 0, worst.concern);
    d.symptom = d.symptoms != 0 ? (enum symptom)__builtin_ctz(d.symptoms) : SYMPTOM_NONE;
    d.alarms = alarms_of(t, &d);
    d.alarm = d.alarms != 0 ? (enum alarm)__builtin_ctz(d.alarms) : ALARM_NONE;
    return d;
}
