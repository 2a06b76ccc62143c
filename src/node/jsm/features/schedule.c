#include "node/jsm/features/schedule.h"

#include "node/jsm/features/capacity.h"
#include "node/jsm/features/event.h"

#define SLOT_SIZE sizeof(struct jsm_schedule *)

/* ---- the table ---- */

static struct jsm_schedule *
create(struct jsm *m, uint64_t id, struct cb_span bytes, const struct jsm_schedule *old)
{
    struct jsm_schedule *s = cb_account_calloc(&m->memory.jobs, sizeof(*s) + bytes.len);
    struct cb_span copy = cb_span(memcpy(s->bytes, bytes.ptr, bytes.len), bytes.len);
    jsm_stored_init(&s->stored, JSM_RECORD_SCHEDULE);
    s->id = id;
    s->outcome = jsm_schedule_outcome_hold(m, old != NULL ? old->outcome : NULL);
    s->view.bytes = cb_schedule_take(&copy, &s->view.definition);
    s->view.job_len = cb_schedule_body_len(s->view.definition.body);
    m->schedules->bytes += bytes.len;
    return s;
}

static void destroy(struct jsm *m, struct jsm_schedule *s)
{
    m->schedules->bytes -= s->view.bytes.len;
    jsm_schedule_outcome_drop(m, s->outcome);
    cb_account_free(&m->memory.jobs, s, sizeof(*s) + s->view.bytes.len);
}

void jsm_schedules_init(struct jsm *m)
{
    m->schedules = cb_account_calloc(&m->memory.jobs, sizeof(*m->schedules));
    jsm_stored_init(&m->schedules->stored, JSM_RECORD_SCHEDULES);
    cb_map_init_charged(&m->schedules->outcome_by_job, &m->memory.jobs);
}

void jsm_schedules_fini(struct jsm *m)
{
    struct jsm_schedules *t = m->schedules;
    for (uint32_t i = 0; i < t->view.n; i++) {
        destroy(m, t->all[i]);
    }
    cb_account_free(&m->memory.jobs, t->all, t->cap * SLOT_SIZE);
    cb_map_fini(&t->outcome_by_job);
    cb_account_free(&m->memory.jobs, t, sizeof(*t));
}

const struct jsm_schedules_view *jsm_read_schedules(const struct jsm *m)
{
    return &m->schedules->view;
}

const struct jsm_schedule_view *jsm_read_schedule(const struct jsm *m, uint32_t index)
{
    CB_ASSERT(index < m->schedules->view.n);
    return &m->schedules->all[index]->view;
}

static int compare(const struct jsm_schedule *s, struct cb_span name)
{
    return cb_schedule_compare_names(s->view.definition.name, name);
}

uint32_t jsm_schedule_seek(const struct jsm *m, struct cb_span name)
{
    uint32_t first = 0;
    for (uint32_t end = m->schedules->view.n; first < end;) {
        uint32_t middle = first + (end - first) / 2;
        if (compare(m->schedules->all[middle], name) < 0) {
            first = middle + 1;
        } else {
            end = middle;
        }
    }
    return first;
}

static struct jsm_schedule *find(const struct jsm *m, struct cb_span name)
{
    const struct jsm_schedules *t = m->schedules;
    uint32_t i = jsm_schedule_seek(m, name);
    return i < t->view.n && compare(t->all[i], name) == 0 ? t->all[i] : NULL;
}

static void revise(struct jsm *m, struct jsm_schedule *s)
{
    s->view.progress.revision = ++m->schedules->last_revision;
    jsm_mark(m, &s->stored);
    jsm_mark(m, &m->schedules->stored);
}

static void count(struct jsm *m, struct jsm_schedule *s, enum cb_schedule_event event, uint64_t n)
{
    s->view.progress.counts[event] += n;
    m->schedules->view.totals[event] += n;
}

/* Gives up a run that waits for space in its tube. */
static void abandon_refused(struct jsm *m, struct jsm_schedule *s)
{
    if (s->view.progress.last_event == CB_SCHEDULE_REFUSED) {
        s->view.progress.last_event = CB_SCHEDULE_MISSED;
        count(m, s, CB_SCHEDULE_MISSED, 1);
    }
}

