#include "proxy/proxy.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_random.h"
#include "common/sys/cb_service.h"
#include "common/sys/cb_trace.h"
#include "proxy/migrate/migrate.h"
#include "proxy/proxy_internal.h"

/* Descriptors that are not for clients: listeners, channels, gRPC's own, the log. */
#define DESCRIPTORS_KEPT 64

/* ---- between engine and upstream ---- */

static void stream_open(void *ctx, uint32_t node)
{
    upstream_open(((struct proxy *)ctx)->upstream, node);
}

static void stream_close(void *ctx, uint32_t node)
{
    upstream_close(((struct proxy *)ctx)->upstream, node);
}

static void stream_send(void *ctx, uint32_t node, const struct wire_to_node *m)
{
    upstream_send(((struct proxy *)ctx)->upstream, node, m);
}

static void stream_message(void *ctx, uint32_t node, const struct wire_to_proxy *m)
{
    struct proxy *p = ctx;
    engine_stream_message(p->engine, node, m, proxy_now(p));
}

static void stream_garbage(void *ctx, uint32_t node, const char *why)
{
    struct proxy *p = ctx;
    cb_log(CB_LOG_ERROR, "upstream.garbage", "node=%s reason=\"%s\"",
           engine_node_address(p->engine, node), why);
    engine_stream_garbage(p->engine, node, proxy_now(p));
}

static void stream_writable(void *ctx, uint32_t node)
{
    struct proxy *p = ctx;
    engine_stream_writable(p->engine, node, proxy_now(p));
}

static void stream_closed(void *ctx, uint32_t node, const char *text, const char *leader)
{
    struct proxy *p = ctx;
    engine_stream_closed(p->engine, node, text, leader, proxy_now(p));
}

static void watch_open(void *ctx, uint32_t node)
{
    upstream_watch(((struct proxy *)ctx)->upstream, node);
}

static void watch_told(void *ctx, uint32_t node, const struct wire_leadership *m)
{
    struct proxy *p = ctx;
    engine_watch_told(p->engine, node, m, proxy_now(p));
    p->told[node] = *m;
    if (p->has_attached) {
        proxy_keep_nodes(p);
    }
}

static bool node_found(void *ctx, uint32_t node, const char *address)
{
    struct proxy *p = ctx;
    struct cb_addr a;
    if (cb_addr_parse(&a, address) != CB_ADDR_OK || a.kind == CB_ADDR_UNIX || a.port == 0) {
        cb_log(CB_LOG_WARN, "upstream.node", "node=%s err=\"that is no address\"", address);
        return false;
    }
    cb_log(CB_LOG_INFO, "upstream.node", "node=%s", address);
    upstream_set_node(p->upstream, node, address);
    return true;
}

static void other_cluster(void *ctx, uint32_t node, uint64_t cluster, uint64_t own)
{
    const struct proxy *p = ctx;
    cb_log(CB_LOG_WARN, "upstream.other_cluster",
           "node=%s cluster=%016" PRIx64 " own=%016" PRIx64 " effect=\"it is not followed\"%s%s%s",
           engine_node_address(p->engine, node), cluster, own,
           p->state_dir != NULL ? " remembered=\"" : "", p->state_dir != NULL ? p->state_dir : "",
           p->state_dir != NULL ? "\"" : "");
}

static void watch_closed(void *ctx, uint32_t node)
{
    struct proxy *p = ctx;
    engine_watch_closed(p->engine, node, proxy_now(p));
}

/* Another process cannot have the same name and listeners on this host while this one serves. */
static _Noreturn void superseded(void *ctx, struct cb_span address)
{
    struct proxy *p = ctx;
    if (p->options->name == NULL && p->phase == PROXY_SERVING && proxy_rename(p)) {
        cb_die("coolbeans-proxy: a newer proxy with the name %s serves at %.*s, from a copy of %s: "
               "start this one again, it has another name now",
               p->name, (int)address.len, (const char *)address.ptr, p->state_dir);
    }
    cb_die(
        "coolbeans-proxy: a newer proxy with the name %s serves at %.*s; give each its own --name",
        p->name, (int)address.len, (const char *)address.ptr);
}

/* ---- the end ---- */

