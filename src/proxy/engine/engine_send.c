/* Packs what has gathered into the next message (design D4). */
#include "common/base/cb_math.h"
#include "proxy/engine/engine_internal.h"

#define HEARTBEAT_NS CB_NS_PER_S
/* So much is acknowledged by a message of its own, less waits for the next one. */
#define ACK_RESULTS 1024
#define ACK_BYTES CB_MIB
/* Of a request or read without its tube and body. */
#define ITEM_OVERHEAD 64
/* Unconfirmed messages, unless the leader sets another number or this many requests wait. */
#define WINDOW_DEFAULT 2
#define FULL_REQUESTS 128
/* Limits the requests that are added up for wire_backlog.blocked. */
#define BLOCKED_REQUESTS_MAX 4096
/* The leader's memory for a read that waits, roughly. */
#define READ_BYTES 512
/* A client that has just connected is about to send a command, which can share the message. */
#define CONNS_DELAY_NS (2 * CB_NS_PER_MS)
/* How long a close that affects no job waits for a message that is sent anyway. */
#define CLOSE_DELAY_NS (100 * CB_NS_PER_MS)

/* How long a change that has its reply waits for the client's next command. */
#define EARLY_DELAY_NS (4 * CB_NS_PER_MS)

static bool is_attached(const struct engine *e)
{
    return e->link.state == ENGINE_LINK_ATTACHED;
}

/* Returns the size of a request, or 0 if it does not exist yet. */
static uint32_t request_bytes(const struct engine *e, uint64_t number)
{
    if (number >= engine_queue_next(&e->queue)) {
        return 0;
    }
    const struct cb_command *c = &engine_queue_get(&e->queue, number)->wire.command;
    return (uint32_t)(ITEM_OVERHEAD + c->tube.len + c->body.len + c->note.len);
}

/* Returns the bytes of requests that the leader has memory for. */
static uint64_t allowance(const struct engine_link *l)
{
    return l->allowed_bytes != 0 ? cb_excess(l->allowed_bytes, l->backlog.sent) : UINT64_MAX;
}

static bool is_blocked(const struct engine *e)
{
    return request_bytes(e, e->link.next_send) > allowance(&e->link);
}

static bool has_requests(const struct engine *e)
{
    return e->link.next_send < engine_queue_next(&e->queue) && !is_blocked(e);
}

/* The leader raises the allowance only for a request that it knows of. */
static bool has_to_report_backlog(const struct engine *e)
{
    const struct wire_backlog *b = &e->link.backlog;
    return is_blocked(e) && (b->blocked == 0 || b->next != request_bytes(e, e->link.next_send));
}

static bool has_to_report_resent(const struct engine_link *l)
{
    return !l->resent && l->next_send > l->resend_end;
}

/* A small message beyond the leader's window would only wait there, so requests are batched here.
 * A close does not wait, because it must reach the leader before the resend that its client makes
 * through another proxy. */
static bool holds_back(const struct engine *e)
{
    const struct engine_link *l = &e->link;
    uint32_t window = l->window != 0 ? l->window : WINDOW_DEFAULT;
    return l->resent && l->seq - l->confirmed_seq >= window && l->last_close < l->next_send &&
           engine_queue_next(&e->queue) - l->next_send < FULL_REQUESTS;
}

/* A read goes with or behind the request that it must follow. */
static bool may_send(const struct engine *e, const struct engine_read *r)
{
    return r->wire.after < e->link.next_send;
}

static bool has_reads(const struct engine *e)
{
    const struct cb_list *first = cb_list_first(&e->reads_unsent);
    return first != NULL && e->now_ns >= e->reads_retry_ns &&
           may_send(e, CB_CONTAINER(first, struct engine_read, link));
}

static bool has_to_ack(const struct engine *e)
{
    return e->seen_result - e->acked_result >= ACK_RESULTS || e->unacked_bytes >= ACK_BYTES;
}

static bool has_conns(const struct engine *e)
{
    return e->revision > 0 && (e->conns_changed || e->n_closed > e->n_closed_sent);
}

