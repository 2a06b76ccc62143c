#include "node/scheduler/scheduler.h"

#include <sys/param.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/calendar/calendar.h"

/* Limits the work of a batch. A unit is about one calculation of a due time. */
#define WORK_MAX 8192
#define WORK_OF_A_SCHEDULE (WORK_MAX / SCHEDULER_BATCH_MAX)
#define BODY_BYTES_PER_WORK 32
/* Zone files are read again after this time, so that an update of tzdata needs no restart. */
#define CACHE_NS (3600 * CB_NS_PER_S)

struct next_run {
    uint64_t revision; /* it is valid for this one alone */
    int64_t due_s;
};

struct scheduler {
    uint64_t created_ns, cached_ns;
    struct zone_files zones;
    struct next_run next[CB_SCHEDULES_MAX]; /* by the schedule's index */
    uint32_t index;                         /* the pass continues here */
    int64_t pass_s;                         /* the second in which it began */
    struct cb_command commands[SCHEDULER_BATCH_MAX];
    struct cb_buf steps[SCHEDULER_BATCH_MAX];
};

struct planning {
    struct scheduler *scheduler;
    const struct jsm *machine;
    struct wall_time wall;
    int64_t now_s;
    uint64_t cluster_ns, work;
};

struct scheduler *scheduler_create(uint64_t cluster_ns)
{
    struct scheduler *s = cb_calloc(1, sizeof(*s));
    s->created_ns = s->cached_ns = cluster_ns;
    return s;
}

void scheduler_destroy(struct scheduler *s)
{
    if (s != NULL) {
        for (size_t i = 0; i < SCHEDULER_BATCH_MAX; i++) {
            cb_buf_fini(&s->steps[i]);
        }
        zone_files_fini(&s->zones);
        cb_free(s);
    }
}

/* Returns true if the clocks were set back. A new leader first waits until the reports from before
 * its term have expired, because its host may have been suspended since they arrived. */
static bool is_ahead(const struct planning *p, int64_t cursor_s)
{
    return cursor_s > (int64_t)(p->wall.latest_ns / CB_NS_PER_S) + WALL_CLOCKS_TOLERANCE_S &&
           p->cluster_ns >= p->scheduler->created_ns + WALL_CLOCKS_REPORT_NS;
}

/* Returns the time of the schedule's last change or step, by the present clocks. */
static int64_t since_s(const struct planning *p, const struct cb_schedule_progress *at)
{
    uint64_t elapsed_ns = at->since_ns != 0 ? cb_excess(p->cluster_ns, at->since_ns) : 0;
    return (int64_t)cb_max(cb_excess(p->wall.earliest_ns, elapsed_ns) / CB_NS_PER_S, 1);
}

/* New times apply from the change, so that a failover right after it drops no run. If a run was
 * due before the change, they apply from that run, which is missed unless they replace it. */
static void plan_start(const struct planning *p,
                       const struct cb_schedule_progress *at,
                       const struct calendar *c,
                       struct cb_schedule_step *step)
{
    int64_t changed_s = since_s(p, at);
    bool was_due = at->next_s != 0 && at->next_s <= changed_s;
    step->time_s = MAX(was_due ? at->next_s - 1 : changed_s, at->cursor_s);
    step->missed = was_due && calendar_next(c, step->time_s) > changed_s;
}

/* The clocks can have been set back at any time since the last step, so every later due time
 * counts. Only a recent one stays due: the new time may be the wrong one, and must not run every
 * nightly job at once. */
static void plan_move_back(struct planning *p,
                           const struct cb_schedule_progress *at,
                           const struct calendar *c,
                           struct cb_schedule_step *step)
{
    int64_t from_s = since_s(p, at);
    int64_t latest_s = 0;
    step->time_s = MAX(from_s, p->now_s - WALL_CLOCKS_TOLERANCE_S);
    step->missed = calendar_count(c, from_s, step->time_s, &latest_s);
    p->work += c->every_s == 0 ? step->missed : 0;
}

static enum cb_schedule_step_kind kind_of_run(const struct cb_schedule *s, int64_t late_s)
{
    if (s->max_late_s != 0 && late_s > s->max_late_s) {
        return CB_STEP_MISS;
    }
    return late_s >= SCHEDULER_LATE_S ? CB_STEP_RUN_LATE : CB_STEP_RUN;
}

