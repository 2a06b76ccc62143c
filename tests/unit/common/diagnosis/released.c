#include "unit/common/diagnosis/released.h"

#include "common/base/cb_command.h"
#include "common/base/cb_math.h"

#define LONG_WAIT_MS 900000

enum level { NORMAL, NOTICE, TROUBLE };

static enum level judge_blocker(const struct wire_tube_row *t)
{
    const struct wire_tube_suspect *s = &t->flow.suspect;
    if (s->role != WIRE_SUSPECT_BLOCKS) {
        return t->groups.blocked_ms >= 60000 ? NOTICE : NORMAL;
    }
    if (s->state == CB_STATE_BURIED) {
        return TROUBLE;
    }
    if (t->groups.closed > 0 || s->blocked_ms < 60000) {
        return NORMAL;
    }
    bool is_failing = cb_cause_name(s->cause) != NULL && s->cause != CB_CAUSE_CONNECTION_LOST &&
                      (s->state != CB_STATE_RESERVED || s->reserves > 3);
    return is_failing ? TROUBLE : NOTICE;
}

static bool is_behind(const struct wire_tube_row *t, uint64_t idle_ms)
{
    const struct wire_tube_flow *f = &t->flow;
    bool is_known = f->earlier_ms >= 30000;
    int64_t growth = is_known ? ((int64_t)t->ready - f->earlier_ready) * 60000 / f->earlier_ms : 0;
    bool drains = growth < 0 && t->ready * 60000 / (uint64_t)-growth <= LONG_WAIT_MS;
    bool stays = f->is_overtaken || (is_known && !drains);
    return t->ready > t->dead_letters && t->oldest_ready_ms >= 30000 && t->open_ms >= 60000 &&
           (growth >= 10 || (f->runs >= 10 && stays) || idle_ms >= LONG_WAIT_MS);
}

/* The first rule that matches applies. No tube of the test is named `default`. */
static struct released_verdict judge_waiting(const struct wire_tube_row *t)
{
    const struct wire_tube_flow *f = &t->flow;
    uint64_t idle_ms = f->quiet_ms != 0 ? cb_min(t->open_ms, f->quiet_ms) : t->open_ms;
    enum level blocker = judge_blocker(t);
    if (f->suspect.role == WIRE_SUSPECT_LOOPS) {
        return (struct released_verdict){true, true};
    }
    if (t->ready > t->dead_letters && idle_ms >= 30000 && t->reserved + t->watching == 0 &&
        !f->is_worker_active) {
        return (struct released_verdict){f->quiet_ms == 0 || idle_ms >= 75000,
                                         idle_ms >= LONG_WAIT_MS};
    }
    bool is_explained = (t->reserved > 0 && f->quiet_ms >= 60000) || blocker == NOTICE ||
                        t->groups.closed > 0 || t->throttle != 0 || f->recent_throttle != 0;
    return (struct released_verdict){blocker == TROUBLE || (!is_explained && is_behind(t, idle_ms)),
                                     false};
}

struct released_verdict released_diagnose(const struct wire_tube_row *t)
{
    if (t->flow.is_full || t->pause_left_ms > 0) {
        return (struct released_verdict){t->flow.is_full, t->flow.is_full};
    }
    uint64_t failed = t->buried + t->dead_letters + t->failed_elsewhere;
    uint64_t successes = t->flow.quiet_ms != 0 ? cb_excess(t->flow.runs, t->flow.failures)
                                               : cb_excess(t->activity.runs, t->activity.failures);
    struct released_verdict v = judge_waiting(t);
    v.is_trouble |= failed >= 10 || (t->retrying >= 10 && t->retrying > successes);
    return v;
}
