#include "node/jobs/jobs_flow.h"

#include "common/base/cb_math.h"
#include "node/jsm/jsm_group.h"

_Static_assert(JSM_THROTTLE_GROUP == WIRE_THROTTLE_GROUP, "throttles are numbered alike");

#define FULL_NS (60 * CB_NS_PER_S)
/* Limits the index blocks that are skipped to find a tube's first job in a state. */
#define SEEK_STEPS 1024

static bool copy_job(void *out, const struct jsm_job_view *job)
{
    *(struct jsm_job_view *)out = *job;
    return false;
}

/* Returns zeros if it finds none. */
static struct jsm_job_view oldest_job(const struct jsm *m, struct cb_span tube, enum cb_state state)
{
    struct jsm_job_view job = {0};
    (void)jsm_list(m, &(struct jsm_listing){.tube = tube,
                                            .states = JSM_STATE_BIT(state),
                                            .steps = SEEK_STEPS,
                                            .visit = copy_job,
                                            .data = &job});
    return job;
}

static bool is_looping(const struct jsm_job_view *job)
{
    return job->reserves >= JSM_LOOP_RESERVES && job->condition != CB_CONDITION_FAILED &&
           (job->cause == CB_FAILURE_TTR || job->cause == CB_FAILURE_DISCONNECT ||
            job->cause == CB_FAILURE_RELEASE);
}

static int gravity_of(const struct jsm_group_view *g)
{
    return (g->blocker_state == CB_STATE_BURIED) + (g->blocker_state != CB_STATE_RESERVED);
}

/* A long run must not hide a failed job that has blocked its group for a shorter time. */
static struct jsm_group_view worst_blocked_group(const struct jsm *m, uint32_t tube)
{
    struct jsm_group_view groups[WIRE_GROUP_ROWS_MAX];
    uint32_t n =
        jsm_read_top_groups(m, tube, JSM_GROUPS_BLOCKED_LONGEST, groups, WIRE_GROUP_ROWS_MAX);
    uint32_t worst = 0;
    for (uint32_t i = 1; i < n; i++) {
        worst = gravity_of(&groups[i]) > gravity_of(&groups[worst]) ? i : worst;
    }
    return n > 0 ? groups[worst] : (struct jsm_group_view){0};
}

static void find_suspect(struct wire_tube_suspect *s,
                         const struct proposer_reading *r,
                         const struct jsm_tube_view *t,
                         uint64_t repeated_job)
{
    const struct jsm_group_view g = worst_blocked_group(r->machine, t->place);
    struct jsm_job_view job;
    if (repeated_job != 0 && jsm_read_job(r->machine, repeated_job, &job) &&
        cb_span_eq(job.tube, t->name) && is_looping(&job)) {
        s->role = WIRE_SUSPECT_LOOPS;
    } else if (g.blocker != 0 && jsm_read_job(r->machine, g.blocker, &job)) {
        s->role = WIRE_SUSPECT_BLOCKS;
        s->blocked_ms = (g.blocked_ns + r->elapsed_ns) / CB_NS_PER_MS;
    } else if (t->reserved > 0) {
        job = oldest_job(r->machine, t->name, CB_STATE_RESERVED);
        s->role = job.id != 0 ? WIRE_SUSPECT_RUNS : 0;
    } else {
        return;
    }
    s->id = job.id;
    s->state = job.state;
    s->reserves = job.reserves;
    s->cause = job.cause;
    s->holder = job.holder;
}

void jobs_flow_fill(struct wire_tube_row *row,
                    const struct proposer_reading *r,
                    const struct jsm_tube_view *t,
                    const struct jsm_minute_view *minute)
{
    const struct jsm *m = r->machine;
    const struct jsm_flow_view v = jsm_read_flow(m, t->place, r->elapsed_ns);
    struct wire_tube_flow *f = &row->flow;
    struct jsm_group_view largest;
    bool is_open = row->oldest_ready_ms > 0 && row->throttle == 0 && t->pause == 0;
    row->open_ms = is_open ? v.open_ns / CB_NS_PER_MS : 0;
    f->quiet_ms = v.quiet_ns != JSM_NEVER ? cb_max(v.quiet_ns / CB_NS_PER_MS, 1) : 0;
    f->runs = minute->runs;
    f->failures = minute->failures;
    f->earlier_ms = minute->earlier_s * 1000;
    f->earlier_ready = minute->earlier_ready;
    f->recent_throttle = v.recent_throttle;
    f->is_full =
        v.refused_ns < FULL_NS || (v.refused_ns != JSM_NEVER && jsm_read_is_at_cap(m, t->place));
    f->is_overtaken =
        is_open && f->runs > 0 && oldest_job(m, t->name, CB_STATE_READY).pri > minute->max_pri;
    f->is_worker_active = v.is_worker_active;
    find_suspect(&f->suspect, r, t, v.repeated_job);
    if (jsm_read_top_groups(m, t->place, JSM_GROUPS_LARGEST, &largest, 1) > 0 &&
        largest.ready > t->ready / 2) {
        f->main_group = largest.name;
    }
}
