#include "ctl/jobs/ctl_diagnosis.h"

#include "common/base/cb_command.h"
#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"
#include "ctl/client/ctl_policy_text.h"
#include "ctl/jobs/ctl_tubes.h"

#define POLL_MS 30000 /* a worker that polls sleeps for less */
#define CRON_MS 75000 /* a worker that is started each minute returns sooner */
#define MINUTE_MS 60000
#define MANY_JOBS 10   /* fewer may be chance */
#define FEW_RESERVES 3 /* a running job with more is likely to fail again */

struct cause {
    enum ctl_tube_state state;
    enum ctl_concern concern;
};

uint64_t ctl_diagnosis_idle_ms(const struct wire_tube_row *t)
{
    return t->flow.quiet_ms != 0 ? cb_min(t->open_ms, t->flow.quiet_ms) : t->open_ms;
}

int64_t ctl_diagnosis_growth(const struct wire_tube_row *t)
{
    int64_t change = (int64_t)cb_min(t->ready, UINT32_MAX) - t->flow.earlier_ready;
    return t->flow.earlier_ms >= POLL_MS ? change * MINUTE_MS / t->flow.earlier_ms : 0;
}

uint64_t ctl_diagnosis_drain_ms(const struct wire_tube_row *t)
{
    int64_t growth = ctl_diagnosis_growth(t);
    return growth < 0 ? t->ready * MINUTE_MS / (uint64_t)-growth : UINT64_MAX;
}

/* Returns CTL_NORMAL unless a group has more than a short run or one quick retry in its way. */
static enum ctl_concern judge_blocker(const struct wire_tube_row *t)
{
    const struct wire_tube_suspect *s = &t->flow.suspect;
    if (s->role != WIRE_SUSPECT_BLOCKS) { /* an older leader does not describe the job */
        return t->groups.blocked_ms >= MINUTE_MS ? CTL_NOTICE : CTL_NORMAL;
    }
    if (s->state == CB_STATE_BURIED) {
        return CTL_TROUBLE;
    }
    if (t->groups.closed > 0) {
        return CTL_NORMAL; /* its retry may be waiting for a gate */
    }
    bool is_failing = cb_cause_name(s->cause) != NULL && s->cause != CB_CAUSE_CONNECTION_LOST &&
                      (s->state != CB_STATE_RESERVED || s->reserves > FEW_RESERVES);
    return s->blocked_ms < MINUTE_MS ? CTL_NORMAL : is_failing ? CTL_TROUBLE : CTL_NOTICE;
}

/* With few runs a minute the jobs are long ones, and some of them always wait. */
static enum ctl_concern judge_backlog(const struct wire_tube_row *t)
{
    bool stays = t->flow.is_overtaken ||
                 (t->flow.earlier_ms >= POLL_MS && ctl_diagnosis_drain_ms(t) > CTL_LONG_WAIT_MS);
    return ctl_diagnosis_growth(t) >= MANY_JOBS || (t->flow.runs >= MANY_JOBS && stays) ||
                   ctl_diagnosis_idle_ms(t) >= CTL_LONG_WAIT_MS
               ? CTL_TROUBLE
               : CTL_NOTICE;
}

/* A watcher may be busy in another tube. Producers watch `default` too, so that tells nothing. */
static bool has_worker(const struct wire_tube_row *t)
{
    return t->reserved > 0 || t->flow.is_worker_active ||
           (t->watching > 0 && !cb_span_eq(cb_namespace_strip(cb_namespace_of(t->name), t->name),
                                           cb_span_str("default")));
}

