/* The two records of a job: its fields, and its body, which is written once. */
#include "node/jsm/records/records.h"
#include "node/jsm/seam/seam.h"

static const struct jsm_job *as_job(const struct jsm_stored *s)
{
    return CB_CONTAINER(s, const struct jsm_job, stored);
}

static struct jsm_record_key job_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = as_job(s)->id};
}

static uint64_t body_size(const struct jsm_stored *s)
{
    const struct jsm_body *b = as_job(s)->body;
    return b->in_store ? 0 : b->len;
}

static void encode_extras(const struct jsm_job *j, struct cb_buf *b)
{
    const struct cb_extras x = jsm_ask_stored_extras(j);
    if (!cb_extras_are_empty(&x)) {
        cb_put_u8(b, JSM_TAGGED);
        cb_extras_put(b, &x, j->tube->machine->level);
    }
}

static void encode_job(const struct jsm_stored *s, struct cb_buf *b)
{
    const struct jsm_job *j = as_job(s);
    if (j->extras != NULL) {
        encode_extras(j, b);
    }
    cb_put_u8(b, j->stored_state);
    cb_put_varint(b, j->tube->id);
    cb_put_u32(b, j->pri);
    cb_put_varint(b, j->delay);
    cb_put_varint(b, j->ttr);
    cb_put_u64(b, j->created_ns);
    cb_put_varint(b, j->reserves);
    cb_put_varint(b, j->timeouts);
    cb_put_varint(b, j->releases);
    cb_put_varint(b, j->buries);
    cb_put_varint(b, j->kicks);
    if (j->stored_state == CB_STATE_DELAYED || j->stored_state == CB_STATE_RESERVED) {
        cb_put_u64(b, j->deadline_ns);
    }
    if (j->stored_state == CB_STATE_BURIED || j->stored_state == CB_STATE_RESERVED ||
        (j->stored_state == CB_STATE_DELAYED && j->seq > 0)) {
        cb_put_varint(b, j->seq);
    }
    if (j->stored_state == CB_STATE_RESERVED) {
        cb_put_varint(b, j->holder->session->id);
        cb_put_varint(b, j->holder->number);
        if (j->request != 0) {
            cb_put_varint(b, j->request);
        }
    }
}

bool jsm_job_fields_read(struct cb_reader *r, uint32_t level, struct jsm_job_fields *f)
{
    *f = (struct jsm_job_fields){0};
    if (jsm_has_tags(r)) {
        cb_extras_get(r, &f->extras, level);
    }
    f->state = cb_get_u8(r);
    f->tube_id = cb_get_varint(r);
    f->stats.pri = cb_get_u32(r);
    f->stats.delay = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    f->stats.ttr = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    f->created_ns = cb_get_u64(r);
    f->stats.reserves = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    f->stats.timeouts = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    f->stats.releases = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    f->stats.buries = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    f->stats.kicks = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    if (f->state == CB_STATE_DELAYED || f->state == CB_STATE_RESERVED) {
        f->deadline_ns = cb_get_u64(r);
    }
    if (f->state == CB_STATE_BURIED || f->state == CB_STATE_RESERVED ||
        (f->state == CB_STATE_DELAYED && r->p != r->end)) {
        f->seq = cb_get_varint(r);
    }
    return !r->failed && f->state >= CB_STATE_READY && f->state <= CB_STATE_BURIED &&
           f->stats.ttr > 0;
}

/* Returns NULL if there is no such connection. */
static struct jsm_conn *read_holder(struct jsm_load *l, uint64_t *request)
{
    const struct jsm_session *s = jsm_session_get(l->m, cb_get_varint(&l->r));
    uint64_t conn = cb_get_varint(&l->r);
    *request = l->r.p != l->r.end ? cb_get_varint(&l->r) : 0;
    return s != NULL ? jsm_conn_get(s, conn) : NULL;
}

static bool fits_the_state(const struct jsm_load *l, const struct jsm_job_fields *f)
{
    const struct jsm *m = l->m;
    const struct cb_extras *x = &f->extras;
    bool lacks_place =
        x->group.len > 0 && x->is_last == 0 && x->place == 0 && f->state != CB_STATE_DELAYED;
    return l->b == 0 && l->a < m->next_job_id && jsm_job_get(m, l->a) == NULL &&
           f->seq < m->next_seq && m->now_ns - f->created_ns <= INT64_MAX && !lacks_place &&
           (x->place == 0 || x->place < m->next_seq);
}

struct jsm_job *jsm_job_load(struct jsm_load *l, enum cb_state *state)
{
    /* A large backlog has mostly consecutive ids, and each insertion would miss the cache. */
    enum { IDS_AHEAD = 8 };
    struct jsm *m = l->m;
    struct jsm_job_fields f;
    cb_map_finish_resize(&m->jobs); /* no client waits, and one table is faster than two */
    cb_map_prefetch(&m->jobs, l->a + IDS_AHEAD);
    if (!jsm_job_fields_read(&l->r, m->level, &f) || !fits_the_state(l, &f)) {
        return NULL;
    }
    uint64_t request = 0;
    struct jsm_conn *holder = f.state == CB_STATE_RESERVED ? read_holder(l, &request) : NULL;
    struct jsm_tube *t = cb_map_get(&m->tubes_by_id, f.tube_id);
    if (!cb_reader_done(&l->r) || t == NULL || l->a <= t->catalog.last_id ||
        (f.state == CB_STATE_RESERVED && holder == NULL)) {
        return NULL;
    }
    struct jsm_job *j = jsm_job_create(m, l->a, t, NULL);
#define CB_STORED(name, type, key, level, tag) j->name = f.stats.name;
#include "common/base/cb_job_stat.def"
    j->created_ns = f.created_ns;
    j->deadline_ns = f.deadline_ns;
    j->seq = f.seq;
    j->holder = holder;
    j->request = request;
    jsm_record_loaded(l, &j->stored);
    jsm_on_job_loaded(j, &f.extras);
    *state = (enum cb_state)f.state;
    return j;
}

static bool load_job(struct jsm_load *l)
{
    enum cb_state state;
    struct jsm_job *j = jsm_job_load(l, &state);
    if (j != NULL) {
        jsm_job_place(j, JSM_BY_LOAD, state);
    }
    return j != NULL;
}

static bool load_body(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct cb_span bytes = cb_span(l->r.p, (size_t)(l->r.end - l->r.p));
    struct jsm_job *j = jsm_job_get(m, l->a);
    if (bytes.len > CB_JOB_SIZE_MAX || (j != NULL && j->body != NULL) ||
        cb_map_get(&m->loading_bodies, l->a) != NULL) {
        return false;
    }
    struct jsm_body *b = jsm_body_load(m, bytes, l->hash);
    if (j != NULL) { /* the job's record came just before */
        jsm_job_set_body(j, b, bytes);
        jsm_body_list(m, j);
    } else {
        b->refs = 0; /* until a result claims it */
        cb_map_put(&m->loading_bodies, l->a, b);
    }
    return true;
}

static bool load_job_or_body(struct jsm_load *l)
{
    return l->b == 1 ? load_body(l) : load_job(l);
}

const struct jsm_record_type jsm_job_record = {.key = job_key,
                                               .fixed_size = 96,
                                               .variable_size = body_size,
                                               .encode = encode_job,
                                               .load = load_job_or_body};
