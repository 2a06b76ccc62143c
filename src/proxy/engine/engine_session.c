/* The session's numbers: requests that go up, results that come down, reads beside them. */
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"

/* How long a read that the node answered with `again` waits for its next try. */
#define READ_RETRY_NS (20 * CB_NS_PER_MS)

bool engine_has_room(const struct engine *e)
{
    return e->queue.len < CB_PROXY_IN_FLIGHT_MAX && e->queue.bytes < CB_PROXY_IN_FLIGHT_BYTES_MAX &&
           e->n_reads < CB_PROXY_IN_FLIGHT_MAX;
}

bool engine_is_of_conn_life(uint32_t op)
{
    return op == CB_OP_CONN_OPEN || op == CB_OP_CONN_HALF_CLOSE || op == CB_OP_CONN_CLOSE ||
           op == CB_OP_CONN_ABORT || op == CB_OP_CONN_DROP || op == CB_OP_CONN_SET ||
           op == CB_OP_CONN_RECEIVED || op == CB_OP_CONN_DOUBT || op == CB_OP_PUT_RECEIVED ||
           op == CB_OP_CONN_ARRIVED;
}

static void add_request(struct engine_client *c, struct cb_command command, struct cb_buf *body)
{
    command.conn = c->conn;
    c->last_request = engine_queue_add(&c->engine->queue, &command, body);
    engine_queue_get(&c->engine->queue, c->last_request)->taken_ns = c->engine->now_ns;
}

/* No request sets the tubes before it, because a later note would overtake that one. */
void engine_request_early(struct engine_client *c, const struct cb_command *command)
{
    add_request(c, *command, NULL);
    c->early_delete = c->last_request;
    engine_grant_note_delete(c->engine, c->last_request, command->id);
    c->engine->early.n_deletes++;
    engine_send_soon(c->engine);
}

uint64_t
engine_request(struct engine_client *c, const struct cb_command *command, struct cb_buf *body)
{
    if (!engine_is_of_conn_life(command->op)) {
        engine_conn_asks(c);
    }
    add_request(c, *command, body);
    if (command->op == CB_OP_CONN_HALF_CLOSE || command->op == CB_OP_CONN_DOUBT) {
        c->engine->link.last_close = c->last_request;
    } else if (command->op == CB_OP_RESERVE) {
        c->wait_until_ns = 0;
    } else if (command->op == CB_OP_RESERVE_WITH_TIMEOUT) {
        c->wait_until_ns = cb_max(c->engine->now_ns + command->count * CB_NS_PER_S, 1);
    }
    return c->last_request;
}

uint64_t engine_request_op(struct engine_client *c, enum cb_op op)
{
    struct cb_command command = {.op = op};
    return engine_request(c, &command, NULL);
}

struct engine_read *engine_read_add(struct engine_client *c, const struct wire_read *wire)
{
    struct engine *e = c->engine;
    if (engine_read_shows_tubes(wire->kind) && !cb_list_is_empty(&e->early.notes) &&
        e->n_closed > e->early.n_closed_before) {
        engine_conns_tell_closed(e); /* as notes, these closes would follow the read */
    }
    struct engine_read *r = cb_malloc(sizeof *r + wire->tube.len + wire->tubes.len);
    r->wire = *wire;
    r->wire.read = ++e->last_read;
    r->wire.conn = c->conn;
    r->wire.after = c->last_request;
    r->wire.takes_parts =
        wire->kind == WIRE_READ_LIST_TUBES || wire->kind == WIRE_READ_LIST_TUBES_WATCHED;
    if (wire->tube.len > 0) {
        memcpy(r->name, wire->tube.ptr, wire->tube.len);
    }
    r->wire.tube = cb_span(r->name, wire->tube.len);
    if (wire->tubes.len > 0) {
        r->wire.tubes.ptr = memcpy(r->name + wire->tube.len, wire->tubes.ptr, wire->tubes.len);
    }
    r->client = c;
    r->slot = NULL;
    r->taken_ns = e->now_ns;
    cb_list_push_back(&e->reads_unsent, &r->link);
    cb_map_put(&e->by_read, r->wire.read, r);
    e->n_reads++;
    return r;
}

void engine_read_remove(struct engine *e, struct engine_read *r)
{
    e->early.n_notes -= r->client == NULL;
    (void)cb_map_remove(&e->by_read, r->wire.read);
    cb_list_remove(&r->link);
    e->n_reads--;
    cb_free(r);
}

void engine_read_to_request(struct engine_read *r)
{
    const struct cb_command command = {.op = CB_OP_RESERVE_WITH_TIMEOUT};
    struct engine_client *c = r->client;
    struct engine_slot *s = r->slot;
    engine_read_remove(c->engine, r);
    c->n_reads--;
    s->read = NULL;
    s->kind = ENGINE_SLOT_REQUEST;
    s->request = engine_request(c, &command, NULL);
    engine_conn_reserves(c);
}

void engine_reads_unsend(struct engine *e)
{
    struct cb_list *last;
    engine_notes_drop(e);
    while ((last = cb_list_last(&e->reads_sent)) != NULL) {
        cb_list_remove(last);
        cb_list_push_front(&e->reads_unsent, last);
    }
    CB_LIST_FOREACH(it, &e->reads_unsent)
    {
        CB_CONTAINER(it, struct engine_read, link)->wire.before = 0; /* a list begins anew */
    }
    e->reads_retry_ns = 0;
}

void engine_count(struct engine *e, enum wire_counter counter)
{
    if (e->counts[counter] < UINT32_MAX) {
        e->counts[counter]++;
        e->has_counts = true;
    }
}