static bool are_conns_due(struct engine *e)
{
    if (has_conns(e) && e->has_notes) {
        uint64_t due_ns = e->now_ns + (e->conns_changed ? CONNS_DELAY_NS : CLOSE_DELAY_NS);
        e->conns_due_ns = e->conns_due_ns == 0 ? due_ns : cb_min(e->conns_due_ns, due_ns);
    }
    return has_conns(e) && e->now_ns >= e->conns_due_ns;
}

void engine_send_soon(struct engine *e)
{
    e->early.due_ns = e->early.due_ns != 0 ? e->early.due_ns : e->now_ns + EARLY_DELAY_NS;
}

/* Returns true if a client waits for a request or a read, or early changes have waited enough. */
static bool is_urgent(const struct engine *e)
{
    bool are_all_early = engine_queue_next(&e->queue) - e->link.next_send <= e->early.n_deletes &&
                         cb_list_is_empty(&e->reads_unsent);
    return (has_requests(e) && !are_all_early) || has_reads(e) ||
           (e->early.due_ns != 0 && e->now_ns >= e->early.due_ns);
}

static bool has_to_leave(const struct engine *e)
{
    return engine_is_done(e) && e->leave_seq == 0;
}

bool engine_has_to_send(struct engine *e)
{
    const struct engine_link *l = &e->link;
    if (l->state == ENGINE_LINK_DOWN || !l->writable) {
        return false;
    }
    if (!is_attached(e)) {
        return l->seq == 0;
    }
    return ((is_urgent(e) || are_conns_due(e)) && !holds_back(e)) || has_to_ack(e) ||
           has_to_leave(e) || has_to_report_resent(l) || has_to_report_backlog(e) ||
           e->now_ns >= l->sent_ns + HEARTBEAT_NS;
}

static void add_attach(struct engine *e, struct wire_to_node *m)
{
    m->has_attach = true;
    m->attach = (struct wire_attach){
        .version = WIRE_PROTOCOL_VERSION,
        .name = cb_span_str(e->config.name),
        .started_ns = e->config.started_ns,
        .random = e->config.random,
        .address = cb_span_str(e->config.address),
        .session = e->session,
        .number = e->link.attach_number,
        .seen_result = e->seen_result,
        .cluster = e->cluster,
    };
}

static void add_requests(struct engine *e, struct wire_to_node *m)
{
    struct engine_link *l = &e->link;
    size_t size = 0;
    while (has_requests(e)) {
        const struct engine_request *r = engine_queue_get(&e->queue, l->next_send);
        size_t more = request_bytes(e, l->next_send);
        if (size > 0 && size + more > wire_queue_size_soft(m->n_requests)) {
            break; /* a larger one goes alone */
        }
        struct wire_request *sent = wire_to_node_add_request(m);
        *sent = r->wire;
        engine_receipt_adapt(e, &sent->command);
        engine_gap_mark_put(e, &sent->command);
        e->conns_changed |= r->logs != 0;
        size += more;
        l->backlog.sent += more;
        e->last_sent = cb_max(e->last_sent, l->next_send++);
    }
}

static void add_backlog(struct engine *e, struct wire_to_node *m)
{
    struct engine_link *l = &e->link;
    uint64_t end = cb_min(engine_queue_next(&e->queue), l->next_send + BLOCKED_REQUESTS_MAX);
    l->backlog.next = request_bytes(e, l->next_send);
    l->backlog.blocked = 0;
    for (uint64_t number = is_blocked(e) ? l->next_send : end; number < end; number++) {
        l->backlog.blocked += request_bytes(e, number);
    }
    m->backlog = l->backlog;
}

/* The clock is all that differs when a process runs a second time from a snapshot with memory. */
static void add_tag(struct engine *e, struct wire_to_node *m)
{
    if (m->n_requests > 0) {
        struct engine_request *last = engine_queue_get(&e->queue, e->link.next_send - 1);
        last->tag = last->tag != 0 ? last->tag : (uint32_t)e->now_ns | 1;
        m->tag = last->tag;
    }
}

/* Returns true if there were any. */
static bool add_notes(struct engine *e, struct wire_to_node *m)
{
    CB_LIST_FOREACH(it, &e->early.notes)
    {
        *wire_to_node_add_read(m) = CB_CONTAINER(it, struct engine_read, link)->wire;
    }
    cb_list_move_all(&e->reads_sent, &e->early.notes);
    e->early.due_ns = e->early.n_deletes = 0;
    return m->n_reads > 0;
}

