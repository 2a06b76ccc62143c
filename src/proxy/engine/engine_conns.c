/* Which of the clients' connections the cluster knows. One becomes known with its first request. Of
 * the others the leader is told how many there are, so that stats count them: one that only looks,
 * or that comes and goes as a load balancer's does, makes no entry in the log. A node of the first
 * release cannot be told so, and learns of each connection at once. */
#include "common/base/cb_math.h"
#include "proxy/engine/engine_internal.h"

static void mark_logged(struct engine *e, uint64_t request, enum engine_logs what)
{
    e->conns_changed = true;
    if (request >= e->queue.first && request < engine_queue_next(&e->queue)) {
        engine_queue_get(&e->queue, request)->logs |= (uint8_t)what;
    }
}

/* To be called after the request or with the note that opens the connection. */
static void set_known(struct engine_client *c)
{
    if (!c->is_known) {
        c->is_known = true;
        c->engine->conns.unopened--;
        mark_logged(c->engine, c->last_request, ENGINE_LOGS_OPEN);
    }
}

static void make_known(struct engine_client *c)
{
    (void)engine_request_op(c, CB_OP_CONN_OPEN);
    set_known(c);
}

struct wire_conns engine_conns_as_sent(const struct engine *e)
{
    struct wire_conns conns = e->conns;
    conns.after = e->link.next_send - 1;
    for (uint64_t n = e->link.next_send; n < engine_queue_next(&e->queue); n++) {
        uint8_t logs = engine_queue_get(&e->queue, n)->logs;
        conns.unopened += (logs & ENGINE_LOGS_OPEN) != 0;
        conns.passed += (logs & ENGINE_LOGS_PASSED) != 0;
        conns.workers += (logs & ENGINE_LOGS_WORKER) != 0;
    }
    return conns;
}

void engine_conns_announce(struct engine *e)
{
    uint64_t first = cb_max(e->queue.first, e->last_sent + 1);
    for (uint64_t n = first; n < engine_queue_next(&e->queue); n++) {
        const struct cb_command *command = &engine_queue_get(&e->queue, n)->wire.command;
        struct engine_client *c =
            command->op == CB_OP_CONN_OPEN ? cb_map_get(&e->by_conn, command->conn) : NULL;
        if (c != NULL) {
            engine_tubes_replace_open(c, n);
        }
    }
}

void engine_conn_noted(struct engine_client *c)
{
    set_known(c);
    c->tubes.is_dirty = true;
}

void engine_conns_tell_closed(struct engine *e)
{
    for (uint32_t i = 0; i < e->n_closed; i++) {
        const struct cb_command command = {.op = CB_OP_CONN_CLOSE, .conn = e->closed[i]};
        e->last_noted_end = engine_queue_add(&e->queue, &command, NULL);
    }
    e->n_closed = e->n_closed_sent = e->early.n_closed_before = 0;
}

void engine_conn_begin(struct engine_client *c)
{
    c->engine->conns.unopened++;
    c->engine->conns_changed = true;
    if (c->engine->revision == 0) {
        make_known(c);
    }
}

/* Of those that came and went one is told beside each request that is sent anyway, so that they are
 * counted for good. It has any number that is nobody's now. */
static void tell_passed(struct engine *e)
{
    struct cb_command command = {.op = CB_OP_CONN_OPEN, .conn = e->passed_conn};
    mark_logged(e, engine_queue_add(&e->queue, &command, NULL), ENGINE_LOGS_PASSED);
    command.op = CB_OP_CONN_CLOSE;
    (void)engine_queue_add(&e->queue, &command, NULL);
    e->conns.passed--;
}

void engine_conn_asks(struct engine_client *c)
{
    engine_conns_tell_closed(c->engine);
    if (c->engine->has_notes && !c->tubes.is_untracked &&
        (c->tubes.is_dirty || !c->tubes.is_announced)) {
        engine_tubes_request(c);
        set_known(c);
        c->tubes.is_dirty = false;
    } else if (!c->is_known) {
        make_known(c);
    }
    if (c->engine->conns.passed > 0) {
        tell_passed(c->engine);
    }
}

static bool reserves_a_job(const struct engine_slot *s)
{
    return s->reply == ENGINE_REPLY_GRANT ||
           (s->kind == ENGINE_SLOT_REQUEST &&
            (s->op == BS_OP_RESERVE || s->op == BS_OP_RESERVE_WITH_TIMEOUT ||
             s->op == BS_OP_RESERVE_JOB));
}

