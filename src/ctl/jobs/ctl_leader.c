#include "ctl/jobs/ctl_leader.h"

#include <stdio.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_client.h"
#include "common/sys/cb_addr.h"
#include "common/wire/wire_jobs.h"
#include "ctl/jobs/ctl_text.h"

#define ADDRESSES_MAX (2 * CB_CLUSTER_NODES_MAX) /* those given, and those that members name */
#define SILENCE_NS (3 * CB_NS_PER_S)
#define ROUND_PAUSE_MS 100

struct ctl_leader {
    uv_loop_t loop;
    struct rpc *rpc;
    struct rpc_client *client; /* of addresses[at] */
    char addresses[ADDRESSES_MAX][CB_ADDRESS_MAX];
    unsigned n_given, n, at;
    uint64_t patience_ns;
    struct cb_buf *error;
    struct wire_status status;

    /* The search for a leader. */
    uint64_t until_ns;
    unsigned n_tried;
    struct cb_buf trouble; /* the last failure, other than that a node does not lead */

    /* The call or stream that runs, or ran last. */
    bool is_over;
    enum rpc_code code;
    struct cb_buf reply; /* or the message of a status other than RPC_OK */
    bool (*take)(void *data, struct cb_span message); /* NULL once it has had enough */
    void *data;
};

/* ---- one node ---- */

static void ignore(void *ctx)
{
    (void)ctx;
}

static void connect_to(struct ctl_leader *l, unsigned at)
{
    if (l->client != NULL) {
        rpc_client_close(l->client, ignore, NULL);
    }
    l->at = at;
    l->client = rpc_client_create(l->rpc, &(struct rpc_client_config){.target = l->addresses[at]});
}

static void on_over(void *ctx, const struct rpc_status *status, struct cb_span reply)
{
    struct ctl_leader *l = ctx;
    struct cb_span kept = status->code == RPC_OK ? reply : cb_span_str(status->message);
    l->is_over = true;
    l->code = status->code;
    cb_buf_clear(&l->reply);
    cb_buf_append(&l->reply, kept.ptr, kept.len);
}

static void run_until_over(struct ctl_leader *l)
{
    for (l->is_over = false; !l->is_over;) {
        (void)uv_run(&l->loop, UV_RUN_ONCE); /* on_over says when it is enough */
    }
}

static bool call_once(struct ctl_leader *l, const char *path, struct cb_span request)
{
    struct cb_buf copy = CB_BUF_NULL;
    cb_buf_append(&copy, request.ptr, request.len);
    uv_update_time(&l->loop); /* the loop stands still between calls */
    (void)rpc_client_fetch(l->client, path, &copy, SILENCE_NS, on_over, l); /* never cancelled */
    run_until_over(l);
    cb_buf_fini(&copy);
    return l->code == RPC_OK;
}

static void learn_address(struct ctl_leader *l, struct cb_span address)
{
    for (unsigned i = 0; i < l->n; i++) {
        if (cb_span_eq(cb_span_str(l->addresses[i]), address)) {
            return;
        }
    }
    struct cb_addr a;
    if (l->n < ADDRESSES_MAX) {
        (void)snprintf(l->addresses[l->n], CB_ADDRESS_MAX, "%.*s", CTL_TEXT(address));
        l->n += cb_addr_parse(&a, l->addresses[l->n]) == CB_ADDR_OK && a.port != 0;
    }
}

const struct wire_status *ctl_leader_status(struct ctl_leader *l)
{
    if (!call_once(l, "/coolbeans.v1.Cluster/Status", CB_SPAN_NULL) ||
        wire_status_decode(&l->status, cb_buf_span(&l->reply)) != WIRE_OK) {
        return NULL;
    }
    l->n = l->status.n_members > 0 ? l->n_given : l->n;
    for (uint32_t i = 0; i < l->status.n_members; i++) {
        learn_address(l, l->status.members[i].grpc);
    }
    return &l->status;
}

/* ---- looking for the leader ---- */

static void describe_failure(const struct ctl_leader *l, struct cb_buf *out)
{
    cb_buf_printf(out, "the node at %s: ", l->addresses[l->at]);
    if (l->code == RPC_UNIMPLEMENTED) {
        cb_buf_append_str(out, "its version cannot list jobs, upgrade it");
    } else {
        ctl_text_preview(out, cb_buf_span(&l->reply), 0, 300);
    }
}

