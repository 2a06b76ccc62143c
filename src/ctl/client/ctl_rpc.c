#include "ctl/client/ctl_rpc.h"

#include <stdio.h>

#include "common/base/cb_math.h"

static uv_loop_t loop;
static uv_timer_t timer;
static struct rpc *runtime;
static uint64_t given_timeout_ns;

static void start_runtime(void)
{
    if (runtime == NULL) {
        CB_ASSERT(uv_loop_init(&loop) == 0 && uv_timer_init(&loop, &timer) == 0);
        runtime = rpc_create(&loop);
    }
    uv_update_time(&loop); /* the loop does not run between calls */
}

static void set_done(void *is_done)
{
    *(bool *)is_done = true;
    uv_stop(&loop); /* otherwise the loop could block after a timer's callback */
}

static void run_until(const bool *is_done)
{
    while (!*is_done) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
}

void ctl_rpc_set_given_timeout(uint64_t ns)
{
    given_timeout_ns = ns;
}

uint64_t ctl_rpc_given_timeout(void)
{
    return given_timeout_ns;
}

void ctl_rpc_open(struct ctl_rpc *c,
                  const char *address,
                  enum ctl_rpc_limit limit,
                  uint64_t timeout_ns)
{
    start_runtime();
    uint64_t patience_ns = limit == CTL_RPC_PROBE ? 0 : given_timeout_ns;
    *c = (struct ctl_rpc){.limit = limit, .timeout_ns = cb_max(timeout_ns, patience_ns)};
    /* A change must be resent soon if its leader freezes, however long the user would wait. */
    uint64_t keepalive_ns = limit == CTL_RPC_DEADLINE  ? cb_min(timeout_ns, patience_ns)
                            : limit == CTL_RPC_PATIENT ? cb_max(c->timeout_ns, CB_NS_PER_S)
                                                       : patience_ns;
    const struct rpc_client_config config = {.target = address,
                                             .keepalive_ms =
                                                 (uint32_t)(keepalive_ns / CB_NS_PER_MS),
                                             .patience_ms = (uint32_t)(patience_ns / CB_NS_PER_MS)};
    c->client = rpc_client_create(runtime, &config);
}

void ctl_rpc_close(struct ctl_rpc *c)
{
    bool is_closed = false;
    rpc_client_close(c->client, set_done, &is_closed);
    run_until(&is_closed);
    cb_buf_fini(&c->reply);
}

static void on_reply(void *ctx, const struct rpc_status *status, struct cb_span reply)
{
    struct ctl_rpc *c = ctx;
    c->code = status->code;
    c->ended_ns = uv_hrtime();
    cb_buf_append(&c->reply, reply.ptr, reply.len);
    /* The message can come from a peer, and is shown in a terminal and in JSON. */
    (void)snprintf(c->message, sizeof(c->message), "%s", status->message);
    for (char *at = c->message; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~') {
            *at = '?';
        }
    }
    set_done(&c->is_done);
}

/* Returns a copy of the request, for the library to take. */
static struct cb_buf begin(struct ctl_rpc *c, struct cb_span request)
{
    struct cb_buf copy = CB_BUF_NULL;
    cb_buf_append(&copy, request.ptr, request.len);
    cb_buf_clear(&c->reply);
    uv_update_time(&loop);
    c->is_done = false;
    c->started_ns = uv_hrtime();
    return copy;
}

void ctl_rpc_start(struct ctl_rpc *c, const char *path, struct cb_span request)
{
    struct cb_buf copy = begin(c, request);
    (void)(c->limit == CTL_RPC_SILENCE || c->limit == CTL_RPC_PROBE
               ? rpc_client_fetch
               : rpc_client_call)(c->client, path, &copy, c->timeout_ns, on_reply, c);
    cb_buf_fini(&copy);
}

bool ctl_rpc_wait(struct ctl_rpc *c)
{
    run_until(&c->is_done);
    return c->code == RPC_OK;
}

