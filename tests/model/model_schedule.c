#include "model/model_schedule.h"

#include "common/base/cb_mem.h"
#include "model/model_work.h"

struct model_schedule *model_schedule(const struct model *m, struct cb_span name)
{
    for (uint32_t i = 0; i < m->n_schedules; i++) {
        if (cb_span_eq(m->schedules[i].definition.name, name)) {
            return &m->schedules[i];
        }
    }
    return NULL;
}

static void remove_schedule(struct model *m, struct model_schedule *s)
{
    cb_free(s->bytes.ptr);
    cb_free(s->runs);
    *s = m->schedules[--m->n_schedules];
}

void model_schedules_fini(struct model *m)
{
    while (m->n_schedules > 0) {
        remove_schedule(m, m->schedules);
    }
    cb_free(m->schedules);
}

static void abandon_refused(struct cb_schedule_progress *p)
{
    if (p->last_event == CB_SCHEDULE_REFUSED) {
        p->last_event = CB_SCHEDULE_MISSED;
        p->counts[CB_SCHEDULE_MISSED]++;
    }
}

static void define(struct model *m, const struct cb_schedule *d, struct cb_span bytes)
{
    struct model_schedule *s = model_schedule(m, d->name);
    bool was_running = s != NULL && !s->definition.is_paused;
    if (s == NULL) {
        PUSH(m->schedules, m->n_schedules, (struct model_schedule){0});
        s = &m->schedules[m->n_schedules - 1];
    }
    if (!cb_schedule_has_same_times(&s->definition, d)) {
        if (!was_running) {
            s->progress.next_s = 0;
        }
        if (!was_running || s->progress.is_started) {
            s->progress.since_ns = m->now;
        }
        s->progress.is_started = false;
        abandon_refused(&s->progress);
    }
    cb_free(s->bytes.ptr);
    s->bytes = model_copy(bytes);
    bytes = model_span(s->bytes);
    (void)cb_schedule_take(&bytes, &s->definition);
    s->progress.revision = ++m->schedule_revision;
}

static struct cb_reply set(struct model *m, const struct cb_command *q)
{
    struct cb_schedule d;
    uint64_t before = 0;
    if (q->position != m->schedules_version || !cb_schedule_list_is_valid(q->body, true) ||
        cb_schedule_list_level(q->body) > m->level) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .id = m->schedules_version};
    }
    for (uint32_t i = 0; i < m->n_schedules; i++) {
        before += m->schedules[i].bytes.len;
    }
    struct cb_reply full = {.code = CB_REPLY_FULL, .id = before, .count = m->n_schedules};
    for (struct cb_span rest = q->body; rest.len > 0;) {
        size_t len = cb_schedule_take(&rest, &d).len;
        const struct model_schedule *old = model_schedule(m, d.name);
        if (old != NULL) {
            full.id -= old->bytes.len;
            full.count--;
        }
        if (d.tube.len > 0) {
            full.id += len;
            full.count++;
        }
    }
    if ((m->short_of_space && full.id > before) ||
        model_exceeds(m, JSM_LIMIT_SCHEDULES, full.count) ||
        model_exceeds(m, JSM_LIMIT_SCHEDULE_BYTES, full.id)) {
        return full;
    }
    for (struct cb_span rest = q->body; rest.len > 0;) {
        struct cb_span bytes = cb_schedule_take(&rest, &d);
        struct model_schedule *old = model_schedule(m, d.name);
        if (d.tube.len > 0) {
            define(m, &d, bytes);
        } else if (old != NULL) {
            remove_schedule(m, old);
        }
    }
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = ++m->schedules_version};
}

