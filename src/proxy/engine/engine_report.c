#include "proxy/engine/engine_report.h"

#include "proxy/engine/engine_internal.h"

struct engine_report engine_report(const struct engine *e)
{
    return (struct engine_report){
        .is_attached = e->link.state == ENGINE_LINK_ATTACHED,
        .is_draining = e->draining,
        .deletes_early = e->deletes_early,
        .clients = e->n_clients,
        .requests = e->queue.len,
        .request_bytes = e->queue.bytes,
        .errors_dropped = e->errors_dropped,
        .commands = e->commands,
        .namespaces = e->namespaces,
    };
}

bool engine_is_stale_address(const struct engine *e, const char *address)
{
    uint32_t i = engine_node_find(e, address);
    if (i == e->n_nodes || e->nodes[i].is_member) {
        return false;
    }
    return !e->nodes[i].is_answering || engine_cluster_is_other(e, e->nodes[i].cluster);
}

void engine_set_profile(struct engine *e, struct cb_span profile)
{
    CB_ASSERT(profile.len <= CB_PROXY_PROFILE_MAX);
    if (!cb_span_eq(profile, cb_buf_span(&e->profile))) {
        cb_buf_clear(&e->profile);
        cb_buf_append(&e->profile, profile.ptr, profile.len);
        e->is_profile_sent = false;
    }
}
