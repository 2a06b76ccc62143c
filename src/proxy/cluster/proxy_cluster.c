#include "proxy/cluster/proxy_cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/sys/cb_addr.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_random.h"
#include "proxy/server/server.h"

static uint64_t now(const struct proxy_cluster *p)
{
    return cb_clock_boottime_ns(p->clock);
}

static void keep_nodes(struct proxy_cluster *p)
{
    proxy_identity_keep_nodes(p->identity, engine_cluster(p->engine), engine_members(p->engine));
}

static void stream_open(void *ctx, uint32_t node)
{
    upstream_open(((struct proxy_cluster *)ctx)->upstream, node);
}

static void stream_close(void *ctx, uint32_t node)
{
    upstream_close(((struct proxy_cluster *)ctx)->upstream, node);
}

static void stream_send(void *ctx, uint32_t node, const struct wire_to_node *m)
{
    upstream_send(((struct proxy_cluster *)ctx)->upstream, node, m);
}

static void stream_message(void *ctx, uint32_t node, const struct wire_to_proxy *m)
{
    struct proxy_cluster *p = ctx;
    engine_stream_message(p->engine, node, m, now(p));
}

static void stream_progress(void *ctx, uint32_t node)
{
    struct proxy_cluster *p = ctx;
    engine_stream_progress(p->engine, node, now(p));
}

static void stream_garbage(void *ctx, uint32_t node, const char *why)
{
    struct proxy_cluster *p = ctx;
    cb_log(CB_LOG_ERROR, "upstream.garbage", "node=%s reason=\"%s\"",
           engine_node_address(p->engine, node), why);
    engine_stream_garbage(p->engine, node, now(p));
}

static void stream_writable(void *ctx, uint32_t node)
{
    struct proxy_cluster *p = ctx;
    engine_stream_writable(p->engine, node, now(p));
}

static void stream_closed(void *ctx, uint32_t node, const char *text, const char *leader)
{
    struct proxy_cluster *p = ctx;
    engine_stream_closed(p->engine, node, text, leader, now(p));
}

static struct wire_watch identify(const struct proxy_cluster *p)
{
    struct wire_watch who = {.cluster = p->engine != NULL ? engine_cluster(p->engine)
                                                          : p->identity->state.cluster};
    (void)snprintf(who.name, sizeof who.name, "%s", p->identity->name);
    (void)snprintf(who.address, sizeof who.address, "%s", p->identity->address);
    (void)snprintf(who.installation, sizeof who.installation, "%s",
                   cb_installation_name(cb_installation_own()));
    (void)!gethostname(who.host, sizeof who.host - 1); /* else it stays empty */
    return who;
}

static void watch_open(void *ctx, uint32_t node)
{
    const struct proxy_cluster *p = ctx;
    const struct wire_watch who = identify(p);
    upstream_watch(p->upstream, node, &who);
}

static void reach_send(void *ctx, uint32_t node, const struct wire_reach *m)
{
    const struct proxy_cluster *p = ctx;
    struct wire_reach report = *m;
    report.proxy = identify(p);
    upstream_report_reach(p->upstream, node, &report);
}

static void reach_done(void *ctx, uint32_t node, bool has_reply)
{
    engine_reach_done(((struct proxy_cluster *)ctx)->engine, node, has_reply);
}

static void watch_told(void *ctx, uint32_t node, const struct wire_leadership *m)
{
    struct proxy_cluster *p = ctx;
    engine_watch_told(p->engine, node, m, now(p));
    if (p->has_attached) {
        keep_nodes(p);
    }
}

static bool node_found(void *ctx, uint32_t node, const char *address)
{
    struct proxy_cluster *p = ctx;
    struct cb_addr a;
    if (cb_addr_parse(&a, address) != CB_ADDR_OK || a.kind == CB_ADDR_UNIX || a.port == 0) {
        cb_log(CB_LOG_WARN, "upstream.node", "node=%s err=\"invalid address\"", address);
        return false;
    }
    cb_log(CB_LOG_INFO, "upstream.node", "node=%s", address);
    upstream_set_node(p->upstream, node, address);
    return true;
}

static void other_cluster(void *ctx, uint32_t node, uint64_t cluster, uint64_t own)
{
    const struct proxy_cluster *p = ctx;
    cb_log(CB_LOG_WARN, "upstream.other_cluster",
           "node=%s cluster=%016" PRIx64 " own=%016" PRIx64 " effect=\"the node is ignored unless "
           "upstream.cluster_changed follows\"%s%s%s",
           engine_node_address(p->engine, node), cluster, own,
           p->identity->state_dir != NULL ? " remembered=\"" : "",
           p->identity->state_dir != NULL ? p->identity->state_dir : "",
           p->identity->state_dir != NULL ? "\"" : "");
}