static bool plan_run(struct planning *p,
                     const struct jsm_schedule_view *v,
                     const struct calendar *c,
                     struct next_run *next,
                     struct cb_schedule_step *step)
{
    const struct cb_schedule_progress *at = &v->progress;
    int64_t cursor_s = calendar_cursor(c, at);
    *next = (struct next_run){at->revision, calendar_next(c, cursor_s)};
    if (next->due_s > p->now_s) {
        return false;
    }
    step->missed = calendar_count(c, cursor_s, p->now_s, &step->time_s) - 1;
    step->kind = kind_of_run(&v->definition, p->now_s - step->time_s);
    p->work += (c->every_s == 0 ? step->missed : 0) + v->job_len / BODY_BYTES_PER_WORK;
    if (step->time_s == at->last_due_s && at->last_event == CB_SCHEDULE_REFUSED) {
        /* A retry that must fail is not worth an entry. */
        return step->kind == CB_STEP_MISS || jsm_schedule_fits(p->machine, v);
    }
    /* The clocks were behind for a while, as after a boot without a battery. Nothing was missed. */
    if (step->time_s == at->last_due_s && step->missed > 0) {
        step->kind = CB_STEP_MOVE;
        step->missed = 0;
    }
    return true;
}

/* Returns false if the schedule needs no step now. */
static bool plan_step(struct planning *p, uint32_t index, struct cb_schedule_step *step)
{
    const struct jsm_schedule_view *v = jsm_read_schedule(p->machine, index);
    const struct cb_schedule_progress *at = &v->progress;
    struct next_run *next = &p->scheduler->next[index];
    bool must_move = !at->is_started || is_ahead(p, at->cursor_s);
    bool may_be_due = next->revision != at->revision || next->due_s <= p->now_s;
    if (v->definition.is_paused || !(must_move ? wall_time_is_agreed(p->wall) : may_be_due)) {
        return false;
    }
    const struct calendar c = calendar_of(&v->definition, &p->scheduler->zones);
    p->work += WORK_OF_A_SCHEDULE;
    *step = (struct cb_schedule_step){.name = v->definition.name,
                                      .kind = CB_STEP_MOVE,
                                      .expected = at->revision,
                                      .token = cb_hash_u64(p->wall.earliest_ns) ^
                                               jsm_log_digest(p->machine)};
    if (!at->is_started) {
        plan_start(p, at, &c, step);
    } else if (must_move) {
        plan_move_back(p, at, &c, step);
    } else if (!plan_run(p, v, &c, next, step)) {
        return false;
    }
    step->offset_s = zone_at(&c.zone, step->time_s).offset_s;
    step->next_s = MIN(calendar_next(&c, step->time_s), CB_DATE_MAX_S);
    return true;
}

struct scheduler_batch
scheduler_plan(struct scheduler *s, const struct jsm *m, struct wall_time wall, uint64_t cluster_ns)
{
    struct planning p = {.scheduler = s,
                         .machine = m,
                         .wall = wall,
                         .now_s = (int64_t)(wall.earliest_ns / CB_NS_PER_S),
                         .cluster_ns = cluster_ns};
    struct scheduler_batch batch = {.commands = s->commands};
    uint32_t n = jsm_read_schedules(m)->n;
    if (cluster_ns >= s->cached_ns + CACHE_NS) {
        s->cached_ns = cluster_ns;
        zone_files_fini(&s->zones);
        memset(s->next, 0, sizeof(s->next));
    }
    s->pass_s = s->index == 0 ? p.now_s : s->pass_s;
    for (; s->index < n && p.work < WORK_MAX; s->index++) {
        struct cb_schedule_step step;
        if (p.now_s > 0 && plan_step(&p, s->index, &step)) {
            struct cb_buf *bytes = &s->steps[batch.n];
            cb_buf_clear(bytes);
            cb_schedule_step_put(bytes, &step);
            s->commands[batch.n++] =
                (struct cb_command){.op = CB_OP_SCHEDULE_STEP, .body = cb_buf_span(bytes)};
            s->pass_s = step.kind == CB_STEP_MOVE ? 0 : s->pass_s; /* its first run may be due */
        }
    }
    if (s->index >= n) {
        s->index = 0;
        batch.wait_ns = s->pass_s == p.now_s ? CB_NS_PER_S - wall.earliest_ns % CB_NS_PER_S : 0;
    }
    return batch;
}
