/* The stored records: which of them changed, and how each is written (design D6).
 *
 * A record is a key of JSM_KEY_SIZE bytes (kind, two big-endian numbers, so that LMDB's order is
 * ours) and a value of little-endian numbers and varints. The layout of a value stands in its
 * encode_* function, the reading of it in jsm_load.c beside it. The state digest is the sum of the
 * hashes of all records: it depends on what is stored, not on the order or the grouping in which it
 * was. */
#include "node/jsm/jsm_record.h"
#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_schedule_internal.h"
#include "node/jsm/jsm_tags.h"
#include "node/jsm/jsm_window.h"

static void write_be64(uint8_t *p, uint64_t v)
{
    for (unsigned i = 0; i < 8; i++) {
        p[i] = (uint8_t)(v >> (56 - 8 * i));
    }
}

void jsm_key_write(uint8_t key[JSM_KEY_SIZE], enum jsm_record_kind kind, uint64_t a, uint64_t b)
{
    key[0] = (uint8_t)kind;
    write_be64(key + 1, a);
    write_be64(key + 9, b);
}

uint64_t jsm_record_hash(struct cb_span key, struct cb_span value)
{
    return cb_hash_seeded(value.ptr, value.len, cb_hash(key.ptr, key.len));
}

/* ---- what changed ---- */

static struct jsm_job *as_job(struct jsm_stored *s)
{
    return CB_CONTAINER(s, struct jsm_job, stored);
}

static struct jsm_conn *as_conn(struct jsm_stored *s)
{
    return CB_CONTAINER(s, struct jsm_conn, stored);
}

static struct jsm_tube *as_tube(struct jsm_stored *s)
{
    return CB_CONTAINER(s, struct jsm_tube, stored);
}

static struct jsm_session *as_session(struct jsm_stored *s)
{
    return CB_CONTAINER(s, struct jsm_session, stored);
}

static struct jsm_source *as_source(struct jsm_stored *s)
{
    return CB_CONTAINER(s, struct jsm_source, stored);
}

static void key_of(struct jsm_stored *s, uint8_t key[JSM_KEY_SIZE])
{
    uint64_t a = 0;
    uint64_t b = 0;
    switch ((enum jsm_record_kind)s->kind) {
    case JSM_RECORD_TUBE:
        a = as_tube(s)->id;
        break;
    case JSM_RECORD_SESSION:
        a = as_session(s)->id;
        break;
    case JSM_RECORD_CONN:
        a = as_conn(s)->session->id;
        b = as_conn(s)->number;
        break;
    case JSM_RECORD_JOB:
        a = as_job(s)->id;
        break;
    case JSM_RECORD_SOURCE:
        a = as_source(s)->token;
        break;
    case JSM_RECORD_COUNTS:
        a = CB_CONTAINER(s, struct jsm_policy_counts, stored)->index;
        break;
    case JSM_RECORD_OLD_PUT:
    case JSM_RECORD_PUT:
        a = CB_CONTAINER(s, struct jsm_remembered, stored)->seq;
        break;
    case JSM_RECORD_WINDOW:
        a = CB_CONTAINER(s, struct jsm_window, stored)->id;
        break;
    case JSM_RECORD_STANDBY:
        a = CB_CONTAINER(s, struct jsm_standby, stored)->seq;
        break;
    case JSM_RECORD_SCHEDULE:
        a = CB_CONTAINER(s, struct jsm_schedule, stored)->id;
        break;
    case JSM_RECORD_GROUP:
        a = CB_CONTAINER(s, struct jsm_group, stored)->id;
        break;
    case JSM_RECORD_GROUPS:
        a = CB_CONTAINER(s, struct jsm_groups, stored)->tube->id;
        break;
    case JSM_RECORD_SCHEDULES:
    case JSM_RECORD_GLOBALS:
    case JSM_RECORD_POLICIES:
    case JSM_RECORD_RESULT: /* results have no jsm_stored: their session tracks them */
        break;
    }
    jsm_key_write(key, (enum jsm_record_kind)s->kind, a, b);
}

