/* What streams deliver. */
#include "node/proposer/prop_list.h"

#include "common/base/cb_assert.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "node/proposer/prop_flow.h"

/* Reads of one stream that wait for their entry; then it is not read on. */
#define READS_MAX 4096u

struct proposer_stream *proposer_stream_open(struct proposer *p, void *owner)
{
    struct prop_lists *lists = cb_calloc(1, sizeof(*lists));
    struct proposer_stream *st = &lists->stream;
    st->owner = owner;
    cb_list_init(&st->opening);
    cb_list_init(&st->dirty);
    cb_list_init(&st->waiting);
    cb_list_init(&st->paused);
    cb_list_init(&st->reading);
    cb_list_init(&st->reads);
    cb_list_push_back(&p->streams, &st->link);
    return st;
}

void prop_stream_drop_read(struct proposer *p, struct proposer_stream *st, struct prop_read *r)
{
    struct prop_list *list = prop_list_of(r);
    cb_list_remove(&r->link);
    p->flow.n_reads--;
    if (--st->n_reads == 0) {
        cb_list_remove(&st->reading);
    }
    if (cb_buf_len(&list->names) > 0) {
        prop_lists_of(st)->is_begun = false; /* it ends before its last part */
    }
    cb_buf_fini(&r->tubes);
    cb_buf_fini(&list->names);
    cb_free(list);
}

void proposer_stream_closed(struct proposer *p, struct proposer_stream *st)
{
    if (prop_lists_of(st)->is_begun) {
        prop_stream_mark_readers(p); /* their lists may have waited for this one */
    }
    if (st->session != NULL) {
        st->session->stream = NULL;
        prop_session_detach(p, st->session);
    }
    prop_flow_closed(p, st, st->session);
    CB_LIST_FOREACH_SAFE(it, tmp, &st->reads)
    {
        prop_stream_drop_read(p, st, CB_CONTAINER(it, struct prop_read, link));
    }
    cb_list_remove(&st->link);
    cb_list_remove(&st->opening);
    cb_list_remove(&st->dirty);
    cb_list_remove(&st->waiting);
    cb_list_remove(&st->paused);
    cb_buf_fini(&st->profile);
    cb_free(prop_lists_of(st));
}

void prop_stream_end(struct proposer *p,
                     struct proposer_stream *st,
                     enum proposer_end why,
                     const char *text)
{
    if (why != PROPOSER_END_NOT_LEADER && why != PROPOSER_END_LEFT) {
        p->counters.streams_refused++;
        p->env.log(p->env.data, PROPOSER_LOG_STREAM_REFUSED, text, 0);
    }
    void *owner = st->owner;
    proposer_stream_closed(p, st);
    p->env.end(p->env.data, owner, why, text);
}

void prop_stream_mark(struct proposer *p, struct proposer_stream *st)
{
    if (!cb_list_is_linked(&st->dirty)) {
        cb_list_push_back(&p->dirty, &st->dirty);
    }
}

void prop_stream_mark_readers(struct proposer *p)
{
    CB_LIST_FOREACH(it, &p->reading)
    {
        prop_stream_mark(p, CB_CONTAINER(it, struct proposer_stream, reading));
    }
}

void prop_stream_pace(struct proposer *p, struct proposer_stream *st)
{
    bool pause = st->state == PROP_STREAM_WAITING;
    if (st->state == PROP_STREAM_ATTACHED) {
        /* Between half and full it goes on as it is, so that it does not flicker. */
        size_t share = st->is_paused ? 2 : 1;
        pause = cb_buf_len(&st->session->items) > p->config.session_queue_bytes / share ||
                st->n_reads > READS_MAX / share || prop_flow_must_pause(p, st);
        if (!pause) {
            cb_list_remove(&st->paused);
        } else if (!cb_list_is_linked(&st->paused)) {
            cb_list_push_back(&p->paused, &st->paused);
        }
    }
    if (pause != st->is_paused) {
        st->is_paused = pause;
        p->counters.queue_pauses += pause && st->state == PROP_STREAM_ATTACHED;
        p->env.set_reading(p->env.data, st->owner, !pause);
    }
}

static struct jsm_item item_of(const struct prop_session *s, const struct wire_request *r)
{
    return (struct jsm_item){
        .kind = JSM_ITEM_REQUEST,
        .session = s->id,
        .number = r->number,
        .command = r->command,
    };
}

