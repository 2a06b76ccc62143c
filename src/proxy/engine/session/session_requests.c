/* Numbered requests and their results. */
#include "proxy/engine/session/session_internal.h"

/* So much keeps the leader busy, for each message of its window or part of the round trip. */
#define PIPELINE_BYTES (160 * CB_KIB)
#define PIPELINE_REQUESTS 6
#define PIPELINE_PART_NS (2 * CB_NS_PER_MS)

struct early_delete {
    uint64_t request, job;
};

/* ---- the queue ---- */

static size_t cost(const struct session_request *r)
{
    return sizeof *r + r->wire.command.tube.len + r->wire.command.body.len;
}

static struct session_request **place_of(const struct session_queue *q, uint64_t number)
{
    CB_ASSERT(number >= q->first && number - q->first < q->len);
    return (struct session_request **)(void *)(q->requests.base + q->requests.start) +
           (number - q->first);
}

static struct session_request *
store(struct session_queue *q, uint64_t number, const struct cb_command *c, struct cb_buf *body)
{
    struct session_request *r = cb_malloc(sizeof *r + c->tube.len + c->note.len);
    r->wire.command = *c;
    r->wire.number = number;
    r->taken_ns = r->tag = r->logs = 0;
    r->bytes = body != NULL ? cb_buf_take(body) : CB_BUF_NULL;
    r->wire.command.body = cb_buf_span(&r->bytes);
    if (c->tube.len > 0) {
        memcpy(r->name, c->tube.ptr, c->tube.len);
    }
    r->wire.command.tube = cb_span(r->name, c->tube.len);
    if (c->note.len > 0) {
        r->wire.command.note.ptr = memcpy(r->name + c->tube.len, c->note.ptr, c->note.len);
    }
    q->bytes += cost(r);
    return *place_of(q, number) = r;
}

static void release(struct session_queue *q, struct session_request *r)
{
    q->bytes -= cost(r);
    cb_buf_fini(&r->bytes);
    cb_free(r);
}

uint64_t session_request(struct session *s,
                         struct session_conn *conn,
                         const struct cb_command *command,
                         struct cb_buf *body)
{
    struct session_queue *q = &s->queue;
    uint64_t number = session_next_number(s);
    cb_buf_append(&q->requests, &(void *){NULL}, sizeof(void *));
    q->len++;
    struct session_request *r = store(q, number, command, body);
    if (conn != NULL) {
        r->wire.command.conn = conn->id;
        r->taken_ns = s->env->now_ns;
        conn->last_request = number;
    }
    if (command->op == CB_OP_CONN_HALF_CLOSE || command->op == CB_OP_CONN_DOUBT) {
        q->last_input_end = number;
    }
    return number;
}

void session_replace(struct session *s,
                     uint64_t number,
                     const struct cb_command *command,
                     struct cb_buf *body)
{
    CB_ASSERT(number > s->queue.last_sent);
    struct session_request *old = session_request_at(s, number);
    struct session_request *r = store(&s->queue, number, command, body);
    r->wire.command.conn = old->wire.command.conn;
    r->taken_ns = old->taken_ns;
    r->logs = old->logs;
    release(&s->queue, old);
}

void session_drop_requests(struct session *s, uint64_t number)
{
    for (struct session_queue *q = &s->queue; q->len > 0 && q->first <= number; q->first++) {
        release(q, *place_of(q, q->first));
        cb_buf_consume(&q->requests, sizeof(void *));
        q->len--;
    }
}

struct session_range session_requests(const struct session *s)
{
    const struct session_queue *q = &s->queue;
    return (struct session_range){q->first, cb_max(q->first, q->last_sent + 1),
                                  session_next_number(s)};
}

struct session_request *session_request_at(const struct session *s, uint64_t number)
{
    return *place_of(&s->queue, number);
}

bool session_is_applied(const struct session *s, uint64_t request)
{
    return request < s->queue.first;
}

bool session_has_room(const struct session *s)
{
    return s->queue.len < CB_PROXY_IN_FLIGHT_MAX && s->queue.bytes < CB_PROXY_IN_FLIGHT_BYTES_MAX &&
           s->reads.by_id.len < CB_PROXY_IN_FLIGHT_MAX;
}