static uint64_t estimate(struct jsm_stored *s)
{
    switch ((enum jsm_record_kind)s->kind) {
    case JSM_RECORD_JOB: {
        const struct jsm_body *b = as_job(s)->body;
        return 96 + (b->in_store ? 0 : b->len);
    }
    case JSM_RECORD_CONN:
        return 96 + 4 * (uint64_t)as_conn(s)->n_watches;
    case JSM_RECORD_POLICIES:
        return cb_buf_len(&CB_CONTAINER(s, struct jsm_policies, stored)->set.bytes);
    case JSM_RECORD_STANDBY:
        return 256 + CB_CONTAINER(s, struct jsm_standby, stored)->put.body.len;
    case JSM_RECORD_SCHEDULE:
        return 96 + CB_CONTAINER(s, struct jsm_schedule, stored)->view.bytes.len;
    case JSM_RECORD_GROUP:
        return 96 + (uint64_t)CB_CONTAINER(s, struct jsm_group, stored)->name_len;
    case JSM_RECORD_GROUPS:
    case JSM_RECORD_SCHEDULES:
    case JSM_RECORD_COUNTS:
    case JSM_RECORD_OLD_PUT:
    case JSM_RECORD_WINDOW:
    case JSM_RECORD_PUT:
        return 96;
    case JSM_RECORD_GLOBALS:
    case JSM_RECORD_TUBE:
    case JSM_RECORD_SESSION:
    case JSM_RECORD_RESULT:
    case JSM_RECORD_SOURCE:
        break;
    }
    return 256;
}

void jsm_stored_init(struct jsm_stored *s, enum jsm_record_kind kind)
{
    *s = (struct jsm_stored){.dirty_pos = JSM_CLEAN, .kind = (uint8_t)kind};
}

/* That it has changed is. The globals change with each entry. */
static bool is_news(const struct jsm_stored *s)
{
    return s->kind == JSM_RECORD_JOB || s->kind == JSM_RECORD_TUBE ||
           (!s->in_store && s->kind != JSM_RECORD_GLOBALS);
}

static void set_dirty_cap(struct jsm *m, uint32_t cap)
{
    m->dirty = cb_account_realloc(&m->memory.jobs, m->dirty, m->dirty_cap * sizeof(*m->dirty),
                                  cap * sizeof(*m->dirty));
    m->dirty_cap = cap;
}

void jsm_mark(struct jsm *m, struct jsm_stored *s)
{
    if (s->dirty_pos != JSM_CLEAN) {
        return;
    }
    if (m->n_dirty == m->dirty_cap) {
        set_dirty_cap(m, m->dirty_cap == 0 ? 64 : m->dirty_cap * 2);
    }
    s->dirty_pos = m->n_dirty;
    m->dirty[m->n_dirty++] = s;
    m->dirty_bytes += estimate(s);
    m->n_news += is_news(s);
}

void jsm_forget_key(struct jsm *m, uint64_t hash, enum jsm_record_kind kind, uint64_t a, uint64_t b)
{
    uint8_t *key = cb_buf_reserve(&m->gone, JSM_KEY_SIZE);
    jsm_key_write(key, kind, a, b);
    cb_buf_commit(&m->gone, JSM_KEY_SIZE);
    m->digest_work -= hash;
    m->n_news += kind == JSM_RECORD_JOB; /* a body; not a result */
}

void jsm_forget(struct jsm *m, struct jsm_stored *s)
{
    if (s->dirty_pos != JSM_CLEAN) {
        struct jsm_stored *last = m->dirty[--m->n_dirty];
        m->dirty[s->dirty_pos] = last;
        last->dirty_pos = s->dirty_pos;
        s->dirty_pos = JSM_CLEAN;
        uint64_t size = estimate(s);
        m->dirty_bytes -= size < m->dirty_bytes ? size : m->dirty_bytes;
        m->n_news -= is_news(s);
    }
    if (s->in_store) {
        uint8_t *key = cb_buf_reserve(&m->gone, JSM_KEY_SIZE);
        key_of(s, key);
        cb_buf_commit(&m->gone, JSM_KEY_SIZE);
        m->digest_work -= s->hash;
        m->n_news++;
        s->in_store = false;
    }
}

/* ---- values ---- */