static void watch_closed(void *ctx, uint32_t node)
{
    struct proxy_cluster *p = ctx;
    engine_watch_closed(p->engine, node, now(p));
}

/* Another process cannot have the same name and listeners on this host while this one serves. */
[[noreturn]] static void superseded(void *ctx, struct cb_span address)
{
    struct proxy_cluster *p = ctx;
    if (p->may_rename && proxy_identity_rename(p->identity)) {
        cb_die("coolbeans-proxy: a newer proxy with the name %s serves at %.*s, from a copy of %s: "
               "start this proxy again, and it will use a new name",
               p->identity->name, (int)address.len, (const char *)address.ptr,
               p->identity->state_dir);
    }
    cb_die(
        "coolbeans-proxy: a newer proxy with the name %s serves at %.*s; give each its own --name",
        p->identity->name, (int)address.len, (const char *)address.ptr);
}

static void fill_facts(void *ctx, struct bs_stats *out)
{
    proxy_facts_fill(((struct proxy_cluster *)ctx)->facts, out);
}

static void notice_new_cluster(struct proxy_cluster *p)
{
    uint64_t cluster = engine_cluster(p->engine);
    if (p->served_cluster != 0 && cluster != p->served_cluster) {
        p->previous_cluster = p->served_cluster;
        cb_log(CB_LOG_ERROR, "upstream.cluster_changed",
               "cluster=%016" PRIx64 " previous=%016" PRIx64
               " effect=\"clients now use this cluster\" hint=\"unless it was restored or "
               "recovered, check that the nodes' data disks are mounted\"",
               cluster, p->previous_cluster);
        p->changed(p->ctx);
    }
    p->served_cluster = cluster;
}

static void
on_note(void *ctx, enum engine_note note, uint32_t node, uint64_t number, const char *text)
{
    struct proxy_cluster *p = ctx;
    proxy_log_note(&p->log, note, engine_node_address(p->engine, node), number, text);
    if (note == ENGINE_NOTE_ATTACHED) {
        p->has_attached = true;
        notice_new_cluster(p);
        keep_nodes(p);
    }
}

static void create_engine(struct proxy_cluster *p, uint32_t job_size_max)
{
    const struct proxy_state *state = &p->identity->state;
    struct wire_leadership members = {.members_index = state->members_index,
                                      .n_members = state->n_members};
    memcpy(members.members, state->members, sizeof members.members);
    const struct engine_config config = {
        .name = p->identity->name,
        .address = p->identity->address,
        .host = p->identity->host,
        .started_ns = cb_clock_wall_ns(p->clock),
        .random = cb_random() / 2, /* it may have to grow */
        .nodes = p->identity->nodes,
        .n_nodes = p->identity->n_nodes,
        .cluster = state->cluster,
        .is_cluster_fixed = p->identity->fixed_cluster != 0,
        .members = state->n_members > 0 ? &members : NULL,
        .job_size_max = job_size_max,
        .seed = cb_random(),
    };
    const struct engine_ops ops = {
        .ctx = p,
        .client_output = server_client_output,
        .client_reading = server_client_reading,
        .client_close = server_client_close,
        .client_delivery = server_client_delivery,
        .client_has_ended = server_client_has_ended,
        .stream_open = stream_open,
        .stream_close = stream_close,
        .stream_send = stream_send,
        .watch_open = watch_open,
        .reach_send = reach_send,
        .node_found = node_found,
        .other_cluster = other_cluster,
        .superseded = superseded,
        .facts = fill_facts,
        .note = on_note,
    };
    p->engine = engine_create(&config, &ops, now(p));
}

static void create_upstream(struct proxy_cluster *p, struct rpc *rpc)
{
    const struct upstream_callbacks callbacks = {
        .ctx = p,
        .message = stream_message,
        .progress = stream_progress,
        .garbage = stream_garbage,
        .writable = stream_writable,
        .closed = stream_closed,
        .told = watch_told,
        .unwatched = watch_closed,
        .reach_done = reach_done,
    };
    p->upstream = upstream_create(rpc, ENGINE_NODES_MAX, &callbacks);
    for (uint32_t i = 0; i < p->identity->n_nodes; i++) {
        upstream_set_node(p->upstream, i, p->identity->nodes[i]);
    }
}

void proxy_cluster_open(struct proxy_cluster *p, struct rpc *rpc, uint32_t job_size_max)
{
    p->log = (struct proxy_log){.clock = p->clock};
    p->served_cluster = p->identity->state.cluster;
    create_upstream(p, rpc);
    create_engine(p, job_size_max);
}