/* The gap rule: a request continues what was accepted, or has no effect. */
static bool
take_request(struct proposer *p, struct proposer_stream *st, const struct wire_request *r)
{
    struct prop_session *s = st->session;
    if (r->number < s->next_request) {
        p->counters.requests_repeated++;
        return true;
    }
    if (r->number > s->next_request) {
        /* Asked for after each message with a gap, since what is sent again may have one too. The
         * proxy leaves the answers to what was on its way when it began again. */
        p->counters.requests_gap++;
        st->expect = s->next_request;
        return true;
    }
    struct jsm_item item = item_of(s, r);
    if (cb_command_check(&item.command) != CB_COMMAND_OK || r->number > CB_ID_MAX) {
        prop_stream_end(p, st, PROPOSER_END_INVALID, "an invalid request");
        return false;
    }
    if (!prop_level_admit(p, st, r->command.op)) {
        return false;
    }
    prop_session_push(p, s, &item);
    prop_order_pushed(p, s, r->command.op);
    s->next_request++;
    st->expect = 0;
    p->counters.requests++;
    return true;
}

static bool take_note(struct proposer *p, struct proposer_stream *st, const struct cb_command *note)
{
    if (cb_command_check(note) != CB_COMMAND_OK) {
        prop_stream_end(p, st, PROPOSER_END_INVALID, "an invalid change of a connection");
        return false;
    }
    if (!prop_level_admit(p, st, CB_OP_CONN_SET)) {
        return false;
    }
    st->session->last_noted_conn = cb_max(st->session->last_noted_conn, note->conn);
    prop_notes_add(p, st->session->id, note);
    return true;
}

static bool observes_notes(const struct prop_session *s, const struct wire_read *w)
{
    if (w->kind == WIRE_READ_LIST_TUBE_USED || w->kind == WIRE_READ_LIST_TUBES_WATCHED) {
        return w->conn <= s->last_noted_conn;
    }
    return w->kind != WIRE_READ_RESERVE && w->kind != WIRE_READ_PEEK &&
           w->kind != WIRE_READ_STATS_JOB && w->kind != WIRE_READ_SOURCE &&
           w->kind != WIRE_READ_HELD_JOBS;
}

static bool take_read(struct proposer *p, struct proposer_stream *st, const struct wire_read *w)
{
    if (w->kind == 0 || w->kind >= WIRE_READ_END || w->tube.len > CB_TUBE_NAME_MAX ||
        w->ns.len > CB_NAMESPACE_NAME_MAX) {
        prop_stream_end(p, st, PROPOSER_END_INVALID, "an invalid read");
        return false;
    }
    if (w->before != 0) {
        prop_list_goes_on(p, st, w);
        return true;
    }
    const struct cb_command note = {.op = CB_OP_CONN_SET, .conn = w->conn, .body = w->tubes};
    if (w->kind == WIRE_READ_SET_TUBES && !take_note(p, st, &note)) {
        return false;
    }
    struct prop_list *list = cb_calloc(1, sizeof(*list));
    struct prop_read *r = &list->read;
    r->read = w->read;
    r->conn = w->conn;
    r->kind = w->kind;
    r->id = w->id;
    r->after = w->after;
    list->takes_parts = w->takes_parts;
    if (w->ns.len > 0) {
        memcpy(r->ns, w->ns.ptr, w->ns.len);
    }
    r->tube_len = (uint32_t)w->tube.len;
    if (w->tube.len > 0) {
        memcpy(r->tube, w->tube.ptr, w->tube.len);
    }
    if (w->kind != WIRE_READ_SET_TUBES && w->after < st->session->next_request) {
        cb_buf_append(&r->tubes, w->tubes.ptr, w->tubes.len);
        r->notes = observes_notes(st->session, w) ? prop_notes_want(p) : 0;
        /* The next entry is proposed, and the next round asked for, after the read arrived: D5. */
        r->batch = p->batch + 1;
        r->round = p->round;
        r->since_ns = prop_clock_now(&p->clock, prop_boottime(p));
        p->reads_batch = r->batch;
        p->reads_round = r->round;
    } else if (w->kind == WIRE_READ_SET_TUBES && prop_notes_are_behind(p)) {
        r->notes = p->notes.last;
    }
    cb_list_push_back(&st->reads, &r->link);
    p->flow.n_reads++;
    if (st->n_reads++ == 0) {
        cb_list_push_back(&p->reading, &st->reading);
    }
    return true;
}