static void encode_format(const struct jsm *m, struct cb_buf *b)
{
    if (!jsm_has(m, JSM_RULE_FORMAT_5)) {
        cb_put_u8(b, JSM_RECORD_FORMAT_CLOCK);
        return;
    }
    cb_put_u8(b, !jsm_has(m, JSM_RULE_FORMAT_6)   ? JSM_RECORD_FORMAT_LEVEL
                 : !jsm_has(m, JSM_RULE_FORMAT_7) ? JSM_RECORD_FORMAT_LEASE
                                                  : JSM_RECORD_FORMAT);
    cb_put_varint(b, m->level);
    cb_put_bytes(b, cb_span_str(m->level_version));
}

static void encode_globals(const struct jsm *m, struct cb_buf *b)
{
    encode_format(m, b);
    cb_put_u64(b, m->index);
    cb_put_u64(b, m->now_ns);
    cb_put_u64(b, m->log_digest);
    cb_put_varint(b, m->next_job_id);
    cb_put_varint(b, m->next_tube_id);
    cb_put_varint(b, m->next_seq);
    cb_put_varint(b, m->job_timeouts);
    cb_put_varint(b, m->total_jobs);
    cb_put_varint(b, m->total_connections);
    cb_put_varint(b, cb_counter_count(m->level));
    for (unsigned i = 0; i < cb_counter_count(m->level); i++) {
        cb_put_varint(b, m->counters[i]);
    }
    cb_put_varint(b, m->limits.jobs);
    cb_put_varint(b, m->limits.bytes);
    cb_put_u8(b, m->is_short_of_space);
    cb_put_varint(b, m->clock_index);
    if (jsm_has(m, JSM_RULE_FORMAT_6)) {
        cb_put_varint(b, m->lease.token);
        cb_put_varint(b, m->lease.member);
        cb_put_varint(b, m->lease.until_ns);
    }
    if ((m->quotas.watches | m->quotas.remembered | m->quotas.idle_tubes | m->entry_checksum) !=
        0) {
        cb_put_varint(b, m->quotas.watches);
        cb_put_varint(b, m->quotas.remembered);
        cb_put_varint(b, m->quotas.idle_tubes);
    }
    if (m->entry_checksum != 0) {
        cb_put_u32(b, m->entry_checksum);
    }
}

static void encode_source(const struct jsm_source *s, struct cb_buf *b)
{
    cb_put_varint(b, s->seq);
    cb_put_varint(b, s->progress.position);
    cb_put_varint(b, s->progress.last_id);
    cb_put_varint(b, s->progress.ids_from);
    cb_put_varint(b, s->progress.ids_below);
    cb_put_varint(b, s->high_id);
    cb_put_bytes(b, s->progress.note);
}

/* Nothing when there is nothing to be done over several entries. */
static void encode_tube_work(const struct jsm_tube *t, struct cb_buf *b)
{
    bool is_unmatched = cb_heap_node_is_in(&t->unmatched);
    if (!is_unmatched && t->n_splices == 0 && t->rate == NULL) {
        return;
    }
    cb_put_u8(b, (is_unmatched ? JSM_TUBE_UNMATCHED : 0) | (t->rate != NULL ? JSM_TUBE_RATE : 0));
    cb_put_varint(b, t->n_splices);
    CB_LIST_FOREACH(it, &t->splices)
    {
        const struct jsm_splice *s = CB_CONTAINER(it, const struct jsm_splice, link);
        cb_put_u8(b, s->from | (s->restart_ns != 0 ? JSM_SPLICE_RESTARTS : 0));
        cb_put_varint(b, s->seq);
        cb_put_u64(b, s->limit.a);
        cb_put_varint(b, s->limit.b);
        if (s->restart_ns != 0) {
            cb_put_varint(b, s->restart_ns);
        }
    }
    if (t->rate != NULL) {
        jsm_rate_encode(t->rate, b);
    }
}