static void closed_all(void *ctx)
{
    struct proxy *p = ctx;
    uv_handle_t *handles[] = {
        (uv_handle_t *)&p->prepare, (uv_handle_t *)&p->check,  (uv_handle_t *)&p->timer,
        (uv_handle_t *)&p->on_term, (uv_handle_t *)&p->on_int, (uv_handle_t *)&p->on_usr1,
        (uv_handle_t *)&p->on_usr2, (uv_handle_t *)&p->on_hup, (uv_handle_t *)&p->tls_timer,
    };
    for (size_t i = 0; i < sizeof handles / sizeof handles[0]; i++) {
        uv_close(handles[i], NULL);
    }
}

static void closed_upstream(void *ctx)
{
    struct proxy *p = ctx;
    rpc_close(p->rpc, closed_all, p);
}

static void closed_server(void *ctx)
{
    struct proxy *p = ctx;
    upstream_destroy(p->upstream, closed_upstream, p);
}

static void stop(uv_signal_t *signal, int number)
{
    struct proxy *p = signal->data;
    if (p->phase == PROXY_SERVING) {
        monitor_set_stopping(p->monitor);
    }
    proxy_leave(p, number);
}

static void drain(uv_signal_t *signal, int number)
{
    struct proxy *p = signal->data;
    (void)number;
    engine_drain(p->engine);
    cb_log(CB_LOG_INFO, "proxy.drains", "effect=\"puts are answered DRAINING\"");
}

static void reload(uv_signal_t *signal, int number)
{
    struct proxy *p = signal->data;
    (void)number;
    proxy_options_reload(p->options);
    engine_set_job_size_max(p->engine, (uint32_t)p->options->job_size_max);
    proxy_tls_reload(p);
}

/* ---- turns of the loop ---- */

static void on_timer(uv_timer_t *timer)
{
    struct proxy *p = timer->data;
    p->timer_ns = 0; /* the turn's end does the work and sets it again */
}

static void set_timer(struct proxy *p)
{
    uint64_t wake = engine_wake_ns(p->engine);
    if (p->phase != PROXY_SERVING && p->phase_ends_ns < wake) {
        wake = p->phase_ends_ns;
    }
    if (wake == p->timer_ns) {
        return;
    }
    p->timer_ns = wake;
    uint64_t t = proxy_now(p);
    uint64_t wait_ms = wake > t ? (wake - t + CB_NS_PER_MS - 1) / CB_NS_PER_MS : 0;
    (void)uv_timer_start(&p->timer, on_timer, wait_ms, 0); /* fails only while closing */
}

static void end_turn(struct proxy *p)
{
    while (p->phase != PROXY_GONE) {
        server_flush(p->server);
        engine_flush(p->engine, proxy_now(p));
        server_flush(p->server); /* what a fence has closed */
        if (!proxy_leave_step(p)) {
            set_timer(p);
            return;
        }
        if (p->phase == PROXY_GONE) {
            monitor_close(p->monitor);
            server_destroy(p->server, closed_server, p);
        }
    }
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct proxy *p = prepare->data;
    end_turn(p);
    cb_trace_turn(&p->turn_cpu_ns);
}

static void on_check(uv_check_t *check)
{
    end_turn(check->data);
}

/* ---- the start ---- */

static void catch_signal(struct proxy *p, uv_signal_t *signal, uv_signal_cb cb, int number)
{
    int e = uv_signal_init(&p->loop, signal);
    signal->data = p;
    if (e != 0 || (e = uv_signal_start(signal, cb, number)) != 0) {
        cb_die("coolbeans-proxy: cannot handle signal %d: %s", number, uv_strerror(e));
    }
}

static void start_handles(struct proxy *p)
{
    /* None of these can fail on a fresh loop. */
    (void)uv_prepare_init(&p->loop, &p->prepare);
    (void)uv_check_init(&p->loop, &p->check);
    (void)uv_timer_init(&p->loop, &p->timer);
    p->prepare.data = p;
    p->check.data = p;
    p->timer.data = p;
    (void)uv_prepare_start(&p->prepare, on_prepare);
    (void)uv_check_start(&p->check, on_check);
    catch_signal(p, &p->on_term, stop, SIGTERM);
    catch_signal(p, &p->on_int, stop, SIGINT);
    catch_signal(p, &p->on_usr2, stop, SIGUSR2);
    catch_signal(p, &p->on_usr1, drain, SIGUSR1);
    catch_signal(p, &p->on_hup, reload, SIGHUP);
}