static bool
take_counts(struct proposer *p, struct proposer_stream *st, const struct wire_to_node *m)
{
    for (uint32_t i = 0; i < m->n_counts; i++) {
        if (m->counts[i].counter >= JSM_COUNTER_COUNT) {
            prop_stream_end(p, st, PROPOSER_END_INVALID, "an invalid count");
            return false;
        }
        prop_batch_count_in(p, (enum jsm_counter)m->counts[i].counter, m->counts[i].increment);
    }
    return true;
}

static bool take_ack(struct proposer *p, struct proposer_stream *st, uint64_t number)
{
    if (number > st->cursor) {
        prop_stream_end(p, st, PROPOSER_END_INVALID, "acknowledges a result that was not sent");
        return false;
    }
    prop_session_ack(p, st->session, number);
    return true;
}

static bool
take_content(struct proposer *p, struct proposer_stream *st, const struct wire_to_node *m)
{
    if (!take_ack(p, st, m->acked_result) || !take_counts(p, st, m)) {
        return false;
    }
    /* The tag of a repeated request must not replace that of a later one. */
    if (m->n_requests > 0 && m->requests[m->n_requests - 1].number >= st->session->next_request &&
        jsm_read_rule(p->machine, JSM_RULE_SESSION_TAG)) {
        st->session->tag = m->tag;
    }
    for (uint32_t i = 0; i < m->n_requests; i++) {
        if (!take_request(p, st, &m->requests[i])) {
            return false;
        }
    }
    for (uint32_t i = 0; i < m->n_closed; i++) {
        if (!take_note(p, st, &(struct cb_command){.op = CB_OP_CONN_CLOSE, .conn = m->closed[i]})) {
            return false;
        }
    }
    for (uint32_t i = 0; i < m->n_reads; i++) {
        if (!take_read(p, st, &m->reads[i])) {
            return false;
        }
    }
    st->has_resent = st->has_resent || m->resent;
    if (st->has_resent) {
        prop_session_heard(p, st->session, m->resent);
    }
    if (m->has_conns) {
        prop_conns_told(p, st->session, &m->conns);
    }
    if (m->leaves) {
        prop_session_leave(p, st->session);
    }
    prop_flow_received(p, st, m);
    prop_stream_pace(p, st);
    prop_stream_mark(p, st);
    return true;
}

bool proposer_stream_message(struct proposer *p,
                             struct proposer_stream *st,
                             const struct wire_to_node *m)
{
    if (!p->is_leading) {
        prop_stream_end(p, st, PROPOSER_END_NOT_LEADER, p->leader);
        return false;
    }
    if (st->state == PROP_STREAM_NEW) {
        if (!prop_attach_begin(p, st, m)) {
            return false;
        }
        /* Numbers that belong to another session, or to none yet, mean nothing: what came with them
         * is sent again after Attached. */
        bool is_known = st->state == PROP_STREAM_ATTACHED && st->attach_session == st->session->id;
        return !is_known || take_content(p, st, m);
    }
    if (st->state == PROP_STREAM_WAITING) {
        return true; /* it is not read: this one was on its way, and the stream is at its end */
    }
    if (m->has_attach || m->seq != st->seq + 1) {
        prop_stream_end(p, st, PROPOSER_END_INVALID, "a message out of order");
        return false;
    }
    st->seq = m->seq;
    st->session->last_message = (struct wire_position){st->attach_number, m->seq};
    p->n_senders += st->turn != p->turn;
    st->turn = p->turn;
    struct wire_to_node without_requests;
    if (prop_order_wants_resend(p, st, m)) {
        without_requests = *m;
        without_requests.n_requests = 0;
        m = &without_requests;
        st->expect = st->session->next_request;
    }
    st->session->heard_ns = prop_boottime(p);
    if (m->profile.len > 0) {
        cb_buf_clear(&st->profile);
        cb_buf_append(&st->profile, m->profile.ptr, m->profile.len);
    }
    return take_content(p, st, m);
}

void proposer_stream_writable(struct proposer *p, struct proposer_stream *st)
{
    prop_send_pump(p, st);
}

bool proposer_profile(const struct proposer *p, uint64_t session, struct cb_span *profile)
{
    const struct prop_session *s = prop_session_get(p, session);
    if (s == NULL || s->stream == NULL) {
        return false;
    }
    *profile = cb_buf_span(&s->stream->profile);
    return true;
}
