/* A producer that times out during an outage closes its connection and tries again. If the proxy
 * kept every try, each would become a job when the cluster returns.
 *
 * A closed connection looks like a half-closed one (printf ... | nc), which still expects its
 * reply. So a put is dropped only after it has waited for longer than a failover takes. */
#include "common/base/cb_math.h"
#include "proxy/engine/engine_internal.h"

#define WAIT_NS (5 * CB_NS_PER_S)
#define WAIT_WHEN_FENCED_NS CB_NS_PER_S /* the outage is known to be long */
#define SWEEP_NS (250 * CB_NS_PER_MS)

static uint64_t drop_puts(struct engine *e)
{
    uint64_t wait_ns = e->link.fenced ? WAIT_WHEN_FENCED_NS : WAIT_NS;
    uint64_t end = engine_queue_next(&e->queue);
    uint64_t dropped = 0;
    for (uint64_t n = cb_max(e->queue.first, e->last_sent + 1); n < end; n++) {
        struct engine_request *r = engine_queue_get(&e->queue, n);
        if (r->wire.command.op != CB_OP_PUT || e->now_ns - r->taken_ns < wait_ns) {
            continue;
        }
        struct engine_client *c = cb_map_get(&e->by_conn, r->wire.command.conn);
        if (c == NULL || c->eof) {
            engine_queue_cancel_put(&e->queue, r);
            dropped++;
        }
        if (c != NULL && c->eof) {
            engine_client_abort(c, true);
        }
    }
    return dropped;
}

void engine_drop_abandoned(struct engine *e, bool at_once)
{
    if (!at_once && e->now_ns < e->sweep_ns) {
        return;
    }
    e->sweep_ns = e->now_ns + SWEEP_NS;
    uint64_t dropped = drop_puts(e);
    if (dropped > 0) {
        e->ops.note(e->ops.ctx, ENGINE_NOTE_PUTS_DROPPED, e->link.node, dropped, "");
        engine_unblock(e);
    }
}
