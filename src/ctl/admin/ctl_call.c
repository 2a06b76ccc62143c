#include "ctl/admin/ctl_call.h"

#include <uv.h>

#include "common/rpc/rpc_client.h"

struct call {
    struct rpc_client *client;
    struct cb_buf *reply;
    enum rpc_code code;
    bool is_closed;
};

static void on_closed(void *ctx)
{
    ((struct call *)ctx)->is_closed = true;
}

static void on_answer(void *ctx, const struct rpc_status *status, struct cb_span bytes)
{
    struct call *c = ctx;
    c->code = status->code;
    cb_buf_append(c->reply, bytes.ptr, bytes.len);
    rpc_client_close(c->client, on_closed, c);
}

static void on_runtime_closed(void *ctx)
{
    (void)ctx; /* the loop ends by itself */
}

enum rpc_code ctl_call(const char *address,
                       const char *path,
                       struct cb_buf *request,
                       uint64_t timeout_ns,
                       struct cb_buf *reply)
{
    uv_loop_t loop;
    CB_ASSERT(uv_loop_init(&loop) == 0);
    struct rpc *rpc = rpc_create(&loop);
    const struct rpc_client_config config = {.target = address};
    struct call c = {.client = rpc_client_create(rpc, &config), .reply = reply};
    (void)rpc_client_call(c.client, path, request, timeout_ns, on_answer, &c); /* not cancelled */
    while (!c.is_closed) {
        (void)uv_run(&loop, UV_RUN_ONCE); /* the call says when it is enough */
    }
    rpc_close(rpc, on_runtime_closed, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT); /* until everything is closed */
    CB_ASSERT(uv_loop_close(&loop) == 0);
    return c.code;
}
