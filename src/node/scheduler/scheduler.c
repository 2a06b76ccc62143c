#include "node/scheduler/scheduler.h"

#include <sys/param.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_sort.h"
#include "common/calendar/calendar.h"

/* Limits the work of a batch. A unit is about one calculation of a due time. */
#define WORK_MAX 8192
#define WORK_OF_A_SCHEDULE (WORK_MAX / SCHEDULER_BATCH_MAX)
#define BODY_BYTES_PER_WORK 32
/* Zone files are read again after this time, so that an update of tzdata needs no restart. */
#define CACHE_NS (60 * CB_NS_PER_S)

struct next_run {
    uint64_t revision; /* it is valid for this one alone */
    int64_t due_s;
};

struct task {
    int64_t due_s; /* of its run; 0: its cursor must move */
    uint32_t index;
};

struct pass {
    int64_t began_s;  /* 0: the next batch begins a pass */
    uint64_t version; /* of the definitions then; a change shifts the indexes */
    uint32_t n_scanned, n_tasks, n_planned;
    bool is_sorted, has_moved;
};

struct scheduler {
    uint64_t created_ns, cached_ns;
    struct zone_files zones;
    struct next_run next[CB_SCHEDULES_MAX]; /* by the schedule's index */
    struct pass pass;
    struct task tasks[CB_SCHEDULES_MAX];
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

static bool must_move(const struct planning *p, const struct cb_schedule_progress *at)
{
    return !at->is_started || is_ahead(p, at->cursor_s);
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
                     struct cb_schedule_step *step)
{
    const struct cb_schedule_progress *at = &v->progress;
    int64_t cursor_s = calendar_cursor(c, at);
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

/* Returns true if the stored next time, which the tool shows, is not this leader's. It was planned
 * with other zone data, or by another release. A move would give up a refused run, and would hide
 * since when the clocks may be behind. */
static bool
is_stale(const struct planning *p, const struct cb_schedule_progress *at, int64_t next_s)
{
    return MIN(next_s, CB_DATE_MAX_S) != at->next_s && at->last_event != CB_SCHEDULE_REFUSED &&
           at->cursor_s <= p->now_s;
}

/* Changes only the next time. The old offset still shows which local time has run. */
static bool plan_refresh(const struct planning *p,
                         const struct cb_schedule_progress *at,
                         int64_t next_s,
                         struct cb_schedule_step *step)
{
    step->time_s = at->cursor_s;
    step->offset_s = at->offset_s;
    step->next_s = MIN(next_s, CB_DATE_MAX_S);
    return is_stale(p, at, next_s);
}

/* Returns false if the schedule needs no step now. */
static bool plan_step(struct planning *p, uint32_t index, struct cb_schedule_step *step)
{
    const struct jsm_schedule_view *v = jsm_read_schedule(p->machine, index);
    const struct cb_schedule_progress *at = &v->progress;
    if (v->definition.is_paused || (must_move(p, at) && !wall_time_is_agreed(p->wall))) {
        return false;
    }
    const struct calendar c = calendar_of(&v->definition, &p->scheduler->zones);
    p->work += WORK_OF_A_SCHEDULE;
    *step = (struct cb_schedule_step){.name = v->definition.name,
                                      .kind = CB_STEP_MOVE,
                                      .expected = at->revision,
                                      .token = cb_hash_u64(p->wall.earliest_ns) ^
                                               jsm_log_digest(p->machine)};
    int64_t next_s = calendar_next(&c, calendar_cursor(&c, at));
    if (!at->is_started) {
        plan_start(p, at, &c, step);
    } else if (must_move(p, at)) {
        plan_move_back(p, at, &c, step);
    } else if (next_s > p->now_s) {
        return plan_refresh(p, at, next_s, step);
    } else if (!plan_run(p, v, &c, step)) {
        return false;
    }
    step->offset_s = zone_at(&c.zone, step->time_s).offset_s;
    step->next_s = MIN(calendar_next(&c, step->time_s), CB_DATE_MAX_S);
    return true;
}

static void add_task(struct scheduler *s, uint32_t index, int64_t due_s)
{
    s->tasks[s->pass.n_tasks++] = (struct task){due_s, index};
}

/* Adds a task if the schedule may need a step. */
static void scan(struct planning *p, uint32_t index)
{
    const struct jsm_schedule_view *v = jsm_read_schedule(p->machine, index);
    const struct cb_schedule_progress *at = &v->progress;
    struct next_run *next = &p->scheduler->next[index];
    if (v->definition.is_paused) {
        return;
    }
    if (must_move(p, at)) {
        add_task(p->scheduler, index, 0);
        return;
    }
    int64_t due_s = next->due_s;
    if (next->revision != at->revision || due_s < p->now_s) {
        const struct calendar c = calendar_of(&v->definition, &p->scheduler->zones);
        p->work += WORK_OF_A_SCHEDULE;
        *next = (struct next_run){at->revision, calendar_next(&c, calendar_cursor(&c, at))};
        due_s = calendar_latest(&c, next->due_s, p->now_s);
    }
    if (due_s <= p->now_s || is_stale(p, at, due_s)) {
        add_task(p->scheduler, index, due_s);
    }
}

static int compare_tasks(const void *a, const void *b)
{
    const struct task *x = a;
    const struct task *y = b;
    return x->due_s != y->due_s ? (x->due_s < y->due_s ? -1 : 1) : (int)x->index - (int)y->index;
}

/* Returns true once the pass has all its tasks, in order. */
static bool find_tasks(struct planning *p)
{
    struct pass *pass = &p->scheduler->pass;
    uint32_t n = jsm_read_schedules(p->machine)->n;
    for (; !pass->is_sorted && pass->n_scanned < n && p->work < WORK_MAX; pass->n_scanned++) {
        scan(p, pass->n_scanned);
    }
    if (!pass->is_sorted && pass->n_scanned >= n) {
        cb_sort(p->scheduler->tasks, pass->n_tasks, sizeof(struct task), compare_tasks);
        pass->is_sorted = true;
    }
    return pass->is_sorted;
}

/* Returns the number of commands. */
static uint32_t plan_tasks(struct planning *p)
{
    struct scheduler *s = p->scheduler;
    uint32_t n = 0;
    for (; s->pass.n_planned < s->pass.n_tasks && p->work < WORK_MAX; s->pass.n_planned++) {
        uint32_t index = s->tasks[s->pass.n_planned].index;
        struct cb_schedule_step step;
        if (index < jsm_read_schedules(p->machine)->n && plan_step(p, index, &step)) {
            struct cb_buf *bytes = &s->steps[n];
            cb_buf_clear(bytes);
            cb_schedule_step_put(bytes, &step);
            s->commands[n++] =
                (struct cb_command){.op = CB_OP_SCHEDULE_STEP, .body = cb_buf_span(bytes)};
            s->pass.has_moved |= step.kind == CB_STEP_MOVE;
        }
    }
    return n;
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
    uint64_t version = jsm_read_schedules(m)->version;
    if (p.now_s == 0) {
        batch.wait_ns = CB_NS_PER_S;
        return batch;
    }
    if (cluster_ns >= s->cached_ns + CACHE_NS) {
        s->cached_ns = cluster_ns;
        zone_files_fini(&s->zones);
        memset(s->next, 0, sizeof(s->next));
    }
    if (s->pass.began_s == 0) {
        s->pass = (struct pass){.began_s = p.now_s, .version = version};
    }
    batch.n = find_tasks(&p) ? plan_tasks(&p) : 0;
    if (s->pass.is_sorted && s->pass.n_planned == s->pass.n_tasks) {
        /* After a move, the schedule's first run may be due. */
        bool is_current =
            s->pass.began_s == p.now_s && s->pass.version == version && !s->pass.has_moved;
        batch.wait_ns = is_current ? CB_NS_PER_S - wall.earliest_ns % CB_NS_PER_S : 0;
        s->pass.began_s = 0;
    }
    return batch;
}
