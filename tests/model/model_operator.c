/* The operations of the operator role. */
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/model_gate.h"
#include "model/model_group.h"
#include "model/model_pattern.h"
#include "model/model_schedule.h"
#include "model/model_work.h"

struct model_source *model_source(const struct model *m, uint64_t token)
{
    for (uint32_t i = 0; i < m->n_sources; i++) {
        if (m->sources[i]->token == token) {
            return m->sources[i];
        }
    }
    return NULL;
}

void model_forget_source(struct model *m, uint32_t i)
{
    cb_free(m->sources[i]->note.ptr);
    cb_free(m->sources[i]->ids);
    cb_free(m->sources[i]);
    m->sources[i] = m->sources[--m->n_sources];
}

void model_forget_replies(struct model *m)
{
    while (m->n_replies > 0) {
        cb_reply_fini(&m->replies[--m->n_replies]);
    }
}

static void use_source(struct model *m, struct model_source *s, const struct cb_command *q)
{
    s->order = ++m->last_order;
    if (q->note.len > 0) {
        cb_free(s->note.ptr);
        s->note = model_copy(q->note);
        s->progress.note = model_span(s->note);
    }
}

static void raise_next_id(struct model *m, uint64_t next)
{
    m->last_id = next > m->last_id ? next - 1 : m->last_id;
}

static struct cb_reply begin(struct model *m, const struct cb_command *q)
{
    if (q->count != UINT32_MAX && m->n_jobs > q->count) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .count = m->n_jobs};
    }
    if (m->n_sources == CB_SOURCES_MAX) {
        uint32_t oldest = 0;
        for (uint32_t i = 0; i < m->n_sources; i++) {
            oldest = m->sources[i]->order < m->sources[oldest]->order ? i : oldest;
        }
        model_forget_source(m, oldest);
    }
    struct model_source *s = cb_calloc(1, sizeof *s);
    s->token = q->token;
    s->progress.ids_from = m->last_id + 1;
    raise_next_id(m, q->id);
    s->progress.ids_below = m->last_id + 1;
    use_source(m, s, q);
    m->sources = cb_realloc(m->sources, (m->n_sources + 1) * sizeof(struct model_source *));
    m->sources[m->n_sources++] = s;
    return (struct cb_reply){.code = CB_REPLY_DONE, .progress = s->progress};
}

bool model_is_in_result(const struct model *m, uint64_t id)
{
    for (uint32_t i = 0; i < m->n_sessions; i++) {
        const struct model_session *s = m->sessions[i];
        for (uint64_t k = 0; k < s->last_result - s->acked; k++) {
            if (s->results[k].outcome == JSM_RESERVED && s->results[k].id == id) {
                return true;
            }
        }
    }
    return false;
}

static uint64_t load_job(struct model *m, const struct model_source *s, const struct cb_command *q)
{
    bool keeps_id = q->id >= s->progress.ids_from && q->id < s->progress.ids_below &&
                    !model_is_in_result(m, q->id) && model_job(m, q->id) == NULL;
    struct model_job *j = cb_malloc(sizeof *j);
    *j = (struct model_job){
        .id = keeps_id ? q->id : ++m->last_id,
        .tube = model_tube_make(m, q->tube),
        .state = (enum cb_state)q->state,
        .pri = q->pri,
        .delay = q->delay,
        .ttr = q->ttr == 0 ? 1 : q->ttr,
        .created = m->now - q->age_ns,
        .deadline = m->now + q->left_ns,
        .order = ++m->last_order,
        .reserves = q->reserves,
        .timeouts = q->timeouts,
        .releases = q->releases,
        .buries = q->buries,
        .kicks = q->kicks,
        .body = model_copy(q->body),
    };
    struct cb_extras x;
    CB_ASSERT(cb_extras_decode(q->extras, &x));
    j->attempts = x.attempts;
    j->attempts_before = x.attempts_before;
    j->failure = x.failure;
    j->open_runs = x.open_runs;
    j->edits = x.edits;
    j->has_run = x.has_run != 0;
    j->moved_age_s = x.moved_age_s;
    j->origin = x.origin.len > 0 ? model_copy(x.origin) : (struct model_bytes){0};
    j->due_age = x.due_age_ns != 0 ? x.due_age_ns : q->delay * CB_NS_PER_S;
    model_set_key(m, j);
    if (j->key.ptr != NULL && m->level >= JSM_LEVEL_ORDER) {
        j->open_runs = (uint32_t)cb_excess(q->reserves, (uint64_t)q->releases + q->buries);
    }
    model_group_load(m, j, &x);
    m->jobs = cb_realloc(m->jobs, (m->n_jobs + 1) * sizeof(struct model_job *));
    uint32_t at = m->n_jobs++;
    for (; at > 0 && m->jobs[at - 1]->id > j->id; at--) {
        m->jobs[at] = m->jobs[at - 1];
    }
    m->jobs[at] = j;
    j->tube->total_jobs++;
    m->total_jobs++;
    model_namespace_count(m, j->tube, 1, 0);
    m->n_loaded++;
    if (j->state == CB_STATE_READY || (j->state == CB_STATE_DELAYED && q->left_ns == 0)) {
        model_make_ready(m, j);
    }
    return j->id;
}

