/* A producer that times out during an outage closes its connection and tries again. If the proxy
 * kept every try, each would become a job when the cluster returns.
 *
 * A closed connection looks like a half-closed one (printf ... | nc), which still expects its
 * reply. So a put is dropped only after it has waited for longer than a failover takes.
 *
 * Only the end of what a client sent is dropped. A worker may pipeline the put of a job's next step
 * and the delete of that job, and the delete must not run without the put. */
#include "proxy/engine/client/client.h"

#define WAIT_NS (5 * CB_NS_PER_S)
#define WAIT_WHEN_FENCED_NS CB_NS_PER_S /* the outage is known to be long */
#define SWEEP_NS (250 * CB_NS_PER_MS)

/* Returns whether the operation does no harm if an earlier put is missing. */
static bool is_independent(uint32_t op)
{
    return op == CB_OP_CONN_OPEN || op == CB_OP_CONN_HALF_CLOSE || op == CB_OP_CONN_CLOSE ||
           op == CB_OP_CONN_ABORT || op == CB_OP_CONN_DROP || op == CB_OP_CONN_SET ||
           op == CB_OP_CONN_RECEIVED || op == CB_OP_CONN_DOUBT || op == CB_OP_PUT_RECEIVED ||
           op == CB_OP_CONN_ARRIVED || op == CB_OP_PUT_REJECTED || op == CB_OP_USE ||
           op == CB_OP_WATCH || op == CB_OP_IGNORE || op == CB_OP_NAMESPACE_OPEN;
}

static bool depends_on_puts(enum bs_op op)
{
    return op != BS_OP_PUT && command_specs[op].op != 0 && !is_independent(command_specs[op].op);
}

/* Returns true if a command that is not yet a request must not run without the earlier puts. */
static bool has_dependent_input(const struct engine_client *c)
{
    bool is_found = c->next != NULL && depends_on_puts(c->next->command.op);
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
    CLIENTS_FOREACH(c, e)
    {
        if (c->has_eof && c->next != NULL && c->next->command.op == BS_OP_PUT &&
            e->env.now_ns - c->put_line_ns >= wait_ns && !has_dependent_input(c)) {
            client_abort(c, true);
            dropped++;
        }
    }
    return dropped;
}

static uint64_t drop_queued_puts(struct engine *e, uint64_t wait_ns)
{
    struct cb_map kept = {0}; /* connections with a later request that will run */
    const struct session_range open = session_requests(e->session);
    uint64_t dropped = 0;
    for (uint64_t n = open.end; n > open.unsent; n--) {
        const struct session_request *r = session_request_at(e->session, n - 1);
        uint64_t id = r->wire.command.conn;
        if (is_independent(r->wire.command.op) || cb_map_get(&kept, id) != NULL) {
            continue;
        }
        struct session_conn *conn = session_find_conn(e->session, id);
        struct engine_client *c = conn != NULL ? client_of_conn(conn) : NULL;
        if (r->wire.command.op != CB_OP_PUT || e->env.now_ns - r->taken_ns < wait_ns ||
            (c != NULL && (!c->has_eof || has_dependent_input(c)))) {
            cb_map_put(&kept, id, e);
            continue;
        }
        session_replace(e->session, n - 1, &(struct cb_command){.op = CB_OP_PUT_REJECTED}, NULL);
        dropped++;
        if (c != NULL) {
            client_abort(c, true);
        }
    }
    cb_map_fini(&kept);
    return dropped;
}

void clients_drop_abandoned(struct engine *e)
{
    e->sweep_ns = e->env.now_ns + SWEEP_NS;
    uint64_t wait_ns = session_is_fenced(e->session) ? WAIT_WHEN_FENCED_NS : WAIT_NS;
    uint64_t dropped = drop_held_puts(e, wait_ns);
    dropped += drop_queued_puts(e, wait_ns);
    if (dropped > 0) {
        leader_log(e->leader, ENGINE_NOTE_PUTS_DROPPED, dropped, "");
    }
}
