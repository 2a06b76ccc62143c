/* Whether a reply reached its client (ADR 26).
 *
 * The cluster needs that for two replies. resend-window remembers a put until its reply is known to
 * have arrived, and a job that never reached a worker must not count as an attempt.
 *
 * A command that begins after a reply was written shows that the client is still there. For a
 * client that stays silent, and at the end of a connection, the kernel decides. A closed socket and
 * a half-closed one look alike until a reply is written to them: the first responds with a reset,
 * the second with an acknowledgement. */
#include "common/base/cb_math.h"
#include "proxy/engine/engine_handover.h"
#include "proxy/engine/engine_internal.h"

/* Limits each client's lists. An older reply counts as received. */
#define REPLIES_MAX (4 * (size_t)CB_CLIENT_PIPELINE_MAX)
/* How long a close waits for an acknowledgement or a reset. Then the replies count as received. */
#define LINGER_NS CB_NS_PER_S
#define LINGER_POLL_NS (2 * CB_NS_PER_MS)
/* A put's reply is reported at the second poll, so a producer that continues needs no report. */
#define ARRIVAL_POLL_NS (500 * CB_NS_PER_MS)
/* How long a dying process may take to close all its connections. */
#define CRASH_NS CB_NS_PER_S
/* Limits how much of that time passes between two ticks. A host that kills a worker for lack of
 * memory often stalls the proxy too, which then reads the resets late. */
#define CRASH_TICK_NS (CRASH_NS / 10)

struct reply {
    uint64_t request;
    uint64_t end; /* offset in the client's output */
    uint64_t job; /* of a put; 0 after a handover */
};

static size_t count(const struct cb_buf *list)
{
    return cb_buf_len(list) / sizeof(struct reply);
}

static struct reply reply_at(const struct cb_buf *list, size_t i)
{
    const struct cb_span all = cb_buf_span(list);
    struct reply r;
    CB_ASSERT(all.ptr != NULL);
    memcpy(&r, all.ptr + i * sizeof(r), sizeof(r));
    return r;
}

/* Removes the replies that end at or before `offset`. Returns the last one's request, or 0. */
static uint64_t remove_up_to(struct cb_buf *list, uint64_t offset)
{
    uint64_t request = 0;
    while (count(list) > 0 && reply_at(list, 0).end <= offset) {
        request = reply_at(list, 0).request;
        cb_buf_consume(list, sizeof(struct reply));
    }
    return request;
}

/* The report of a receipt is lost if the session ends first, so the latest ones are kept. */
static void keep_receipt(struct engine *e, uint64_t job)
{
    if (cb_buf_len(&e->received_jobs) == CB_OPEN_PUTS_MAX * sizeof(job)) {
        /* With space for only one more, every append would copy the entire buffer. */
        cb_buf_consume(&e->received_jobs, cb_buf_len(&e->received_jobs) / 2);
    }
    cb_buf_append(&e->received_jobs, &job, sizeof(job));
}

static void receive_puts(struct engine_client *c, uint64_t offset)
{
    struct engine_receipts *r = &c->receipts;
    for (size_t i = 0; i < count(&r->puts) && reply_at(&r->puts, i).end <= offset; i++) {
        keep_receipt(c->engine, reply_at(&r->puts, i).job);
    }
    uint64_t request = remove_up_to(&r->puts, offset);
    r->received_below = request != 0 ? request + 1 : r->received_below;
}

static uint64_t written_end(const struct engine_client *c)
{
    return cb_excess(c->receipts.output_end, c->out_pending);
}