/* ---- definitions ---- */

/* Makes the leader choose a new cursor. A deployment must not drop a run that is due, so only a
 * pause forgets the next due time, and the moment of a change that has had no step yet. */
static void restart(struct jsm *m, struct jsm_schedule *s, bool was_running)
{
    struct cb_schedule_progress *p = &s->view.progress;
    p->since_ns = was_running && !p->is_started ? p->since_ns : m->now_ns;
    p->next_s = was_running ? p->next_s : 0;
    p->is_started = false;
    abandon_refused(m, s);
}

static struct jsm_schedule *
define(struct jsm *m, struct cb_span bytes, const struct jsm_schedule *old)
{
    struct jsm_schedule *s = create(m, m->schedules->last_revision + 1, bytes, old);
    if (old != NULL) {
        s->view.progress = old->view.progress;
    }
    if (old == NULL || !cb_schedule_has_same_times(&old->view.definition, &s->view.definition)) {
        restart(m, s, old != NULL && !old->view.definition.is_paused);
    }
    revise(m, s);
    return s;
}

/* Merges the changes into a new table of `cap` schedules. */
static void merge(struct jsm *m, struct cb_span changes, uint32_t cap)
{
    struct jsm_schedules *t = m->schedules;
    struct jsm_schedule **all = cb_account_realloc(&m->memory.jobs, NULL, 0, cap * SLOT_SIZE);
    uint32_t n = 0;
    uint32_t i = 0;
    while (changes.len > 0) {
        struct cb_schedule change;
        struct cb_span bytes = cb_schedule_take(&changes, &change);
        while (i < t->view.n && compare(t->all[i], change.name) < 0) {
            all[n++] = t->all[i++];
        }
        struct jsm_schedule *old =
            i < t->view.n && compare(t->all[i], change.name) == 0 ? t->all[i++] : NULL;
        if (change.tube.len > 0) {
            all[n++] = define(m, bytes, old);
        }
        if (old != NULL) {
            jsm_record_delete(m, &old->stored);
            destroy(m, old);
        }
    }
    while (i < t->view.n) {
        all[n++] = t->all[i++];
    }
    cb_account_free(&m->memory.jobs, t->all, t->cap * SLOT_SIZE);
    t->all = all;
    t->view.n = t->cap = cap;
}

struct cb_reply jsm_schedules_set(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_schedules *t = m->schedules;
    if (cmd->position != t->view.version || !cb_schedule_list_is_valid(cmd->body, true) ||
        cb_schedule_list_level(cmd->body) > m->level) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .id = t->view.version};
    }
    uint32_t n = t->view.n;
    uint64_t bytes = t->bytes;
    for (struct cb_span rest = cmd->body; rest.len > 0;) {
        struct cb_schedule change;
        size_t len = cb_schedule_take(&rest, &change).len;
        const struct jsm_schedule *old = find(m, change.name);
        n = n + (change.tube.len > 0) - (old != NULL);
        bytes = bytes + (change.tube.len > 0 ? len : 0) - (old != NULL ? old->view.bytes.len : 0);
    }
    if ((jsm_is_short_of_space(m) && bytes > t->bytes) || jsm_exceeds(m, JSM_LIMIT_SCHEDULES, n) ||
        jsm_exceeds(m, JSM_LIMIT_SCHEDULE_BYTES, bytes)) {
        return (struct cb_reply){.code = CB_REPLY_FULL, .id = bytes, .count = n};
    }
    merge(m, cmd->body, n);
    jsm_mark(m, &t->stored);
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = ++t->view.version};
}

/* ---- steps ---- */

bool jsm_schedule_fits(const struct jsm *m, const struct jsm_schedule_view *s)
{
    return jsm_job_fits(m, s->definition.tube, s->job_len);
}

static bool overlaps(const struct jsm *m, const struct jsm_schedule_view *s)
{
    const struct jsm_job *j = jsm_job_get(m, s->progress.last_job);
    return s->definition.skips_overlap && j != NULL &&
           j->tube == jsm_tube_find(m, s->definition.tube) && jsm_job_state(j) != CB_STATE_BURIED;
}

