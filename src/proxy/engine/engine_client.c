/* One client: its bytes become commands, in order and within bounds; its end becomes requests. */
#include "common/base/cb_mem.h"
#include "proxy/engine/engine_handover.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"

/* ---- taking what was sent ---- */

static void block(struct engine_client *c)
{
    if (!cb_list_is_linked(&c->blocked)) {
        cb_list_push_back(&c->engine->blocked, &c->blocked);
    }
}

static bool can_take(struct engine_client *c)
{
    /* While the engine quiesces, only a command that is parsed already goes, and it must. */
    bool has_to_wait =
        c->engine->quiescing ? c->held == NULL : c->out_pending > CB_CLIENT_OUTPUT_MAX;
    bool is_held_up = c->waits && !(c->overtaking.is_allowed && c->n_reads == 0);
    /* A reserve that has lost its job is sent again, also after the end of the client's input. */
    bool is_over = c->closing || (c->finishing && c->overtaking.n_deferred == 0);
    if (is_over || is_held_up || c->ahead.left > 0 || c->n_slots >= CB_CLIENT_PIPELINE_MAX ||
        has_to_wait || cb_list_is_linked(&c->scope.waiting)) {
        return false;
    }
    if (!engine_has_room(c->engine)) {
        block(c);
        return false;
    }
    return true;
}

static void hold(struct engine_client *c, enum bs_parse_result what, struct bs_command *command)
{
    struct engine_held *h = cb_malloc(sizeof *h);
    h->what = what;
    h->command = *command;
    if (command->tube.len > 0) {
        CB_ASSERT(command->tube.len <= sizeof h->name);
        memcpy(h->name, command->tube.ptr, command->tube.len);
        h->command.tube.ptr = h->name;
    }
    c->held = h;
}

static void drop_held(struct engine_client *c)
{
    if (c->held != NULL) {
        cb_buf_fini(&c->held->command.body);
        cb_free(c->held);
        c->held = NULL;
    }
}

/* False when it must wait. */
static bool take_held(struct engine_client *c)
{
    if (!engine_command_may_go(c, c->held->what, &c->held->command)) {
        return false;
    }
    struct engine_held *h = c->held;
    c->held = NULL;
    engine_command_take(c, h->what, &h->command);
    cb_buf_fini(&h->command.body);
    cb_free(h);
    return true;
}

/* False when there is no whole command in `in`, or it must wait. */
static bool take_next(struct engine_client *c, struct cb_span *in)
{
    struct bs_command command = {0};
    size_t used = 0;
    bool is_whole_line = c->parser.state == BS_AT_LINE && c->parser.line_len == 0;
    enum bs_parse_result what = bs_parse(&c->parser, *in, &used, &command);
    struct cb_span line = cb_span(in->ptr, used);
    in->ptr += used;
    in->len -= used;
    if (what == BS_PARSE_MORE) {
        return false;
    }
    uint8_t name[CB_TUBE_NAME_MAX];
    what = engine_namespace_translate(c, what, &command, name);
    if (!engine_command_may_go(c, what, &command)) {
        hold(c, what, &command);
        return false;
    }
    engine_command_take(c, what, &command);
    cb_buf_fini(&command.body);
    if (c->waits && c->n_reads == 0 && is_whole_line && c->engine->has_notes) {
        engine_ahead_begin(c, line, *in);
    }
    return true;
}

static void take_all(struct engine_client *c, struct cb_span *in)
{
    while (can_take(c)) {
        if (c->waits) {
            if (!engine_overtake(c, in)) {
                return;
            }
        } else if (c->overtaking.n_deferred > 0) {
            engine_overtake_resume(c);
        } else if (c->held != NULL) {
            if (!take_held(c)) {
                return;
            }
        } else if (in->len == 0 || !take_next(c, in)) {
            return;
        }
    }
}

/* ---- the end ---- */

static void drop_pipeline(struct engine_client *c)
{
    drop_held(c);
    engine_slots_drop(c);
    engine_receipt_fini(c);
    cb_list_remove(&c->blocked);
    cb_list_remove(&c->scope.waiting);
    cb_buf_fini(&c->in);
}

/* From now on the connection is no more, but for the bytes that are still to be written. */
static void close_client(struct engine_client *c, bool tell, bool flush)
{
    struct engine *e = c->engine;
    if (c->put_open) {
        engine_count(e, WIRE_CMD_PUT);
    }
    engine_conn_end(c, tell, flush);
    drop_pipeline(c);
    (void)cb_map_remove(&e->by_conn, c->conn);
    c->closing = c->finishing = true;
    e->ops.client_close(e->ops.ctx, c->user, flush);
}

static void close_if_done(struct engine_client *c, bool all_taken)
{
    if (c->eof && all_taken) {
        c->finishing = true;
    }
    bool is_answered = c->n_slots == 0 || engine_namespace_is_entering(c);
    if (c->finishing && is_answered && !engine_receipt_lingers(c)) {
        close_client(c, true, true);
        return;
    }
    /* What only looks for a job (a read) has its answer soon. A half-close also ends the wait of a
     * worker that must get no further job, and lets it finish those that it has. */
    bool must_end_wait = c->waits && c->n_reads == 0 && (c->eof || c->gets_no_jobs);
    if (!c->half_closed && (must_end_wait || (c->eof && engine_receipt_is_open(c)))) {
        c->half_closed = true;
        (void)engine_request_op(c, CB_OP_CONN_HALF_CLOSE);
    }
}