void engine_receipt_adapt(const struct engine *e, struct cb_command *command)
{
    bool is_abort = command->op == CB_OP_CONN_ABORT || command->op == CB_OP_CONN_DROP;
    if (command->op == CB_OP_PUT && e->has_receipts) {
        command->op = CB_OP_PUT_TRACKED;
    } else if (command->op == CB_OP_PUT) {
        command->position = 0;
    } else if (command->op == CB_OP_CONN_DOUBT && !e->has_receipts) {
        *command = (struct cb_command){.op = CB_OP_CONN_OPEN, .conn = command->conn}; /* a no-op */
    } else if ((is_abort && !e->has_notes) ||
               (command->op == CB_OP_PUT_RECEIVED && !e->has_receipts)) {
        /* A receipt belongs to no connection, so its close is a no-op too. */
        *command = (struct cb_command){.op = CB_OP_CONN_CLOSE, .conn = command->conn};
    }
}

/* ---- while the client is connected ---- */

static void await_arrival(struct engine_client *c)
{
    struct engine *e = c->engine;
    if (cb_list_is_empty(&e->unconfirmed)) {
        e->arrival_poll_ns = e->now_ns + ARRIVAL_POLL_NS;
    }
    if (!cb_list_is_linked(&c->receipts.unconfirmed)) {
        cb_list_push_back(&e->unconfirmed, &c->receipts.unconfirmed);
    }
}

void engine_receipt_expect(struct engine_client *c, const struct engine_slot *s, size_t len)
{
    struct engine_receipts *r = &c->receipts;
    const struct engine *e = c->engine;
    const struct reply reply = {.request = s->request, .end = r->output_end + len, .job = s->job};
    r->n_unanswered -= s->op == BS_OP_PUT && s->request != 0;
    if (s->reply == ENGINE_REPLY_PUT) {
        if (count(&r->puts) == REPLIES_MAX) {
            receive_puts(c, reply_at(&r->puts, 0).end);
        }
        cb_buf_append(&r->puts, &reply, sizeof(reply));
        await_arrival(c);
    } else if (s->reply == ENGINE_REPLY_GRANT) {
        if (count(&r->grants) == REPLIES_MAX) {
            cb_buf_consume(&r->grants, sizeof(reply));
        }
        cb_buf_append(&r->grants, &reply, sizeof(reply));
        bool was_waiting_at_crash = e->crash_ns != 0 && s->taken_ns <= e->crash_ns;
        r->suspect_grant = was_waiting_at_crash ? s->request : 0;
        r->suspect_until_ns = e->crash_until_ns;
    }
}

void engine_receipt_input(struct engine_client *c)
{
    struct engine_receipts *r = &c->receipts;
    /* The rest of a long write says nothing about the replies to its beginning. */
    if (cb_buf_len(&c->in) > 0 || c->parser.state != BS_AT_LINE || c->parser.line_len > 0) {
        return;
    }
    receive_puts(c, written_end(c));
    /* The last command of a dying worker can cross a job, so the kernel still decides on that. */
    (void)remove_up_to(&r->grants, r->written_at_input);
    r->written_at_input = written_end(c);
    r->suspect_grant = 0;
    cb_buf_shrink(&r->puts, CB_KIB);
    cb_buf_shrink(&r->grants, CB_KIB);
}

static void report(struct engine_client *c, enum cb_op op)
{
    const struct cb_command command = {.op = op, .position = c->receipts.received_below};
    (void)engine_request(c, &command, NULL);
    c->receipts.reported_below = command.position;
}

void engine_receipt_report(struct engine_client *c)
{
    if (c->receipts.received_below > c->receipts.reported_below && !c->put_open) {
        report(c, CB_OP_CONN_RECEIVED);
    }
}

bool engine_receipt_is_open(const struct engine_client *c)
{
    return c->receipts.n_unanswered + count(&c->receipts.puts) > 0;
}

/* ---- what the kernel knows ---- */

static bool has_replies_at_stake(const struct engine_client *c)
{
    return count(&c->receipts.puts) > 0 ||
           (count(&c->receipts.grants) > 0 && engine_client_has_job(c));
}

static struct engine_delivery delivery_of(const struct engine_client *c)
{
    const struct engine_ops *ops = &c->engine->ops;
    return ops->client_delivery != NULL && has_replies_at_stake(c)
               ? ops->client_delivery(ops->ctx, c->user)
               : (struct engine_delivery){0};
}

