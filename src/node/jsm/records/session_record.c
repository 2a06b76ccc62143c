/* The records of sessions, their connections and their pending results. */
#include "node/jsm/records/records.h"

enum {
    SESSION_SUSPENDED = 1,
    SESSION_BLOCKED = 2,
    SESSION_ENDED = 4, /* a bulk requeue follows */
    SESSION_DETACHED = 8,
    SESSION_REATTACHED = 16, /* attached_seq follows */
    SESSION_TAGGED = 32,     /* a u32 tag follows that */
    SESSION_FLAGS = 63
};

/* ---- the bulk requeue of either ---- */

static void encode_bulk_requeue(const struct jsm_bulk_requeue *r, struct cb_buf *b)
{
    cb_put_u8(b, (uint8_t)r->phase);
    cb_put_varint(b, r->seq);
    cb_put_varint(b, r->steps);
    cb_put_varint(b, r->done);
}

/* Gives either `c` or `s` its bulk requeue. */
static bool load_bulk_requeue(struct jsm_load *l, struct jsm_conn *c, struct jsm_session *s)
{
    uint8_t phase = cb_get_u8(&l->r);
    uint64_t seq = cb_get_varint(&l->r);
    if (phase < JSM_BULK_PREPARING || phase > JSM_BULK_FINISHING || seq >= l->m->next_seq) {
        return false;
    }
    struct jsm_bulk_requeue *r =
        jsm_bulk_requeue_create(l->m, c, s, (enum jsm_bulk_phase)phase, seq);
    r->steps = cb_get_varint(&l->r);
    r->done = cb_get_varint_max(&l->r, r->steps);
    return !l->r.failed;
}

/* ---- sessions ---- */

static struct jsm_record_key session_key(const struct jsm_stored *stored)
{
    return (struct jsm_record_key){.a = CB_CONTAINER(stored, struct jsm_session, stored)->id};
}

static void encode_session(const struct jsm_stored *stored, struct cb_buf *b)
{
    const struct jsm_session *s = CB_CONTAINER(stored, struct jsm_session, stored);
    cb_put_bytes(b, jsm_session_name(s));
    cb_put_bytes(b, jsm_session_address(s));
    cb_put_u64(b, s->incarnation.started_ns);
    cb_put_u64(b, s->incarnation.random);
    cb_put_varint(b, s->last_request);
    cb_put_varint(b, s->last_result);
    cb_put_varint(b, s->acked_result);
    cb_put_u8(b, (uint8_t)((s->is_suspended ? SESSION_SUSPENDED : 0) |
                           (s->is_blocked ? SESSION_BLOCKED : 0) |
                           (s->is_detached ? SESSION_DETACHED : 0) |
                           (s->attached_seq != 0 ? SESSION_REATTACHED : 0) |
                           (s->tag != 0 ? SESSION_TAGGED : 0) |
                           (s->bulk_requeue != NULL ? SESSION_ENDED : 0)));
    if (s->attached_seq != 0) {
        cb_put_varint(b, s->attached_seq);
    }
    if (s->tag != 0) {
        cb_put_u32(b, s->tag);
    }
    if (s->bulk_requeue != NULL) {
        encode_bulk_requeue(s->bulk_requeue, b);
    }
}

static bool load_session(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct cb_reader *r = &l->r;
    struct cb_span name = cb_get_bytes(r, CB_PROXY_NAME_MAX);
    struct cb_span address = cb_get_bytes(r, CB_ADDRESS_MAX);
    struct jsm_incarnation incarnation = {.started_ns = cb_get_u64(r)};
    incarnation.random = cb_get_u64(r);
    uint64_t last_request = cb_get_varint(r);
    uint64_t last_result = cb_get_varint(r);
    uint64_t acked_result = cb_get_varint_max(r, last_result);
    uint8_t flags = cb_get_u8(r);
    uint64_t attached_seq =
        (flags & SESSION_REATTACHED) != 0 ? cb_get_varint_max(r, m->next_seq) : 0;
    uint32_t tag = (flags & SESSION_TAGGED) != 0 ? cb_get_u32(r) : 0;
    bool has_ended = (flags & SESSION_ENDED) != 0;
    if (r->failed || name.len == 0 || flags > SESSION_FLAGS || l->b != 0 || l->a == 0 ||
        l->a > m->index || jsm_session_get(m, l->a) != NULL ||
        (!has_ended && (jsm_session_find(m, name) != NULL || m->n_sessions >= CB_SESSIONS_MAX))) {
        return false;
    }
    struct jsm_session *s = jsm_session_create(m, l->a, name, address);
    if (has_ended) { /* found by id until jsm_load_done, for its connections and jobs */
        jsm_session_retire(s);
    }
    s->incarnation = incarnation;
    s->attached_seq = attached_seq;
    s->tag = tag;
    s->last_request = last_request;
    s->acked_result = acked_result;
    /* The pending results follow as records, and jsm_load_done checks their number. */
    s->last_result = acked_result;
    s->stored_to = last_result;
    s->is_suspended = (flags & SESSION_SUSPENDED) != 0;
    s->is_detached = (flags & SESSION_DETACHED) != 0;
    m->n_detached += s->is_detached;
    s->is_blocked = (flags & SESSION_BLOCKED) != 0;
    jsm_record_loaded(l, &s->stored);
    return (!has_ended || load_bulk_requeue(l, NULL, s)) && cb_reader_done(r);
}