/* As in beanstalkd, a read sees the closes that came before it, and no less than its client's
 * earlier reads. The numbers of connections in `stats` hold as of the last request. */
static uint64_t read_after(const struct engine *e, const struct engine_read *r)
{
    uint64_t last_sent = e->link.next_send - 1;
    uint64_t wanted = r->wire.kind == WIRE_READ_STATS         ? last_sent
                      : engine_read_shows_tubes(r->wire.kind) ? e->last_noted_end
                                                              : 0;
    r->client->reads_after = cb_max(r->client->reads_after, cb_max(wanted, e->last_end));
    return cb_max(r->wire.after, cb_min(r->client->reads_after, last_sent));
}

static void add_reads(struct engine *e, struct wire_to_node *m)
{
    size_t size = 0; /* a share of their own: a run of large puts must not keep them waiting */
    uint64_t most = cb_max(allowance(&e->link), CB_STREAM_MESSAGE_SOFT) / READ_BYTES;
    while (has_reads(e) && size < CB_STREAM_MESSAGE_SOFT && m->n_reads < most) {
        struct engine_read *r =
            CB_CONTAINER(cb_list_first(&e->reads_unsent), struct engine_read, link);
        struct wire_read *sent = wire_to_node_add_read(m);
        *sent = r->wire;
        sent->after = read_after(e, r);
        size += ITEM_OVERHEAD + r->wire.tube.len + r->wire.tubes.len;
        cb_list_remove(&r->link);
        cb_list_push_back(&e->reads_sent, &r->link);
    }
}

static void add_counts(struct engine *e, struct wire_to_node *m)
{
    for (uint32_t i = 0; e->has_counts && i < cb_counter_count(e->level); i++) {
        if (e->counts[i] > 0) {
            *wire_to_node_add_count(m) = (struct wire_count){i, e->counts[i]};
            e->counts[i] = 0;
        }
    }
    e->has_counts = false;
}

/* The leader takes closes before notes, so those that followed a note go in the next message. */
static void add_conns(struct engine *e, struct wire_to_node *m, bool has_notes)
{
    uint32_t end = has_notes ? e->early.n_closed_before : e->n_closed;
    e->conns_due_ns = 0;
    if (has_conns(e)) {
        m->has_conns = true;
        m->conns = engine_conns_as_sent(e);
        e->conns_changed = false;
        m->closed = e->closed + e->n_closed_sent;
        m->n_closed = end - e->n_closed_sent;
        e->n_closed_sent = end;
        e->conns_due_ns = end < e->n_closed ? e->now_ns : 0;
    }
}

static void add_ack(struct engine *e, struct wire_to_node *m)
{
    if (e->seen_result > e->acked_result) {
        m->acked_result = e->seen_result;
        e->acked_result = e->seen_result;
        e->unacked_bytes = 0;
    }
}

void engine_send(struct engine *e)
{
    struct engine_link *l = &e->link;
    struct wire_to_node *m = &e->message;
    wire_to_node_clear(m);
    m->seq = ++l->seq;
    if (is_attached(e)) {
        l->last_message = (struct wire_position){l->attach_number, m->seq};
        add_requests(e, m);
        add_backlog(e, m);
        add_tag(e, m);
        bool has_notes = add_notes(e, m);
        add_reads(e, m);
        add_counts(e, m);
        add_conns(e, m, has_notes);
        add_ack(e, m);
        m->profile = e->is_profile_sent ? CB_SPAN_NULL : cb_buf_span(&e->profile);
        m->resent = has_to_report_resent(l);
        l->resent = l->resent || m->resent;
        m->leaves = has_to_leave(e);
        e->leave_seq = m->leaves ? m->seq : e->leave_seq;
    } else {
        add_attach(e, m);
    }
    e->is_profile_sent = is_attached(e);
    l->sent_ns = e->now_ns;
    if (l->probe_seq == 0) {
        l->probe_seq = l->seq;
        l->probe_ns = e->now_ns;
    }
    l->writable = false;
    e->ops.stream_send(e->ops.ctx, l->node, m);
}