static void report_arrivals(struct engine_client *c, struct engine_delivery d)
{
    struct engine_receipts *r = &c->receipts;
    struct cb_command command = {.op = CB_OP_CONN_ARRIVED};
    uint64_t arrived = cb_excess(written_end(c), d.unacknowledged);
    for (size_t i = 0; i < count(&r->puts) && reply_at(&r->puts, i).end <= arrived; i++) {
        command.position = reply_at(&r->puts, i).request + 1;
    }
    if (command.position > r->arrived_below && c->engine->has_level_7) {
        r->arrived_below = command.position;
        (void)engine_request(c, &command, NULL);
    }
}

/* Without this, a crash would leave the last put of every silent producer in doubt. */
static void poll_arrivals(struct engine_client *c)
{
    struct engine_receipts *r = &c->receipts;
    uint64_t last = count(&r->puts) > 0 ? reply_at(&r->puts, count(&r->puts) - 1).request : 0;
    if (last == 0 || last < r->arrived_below || !c->engine->has_level_7) {
        cb_list_remove(&r->unconfirmed);
        return;
    }
    if (reply_at(&r->puts, 0).request <= r->polled_request) {
        const struct engine_delivery d = delivery_of(c);
        if (!d.was_reset) {
            report_arrivals(c, d);
        }
    }
    r->polled_request = last;
}

bool engine_receipt_lingers(struct engine_client *c)
{
    struct engine *e = c->engine;
    struct engine_receipts *r = &c->receipts;
    if (e->ops.client_delivery == NULL || !has_replies_at_stake(c)) {
        return false;
    }
    const struct engine_delivery d = delivery_of(c);
    if (d.was_reset || d.unacknowledged + c->out_pending == 0) {
        return false;
    }
    if (r->linger_until_ns == 0) {
        if (cb_list_is_empty(&e->lingering)) {
            e->linger_poll_ns = e->now_ns + LINGER_POLL_NS;
        }
        r->linger_until_ns = e->now_ns + LINGER_NS;
        cb_list_push_back(&e->lingering, &r->linger);
    }
    return e->now_ns < r->linger_until_ns;
}

void engine_clock_tick(struct engine *e)
{
    e->running_ns += cb_min(cb_excess(e->now_ns, e->ticked_ns), CRASH_TICK_NS);
    e->ticked_ns = e->now_ns;
}

void engine_receipts_tick(struct engine *e)
{
    if (e->now_ns >= e->arrival_poll_ns) {
        e->arrival_poll_ns = e->now_ns + ARRIVAL_POLL_NS;
        CB_LIST_FOREACH_SAFE(it, tmp, &e->unconfirmed)
        {
            poll_arrivals(CB_CONTAINER(it, struct engine_client, receipts.unconfirmed));
        }
    }
    if (e->now_ns < e->linger_poll_ns) {
        return;
    }
    e->linger_poll_ns = e->now_ns + LINGER_POLL_NS;
    CB_LIST_FOREACH_SAFE(it, tmp, &e->lingering)
    {
        engine_client_run(CB_CONTAINER(it, struct engine_client, receipts.linger));
    }
}

uint64_t engine_receipts_wake_ns(const struct engine *e)
{
    uint64_t poll_ns =
        cb_min(cb_list_is_empty(&e->lingering) ? ENGINE_NEVER : e->linger_poll_ns,
               cb_list_is_empty(&e->unconfirmed) ? ENGINE_NEVER : e->arrival_poll_ns);
    return cb_min(poll_ns,
                  e->running_ns < e->crash_until_ns ? e->ticked_ns + CRASH_TICK_NS : ENGINE_NEVER);
}

/* A dying process closes its sockets one by one, so its job can reach another of them, which is
 * then closed with the job unread. A reset alone does not prove that: some hosts and load balancers
 * end every connection with one, and their poison jobs must still be counted. */