const struct jsm_record_type jsm_session_record = {
    .key = session_key, .fixed_size = 256, .encode = encode_session, .load = load_session};

/* ---- connections ---- */

static const struct jsm_conn *as_conn(const struct jsm_stored *s)
{
    return CB_CONTAINER(s, const struct jsm_conn, stored);
}

static struct jsm_record_key conn_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){as_conn(s)->session->id, as_conn(s)->number};
}

static uint64_t conn_size(const struct jsm_stored *s)
{
    return 4 * (uint64_t)as_conn(s)->n_watches;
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

static void encode_conn(const struct jsm_stored *s, struct cb_buf *b)
{
    const struct jsm_conn *c = as_conn(s);
    cb_put_varint(b, c->seq);
    cb_put_u8(
        b,
        (uint8_t)((c->is_producer ? JSM_CONN_PRODUCER : 0) | (c->is_worker ? JSM_CONN_WORKER : 0) |
                  (c->is_half_closed ? JSM_CONN_HALF_CLOSED : 0) |
                  (c->wait.active ? JSM_CONN_WAITING : 0) |
                  (c->wait.active && c->wait.has_deadline ? JSM_CONN_TIMED : 0) |
                  (c->is_retired ? JSM_CONN_RETIRED : 0) | (c->peer != NULL ? JSM_CONN_PEER : 0) |
                  (c->bulk_requeue != NULL ? JSM_CONN_BULK : 0)));
    if (c->bulk_requeue != NULL) {
        encode_bulk_requeue(c->bulk_requeue, b);
    }
    if (!c->is_retired) {
        encode_conn_tubes(c, b);
    }
    if (c->peer != NULL) {
        cb_put_bytes(b, cb_span_str(c->peer));
    }
}

static bool load_watches(struct jsm_load *l, struct jsm_conn *c)
{
    uint64_t n = cb_get_varint_max(&l->r, l->m->n_tubes);
    for (uint64_t i = 0; i < n; i++) {
        struct jsm_tube *t = cb_map_get(&l->m->tubes_by_id, cb_get_varint(&l->r));
        if (t == NULL || jsm_conn_find_watch(c, t) != NULL) {
            return false;
        }
        jsm_conn_watch(c, t);
    }
    return n > 0;
}

static bool load_wait(struct jsm_load *l, struct jsm_conn *c, bool is_timed)
{
    c->wait.request = cb_get_varint_max(&l->r, c->session->last_request);
    c->wait.arrival = cb_get_varint(&l->r);
    c->wait.deadline_ns = cb_get_u64(&l->r);
    c->wait.has_deadline = is_timed;
    if (l->r.failed || c->wait.arrival >= l->m->next_seq) {
        return false;
    }
    c->wait.active = true;
    jsm_wait_enter(c);
    jsm_conn_update_timer(c);
    return true;
}

static void set_flags(struct jsm_conn *c, uint8_t flags)
{
    if ((flags & JSM_CONN_PRODUCER) != 0) {
        jsm_conn_set_producer(c);
    }
    if ((flags & JSM_CONN_WORKER) != 0) {
        jsm_conn_set_worker(c);
    }
    c->is_half_closed = (flags & JSM_CONN_HALF_CLOSED) != 0;
}

/* Its own bulk requeue has its jobs, or that of its session. */
static bool load_retired(struct jsm_conn *c, uint8_t flags)
{
    jsm_conn_retire(c);
    const struct jsm_bulk_requeue *r = jsm_bulk_requeue_of(c);
    bool is_own = c->bulk_requeue != NULL;
    return (flags & JSM_CONN_WAITING) == 0 && r != NULL &&
           r->phase != (is_own ? JSM_BULK_CLOSING : JSM_BULK_PREPARING);
}

static bool load_tubes_of(struct jsm_load *l, struct jsm_conn *c, uint8_t flags)
{
    struct jsm_tube *used = cb_map_get(&l->m->tubes_by_id, cb_get_varint(&l->r));
    bool is_waiting = (flags & JSM_CONN_WAITING) != 0;
    if (used == NULL || (flags & JSM_CONN_BULK) != 0 ||
        (is_waiting && c->session->bulk_requeue != NULL && !c->session->is_detached)) {
        return false;
    }
    jsm_conn_use(c, used);
    return load_watches(l, c) && (!is_waiting || load_wait(l, c, (flags & JSM_CONN_TIMED) != 0));
}

static bool load_conn(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct jsm_session *s = jsm_session_get(m, l->a);
    uint64_t seq = cb_get_varint(&l->r);
    uint8_t flags = cb_get_u8(&l->r);
    if (s == NULL || l->r.failed || seq >= m->next_seq ||

        jsm_conn_get(s, l->b) != NULL || s->n_conns >= CB_CONNS_PER_SESSION_MAX) {
        return false;
    }
    struct jsm_conn *c = jsm_conn_create(s, l->b, seq);
    jsm_record_loaded(l, &c->stored);
    set_flags(c, flags);
    if ((flags & JSM_CONN_BULK) != 0 && !load_bulk_requeue(l, c, NULL)) {
        return false;
    }
    bool is_valid =
        (flags & JSM_CONN_RETIRED) != 0 ? load_retired(c, flags) : load_tubes_of(l, c, flags);
    if ((flags & JSM_CONN_PEER) != 0) {
        jsm_conn_set_peer(c, cb_get_bytes(&l->r, CB_PEER_MAX));
    }
    return is_valid && cb_reader_done(&l->r);
}

const struct jsm_record_type jsm_conn_record = {.key = conn_key,
                                                .fixed_size = 96,
                                                .variable_size = conn_size,
                                                .encode = encode_conn,
                                                .load = load_conn};

/* ---- results; they have no struct jsm_stored, and are flushed with their session ---- */

void jsm_result_encode(const struct jsm_pending_result *k, struct cb_buf *b)
{
    cb_put_varint(b, k->request);
    cb_put_varint(b, k->conn);
    cb_put_u8(b, k->outcome);
    cb_put_varint(b, k->id);
    cb_put_varint(b, k->count);
}

/* Returns the body that a result carries: its job's, or one whose job is gone. */
static struct jsm_body *claim_body(struct jsm *m, uint64_t job_id)
{
    const struct jsm_job *j = jsm_job_get(m, job_id);
    struct jsm_body *b = j != NULL ? j->body : cb_map_get(&m->loading_bodies, job_id);
    if (b != NULL) {
        b->refs++;
    }
    return b;
}

static bool load_result(struct jsm_load *l)
{
    struct cb_reader *r = &l->r;
    struct jsm_session *s = jsm_session_get(l->m, l->a);
    uint64_t request = cb_get_varint(r);
    uint64_t conn = cb_get_varint(r);
    uint8_t outcome = cb_get_u8(r);
    uint64_t id = cb_get_varint_max(r, CB_ID_MAX);
    uint64_t count = cb_get_varint_max(r, UINT32_MAX);
    if (!cb_reader_done(r) || s == NULL || outcome == 0 || outcome >= JSM_OUTCOME_END ||
        l->b != s->last_result + 1 || l->b > s->stored_to) {
        return false;
    }
    struct jsm_body *body = outcome == JSM_RESERVED ? claim_body(l->m, id) : NULL;
    if (outcome == JSM_RESERVED && body == NULL) {
        return false;
    }
    struct jsm_pending_result *k = cb_account_malloc(&l->m->memory.jobs, sizeof(*k));
    *k = (struct jsm_pending_result){
        .hash = l->hash,
        .request = request,
        .conn = conn,
        .id = id,
        .body = body,
        .count = (uint32_t)count,
        .outcome = outcome,
    };
    jsm_session_add_result(s, l->b, k);
    return true;
}

const struct jsm_record_type jsm_result_record = {.load = load_result};
