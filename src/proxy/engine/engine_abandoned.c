/* A producer that times out during an outage closes its connection and tries again. If the proxy
 * kept every try, each would become a job when the cluster returns.
 *
 * A closed connection looks like a half-closed one (printf ... | nc), which still expects its
 * reply. So a put is dropped only after it has waited for longer than a failover takes.
 *
 * Only the end of what a client sent is dropped. A worker may pipeline the put of a job's next step
 * and the delete of that job, and the delete must not run without the put. */
#include "common/base/cb_math.h"
#include "proxy/engine/engine_internal.h"

#define WAIT_NS (5 * CB_NS_PER_S)
#define WAIT_WHEN_FENCED_NS CB_NS_PER_S /* the outage is known to be long */
#define SWEEP_NS (250 * CB_NS_PER_MS)

/* Returns whether the operation does no harm if an earlier put is missing. */
static bool is_independent(uint32_t op)
{
    return engine_is_of_conn_life(op) || op == CB_OP_PUT_REJECTED || op == CB_OP_USE ||
           op == CB_OP_WATCH || op == CB_OP_IGNORE || op == CB_OP_NAMESPACE_OPEN;
}

static bool depends_on_puts(enum bs_op op)
{
    return op != BS_OP_PUT && engine_command_op(op) != 0 && !is_independent(engine_command_op(op));
}

/* Returns true if a command that is not yet a request must not run without the earlier puts. */
static bool has_dependent_input(const struct engine_client *c)
{
    bool is_found = c->held != NULL && depends_on_puts(c->held->command.op);
    struct cb_span in = c->parser.state == BS_AT_LINE ? cb_buf_span(&c->in) : CB_SPAN_NULL;
    struct bs_parser parser;
    bs_parser_init(&parser, 0); /* it skips the bodies */
    while (!is_found && in.len > 0) {
        struct bs_command command = {0};
        size_t used = 0;
        is_found = bs_parse(&parser, in, &used, &command) == BS_PARSE_COMMAND &&
                   depends_on_puts(command.op);
        cb_buf_fini(&command.body);
        in = cb_span(in.ptr + used, in.len - used);
    }
    bs_parser_fini(&parser);
    return is_found;
}

/* A put behind a `use` is not in the queue until the leader has confirmed the tube. */
static uint64_t drop_held_puts(struct engine *e, uint64_t wait_ns)
{
    uint64_t dropped = 0;
    CB_LIST_FOREACH(it, &e->clients)
    {
        struct engine_client *c = CB_CONTAINER(it, struct engine_client, link);
        if (c->eof && c->held != NULL && c->held->command.op == BS_OP_PUT &&
            e->now_ns - c->put_line_ns >= wait_ns && !has_dependent_input(c)) {
            engine_client_abort(c, true);
            dropped++;
        }
    }
    return dropped;
}

static uint64_t drop_queued_puts(struct engine *e, uint64_t wait_ns)
{
    struct cb_map kept = {0}; /* connections with a later request that will run */
    uint64_t first = cb_max(e->queue.first, e->last_sent + 1);
    uint64_t dropped = 0;
    for (uint64_t n = engine_queue_next(&e->queue); n > first; n--) {
        struct engine_request *r = engine_queue_get(&e->queue, n - 1);
        uint64_t conn = r->wire.command.conn;
        if (is_independent(r->wire.command.op) || cb_map_get(&kept, conn) != NULL) {
            continue;
        }
        struct engine_client *c = cb_map_get(&e->by_conn, conn);
        if (r->wire.command.op != CB_OP_PUT || e->now_ns - r->taken_ns < wait_ns ||
            (c != NULL && (!c->eof || has_dependent_input(c)))) {
            cb_map_put(&kept, conn, r);
            continue;
        }
        engine_queue_cancel_put(&e->queue, r);
        dropped++;
        if (c != NULL) {
            engine_client_abort(c, true);
        }
    }
    cb_map_fini(&kept);
    return dropped;
}

void engine_drop_abandoned(struct engine *e, bool at_once)
{
    if (!at_once && e->now_ns < e->sweep_ns) {
        return;
    }
    e->sweep_ns = e->now_ns + SWEEP_NS;
    uint64_t wait_ns = e->link.fenced ? WAIT_WHEN_FENCED_NS : WAIT_NS;
    uint64_t dropped = drop_held_puts(e, wait_ns);
    dropped += drop_queued_puts(e, wait_ns);
    if (dropped > 0) {
        e->ops.note(e->ops.ctx, ENGINE_NOTE_PUTS_DROPPED, e->link.node, dropped, "");
        if (!at_once) {
            engine_unblock(e);
        }
    }
}