static uint64_t grant_to_dying_process(const struct engine_client *c)
{
    return c->engine->running_ns < c->receipts.suspect_until_ns ? c->receipts.suspect_grant : 0;
}

uint64_t engine_receipt_close(struct engine_client *c, bool flush)
{
    struct engine_receipts *r = &c->receipts;
    const struct engine_delivery d = delivery_of(c);
    uint64_t arrived = d.was_reset ? cb_excess(written_end(c), d.unacknowledged)
                       : flush     ? r->output_end
                                   : written_end(c);
    /* After a reset, a reply that arrived may have been discarded unread. */
    if (!d.was_reset) {
        receive_puts(c, arrived);
    } else if (r->has_late_put) {
        report_arrivals(c, d); /* but it may have been read, so its put must become a job */
    }
    if (engine_receipt_is_open(c)) {
        report(c, CB_OP_CONN_DOUBT);
    }
    (void)remove_up_to(&r->grants, arrived);
    uint64_t undelivered = count(&r->grants) > 0 ? reply_at(&r->grants, 0).request
                           : d.was_reset         ? grant_to_dying_process(c)
                                                 : 0;
    if (undelivered == 0 && !c->is_dismissed && engine_client_has_job(c)) {
        c->engine->crash_ns = c->engine->now_ns;
        c->engine->crash_until_ns = c->engine->running_ns + CRASH_NS;
    }
    return engine_client_has_job(c) ? undelivered : 0;
}

void engine_receipt_abandon(struct engine_client *c)
{
    if (!delivery_of(c).was_reset) {
        receive_puts(c, written_end(c));
    }
}

void engine_receipts_repeat(struct engine *e)
{
    const struct cb_span jobs = cb_buf_span(&e->received_jobs);
    struct cb_command command = {.op = CB_OP_PUT_RECEIVED, .conn = CB_ID_MAX}; /* of no client */
    for (size_t at = 0; at < jobs.len; at += sizeof(command.id)) {
        memcpy(&command.id, jobs.ptr + at, sizeof(command.id));
        (void)engine_queue_add(&e->queue, &command, NULL);
    }
}

void engine_receipt_fini(struct engine_client *c)
{
    cb_list_remove(&c->receipts.linger);
    cb_list_remove(&c->receipts.unconfirmed);
    cb_buf_fini(&c->receipts.puts);
    cb_buf_fini(&c->receipts.grants);
}

/* ---- handover ---- */

static void save_list(const struct cb_buf *list, struct cb_buf *out)
{
    cb_put_varint(out, count(list));
    for (size_t i = 0; i < count(list); i++) {
        cb_put_varint(out, reply_at(list, i).request);
        cb_put_varint(out, reply_at(list, i).end);
    }
}

void engine_receipts_save(const struct engine_client *c, struct cb_buf *out)
{
    cb_put_varint(out, c->receipts.output_end);
    cb_put_varint(out, c->receipts.received_below);
    cb_put_varint(out, c->receipts.reported_below);
    save_list(&c->receipts.puts, out);
    save_list(&c->receipts.grants, out);
}

static void restore_list(const struct engine_client *c, struct cb_buf *list, struct cb_reader *in)
{
    for (uint64_t n = cb_get_varint_max(in, REPLIES_MAX); n > 0; n--) {
        struct reply reply = {.request = cb_get_varint_max(in, c->last_request)};
        reply.end = cb_get_varint_max(in, c->receipts.output_end);
        cb_buf_append(list, &reply, sizeof(reply));
    }
}

void engine_receipts_restore(struct engine_client *c, struct cb_reader *in)
{
    c->receipts.output_end = cb_get_varint(in);
    c->receipts.received_below = cb_get_varint(in);
    c->receipts.reported_below = cb_get_varint(in);
    restore_list(c, &c->receipts.puts, in);
    restore_list(c, &c->receipts.grants, in);
    await_arrival(c);
}