/* The first rule that matches is the cause. */
static struct cause judge_waiting(const struct wire_tube_row *t)
{
    const struct wire_tube_flow *f = &t->flow;
    bool has_work = t->ready > t->dead_letters;
    enum ctl_concern by_age = has_work && t->oldest_ready_ms >= POLL_MS ? CTL_NOTICE : CTL_NORMAL;
    enum ctl_concern blocker = judge_blocker(t);
    if (t->pause_left_ms > 0) {
        return (struct cause){CTL_TUBE_PAUSED, CTL_NOTICE};
    }
    if (f->suspect.role == WIRE_SUSPECT_LOOPS) {
        return (struct cause){CTL_TUBE_LOOPING, CTL_TROUBLE};
    }
    if (has_work && ctl_diagnosis_idle_ms(t) >= POLL_MS && !has_worker(t)) {
        bool may_return = f->quiet_ms != 0 && ctl_diagnosis_idle_ms(t) < CRON_MS;
        return (struct cause){CTL_TUBE_NO_WORKERS, may_return ? CTL_NOTICE : CTL_TROUBLE};
    }
    if (blocker != CTL_TROUBLE && t->reserved > 0 && f->quiet_ms >= MINUTE_MS) {
        return (struct cause){CTL_TUBE_HELD, by_age};
    }
    if (blocker != CTL_NORMAL) {
        return (struct cause){CTL_TUBE_BLOCKED, blocker};
    }
    if (t->groups.closed > 0 && (t->throttle == 0 || t->throttle == WIRE_THROTTLE_GROUP)) {
        return (struct cause){CTL_TUBE_GROUPS_CLOSED, t->groups.paused > 0 ? CTL_NOTICE : by_age};
    }
    if (has_work && (t->throttle != 0 || (f->recent_throttle != 0 && by_age == CTL_NOTICE))) {
        return (struct cause){CTL_TUBE_LIMITED, by_age};
    }
    if (by_age == CTL_NOTICE && t->open_ms >= MINUTE_MS) {
        return (struct cause){CTL_TUBE_BEHIND, judge_backlog(t)};
    }
    return (struct cause){CTL_TUBE_OK, CTL_NORMAL};
}

static struct cause judge_failures(const struct wire_tube_row *t)
{
    uint64_t failed = ctl_tube_failed(t) + t->failed_elsewhere;
    /* An older leader has only the longer period, which can only have more. */
    uint64_t successes = t->flow.quiet_ms != 0 ? cb_excess(t->flow.runs, t->flow.failures)
                                               : cb_excess(t->activity.runs, t->activity.failures);
    if (t->retrying >= MANY_JOBS && t->retrying > cb_max(successes, failed)) {
        return (struct cause){CTL_TUBE_RETRYING, CTL_TROUBLE};
    }
    if (failed > 0) {
        return (struct cause){CTL_TUBE_FAILED, failed >= MANY_JOBS ? CTL_TROUBLE : CTL_NOTICE};
    }
    return (struct cause){t->retrying > 0 ? CTL_TUBE_RETRYING : CTL_TUBE_OK, CTL_NORMAL};
}

struct ctl_diagnosis ctl_diagnose(const struct wire_tube_row *t)
{
    const struct cause wait = judge_waiting(t);
    const struct cause failures = judge_failures(t);
    /* An operator who pauses a failing tube must see that it is still paused. */
    bool is_about_failures = wait.state == CTL_TUBE_OK ||
                             (failures.concern > wait.concern && wait.state != CTL_TUBE_PAUSED);
    const struct cause worst = is_about_failures ? failures : wait;
    return (struct ctl_diagnosis){worst.state, wait.state,
                                  t->flow.is_full ? CTL_TROUBLE : worst.concern};
}

const char *ctl_diagnosis_waits(const struct wire_tube_row *t)
{
    enum ctl_tube_state wait = judge_waiting(t).state;
    if (t->ready == 0 || wait == CTL_TUBE_PAUSED) {
        return t->ready > 0 ? "paused" : NULL;
    }
    if (t->throttle != CB_THROTTLE_NONE) {
        return ctl_policy_throttle_name(t->throttle);
    }
    return wait == CTL_TUBE_NO_WORKERS || ctl_tube_is_unwatched(t) ? "unwatched" : "busy";
}