static enum cb_schedule_event
put(struct model *m, struct model_schedule *s, const struct cb_schedule_step *step)
{
    const struct cb_schedule *d = &s->definition;
    const struct model_job *j = model_job(m, s->progress.last_job);
    const struct model_tube *t = model_tube(m, d->tube);
    if (d->skips_overlap && j != NULL && j->tube == t && j->state != CB_STATE_BURIED) {
        return CB_SCHEDULE_SKIPPED;
    }
    struct model_tube empty = {.name = model_copy(d->tube)};
    struct cb_buf body = CB_BUF_NULL;
    cb_schedule_expand(&body, d->body, step);
    const struct cb_command q = {
        .tube = d->tube, .pri = d->pri, .ttr = d->ttr, .body = cb_buf_span(&body)};
    bool fits = model_has_room(m, &q) &&
                model_cap(m, t != NULL ? t : &empty, 1, q.body.len) == NULL &&
                model_fits_namespace(m, d->tube, 1, q.body.len);
    if (fits) {
        s->progress.last_job = model_put_scheduled(m, &q);
    }
    cb_free(empty.name.ptr);
    cb_buf_fini(&body);
    return fits ? CB_SCHEDULE_RUN : CB_SCHEDULE_REFUSED;
}

static struct cb_reply
run_manually(struct model *m, struct model_schedule *s, const struct cb_schedule_step *step)
{
    struct cb_schedule_progress *p = &s->progress;
    if (step->expected != p->counts[CB_SCHEDULE_MANUAL]) {
        bool is_resend = step->token == p->manual_token;
        return (struct cb_reply){.code = is_resend ? CB_REPLY_REPEATED : CB_REPLY_REFUSED,
                                 .id = is_resend ? p->manual_job : 0};
    }
    switch ((int)put(m, s, step)) {
    case CB_SCHEDULE_SKIPPED:
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .id = p->last_job};
    case CB_SCHEDULE_REFUSED:
        return (struct cb_reply){.code = CB_REPLY_FULL};
    default:
        p->counts[CB_SCHEDULE_MANUAL]++;
        p->manual_token = step->token;
        p->manual_job = p->last_job;
        p->revision = ++m->schedule_revision;
        return (struct cb_reply){.code = CB_REPLY_DONE, .id = p->last_job};
    }
}

static void run_due(struct model *m, struct model_schedule *s, const struct cb_schedule_step *step)
{
    struct cb_schedule_progress *p = &s->progress;
    enum cb_schedule_event event =
        step->kind == CB_STEP_MISS ? CB_SCHEDULE_MISSED : put(m, s, step);
    p->counts[CB_SCHEDULE_MISSED] += step->missed;
    p->counts[event]++;
    if (event == CB_SCHEDULE_REFUSED) {
        p->cursor_s--;
        p->counts[event] -= p->last_event == event && p->last_due_s == step->time_s;
    } else if (event == CB_SCHEDULE_RUN) {
        const struct model_run run = {step->time_s, m->now, m->schedule_revision};
        PUSH(s->runs, s->n_runs, run);
        event = step->kind == CB_STEP_RUN_LATE ? CB_SCHEDULE_LATE : event;
        p->counts[CB_SCHEDULE_LATE] += event == CB_SCHEDULE_LATE;
    }
    p->last_event = event;
    p->last_due_s = step->time_s;
}

struct cb_reply model_schedule_operate(struct model *m, const struct cb_command *q)
{
    struct cb_schedule_step step;
    if (q->op == CB_OP_SCHEDULES_SET && m->level >= JSM_LEVEL_RECEIPTS) {
        return set(m, q);
    }
    struct model_schedule *s =
        cb_schedule_step_decode(q->body, &step) ? model_schedule(m, step.name) : NULL;
    if (s == NULL || (step.kind != CB_STEP_MANUAL && step.expected != s->progress.revision) ||
        (step.kind == CB_STEP_MISS && m->level < JSM_LEVEL_ORDER)) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (step.kind == CB_STEP_MANUAL) {
        return run_manually(m, s, &step);
    }
    s->start_s = s->start_s != 0 ? s->start_s : step.time_s;
    if (s->progress.is_started || s->progress.since_ns == 0) {
        s->progress.since_ns = m->now;
    }
    s->progress.is_started = true;
    s->progress.cursor_s = step.time_s;
    s->progress.offset_s = step.offset_s;
    s->progress.next_s = step.next_s;
    s->progress.revision = ++m->schedule_revision;
    if (step.kind == CB_STEP_MOVE) {
        abandon_refused(&s->progress);
        s->progress.counts[CB_SCHEDULE_MISSED] += step.missed;
    } else {
        run_due(m, s, &step);
    }
    return (struct cb_reply){.code = CB_REPLY_DONE};
}