static void encode_tube(const struct jsm_tube *t, struct cb_buf *b)
{
    jsm_tags_put_tube(b, t);
    cb_put_bytes(b, cb_span(t->name, t->name_len));
    cb_put_varint(b, t->place);
    cb_put_varint(b, t->pause);
    cb_put_u64(b, t->pause_until_ns);
    cb_put_varint(b, t->total_jobs);
    cb_put_varint(b, t->cmd_delete);
    cb_put_varint(b, t->cmd_pause_tube);
    encode_tube_work(t, b);
}

static void encode_handback(const struct jsm_handback *r, struct cb_buf *b)
{
    cb_put_u8(b, (uint8_t)r->phase);
    cb_put_varint(b, r->seq);
    cb_put_varint(b, r->steps);
    cb_put_varint(b, r->done);
}

static void encode_session(const struct jsm_session *s, struct cb_buf *b)
{
    cb_put_bytes(b, jsm_session_name(s));
    cb_put_bytes(b, jsm_session_address(s));
    cb_put_u64(b, s->incarnation.started_ns);
    cb_put_u64(b, s->incarnation.random);
    cb_put_varint(b, s->last_request);
    cb_put_varint(b, s->last_result);
    cb_put_varint(b, s->acked_result);
    cb_put_u8(b, (uint8_t)((s->is_suspended ? JSM_SESSION_SUSPENDED : 0) |
                           (s->is_blocked ? JSM_SESSION_BLOCKED : 0) |
                           (s->is_detached ? JSM_SESSION_DETACHED : 0) |
                           (s->attached_seq != 0 ? JSM_SESSION_REATTACHED : 0) |
                           (s->tag != 0 ? JSM_SESSION_TAGGED : 0) |
                           (s->handback != NULL ? JSM_SESSION_ENDED : 0)));
    if (s->attached_seq != 0) {
        cb_put_varint(b, s->attached_seq);
    }
    if (s->tag != 0) {
        cb_put_u32(b, s->tag);
    }
    if (s->handback != NULL) {
        encode_handback(s->handback, b);
    }
}

static void encode_conn_tubes(const struct jsm_conn *c, struct cb_buf *b)
{
    cb_put_varint(b, c->used->id);
    cb_put_varint(b, c->n_watches);
    for (uint32_t i = 0; i < c->n_watches; i++) {
        cb_put_varint(b, c->watches[i]->tube->id);
    }
    if (c->wait.active) {
        cb_put_varint(b, c->wait.request);
        cb_put_varint(b, c->wait.arrival);
        cb_put_u64(b, c->wait.deadline_ns);
    }
}

static void encode_conn(const struct jsm_conn *c, struct cb_buf *b)
{
    cb_put_varint(b, c->seq);
    cb_put_u8(
        b,
        (uint8_t)((c->is_producer ? JSM_CONN_PRODUCER : 0) | (c->is_worker ? JSM_CONN_WORKER : 0) |
                  (c->is_half_closed ? JSM_CONN_HALF_CLOSED : 0) |
                  (c->wait.active ? JSM_CONN_WAITING : 0) |
                  (c->wait.active && c->wait.has_deadline ? JSM_CONN_TIMED : 0) |
                  (c->is_hidden ? JSM_CONN_HIDDEN : 0) | (c->peer != NULL ? JSM_CONN_PEER : 0) |
                  (c->handback != NULL ? JSM_CONN_ENDED : 0)));
    if (c->handback != NULL) {
        encode_handback(c->handback, b);
    }
    if (!c->is_hidden) {
        encode_conn_tubes(c, b);
    }
    if (c->peer != NULL) {
        cb_put_bytes(b, cb_span_str(c->peer));
    }
}

static void encode_job(const struct jsm_job *j, struct cb_buf *b)
{
    jsm_extras_encode(j, b);
    cb_put_u8(b, j->state);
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
    if (j->state == JSM_JOB_DELAYED || j->state == JSM_JOB_RESERVED) {
        cb_put_u64(b, j->deadline_ns);
    }
    if (j->state == JSM_JOB_BURIED || j->state == JSM_JOB_RESERVED ||
        (j->state == JSM_JOB_DELAYED && j->seq > 0)) {
        cb_put_varint(b, j->seq);
    }
    if (j->state == JSM_JOB_RESERVED) {
        cb_put_varint(b, j->holder->session->id);
        cb_put_varint(b, j->holder->number);
        if (j->request != 0) {
            cb_put_varint(b, j->request);
        }
    }
}