static void create_engine(struct proxy *p)
{
    const struct engine_config config = {
        .name = p->name,
        .address = p->address,
        .started_ns = cb_clock_wall_ns(p->clock),
        .random = cb_random() / 2, /* it may have to grow */
        .nodes = p->nodes,
        .n_nodes = p->n_nodes,
        .cluster = p->state.cluster,
        .job_size_max = (uint32_t)p->options->job_size_max,
        .seed = cb_random(),
    };
    const struct engine_ops ops = {
        .ctx = p,
        .client_output = server_client_output,
        .client_reading = server_client_reading,
        .client_close = server_client_close,
        .stream_open = stream_open,
        .stream_close = stream_close,
        .stream_send = stream_send,
        .watch_open = watch_open,
        .node_found = node_found,
        .other_cluster = other_cluster,
        .superseded = superseded,
        .facts = proxy_facts,
        .note = proxy_note,
    };
    p->engine = engine_create(&config, &ops, proxy_now(p));
}

static void create_upstream(struct proxy *p)
{
    const struct upstream_callbacks callbacks = {
        .ctx = p,
        .message = stream_message,
        .garbage = stream_garbage,
        .writable = stream_writable,
        .closed = stream_closed,
        .told = watch_told,
        .unwatched = watch_closed,
    };
    p->rpc = rpc_create(&p->loop);
    p->upstream = upstream_create(p->rpc, ENGINE_NODES_MAX, &callbacks);
    for (uint32_t i = 0; i < p->n_nodes; i++) {
        upstream_set_node(p->upstream, i, p->nodes[i]);
    }
}

static uint32_t clients_max(const struct proxy_options *o)
{
    uint64_t limit = cb_service_raise_descriptor_limit();
    limit = limit > 2 * DESCRIPTORS_KEPT ? limit - DESCRIPTORS_KEPT : limit / 2;
    limit /= o->migrate_from != NULL ? MIGRATE_DESCRIPTORS : 1;
    return limit < CB_CONNS_PER_SESSION_MAX ? (uint32_t)limit : CB_CONNS_PER_SESSION_MAX;
}

static void open_monitor(struct proxy *p)
{
    const struct monitor_config config = {
        .http = p->options->http,
        .name = p->name,
        .nodes = p->options->nodes,
        .n_nodes = p->options->n_nodes,
        .clients_max = clients_max(p->options),
        .tls = p->tls,
        .client_tls = p->client_tls,
        .engine = p->engine,
        .server = p->server,
    };
    p->monitor = monitor_open(&p->loop, &config);
}

static void warn_about(const struct proxy_options *o)
{
    if (o->ignores_binlog) {
        cb_log(CB_LOG_WARN, "proxy.options_ignored",
               "options=\"-b -f -F -s -c -n\" reason=\"durability is the cluster's\"");
    }
    if (o->job_size_clamped) {
        cb_log(CB_LOG_WARN, "proxy.job_size_clamped", "max=%" PRIu64, o->job_size_max);
    }
}

static void start(struct proxy *p)
{
    int e = uv_loop_init(&p->loop);
    if (e != 0) {
        cb_die("coolbeans-proxy: no event loop: %s", uv_strerror(e));
    }
    p->server = server_create(&p->loop, p->clock, clients_max(p->options));
    proxy_tls_open(p);
    proxy_listen(p);
    proxy_become_user(p->options->user);
    proxy_remember(p);
    proxy_identify(p);
    proxy_find_nodes(p);
    (void)snprintf(p->id, sizeof p->id, "%016" PRIx64, cb_random());
    create_upstream(p);
    create_engine(p);
    open_monitor(p);
    start_handles(p);
    if (p->options->migrate_from != NULL) {
        p->migrate = migrate_start(p->options->migrate_from);
        server_set_relay(p->server, migrate_adopt, p->migrate);
    }
    server_start(p->server, p->engine);
    proxy_take_over(p);
    proxy_tell_ready(p);
}

void proxy_run(struct proxy_options *options)
{
    struct proxy *p = cb_calloc(1, sizeof *p);
    p->options = options;
    p->clock = cb_clock_system();
    p->started_ns = proxy_now(p);
    warn_about(options);
    start(p);
    (void)uv_run(&p->loop, UV_RUN_DEFAULT); /* until closed_all */
    if (p->migrate != NULL) {
        migrate_stop(p->migrate);
    }
    engine_destroy(p->engine);
    int e = uv_loop_close(&p->loop);
    CB_ASSERT(e == 0);
    tls_close(p->tls);
    tls_close(p->client_tls);
    cb_free(p->state_dir);
    cb_free(p);
}