static void load_pause(struct model *m, const struct cb_command *q)
{
    struct model_tube *t = model_tube_make(m, q->tube);
    uint64_t end = m->now + q->delay * CB_NS_PER_S;
    t->is_pause_kept = m->level >= JSM_LEVEL_ORDER;
    if (t->pause == 0 || t->pause_end < end) {
        t->pause = q->delay;
        t->pause_end = end;
    }
}

static bool refuses_load(struct model *m, const struct cb_command *q)
{
    switch ((int)q->op) {
    case CB_OP_LOAD_JOB:
        return !model_has_room(m, q);
    case CB_OP_LOAD_GROUP_PAUSE:
        return q->delay > 0 && model_gate_refuses_pause(m, q);
    case CB_OP_LOAD_PATTERN_PAUSE:
        return model_pattern_refuses_pause(m, q);
    default:
        return q->delay > 0 && model_refuses_tube(m, q->tube);
    }
}

static struct cb_reply load(struct model *m, struct model_source *s, const struct cb_command *q)
{
    struct cb_reply r = {.code = CB_REPLY_DONE};
    if (q->position <= s->progress.position) {
        r.code = CB_REPLY_REPEATED;
    } else if (q->position > s->progress.position + 1) {
        r.code = CB_REPLY_REFUSED;
    } else if (refuses_load(m, q)) {
        r.code = CB_REPLY_FULL;
    } else {
        if (q->op == CB_OP_LOAD_JOB) {
            r.id = load_job(m, s, q);
        } else if (q->delay > 0 && q->op == CB_OP_LOAD_GROUP_PAUSE) {
            (void)model_gate_pause(m, q);
        } else if (q->delay > 0 && q->op == CB_OP_LOAD_PATTERN_PAUSE) {
            (void)model_pattern_pause(m, q);
        } else if (q->delay > 0) {
            load_pause(m, q);
        }
        s->ids = cb_realloc(s->ids, q->position * sizeof *s->ids);
        s->ids[s->progress.position++] = r.id;
        s->progress.last_id = q->id;
        use_source(m, s, q);
    }
    return r;
}

static struct cb_reply lease(struct model *m, const struct cb_command *q)
{
    struct cb_reply r = {.code = CB_REPLY_REFUSED};
    if (m->lease_end <= m->now || m->lease_token == q->token) {
        r.code = CB_REPLY_DONE;
        m->lease_token = q->token;
        m->lease_member = q->id;
        m->lease_end = m->now + q->delay * CB_NS_PER_S;
    }
    r.id = m->lease_member;
    r.count = m->lease_end > m->now ? 1 + (m->lease_end - m->now - 1) / CB_NS_PER_S : 0;
    return r;
}

static bool has_revision(const struct model_job *j, uint64_t revision)
{
    return revision == model_revision(j) ||
           (revision != 0 && revision == j->listed_revision && j->matches == 0 &&
            j->body_order == j->listed_order && (j->reserves == 0) == j->was_listed_unreserved);
}