static void pace_reading(struct engine_client *c)
{
    struct engine *e = c->engine;
    /* Reading continues after a quit, to notice a client that leaves without its replies. */
    bool pause = c->eof || cb_buf_len(&c->in) >= CB_CLIENT_READ_SIZE;
    if (pause != c->paused) {
        c->paused = pause;
        e->ops.client_reading(e->ops.ctx, c->user, !pause);
    }
}

static void after_input(struct engine_client *c)
{
    /* Only a close takes a waiting reserve back from the cluster. */
    if (c->gets_no_jobs && engine_client_only_waits(c)) {
        engine_client_dismiss(c);
        close_client(c, true, true); /* only a flush sends TLS's close_notify */
        return;
    }
    close_if_done(c, cb_buf_len(&c->in) == 0 && c->held == NULL && c->overtaking.n_deferred == 0);
    if (!c->closing) {
        engine_receipt_report(c);
        pace_reading(c);
    }
}

void engine_client_run(struct engine_client *c)
{
    if (c->closing) {
        return;
    }
    engine_jobs_check(c);
    struct cb_span in = cb_buf_span(&c->in);
    size_t before = in.len;
    take_all(c, &in);
    /* What stands behind a quit is not for us. */
    cb_buf_consume(&c->in, c->finishing ? before : before - in.len);
    cb_buf_shrink(&c->in, 0);
    after_input(c);
}

void engine_client_abort(struct engine_client *c, bool tell)
{
    if (!c->closing) {
        c->is_dismissed = true;
        close_client(c, tell, false);
    }
}

void engine_client_dismiss(struct engine_client *c)
{
    c->is_dismissed = true;
}

void engine_client_set_peer(struct engine_client *c, const char *address)
{
    memcpy(c->peer, address, strnlen(address, CB_PEER_MAX));
}

uint32_t engine_abort_all(struct engine *e, bool tell)
{
    uint32_t n = 0;
    CB_LIST_FOREACH(it, &e->clients)
    {
        struct engine_client *c = CB_CONTAINER(it, struct engine_client, link);
        if (!c->closing) {
            n++;
            engine_late_closing(c);
        }
        engine_client_abort(c, tell);
    }
    return n;
}

void engine_unblock(struct engine *e)
{
    struct cb_list *first;
    while (engine_has_room(e) && (first = cb_list_first(&e->blocked)) != NULL) {
        cb_list_remove(first);
        engine_client_run(CB_CONTAINER(first, struct engine_client, blocked));
    }
}

/* ---- events ---- */

struct engine_client *engine_client_add(struct engine *e, void *user, uint64_t conn)
{
    struct engine_client *c = cb_calloc(1, sizeof *c);
    c->engine = e;
    c->user = user;
    c->conn = conn;
    cb_list_push_back(&e->clients, &c->link);
    cb_list_init(&c->blocked);
    cb_list_init(&c->scope.waiting);
    cb_list_init(&c->slots);
    cb_list_init(&c->jobs.all);
    cb_list_init(&c->receipts.linger);
    cb_list_init(&c->receipts.unconfirmed);
    bs_parser_init(&c->parser, e->config.job_size_max);
    cb_map_put(&e->by_conn, c->conn, c);
    e->n_clients++;
    return c;
}

struct engine_client *engine_client_connected(struct engine *e, void *user, uint64_t now_ns)
{
    e->now_ns = now_ns;
    struct engine_client *c = engine_client_add(e, user, ++e->last_conn);
    engine_conn_begin(c);
    return c;
}

void engine_client_read(struct engine_client *c, struct cb_span bytes, uint64_t now_ns)
{
    c->engine->now_ns = now_ns;
    if (c->closing || c->finishing) {
        return;
    }
    engine_receipt_input(c);
    if (cb_buf_len(&c->in) > 0) {
        cb_buf_append(&c->in, bytes.ptr, bytes.len);
        engine_client_run(c);
        return;
    }
    take_all(c, &bytes); /* without a copy of what is taken at once */
    if (!c->finishing) {
        cb_buf_append(&c->in, bytes.ptr, bytes.len);
    }
    after_input(c);
}

void engine_client_eof(struct engine_client *c, uint64_t now_ns)
{
    c->engine->now_ns = now_ns;
    c->eof = true;
    engine_client_unlimit(c); /* its replies may wait for a leader long after it has left */
    engine_client_run(c);
}

struct cb_buf *engine_client_output(struct engine_client *c)
{
    return &c->out;
}

void engine_client_wrote(struct engine_client *c, size_t len, uint64_t now_ns)
{
    CB_ASSERT(len <= c->out_pending);
    c->engine->now_ns = now_ns;
    c->out_pending -= len;
    if (c->out_pending == 0) {
        cb_buf_shrink(&c->out, 0);
    }
    engine_client_run(c);
}

void engine_client_gone(struct engine_client *c, uint64_t now_ns)
{
    struct engine *e = c->engine;
    e->now_ns = now_ns;
    if (!c->closing) {
        if (c->put_open) {
            engine_count(e, WIRE_CMD_PUT);
        }
        engine_conn_end(c, true, false);
        drop_pipeline(c);
        (void)cb_map_remove(&e->by_conn, c->conn);
    }
    cb_list_remove(&c->link);
    e->n_clients--;
    if (c->scope.ns != NULL) {
        c->scope.ns->clients--;
        engine_client_unlimit(c);
    }
    engine_receipt_fini(c);
    engine_jobs_fini(c);
    cb_buf_fini(&c->out);
    bs_parser_fini(&c->parser);
    cb_free(c->tubes.text);
    cb_free(c->grant);
    cb_free(c);
}