bool ctl_rpc_call(struct ctl_rpc *c, const char *path, struct cb_span request)
{
    ctl_rpc_start(c, path, request);
    return ctl_rpc_wait(c);
}

static void on_message(void *ctx, struct rpc_stream *stream, struct cb_span message)
{
    struct ctl_rpc *c = ctx;
    if (c->take != NULL && !c->take(c->data, message)) {
        c->take = NULL;
        rpc_stream_cancel(stream);
    }
}

static void on_stream_closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status)
{
    (void)stream;
    on_reply(ctx, status, CB_SPAN_NULL);
}

bool ctl_rpc_follow(struct ctl_rpc *c,
                    const char *path,
                    struct cb_span request,
                    ctl_rpc_message_fn take,
                    void *data)
{
    static const struct rpc_stream_callbacks callbacks = {.on_message = on_message,
                                                          .on_closed = on_stream_closed};
    struct cb_buf copy = begin(c, request);
    c->take = take;
    c->data = data;
    rpc_stream_send(rpc_client_stream(c->client, path, &callbacks, c), &copy);
    cb_buf_fini(&copy);
    run_until(&c->is_done);
    return c->take == NULL;
}

static void on_held_message(void *ctx, struct rpc_stream *stream, struct cb_span message)
{
    (void)ctx;
    (void)stream;
    (void)message;
}

static void on_held_closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status)
{
    (void)stream;
    (void)status;
    ((struct ctl_rpc *)ctx)->held = NULL;
}

void ctl_rpc_hold(struct ctl_rpc *c, const char *path, struct cb_span message)
{
    static const struct rpc_stream_callbacks callbacks = {.on_message = on_held_message,
                                                          .on_closed = on_held_closed};
    if (c->held == NULL) {
        c->held = rpc_client_stream(c->client, path, &callbacks, c);
    }
    if (rpc_stream_can_send(c->held)) {
        struct cb_buf copy = CB_BUF_NULL;
        cb_buf_append(&copy, message.ptr, message.len);
        rpc_stream_send(c->held, &copy);
        cb_buf_fini(&copy);
    }
}

struct work {
    uv_work_t request;
    void (*run)(void *data);
    void *data;
    bool is_done;
};

static void on_work(uv_work_t *request)
{
    const struct work *w = request->data;
    w->run(w->data);
}

static void on_work_done(uv_work_t *request, int status)
{
    (void)status; /* nothing cancels it */
    set_done(&((struct work *)request->data)->is_done);
}

void ctl_rpc_work(void (*work)(void *data), void *data)
{
    struct work w = {.request.data = &w, .run = work, .data = data};
    start_runtime();
    CB_ASSERT(uv_queue_work(&loop, &w.request, on_work, on_work_done) == 0);
    run_until(&w.is_done);
}

static void on_timer(uv_timer_t *handle)
{
    set_done(handle->data);
}

void ctl_rpc_sleep(uint64_t ms)
{
    bool is_over = false;
    start_runtime();
    timer.data = &is_over;
    CB_ASSERT(uv_timer_start(&timer, on_timer, ms, 0) == 0);
    run_until(&is_over);
    timer.data = NULL;
}

void ctl_rpc_poll(uint64_t until_ns)
{
    bool is_over = false;
    uv_update_time(&loop);
    timer.data = &is_over;
    uint64_t ms = cb_excess(until_ns, uv_hrtime()) / CB_NS_PER_MS + 1;
    CB_ASSERT(uv_timer_start(&timer, on_timer, ms, 0) == 0);
    (void)uv_run(&loop, UV_RUN_ONCE);
    (void)uv_timer_stop(&timer); /* cannot fail */
    timer.data = NULL;
}

void ctl_rpc_shutdown(void)
{
    bool is_closed = false;
    if (runtime == NULL) {
        return;
    }
    rpc_close(runtime, set_done, &is_closed);
    run_until(&is_closed);
    uv_close((uv_handle_t *)&timer, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    CB_ASSERT(uv_loop_close(&loop) == 0);
    runtime = NULL;
}
