#include "node/jsm/features/restore.h"

#include "node/jsm/features/capacity.h"
#include "node/jsm/features/gate.h"
#include "node/jsm/features/pause.h"
#include "node/jsm/features/pause_pattern.h"
#include "node/jsm/seam/seam.h"

void jsm_sources_init(struct jsm *m)
{
    m->sources = cb_account_calloc(&m->memory.jobs, sizeof(*m->sources));
    cb_list_init(&m->sources->all);
    cb_map_init_charged(&m->sources->by_token, &m->memory.jobs);
}

static struct jsm_source *source_of(struct cb_list *link)
{
    return CB_CONTAINER(link, struct jsm_source, link);
}

static struct jsm_source *create(struct jsm *m, uint64_t token)
{
    struct jsm_source *s = cb_account_calloc(&m->memory.jobs, sizeof(*s));
    jsm_stored_init(&s->stored, JSM_RECORD_SOURCE);
    s->token = token;
    cb_list_push_back(&m->sources->all, &s->link);
    cb_map_put(&m->sources->by_token, token, s);
    return s;
}

static void set_note(struct jsm *m, struct jsm_source *s, struct cb_span note)
{
    if (note.len > 0) {
        size_t old_cap = s->note.cap;
        cb_buf_clear(&s->note);
        cb_buf_append(&s->note, note.ptr, note.len);
        cb_account_charge(&m->memory.jobs, old_cap, s->note.cap);
        s->progress.note = cb_buf_span(&s->note);
    }
}

static void destroy(struct jsm *m, struct jsm_source *s)
{
    cb_list_remove(&s->link);
    cb_account_charge(&m->memory.jobs, s->note.cap, 0);
    cb_buf_fini(&s->note);
    cb_account_free(&m->memory.jobs, s, sizeof(*s));
}

void jsm_sources_fini(struct jsm *m)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &m->sources->all)
    {
        destroy(m, source_of(it));
    }
    cb_map_fini(&m->sources->by_token);
    cb_account_free(&m->memory.jobs, m->sources, sizeof(*m->sources));
}

static void forget_least_recently_used(struct jsm *m)
{
    struct jsm_source *oldest = source_of(m->sources->all.next);
    CB_LIST_FOREACH(it, &m->sources->all)
    {
        oldest = source_of(it)->seq < oldest->seq ? source_of(it) : oldest;
    }
    jsm_record_delete(m, &oldest->stored);
    CB_ASSERT(cb_map_remove(&m->sources->by_token, oldest->token) == oldest);
    destroy(m, oldest);
}

static void use(struct jsm *m, struct jsm_source *s, struct cb_span note)
{
    set_note(m, s, note);
    s->seq = m->next_seq++;
    jsm_mark(m, &s->stored);
}

const struct cb_progress *jsm_read_source(const struct jsm *m, uint64_t token)
{
    const struct jsm_source *s = cb_map_get(&m->sources->by_token, token);
    return s != NULL ? &s->progress : NULL;
}

const struct cb_progress *jsm_read_highest_source(const struct jsm *m)
{
    const struct cb_progress *highest = NULL;
    CB_LIST_FOREACH(it, &m->sources->all)
    {
        const struct cb_progress *p = &CB_CONTAINER(it, const struct jsm_source, link)->progress;
        if (p->ids_from < p->ids_below && (highest == NULL || p->ids_below > highest->ids_below)) {
            highest = p;
        }
    }
    return highest;
}

struct cb_reply jsm_source_find(const struct jsm *m, const struct cb_command *cmd)
{
    const struct cb_progress *p = jsm_read_source(m, cmd->token);
    return p != NULL ? (struct cb_reply){.code = CB_REPLY_REPEATED, .progress = *p}
                     : (struct cb_reply){.code = CB_REPLY_NO_SOURCE};
}