/* Returns RUN, SKIPPED or REFUSED. */
static enum cb_schedule_event
put(struct jsm *m, struct jsm_schedule_view *s, const struct cb_schedule_step *step)
{
    if (overlaps(m, s)) {
        return CB_SCHEDULE_SKIPPED;
    }
    if (!jsm_schedule_fits(m, s)) {
        return CB_SCHEDULE_REFUSED;
    }
    const struct cb_schedule *d = &s->definition;
    struct cb_buf body = CB_BUF_NULL;
    cb_schedule_expand(&body, d->body, step);
    const struct cb_command job = {
        .tube = d->tube, .pri = d->pri, .ttr = d->ttr, .body = cb_buf_span(&body)};
    uint64_t earlier_job = s->progress.last_job;
    m->listener->schedule = d->name;
    s->progress.last_job = jsm_put_without_client(m, &job, JSM_PUT_BY_CLUSTER, 0);
    m->listener->schedule = CB_SPAN_NULL;
    jsm_schedule_follow(m, CB_CONTAINER(s, struct jsm_schedule, view), earlier_job);
    cb_buf_fini(&body);
    return CB_SCHEDULE_RUN;
}

static struct cb_reply
run_manually(struct jsm *m, struct jsm_schedule *s, const struct cb_schedule_step *step)
{
    struct cb_schedule_progress *p = &s->view.progress;
    if (step->expected != p->counts[CB_SCHEDULE_MANUAL]) {
        return step->token == p->manual_token
                   ? (struct cb_reply){.code = CB_REPLY_REPEATED, .id = p->manual_job}
                   : (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    enum cb_schedule_event event = put(m, &s->view, step);
    if (event != CB_SCHEDULE_RUN) {
        return event == CB_SCHEDULE_SKIPPED
                   ? (struct cb_reply){.code = CB_REPLY_REFUSED, .id = p->last_job}
                   : (struct cb_reply){.code = CB_REPLY_FULL};
    }
    p->manual_token = step->token;
    p->manual_job = p->last_job;
    count(m, s, CB_SCHEDULE_MANUAL, 1);
    revise(m, s);
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = p->last_job};
}

static void run_due(struct jsm *m, struct jsm_schedule *s, const struct cb_schedule_step *step)
{
    struct cb_schedule_progress *p = &s->view.progress;
    bool is_retry = p->last_event == CB_SCHEDULE_REFUSED && p->last_due_s == step->time_s;
    enum cb_schedule_event event =
        step->kind == CB_STEP_MISS ? CB_SCHEDULE_MISSED : put(m, &s->view, step);
    count(m, s, CB_SCHEDULE_MISSED, step->missed);
    count(m, s, event, event != CB_SCHEDULE_REFUSED || !is_retry);
    if (event == CB_SCHEDULE_RUN && step->kind == CB_STEP_RUN_LATE) {
        event = CB_SCHEDULE_LATE;
        count(m, s, event, 1);
    }
    p->last_event = event;
    p->last_due_s = step->time_s;
    p->cursor_s = step->time_s - (event == CB_SCHEDULE_REFUSED); /* a refused run stays due */
}

struct cb_reply jsm_schedule_step(struct jsm *m, const struct cb_command *cmd)
{
    struct cb_schedule_step step;
    struct jsm_schedule *s = cb_schedule_step_decode(cmd->body, &step) ? find(m, step.name) : NULL;
    if (s != NULL && step.kind == CB_STEP_MANUAL) {
        return run_manually(m, s, &step);
    }
    if (s == NULL || step.expected != s->view.progress.revision ||
        (step.kind == CB_STEP_MISS && m->level < CB_SCHEDULE_LEVEL_LATENESS)) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (step.kind == CB_STEP_MOVE) {
        abandon_refused(m, s);
        count(m, s, CB_SCHEDULE_MISSED, step.missed);
        s->view.progress.cursor_s = step.time_s;
    } else {
        run_due(m, s, &step);
    }
    /* A start can leave the cursor ahead of clocks that were set back, and finishes no run. */
    if (s->view.progress.is_started || s->view.progress.since_ns == 0) {
        s->view.progress.since_ns = m->now_ns;
    }
    s->view.progress.is_started = true;
    s->view.progress.offset_s = step.offset_s;
    s->view.progress.next_s = step.next_s;
    revise(m, s);
    return (struct cb_reply){.code = CB_REPLY_DONE};
}

/* ---- records ---- */

static void encode_schedules(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_schedules *t = CB_CONTAINER(s, struct jsm_schedules, stored);
    cb_put_varint(out, t->view.n);
    cb_put_varint(out, t->view.version);
    cb_put_varint(out, t->last_revision);
    for (size_t i = 0; i < CB_SCHEDULE_EVENTS; i++) {
        cb_put_varint(out, t->view.totals[i]);
    }
}

static bool load_schedules(struct jsm_load *l)
{
    struct jsm_schedules *t = l->m->schedules;
    if (l->a != 0 || l->b != 0 || t->stored.in_store) {
        return false;
    }
    t->cap = (uint32_t)cb_get_varint_max(&l->r, CB_SCHEDULES_MAX);
    t->all = cb_account_realloc(&l->m->memory.jobs, NULL, 0, t->cap * SLOT_SIZE);
    t->view.version = cb_get_varint(&l->r);
    t->last_revision = cb_get_varint(&l->r);
    for (size_t i = 0; i < CB_SCHEDULE_EVENTS; i++) {
        t->view.totals[i] = cb_get_varint(&l->r);
    }
    jsm_record_loaded(l, &t->stored);
    return cb_reader_done(&l->r);
}

const struct jsm_record_type jsm_schedules_record = {
    .fixed_size = 96, .encode = encode_schedules, .load = load_schedules};

static const struct jsm_schedule *as_schedule(const struct jsm_stored *stored)
{
    return CB_CONTAINER(stored, const struct jsm_schedule, stored);
}

static struct jsm_record_key schedule_key(const struct jsm_stored *stored)
{
    return (struct jsm_record_key){.a = as_schedule(stored)->id};
}

static uint64_t schedule_size(const struct jsm_stored *stored)
{
    return as_schedule(stored)->view.bytes.len;
}

static void encode_schedule(const struct jsm_stored *stored, struct cb_buf *out)
{
    const struct jsm_schedule *s = as_schedule(stored);
    cb_buf_append(out, s->bytes, s->view.bytes.len);
    cb_schedule_progress_put(out, &s->view.progress);
}

bool jsm_schedule_is_key(struct cb_span key)
{
    return key.len > 0 && key.ptr[0] == JSM_RECORD_SCHEDULE;
}

struct cb_span jsm_schedule_in_record(struct cb_span value)
{
    struct cb_schedule definition;
    struct cb_span bytes = cb_schedule_take(&value, &definition);
    return cb_schedule_list_is_valid(bytes, false) ? bytes : CB_SPAN_NULL;
}

static bool load_schedule(struct jsm_load *l)
{
    struct jsm_schedules *t = l->m->schedules;
    struct cb_span bytes = jsm_schedule_in_record(cb_span(l->r.p, (size_t)(l->r.end - l->r.p)));
    if (bytes.len == 0 || t->view.n == t->cap || l->a > t->last_revision || l->b != 0 ||
        cb_schedule_list_level(bytes) > l->m->level) {
        return false;
    }
    struct jsm_schedule *s = create(l->m, l->a, bytes, NULL);
    bool is_new = find(l->m, s->view.definition.name) == NULL;
    uint32_t i = jsm_schedule_seek(l->m, s->view.definition.name);
    memmove(t->all + i + 1, t->all + i, (t->view.n++ - i) * SLOT_SIZE);
    t->all[i] = s;
    l->r.p += bytes.len;
    cb_schedule_progress_get(&l->r, &s->view.progress);
    jsm_record_loaded(l, &s->stored);
    return is_new && cb_reader_done(&l->r) && s->view.progress.revision <= t->last_revision;
}

const struct jsm_record_type jsm_schedule_record = {.key = schedule_key,
                                                    .fixed_size = 96,
                                                    .variable_size = schedule_size,
                                                    .encode = encode_schedule,
                                                    .load = load_schedule};

bool jsm_schedules_load_done(struct jsm *m)
{
    for (uint32_t i = 0; i < m->schedules->view.n; i++) {
        jsm_schedule_follow(m, m->schedules->all[i], 0);
    }
    return m->schedules->view.n == m->schedules->cap;
}
