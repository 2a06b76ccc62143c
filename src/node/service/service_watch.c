/* Queue.Watch and Queue.ReportReach: what proxies exchange with every member. */
#include <stdio.h>

#include "common/base/cb_mem.h"
#include "node/service/service_internal.h"

struct watcher {
    struct cb_list link; /* in service.watchers */
    struct service *service;
    struct rpc_stream *rpc;
    bool is_behind;        /* something was to be said while a message was on its way */
    struct wire_watch who; /* has no name until the source was notified */
};

static void tell(struct watcher *w)
{
    const struct wire_leadership *m = &w->service->leadership;
    w->is_behind = !rpc_stream_can_send(w->rpc);
    if (w->is_behind || m->leader[0] == '\0') {
        return;
    }
    struct cb_buf bytes;
    cb_buf_init(&bytes);
    wire_leadership_encode(m, &bytes);
    rpc_stream_send(w->rpc, &bytes);
    cb_buf_fini(&bytes);
}

static void tell_all(struct service *s)
{
    CB_LIST_FOREACH(it, &s->watchers)
    {
        tell(CB_CONTAINER(it, struct watcher, link));
    }
}

void service_set_members(struct service *s,
                         uint64_t index,
                         const char *const *addresses,
                         uint32_t count)
{
    struct wire_leadership *m = &s->leadership;
    CB_ASSERT(index > 0 && count <= CB_CLUSTER_NODES_MAX);
    m->members_index = index;
    m->n_members = count;
    for (uint32_t i = 0; i < count; i++) {
        snprintf(m->members[i], sizeof m->members[i], "%s", addresses[i]);
    }
    tell_all(s);
}

void service_set_leader(struct service *s, uint64_t term, uint64_t id, const char *leader)
{
    rpc_server_set_leader(s->server, leader);
    s->leadership.term = term;
    s->leadership.leader_id = id;
    snprintf(s->leadership.leader, sizeof s->leadership.leader, "%s", leader);
    tell_all(s);
}

static void on_message(void *ctx, struct rpc_stream *rpc, struct cb_span bytes)
{
    (void)rpc;
    struct watcher *w = ctx;
    const struct service_source *source = &w->service->source;
    if (source->watch != NULL && w->who.name[0] == '\0' &&
        wire_watch_decode(&w->who, bytes) == WIRE_OK && w->who.name[0] != '\0') {
        source->watch(source->data, &w->who, true);
    }
}

static void on_writable(void *ctx, struct rpc_stream *rpc)
{
    (void)rpc;
    struct watcher *w = ctx;
    if (w->is_behind) {
        tell(w);
    }
}

/* It has said all that it has to say, and listens. */
static void on_end(void *ctx, struct rpc_stream *rpc)
{
    (void)ctx;
    (void)rpc;
}

static void on_closed(void *ctx, struct rpc_stream *rpc, const struct rpc_status *status)
{
    (void)rpc;
    (void)status;
    struct watcher *w = ctx;
    if (w->who.name[0] != '\0') {
        w->service->source.watch(w->service->source.data, &w->who, false);
    }
    cb_list_remove(&w->link);
    cb_free(w);
}

static const struct rpc_stream_callbacks callbacks = {
    .on_message = on_message,
    .on_writable = on_writable,
    .on_end = on_end,
    .on_closed = on_closed,
};

void service_watch_on_stream(void *ctx, struct rpc_stream *rpc)
{
    struct service *s = ctx;
    struct watcher *w = cb_calloc(1, sizeof(*w));
    w->service = s;
    w->rpc = rpc;
    cb_list_push_back(&s->watchers, &w->link);
    rpc_stream_accept(rpc, &callbacks, w);
    tell(w);
}

void service_watch_on_reach(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct service *s = ctx;
    struct wire_reach m;
    enum wire_error error = wire_reach_decode(&m, request);
    if (error != WIRE_OK) {
        service_refuse_malformed(s, call, error);
    } else if (service_takes_call(s, call, m.proxy.cluster)) {
        struct cb_buf reply = CB_BUF_NULL;
        s->source.reach(s->source.data, &m, rpc_call_is_local(call));
        cb_buf_append(&reply, request.ptr, request.len);
        rpc_call_reply(call, &reply);
        cb_buf_fini(&reply);
    }
}