void engine_session_reset(struct engine *e,
                          uint64_t session,
                          uint64_t last_request,
                          uint64_t last_result)
{
    e->session = session;
    engine_queue_clear(&e->queue, last_request + 1);
    e->last_sent = last_request;
    e->link.last_close = e->last_end = e->last_noted_end = 0;
    e->levels = (struct wire_levels){0}; /* the next leader may be of another cluster */
    e->has_notes = e->has_receipts = e->has_level_7 = false;
    e->level = 0;
    e->gap.stale_request = e->gap.stale_result = 0;
    e->n_closed = e->n_closed_sent = 0;
    engine_notes_drop(e);
    cb_buf_clear(&e->early.deletes);
    e->seen_result = last_result;
    e->acked_result = last_result;
    e->unacked_bytes = 0;
    engine_namespaces_reset(e);
}

/* The slot that waits for the answer to `request`; NULL when that has no answer, or had it. */
static struct engine_slot *find_slot(struct engine_client *c, uint64_t request)
{
    CB_LIST_FOREACH(it, &c->slots)
    {
        struct engine_slot *s = CB_CONTAINER(it, struct engine_slot, link);
        if (s->kind == ENGINE_SLOT_REQUEST && s->request == request) {
            return s;
        }
    }
    return NULL;
}

static void take_result(struct engine *e, const struct wire_result *r)
{
    struct engine_client *c = cb_map_get(&e->by_conn, r->conn);
    if (c == NULL || c->closing) {
        return; /* its CONN_CLOSE is on the way: the machine takes back what it was given */
    }
    struct engine_slot *s = find_slot(c, r->request);
    c->last_answered = r->request;
    if (r->outcome == WIRE_RESERVED) {
        c->ahead.last_size = (uint32_t)r->body.len;
    }
    bool is_reply = !engine_gap_holds_back(c, s, r);
    if (is_reply && s != NULL) {
        engine_answer_result(c, s, r);
    } else if (is_reply && c->ahead.left > 0 && r->request >= c->ahead.next) {
        engine_ahead_result(c, r);
    }
    engine_client_run(c);
}

bool engine_take_results(struct engine *e, const struct wire_to_proxy *m)
{
    for (uint32_t i = 0; i < m->n_results; i++) {
        const struct wire_result *r = &m->results[i];
        if (r->number <= e->seen_result) {
            continue; /* sent again because our acknowledgement was late */
        }
        if (r->number != e->seen_result + 1 || r->request >= engine_queue_next(&e->queue)) {
            return false;
        }
        e->seen_result = r->number;
        e->unacked_bytes += r->body.len;
        engine_grant_note_result(e, r);
        take_result(e, r);
    }
    return true;
}

bool engine_take_applied(struct engine *e, uint64_t number)
{
    if (number >= engine_queue_next(&e->queue)) {
        return false;
    }
    engine_queue_applied(&e->queue, number);
    /* What an earlier stream delivered may be applied before it was sent again on this one. */
    if (e->link.next_send < e->queue.first) {
        e->link.next_send = e->queue.first;
    }
    return true;
}

static void ask_again(struct engine *e, struct engine_read *r)
{
    r->wire.before = 0;
    cb_list_remove(&r->link);
    cb_list_push_back(&e->reads_unsent, &r->link);
    e->reads_retry_ns = e->now_ns + READ_RETRY_NS;
}

/* There is more of a list: it is asked for, so that no more of it is on its way than others can
 * wait for. */
static void
ask_for_more(struct engine *e, struct engine_read *r, const struct wire_read_result *part)
{
    r->wire.before = part->before + part->n_tubes;
    cb_list_remove(&r->link);
    cb_list_push_back(&e->reads_unsent, &r->link);
}

static void take_read(struct engine_read *r, const struct wire_read_result *answer)
{
    struct engine_client *c = r->client;
    if (r->wire.kind == WIRE_READ_HELD_JOBS) {
        engine_jobs_take_count(c, answer->held_jobs);
    }
    if (r->slot->op == BS_OP_NONE) {
        engine_answer_nothing(c, r->slot);
    } else if (r->wire.kind == WIRE_READ_SET_TUBES) {
        engine_answer_result(
            c, r->slot,
            &(struct wire_result){.outcome = r->slot->outcome, .count = r->slot->count});
    } else if (r->wire.kind != WIRE_READ_RESERVE) {
        engine_answer_read(c, r->slot, answer);
    } else if (answer->outcome == 0) {
        engine_read_to_request(r);
    } else {
        engine_conn_looks_for_jobs(c);
        engine_answer_word(c, r->slot,
                           answer->outcome == WIRE_TIMED_OUT ? BS_REPLY_TIMED_OUT
                                                             : BS_REPLY_DEADLINE_SOON);
    }
}

void engine_take_reads(struct engine *e, const struct wire_to_proxy *m)
{
    for (uint32_t i = 0; i < m->n_reads; i++) {
        const struct wire_read_result *answer = &m->reads[i];
        struct engine_read *r = cb_map_get(&e->by_read, answer->read);
        if (r == NULL) {
            continue; /* its client has gone */
        }
        if (r->client == NULL) {
            engine_read_remove(e, r);
            continue;
        }
        if (answer->again) {
            ask_again(e, r);
            continue;
        }
        struct engine_client *c = r->client;
        if (answer->more) {
            ask_for_more(e, r, answer);
        }
        take_read(r, answer); /* it may be over with that */
        engine_client_run(c);
    }
}
