/* Cluster.BackupHold: ties a backup's snapshot to the life of a stream. The parts are fetched with
 * unary calls, so without this the node could not tell a killed tool from a slow one. */
#include "common/base/cb_mem.h"
#include "node/service/service_internal.h"

struct hold {
    struct service *service;
    uint64_t asker; /* 0 until the first message */
    uint64_t copy;
};

static void on_message(void *ctx, struct rpc_stream *rpc, struct cb_span bytes)
{
    struct hold *h = ctx;
    struct wire_state_request q;
    enum wire_error error = wire_state_request_decode(&q, bytes);
    if (error != WIRE_OK) {
        h->service->counters.malformed++;
        rpc_stream_finish(rpc, RPC_INVALID_ARGUMENT, wire_error_text(error), NULL);
        return;
    }
    h->asker = WIRE_BACKUP_ID_FIRST | q.id;
    h->copy = q.copy;
}

static void on_closed(void *ctx, struct rpc_stream *rpc, const struct rpc_status *status)
{
    (void)rpc;
    (void)status;
    struct hold *h = ctx;
    const struct service_source *source = &h->service->source;
    if (h->asker != 0) {
        source->cancel_state(source->data, h->asker, h->copy);
    }
    cb_free(h);
}

void service_hold_on_stream(void *ctx, struct rpc_stream *rpc)
{
    static const struct rpc_stream_callbacks callbacks = {.on_message = on_message,
                                                          .on_closed = on_closed};
    struct hold *h = cb_calloc(1, sizeof(*h));
    h->service = ctx;
    rpc_stream_accept(rpc, &callbacks, h);
}