/* A result that arrives from now on is dropped, so a pending reserve never delivers its job.
 * Returns the first such request, or 0. */
static uint64_t first_undelivered(const struct engine_client *c)
{
    uint64_t ahead = c->ahead.left > 0 ? c->ahead.next : 0;
    CB_LIST_FOREACH(it, &c->slots)
    {
        const struct engine_slot *s = CB_CONTAINER(it, struct engine_slot, link);
        if (reserves_a_job(s)) {
            return ahead != 0 && ahead < s->request ? ahead : s->request; /* see engine_gap.c */
        }
    }
    return ahead;
}

static void tell_end(struct engine_client *c, uint64_t undelivered)
{
    struct cb_command command = {.op = CB_OP_CONN_CLOSE};
    undelivered = undelivered != 0 ? undelivered : first_undelivered(c);
    if (c->is_dismissed || undelivered != 0) {
        command.op = c->is_dismissed ? CB_OP_CONN_DROP : CB_OP_CONN_ABORT;
        command.position = undelivered != 0 ? undelivered : c->last_request + 1;
    }
    c->engine->last_end = engine_request(c, &command, NULL);
}

/* The end of a connection that holds no job and waits for nothing can go as a note. After a
 * half-close a standby may wait for it. */
static bool may_note_end(const struct engine_client *c)
{
    const struct engine *e = c->engine;
    return e->has_notes && !e->quiescing && !e->stopping && !c->is_worker && !c->half_closed &&
           engine_client_is_applied(c) && first_undelivered(c) == 0;
}

void engine_conn_end(struct engine_client *c, bool tell, bool flush)
{
    struct engine *e = c->engine;
    uint64_t undelivered = tell ? engine_receipt_close(c, flush) : 0;
    if (!tell) {
        engine_receipt_abandon(c);
    }
    bool is_noted = may_note_end(c);
    engine_conn_reserves(c);
    if (!c->is_known) {
        e->conns.unopened--;
        e->conns.passed++;
        e->conns_changed = true;
        e->passed_conn = c->conn;
    } else if (tell && is_noted) {
        /* A close that is the receipt of a put (ADR 26) is sent promptly. If the proxy crashed
         * first, that put would be in doubt and absorb an equal one. */
        e->conns_changed |= c->receipts.received_below > c->receipts.reported_below;
        e->closed[e->n_closed++] = c->conn;
        if (e->n_closed == ENGINE_CLOSED_MAX) {
            engine_conns_tell_closed(e);
        }
    } else if (tell) {
        tell_end(c, undelivered);
    }
}

void engine_conn_looks_for_jobs(struct engine_client *c)
{
    if (!c->is_worker && !c->looks_for_jobs) {
        c->looks_for_jobs = true;
        c->engine->conns.workers++;
        c->engine->conns_changed = true;
    }
}

void engine_conn_reserves(struct engine_client *c)
{
    c->is_worker = true;
    if (c->looks_for_jobs) {
        c->looks_for_jobs = false;
        c->engine->conns.workers--;
        mark_logged(c->engine, c->last_request, ENGINE_LOGS_WORKER);
    }
}

void engine_conns_attached(struct engine *e, uint32_t revision)
{
    e->revision = revision;
    e->conns_changed = true;
    engine_conns_tell_closed(e);
    engine_drop_abandoned(e, true);
    CB_LIST_FOREACH(it, &e->clients)
    {
        struct engine_client *c = CB_CONTAINER(it, struct engine_client, link);
        if (!c->closing && !c->is_known && revision == 0) {
            make_known(c);
        }
        /* This leader may lack its note. It stays dirty, as an unanswered note may follow. */
        if (!c->closing && c->tubes.is_dirty) {
            engine_tubes_request(c);
        }
        CB_LIST_FOREACH(at, &c->slots)
        {
            struct engine_slot *s = CB_CONTAINER(at, struct engine_slot, link);
            uint32_t kind = s->read != NULL ? s->read->wire.kind : 0;
            if (kind == WIRE_READ_RESERVE && revision == 0) {
                engine_read_to_request(s->read);
                break;
            }
            if (kind == WIRE_READ_HELD_JOBS && revision < WIRE_REVISION_HELD_JOBS) {
                engine_answer_nothing(c, s); /* engine_jobs_tick resumes the client */
                break;
            }
        }
    }
    CB_LIST_FOREACH(it, &e->reads_unsent)
    {
        struct engine_read *r = CB_CONTAINER(it, struct engine_read, link);
        r->wire.after = r->client->last_request; /* it may have got a request just now */
    }
}