static bool is_final(enum rpc_code code)
{
    return code == RPC_INVALID_ARGUMENT || code == RPC_FAILED_PRECONDITION ||
           code == RPC_OUT_OF_RANGE || code == RPC_RESOURCE_EXHAUSTED ||
           code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED;
}

/* After a failure: turns to the next node. False when that is of no use any more. */
static bool try_another(struct ctl_leader *l)
{
    if (is_final(l->code)) {
        describe_failure(l, l->error);
        return false;
    }
    if (l->n_tried++ == 0) {
        l->until_ns = uv_hrtime() + l->patience_ns;
        cb_buf_clear(&l->trouble);
    }
    if (cb_span_eq(cb_buf_span(&l->reply), cb_span_str(WIRE_JOBS_NOT_LEADER))) {
        (void)ctl_leader_status(l); /* for the addresses of the others */
    } else {
        cb_buf_clear(&l->trouble);
        cb_buf_append_str(&l->trouble, " (");
        describe_failure(l, &l->trouble);
        cb_buf_append_str(&l->trouble, ")");
    }
    connect_to(l, (l->at + 1) % l->n);
    if (l->n_tried >= l->n && uv_hrtime() >= l->until_ns) {
        cb_buf_printf(l->error, "no leader answers%.*s; 'coolbeans status' shows the members",
                      CTL_TEXT(cb_buf_span(&l->trouble)));
        if (rpc_tls() == NULL && l->status.n_members == 0) {
            cb_buf_append_str(l->error, ". If they use TLS, install an operator's bundle");
        }
        return false;
    }
    if (l->n_tried % l->n == 0) {
        uv_sleep(ROUND_PAUSE_MS);
    }
    return true;
}

bool ctl_leader_call(struct ctl_leader *l,
                     const char *path,
                     struct cb_span request,
                     struct cb_span *reply)
{
    l->n_tried = 0;
    while (!call_once(l, path, request)) {
        if (!try_another(l)) {
            return false;
        }
    }
    *reply = cb_buf_span(&l->reply);
    return true;
}

static void on_message(void *ctx, struct rpc_stream *stream, struct cb_span message)
{
    struct ctl_leader *l = ctx;
    l->n_tried = 0;
    if (!l->take(l->data, message)) {
        l->take = NULL;
        rpc_stream_cancel(stream);
    }
}

static void on_closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status)
{
    (void)stream;
    on_over(ctx, status, CB_SPAN_NULL);
}

bool ctl_leader_follow(struct ctl_leader *l,
                       const char *path,
                       const struct cb_buf *request,
                       bool (*take)(void *data, struct cb_span message),
                       void *data)
{
    static const struct rpc_stream_callbacks callbacks = {.on_message = on_message,
                                                          .on_closed = on_closed};
    l->n_tried = 0;
    l->take = take;
    l->data = data;
    do {
        struct cb_buf copy = CB_BUF_NULL;
        cb_buf_append(&copy, cb_buf_span(request).ptr, cb_buf_len(request));
        rpc_stream_send(rpc_client_stream(l->client, path, &callbacks, l), &copy);
        run_until_over(l);
        cb_buf_fini(&copy);
    } while (l->take != NULL && try_another(l));
    return l->take == NULL;
}

/* ---- life ---- */

struct ctl_leader *ctl_leader_open(const struct ctl_targets *targets, struct cb_buf *error)
{
    struct ctl_leader *l = cb_calloc(1, sizeof(*l));
    for (unsigned i = 0; i < targets->n; i++) {
        learn_address(l, cb_span_str(targets->v[i]));
    }
    CB_ASSERT(l->n > 0 && uv_loop_init(&l->loop) == 0);
    l->n_given = l->n;
    l->patience_ns = targets->patience_ns;
    l->error = error;
    l->rpc = rpc_create(&l->loop);
    connect_to(l, 0);
    return l;
}

void ctl_leader_close(struct ctl_leader *l)
{
    if (l == NULL) {
        return;
    }
    rpc_client_close(l->client, ignore, NULL);
    rpc_close(l->rpc, ignore, NULL);
    (void)uv_run(&l->loop, UV_RUN_DEFAULT); /* until everything is closed */
    CB_ASSERT(uv_loop_close(&l->loop) == 0);
    wire_status_fini(&l->status);
    cb_buf_fini(&l->reply);
    cb_buf_fini(&l->trouble);
    cb_free(l);
}