struct cb_reply jsm_source_begin(struct jsm *m, const struct cb_command *cmd)
{
    struct cb_reply known = jsm_source_find(m, cmd);
    if (known.code != CB_REPLY_NO_SOURCE) {
        return known;
    }
    if (cmd->count != UINT32_MAX && m->jobs.len > cmd->count) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .count = m->jobs.len};
    }
    if (m->sources->by_token.len == CB_SOURCES_MAX) {
        forget_least_recently_used(m);
    }
    struct jsm_source *s = create(m, cmd->token);
    s->progress.ids_from = m->next_job_id;
    m->next_job_id = cb_max(m->next_job_id, cmd->id);
    s->progress.ids_below = m->next_job_id;
    use(m, s, cmd->note);
    return (struct cb_reply){.code = CB_REPLY_DONE, .progress = s->progress};
}

/* An unacknowledged result keeps the body of a deleted job, in a record under that job's id. */
static bool is_in_a_result(const struct jsm *m, uint64_t id)
{
    CB_LIST_FOREACH(it, &m->sessions)
    {
        const struct jsm_session *s = CB_CONTAINER(it, const struct jsm_session, link);
        for (uint64_t n = s->acked_result + 1; n <= s->last_result; n++) {
            const struct jsm_pending_result *k = jsm_session_pending(s, n);
            if (k->body != NULL && k->id == id) {
                return true;
            }
        }
    }
    return false;
}

/* A source names each id once. If a faulty one repeats an id, two jobs must not share a record. */
static uint64_t choose_id(struct jsm *m, struct jsm_source *s, uint64_t id)
{
    bool is_reserved = id >= s->progress.ids_from && id < s->progress.ids_below;
    if (!is_reserved ||
        (id <= s->high_id && (jsm_job_get(m, id) != NULL || is_in_a_result(m, id)))) {
        return m->next_job_id++;
    }
    s->high_id = cb_max(s->high_id, id);
    return id;
}

struct jsm_job *jsm_job_restore(struct jsm *m, const struct jsm_job_view *job, uint64_t rank)
{
    struct jsm_tube *t = jsm_tube_get_or_make(m, job->tube);
    struct jsm_job *j = jsm_job_create(m, job->id, t, jsm_body_create(m, job->body));
#define CB_STORED(name, type, key, level, tag) j->name = job->name;
#include "common/base/cb_job_stat.def"
    j->created_ns = m->now_ns - job->age_ns;
    jsm_on_job_restored(j, job);
    if (job->state == CB_STATE_BURIED) {
        j->seq = rank;
        m->next_seq = cb_max(m->next_seq, rank + 1);
        jsm_job_place(j, JSM_BY_RESTORE, CB_STATE_BURIED);
    } else if (job->state == CB_STATE_DELAYED && job->left_ns > 0) {
        j->seq = m->next_seq++;
        j->deadline_ns = jsm_time_add(m->now_ns, job->left_ns);
        jsm_job_place(j, JSM_BY_RESTORE, CB_STATE_DELAYED);
    } else {
        jsm_job_place(j, JSM_BY_RESTORE, CB_STATE_READY);
    }
    m->total_jobs++;
    t->total_jobs++;
    jsm_mark(m, &m->stored);
    jsm_mark(m, &t->stored);
    jsm_mark(m, &j->stored);
    return j;
}

static uint64_t load_job(struct jsm *m, struct jsm_source *s, const struct cb_command *cmd)
{
    struct jsm_job_view view = {
        .id = choose_id(m, s, cmd->id),
        .tube = cmd->tube,
        .state = cmd->state,
        .pri = cmd->pri,
        .age_ns = cmd->age_ns,
        .delay = cmd->delay,
        .ttr = cmd->ttr > 0 ? cmd->ttr : 1,
        .left_ns = cmd->left_ns,
        .reserves = cmd->reserves,
        .timeouts = cmd->timeouts,
        .releases = cmd->releases,
        .buries = cmd->buries,
        .kicks = cmd->kicks,
        .body = cmd->body,
    };
    CB_ASSERT(cb_extras_decode(cmd->extras, &view.extras));
    struct jsm_job *j = jsm_job_restore(m, &view, m->next_seq);
    if (jsm_job_state(j) == CB_STATE_READY) {
        jsm_offer(j);
    }
    return view.id;
}