static struct cb_reply change_job(struct model *m, const struct cb_command *q)
{
    struct model_job *j = m->level >= JSM_LEVEL_ORDER ? model_job(m, q->id) : NULL;
    model_settle(m, j);
    if (j == NULL || j->tube != model_tube(m, q->tube) || j->kicks != q->kicks ||
        (q->count >> j->state & 1) == 0 ||
        (j->state == CB_STATE_RESERVED &&
         (j->reserves != q->reserves || model_is_released(j->holder)))) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (m->level >= JSM_LEVEL_KICK_ORDER && (q->count & CB_SEEN_RESERVES) != 0 &&
        j->reserves != q->reserves) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (q->op == CB_OP_JOB_DELETE_REVISION && !has_revision(j, q->position)) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (q->op == CB_OP_JOB_MOVE) {
        return model_move_seen(m, j, q);
    }
    if (q->op == CB_OP_JOB_DELETE || q->op == CB_OP_JOB_DELETE_REVISION) {
        j->tube->cmd_delete++;
        m->n_removed++;
        model_forget_job(m, j->id, false);
        model_delete_job(m, j);
    } else if (q->op == CB_OP_JOB_BURY && j->state != CB_STATE_BURIED) {
        model_bury_job(m, j);
    } else if (q->op == CB_OP_JOB_KICK && j->state != CB_STATE_READY) {
        if (j->state == CB_STATE_RESERVED) {
            model_note_taken(m, j);
        }
        model_kick_job(m, j);
    }
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = q->id};
}

static struct cb_reply change_and_report(struct model *m, const struct cb_command *q)
{
    const struct model_job *j = model_job(m, q->id);
    const struct model_job before = j != NULL ? *j : (struct model_job){0};
    const struct cb_reply reply = change_job(m, q);
    if (m->on_job_change != NULL) {
        m->on_job_change(m->on_answer_data, q, before.id != 0 ? &before : NULL, &reply);
    }
    return reply;
}

static struct cb_reply pause_tube(struct model *m, const struct cb_command *q)
{
    if (q->delay > 0 && model_refuses_kept_pause(m, q->tube)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    }
    model_pause(m, q);
    return (struct cb_reply){.code = CB_REPLY_DONE};
}

static struct cb_reply operate(struct model *m, const struct cb_command *q)
{
    struct model_source *s = model_source(m, q->token);
    bool is_newer = q->op == CB_OP_TUBE_PAUSE || q->op == CB_OP_NAMESPACE_CAPS;
    if (m->level < (q->op >= CB_OP_GROUP_PAUSE ? JSM_LEVEL_ALLOWANCE
                    : is_newer                 ? JSM_LEVEL_ORDER
                                               : JSM_LEVEL_OPERATOR)) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (q->op >= CB_OP_PATTERN_PAUSE && m->level < JSM_LEVEL_KEPT_MOVES) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (q->op == CB_OP_PATTERN_PAUSE) {
        return model_pattern_pause(m, q);
    }
    if (is_newer) {
        return q->op == CB_OP_TUBE_PAUSE ? pause_tube(m, q) : model_set_caps(m, q);
    }
    if (q->op == CB_OP_RAISE_NEXT_ID) {
        raise_next_id(m, q->id);
        return (struct cb_reply){.code = CB_REPLY_DONE, .id = m->last_id + 1};
    }
    if (q->op == CB_OP_SCHEDULES_SET || q->op == CB_OP_SCHEDULE_STEP) {
        return model_schedule_operate(m, q);
    }
    if (q->op == CB_OP_JOB_DELETE || q->op == CB_OP_JOB_BURY || q->op == CB_OP_JOB_KICK ||
        q->op == CB_OP_JOB_DELETE_REVISION ||
        (q->op == CB_OP_JOB_MOVE && m->level >= JSM_LEVEL_MOVE)) {
        return change_and_report(m, q);
    }
    if (q->op == CB_OP_JOB_MOVE) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (q->op == CB_OP_GROUP_PAUSE) {
        return model_gate_pause(m, q);
    }
    if (q->op == CB_OP_LEASE) {
        return lease(m, q);
    }
    if (q->op == CB_OP_POLICIES_SET || q->op == CB_OP_REDRIVE) {
        return q->op == CB_OP_REDRIVE ? model_redrive(m, q) : model_set_policies(m, q);
    }
    if (s == NULL) {
        return q->op == CB_OP_LOAD_BEGIN ? begin(m, q)
                                         : (struct cb_reply){.code = CB_REPLY_NO_SOURCE};
    }
    if (q->op == CB_OP_LOAD_BEGIN || q->op == CB_OP_LOAD_FIND) {
        return (struct cb_reply){.code = CB_REPLY_REPEATED, .progress = s->progress};
    }
    return load(m, s, q);
}

void model_operate(struct model *m, const struct cb_command *q)
{
    struct cb_reply r = operate(m, q);
    cb_reply_own(&r);
    m->replies = cb_realloc(m->replies, (m->n_replies + 1) * sizeof r);
    m->replies[m->n_replies++] = r;
}