void jsm_request_encode(const struct jsm_conn *c, uint64_t request, struct cb_buf *out)
{
    cb_put_varint(out, c != NULL ? c->session->id : 0);
    if (c != NULL) {
        cb_put_varint(out, c->number);
        cb_put_varint(out, request);
    }
}

static void encode_result(const struct jsm_kept *k, struct cb_buf *b)
{
    cb_put_varint(b, k->request);
    cb_put_varint(b, k->conn);
    cb_put_u8(b, k->outcome);
    cb_put_varint(b, k->id);
    cb_put_varint(b, k->count);
}

/* ---- draining ---- */

struct drain {
    struct jsm *m;
    const struct jsm_record_sink *sink; /* NULL: nothing changes, it is for the digest alone */
    uint64_t digest;                    /* becomes m->digest_work, unless that is so */
    struct cb_buf value;                /* reused */
};

/* Writes d->value under the key; returns the record's hash, which joins the digest. */
static uint64_t put_value(struct drain *d, const uint8_t key[JSM_KEY_SIZE], struct cb_span value)
{
    struct cb_span k = cb_span(key, JSM_KEY_SIZE);
    if (d->sink != NULL) {
        d->sink->put(d->sink->data, k, value);
    }
    uint64_t hash = jsm_record_hash(k, value);
    d->digest += hash;
    return hash;
}

static void drain_body(struct drain *d, uint64_t job_id, struct jsm_body *b)
{
    if (b->in_store || b->is_counted) {
        return;
    }
    uint8_t key[JSM_KEY_SIZE];
    jsm_key_write(key, JSM_RECORD_JOB, job_id, 1);
    (void)put_value(d, key, jsm_body_bytes_of(b)); /* taken again from the bytes when it goes */
    b->in_store = d->sink != NULL;
    b->is_counted = d->sink == NULL; /* by a job and by each result that holds it */
}

/* The first result that no drain has seen. */
static uint64_t first_new_result(const struct jsm_session *s)
{
    return (s->stored_to > s->acked_result ? s->stored_to : s->acked_result) + 1;
}

static void drain_results(struct drain *d, struct jsm_session *s)
{
    for (uint64_t n = first_new_result(s); n <= s->last_result; n++) {
        struct jsm_kept *k = jsm_session_kept(s, n);
        uint8_t key[JSM_KEY_SIZE];
        jsm_key_write(key, JSM_RECORD_RESULT, s->id, n);
        cb_buf_clear(&d->value);
        encode_result(k, &d->value);
        uint64_t hash = put_value(d, key, cb_buf_span(&d->value));
        k->hash = d->sink != NULL ? hash : k->hash;
        if (k->body != NULL) {
            drain_body(d, k->id, k->body);
        }
    }
    s->stored_to = d->sink != NULL ? s->last_result : s->stored_to;
}

