#include "common/rpc/rpc_health.h"

#include <string.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "common/wire/wire_standard.h"

struct service {
    char name[CB_RPC_SERVICE_NAME_MAX + 1];
    enum rpc_health_status status;
};

struct rpc_health {
    struct service services[CB_RPC_HEALTH_SERVICES_MAX];
    size_t count;
    struct cb_list watchers;
};

struct watcher {
    struct rpc_health *health;
    struct cb_list link;
    struct rpc_stream *stream;
    bool asked; /* `name` is set */
    char name[CB_RPC_SERVICE_NAME_MAX + 1];
    int told; /* the last status sent; 0: none */
};

/* --- Check --- */

static struct service *find(struct rpc_health *h, const char *name)
{
    for (size_t i = 0; i < h->count; i++) {
        if (strcmp(h->services[i].name, name) == 0) {
            return &h->services[i];
        }
    }
    return NULL;
}

static void on_check(void *ctx, struct rpc_call *call, struct cb_span request)
{
    char name[CB_RPC_SERVICE_NAME_MAX + 1];
    if (!wire_health_request_decode(request, name)) {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "not a HealthCheckRequest");
        return;
    }
    const struct service *service = find(ctx, name);
    if (service == NULL) {
        rpc_call_fail(call, RPC_NOT_FOUND, "unknown service");
        return;
    }
    struct cb_buf reply = wire_health_response_encode(service->status);
    rpc_call_reply(call, &reply);
}

/* --- Watch --- */

/* Sends the status if the watcher does not have it; what changes meanwhile is sent after that. */
static void tell(struct watcher *w)
{
    const struct service *service = find(w->health, w->name);
    enum rpc_health_status status = service != NULL ? service->status : RPC_HEALTH_SERVICE_UNKNOWN;
    if (!w->asked || w->told == (int)status || !rpc_stream_can_send(w->stream)) {
        return;
    }
    w->told = (int)status;
    struct cb_buf message = wire_health_response_encode(status);
    rpc_stream_send(w->stream, &message);
}

static void watch_message(void *ctx, struct rpc_stream *s, struct cb_span message)
{
    struct watcher *w = ctx;
    if (w->asked || !wire_health_request_decode(message, w->name)) {
        rpc_stream_finish(s, RPC_INVALID_ARGUMENT, "expected exactly one HealthCheckRequest", NULL);
        return;
    }
    w->asked = true;
    tell(w);
}

static void watch_writable(void *ctx, struct rpc_stream *s)
{
    (void)s;
    tell(ctx);
}

/* The client has asked and now listens. */
static void watch_end(void *ctx, struct rpc_stream *s)
{
    const struct watcher *w = ctx;
    if (!w->asked) {
        rpc_stream_finish(s, RPC_INVALID_ARGUMENT, "the request message is missing", NULL);
    }
}

static void watch_closed(void *ctx, struct rpc_stream *s, const struct rpc_status *status)
{
    (void)s;
    (void)status;
    struct watcher *w = ctx;
    cb_list_remove(&w->link);
    cb_free(w);
}

static const struct rpc_stream_callbacks watch_callbacks = {
    .on_message = watch_message,
    .on_writable = watch_writable,
    .on_end = watch_end,
    .on_closed = watch_closed,
};

static void on_watch(void *ctx, struct rpc_stream *s)
{
    struct rpc_health *h = ctx;
    struct watcher *w = cb_calloc(1, sizeof *w);
    w->health = h;
    w->stream = s;
    cb_list_push_back(&h->watchers, &w->link);
    rpc_stream_accept(s, &watch_callbacks, w);
}

/* --- */

struct rpc_health *rpc_health_create(struct rpc_server *server)
{
    struct rpc_health *h = cb_calloc(1, sizeof *h);
    cb_list_init(&h->watchers);
    const struct rpc_method methods[] = {
        {
            .path = "/grpc.health.v1.Health/Check",
            .ctx = h,
            .on_call = on_check,
        },
        {
            .path = "/grpc.health.v1.Health/Watch",
            .ctx = h,
            .on_stream = on_watch,
        },
    };
    rpc_server_add(server, methods, sizeof methods / sizeof methods[0]);
    return h;
}

void rpc_health_destroy(struct rpc_health *h)
{
    CB_ASSERT(cb_list_is_empty(&h->watchers));
    cb_free(h);
}

void rpc_health_set(struct rpc_health *h, const char *service, enum rpc_health_status status)
{
    struct service *s = find(h, service);
    if (s == NULL) {
        CB_ASSERT(h->count < CB_RPC_HEALTH_SERVICES_MAX);
        CB_ASSERT(strlen(service) <= CB_RPC_SERVICE_NAME_MAX);
        s = &h->services[h->count++];
        memcpy(s->name, service, strlen(service) + 1);
    }
    s->status = status;
    CB_LIST_FOREACH(link, &h->watchers)
    {
        tell(CB_CONTAINER(link, struct watcher, link));
    }
}