/* In an outage commands are still read, so that the close of a client behind them is noticed. */
uint64_t session_pipeline_capacity(const struct session *s)
{
    if (s->state != SESSION_SERVING) {
        return UINT64_MAX;
    }
    uint64_t n = cb_max(cb_max(s->stream.window, 2), s->stream.round_trip_ns / PIPELINE_PART_NS);
    return cb_max(cb_excess(n * PIPELINE_BYTES, s->queue.bytes),
                  s->queue.len < n * PIPELINE_REQUESTS);
}

bool session_is_idle(const struct session *s)
{
    return s->queue.len == 0 && s->reads.by_id.len == 0;
}

static_assert((int)BS_COUNTER_COUNT == (int)WIRE_COUNTER_COUNT, "both from cb_counter.def");

void session_count(struct session *s, enum bs_op op)
{
    enum bs_counter counter = bs_word_counter(op);
    if (counter != BS_COUNTER_NONE && s->counts[counter] < UINT32_MAX) {
        s->counts[counter]++;
        s->has_counts = true;
    }
}

/* ---- early deletes (ADR 35) ---- */

/* No request sets the tubes before it, because a later note would overtake that request. */
void session_delete_early(struct session *s, struct session_conn *conn, const struct cb_command *c)
{
    conn->early_delete = session_request(s, conn, c, NULL);
    const struct early_delete d = {conn->early_delete, c->id};
    cb_buf_append(&s->early.deletes, &d, sizeof d);
    s->early.n_deletes++;
    session_send_soon(s);
}

static void log_doubt(const struct session *s, const struct early_delete *d)
{
    leader_log(s->leader, ENGINE_NOTE_DELETE_IN_DOUBT, d->job, "");
}

static void check_early_delete(struct session *s, const struct wire_result *r)
{
    const struct early_delete *d;
    while ((d = (const void *)cb_buf_span(&s->early.deletes).ptr) != NULL &&
           d->request <= r->request) {
        if (d->request == r->request && r->outcome != WIRE_DELETED) {
            log_doubt(s, d);
        }
        cb_buf_consume(&s->early.deletes, sizeof *d);
    }
}

void session_log_early_deletes(const struct session *s)
{
    const struct early_delete *all = (const void *)cb_buf_span(&s->early.deletes).ptr;
    for (size_t i = 0; all != NULL && i < cb_buf_len(&s->early.deletes) / sizeof *all; i++) {
        if (!session_is_applied(s, all[i].request)) {
            log_doubt(s, &all[i]);
        }
    }
}

/* ---- from the leader ---- */

bool session_take_results(struct session *s, const struct wire_to_proxy *m)
{
    for (uint32_t i = 0; i < m->n_results; i++) {
        const struct wire_result *r = &m->results[i];
        if (r->number <= s->seen_result) {
            continue; /* sent again because the acknowledgement was late */
        }
        if (r->number != s->seen_result + 1 || r->request >= session_next_number(s)) {
            return false;
        }
        s->seen_result = r->number;
        s->unacked_bytes += r->body.len;
        check_early_delete(s, r);
        /* The close of a connection that has ended takes back what it was given. */
        struct session_conn *conn = session_find_conn(s, r->conn);
        if (conn != NULL) {
            conn->last_answered = r->request;
            s->events->result(conn, r);
        }
    }
    return true;
}

bool session_take_applied(struct session *s, const struct wire_to_proxy *m)
{
    struct session_stream *st = &s->stream;
    if (m->applied_request >= session_next_number(s)) {
        return false;
    }
    session_drop_requests(s, m->applied_request);
    /* What an earlier stream delivered may be applied before it was sent again on this one. */
    st->next_request = cb_max(st->next_request, s->queue.first);
    if (m->expect > session_next_number(s)) {
        return false;
    }
    /* An EXPECT is outdated if its request is applied, or was sent again since. */
    if (m->expect >= s->queue.first && m->confirmed_seq >= st->expect_seq) {
        st->expect_seq = st->seq + 1;
        st->next_request = m->expect;
    }
    return true;
}