static void drain_one(struct drain *d, struct jsm_stored *s)
{
    cb_buf_clear(&d->value);
    switch ((enum jsm_record_kind)s->kind) {
    case JSM_RECORD_GLOBALS:
        encode_globals(d->m, &d->value);
        break;
    case JSM_RECORD_TUBE:
        encode_tube(as_tube(s), &d->value);
        break;
    case JSM_RECORD_SESSION:
        encode_session(as_session(s), &d->value);
        break;
    case JSM_RECORD_CONN:
        encode_conn(as_conn(s), &d->value);
        break;
    case JSM_RECORD_JOB:
        encode_job(as_job(s), &d->value);
        break;
    case JSM_RECORD_SOURCE:
        encode_source(as_source(s), &d->value);
        break;
    case JSM_RECORD_POLICIES:
        jsm_policies_encode(d->m, &d->value);
        break;
    case JSM_RECORD_COUNTS:
        jsm_policy_counts_encode(CB_CONTAINER(s, struct jsm_policy_counts, stored), &d->value);
        break;
    case JSM_RECORD_OLD_PUT:
    case JSM_RECORD_PUT:
        jsm_remembered_encode(CB_CONTAINER(s, struct jsm_remembered, stored), &d->value);
        break;
    case JSM_RECORD_WINDOW:
        jsm_window_encode(CB_CONTAINER(s, struct jsm_window, stored), &d->value);
        break;
    case JSM_RECORD_STANDBY:
        jsm_standby_encode(CB_CONTAINER(s, struct jsm_standby, stored), &d->value);
        break;
    case JSM_RECORD_SCHEDULES:
        jsm_schedules_encode(d->m, &d->value);
        break;
    case JSM_RECORD_SCHEDULE:
        jsm_schedule_encode(CB_CONTAINER(s, struct jsm_schedule, stored), &d->value);
        break;
    case JSM_RECORD_GROUP:
        jsm_group_encode(CB_CONTAINER(s, struct jsm_group, stored), &d->value);
        break;
    case JSM_RECORD_GROUPS:
        jsm_groups_encode(CB_CONTAINER(s, struct jsm_groups, stored), &d->value);
        break;
    case JSM_RECORD_RESULT:
        CB_UNREACHABLE("results are drained with their session");
    }
    uint8_t key[JSM_KEY_SIZE];
    key_of(s, key);
    d->digest -= s->in_store ? s->hash : 0;
    uint64_t hash = put_value(d, key, cb_buf_span(&d->value));
    if (d->sink != NULL) {
        s->hash = hash;
        s->in_store = true;
        s->dirty_pos = JSM_CLEAN;
    }
    if (s->kind == JSM_RECORD_JOB) {
        drain_body(d, as_job(s)->id, as_job(s)->body);
        if (d->sink != NULL) {
            jsm_body_list(d->m, as_job(s));
        }
    } else if (s->kind == JSM_RECORD_SESSION) {
        drain_results(d, as_session(s));
    }
}

uint64_t jsm_dirty_bytes(const struct jsm *m)
{
    return m->dirty_bytes + cb_buf_len(&m->gone);
}

uint64_t jsm_news_count(const struct jsm *m)
{
    return m->n_news;
}

bool jsm_has_news(const struct jsm *m)
{
    return m->n_news > 0;
}

void jsm_drain(struct jsm *m, const struct jsm_record_sink *sink)
{
    struct drain d = {.m = m, .sink = sink, .digest = m->digest_work, .value = CB_BUF_NULL};
    struct cb_span gone = cb_buf_span(&m->gone);
    for (size_t at = 0; at < gone.len; at += JSM_KEY_SIZE) {
        sink->del(sink->data, cb_span(gone.ptr + at, JSM_KEY_SIZE));
    }
    cb_buf_clear(&m->gone);
    cb_buf_shrink(&m->gone, 64 * 1024);
    for (uint32_t i = 0; i < m->n_dirty; i++) {
        drain_one(&d, m->dirty[i]);
    }
    if (m->n_dirty < m->dirty_cap / 8) {
        set_dirty_cap(m, m->dirty_cap / 2);
    }
    m->n_dirty = 0;
    m->dirty_bytes = 0;
    m->n_news = 0;
    m->state_digest = m->digest_work = d.digest;
    cb_buf_fini(&d.value);
}

static void uncount_bodies(struct jsm_stored *s)
{
    if (s->kind == JSM_RECORD_JOB) {
        as_job(s)->body->is_counted = false;
    } else if (s->kind == JSM_RECORD_SESSION) {
        struct jsm_session *of = as_session(s);
        for (uint64_t n = first_new_result(of); n <= of->last_result; n++) {
            struct jsm_kept *k = jsm_session_kept(of, n);
            if (k->body != NULL) {
                k->body->is_counted = false;
            }
        }
    }
}

uint64_t jsm_digest_of_records(struct jsm *m)
{
    struct drain d = {.m = m, .digest = m->digest_work, .value = CB_BUF_NULL};
    for (uint32_t i = 0; i < m->n_dirty; i++) {
        drain_one(&d, m->dirty[i]);
    }
    for (uint32_t i = 0; i < m->n_dirty; i++) {
        uncount_bodies(m->dirty[i]);
    }
    cb_buf_fini(&d.value);
    return d.digest;
}

uint64_t jsm_state_digest(const struct jsm *m)
{
    return m->state_digest;
}