struct cb_reply jsm_source_load(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_source *s = cb_map_get(&m->sources->by_token, cmd->token);
    if (s == NULL) {
        return (struct cb_reply){.code = CB_REPLY_NO_SOURCE};
    }
    if (cmd->position != s->progress.position + 1) {
        bool is_repeated = cmd->position <= s->progress.position;
        return (struct cb_reply){.code = is_repeated ? CB_REPLY_REPEATED : CB_REPLY_REFUSED};
    }
    struct cb_reply reply = {.code = CB_REPLY_DONE};
    if (cmd->op == CB_OP_LOAD_JOB) {
        if (!jsm_admit_job(m, cmd->body.len)) {
            return (struct cb_reply){.code = CB_REPLY_FULL};
        }
        reply.id = load_job(m, s, cmd);
    } else if (cmd->delay > 0 && cmd->op == CB_OP_LOAD_GROUP_PAUSE) {
        if (!jsm_gate_admit_pause(m, cmd->tube, cmd->body)) {
            return (struct cb_reply){.code = CB_REPLY_FULL};
        }
        jsm_gate_restore(m, cmd->tube, cmd->body, cmd->delay);
    } else if (cmd->delay > 0 && cmd->op == CB_OP_LOAD_PATTERN_PAUSE) {
        if (!jsm_pattern_pause_admit(m, cmd->pattern)) {
            return (struct cb_reply){.code = CB_REPLY_FULL};
        }
        jsm_pattern_pause_restore(m, cmd->pattern, cmd->delay);
    } else if (cmd->delay > 0) {
        if (!jsm_admit_tube(m, cmd->tube)) {
            return (struct cb_reply){.code = CB_REPLY_FULL};
        }
        jsm_pause_restore(m, cmd->tube, cmd->delay);
    }
    s->progress.position = cmd->position;
    s->progress.last_id = cmd->id;
    use(m, s, cmd->note);
    return reply;
}

struct cb_reply jsm_raise_next_id(struct jsm *m, const struct cb_command *cmd)
{
    m->n_news += cmd->id > m->next_job_id;
    m->next_job_id = cb_max(m->next_job_id, cmd->id);
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = m->next_job_id};
}

/* ---- records ---- */

static struct jsm_record_key source_key(const struct jsm_stored *stored)
{
    return (struct jsm_record_key){.a = CB_CONTAINER(stored, struct jsm_source, stored)->token};
}

static void encode_source(const struct jsm_stored *stored, struct cb_buf *b)
{
    const struct jsm_source *s = CB_CONTAINER(stored, struct jsm_source, stored);
    cb_put_varint(b, s->seq);
    cb_put_varint(b, s->progress.position);
    cb_put_varint(b, s->progress.last_id);
    cb_put_varint(b, s->progress.ids_from);
    cb_put_varint(b, s->progress.ids_below);
    cb_put_varint(b, s->high_id);
    cb_put_bytes(b, s->progress.note);
}

static bool load_source(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct cb_reader *r = &l->r;
    if (l->b != 0 || m->sources->by_token.len == CB_SOURCES_MAX ||
        cb_map_get(&m->sources->by_token, l->a) != NULL) {
        return false;
    }
    struct jsm_source *s = create(m, l->a);
    s->seq = cb_get_varint(r);
    s->progress.position = cb_get_varint(r);
    s->progress.last_id = cb_get_varint(r);
    s->progress.ids_from = cb_get_varint(r);
    s->progress.ids_below = cb_get_varint_max(r, m->next_job_id);
    s->high_id = cb_get_varint(r);
    set_note(m, s, cb_get_bytes(r, CB_SOURCE_NOTE_MAX));
    jsm_record_loaded(l, &s->stored);
    return cb_reader_done(r) && s->seq < m->next_seq && s->progress.ids_from > 0;
}

const struct jsm_record_type jsm_source_record = {
    .key = source_key, .fixed_size = 256, .encode = encode_source, .load = load_source};
