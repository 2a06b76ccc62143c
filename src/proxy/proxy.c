#include "proxy/proxy.h"

#include <inttypes.h>
#include <signal.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_advice.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_pending.h"
#include "common/sys/cb_service.h"
#include "common/wire/wire_cluster.h"
#include "proxy/certs/proxy_tls.h"
#include "proxy/cluster/proxy_cluster.h"
#include "proxy/engine/engine_report.h"
#include "proxy/leave/proxy_leave.h"
#include "proxy/loop/proxy_loop.h"
#include "proxy/metrics/monitor.h"
#include "proxy/migrate/migrate.h"
#include "proxy/process/proxy_start.h"

/* Descriptors that are not for clients: listeners, channels, gRPC's own, the log. */
#define DESCRIPTORS_KEPT 64

struct proxy {
    struct proxy_options *options;
    const struct cb_clock *clock;
    struct proxy_loop loop;
    struct proxy_facts facts;
    struct proxy_tls tls;
    uint64_t checked_generation; /* of tls.clients, against which open connections were checked */
    struct proxy_listen listen;
    struct proxy_identity identity;
    struct proxy_cluster cluster;
    struct proxy_leave leave;
    struct server *server;
    struct rpc *rpc;
    struct monitor *monitor;
    struct cb_pending_watch pending;
    struct migrate *migrate; /* NULL without --migrate-from */
};

/* ---- the end ---- */

static void closed_all(void *ctx)
{
    struct proxy *p = ctx;
    proxy_identity_stop(&p->identity);
    proxy_loop_stop(&p->loop);
}

static void closed_upstream(void *ctx)
{
    struct proxy *p = ctx;
    rpc_close(p->rpc, closed_all, p);
}

static void closed_server(void *ctx)
{
    struct proxy *p = ctx;
    upstream_destroy(p->cluster.upstream, closed_upstream, p);
}

static uint64_t drain_timeout_ns(const struct proxy *p, bool restarts)
{
    if (p->options->drain_timeout_ns != PROXY_DRAIN_UNSET) {
        return p->options->drain_timeout_ns;
    }
    uint64_t stop_s = p->leave.serves_until_finished ? PROXY_DRAIN_SERVE_S : 0;
    return (restarts ? PROXY_DRAIN_RESTART_S : stop_s) * CB_NS_PER_S;
}

/* ---- a reload ---- */

static struct proxy_listen_config listeners_of(const struct proxy_options *o)
{
    return (struct proxy_listen_config){
        .addresses = o->addresses,
        .n_addresses = o->n_addresses,
        .n_plain = o->listen.len,
        .namespaces = o->namespaces,
        .n_namespaces = o->namespaces_given.len,
        .default_address = o->has_default_address ? &o->default_address : NULL,
        .default_port = (uint16_t)o->port,
    };
}

static void commit_listeners(struct proxy *p, const struct proxy_options *fresh)
{
    struct cb_buf before = CB_BUF_NULL;
    struct cb_buf after = CB_BUF_NULL;
    uint64_t timeout_ns = fresh->drain_timeout_ns != PROXY_DRAIN_UNSET
                              ? fresh->drain_timeout_ns
                              : PROXY_DRAIN_RESTART_S * CB_NS_PER_S;
    server_addresses(p->server, &before);
    proxy_listen_commit(&p->listen, p->tls.clients, timeout_ns);
    server_addresses(p->server, &after);
    if (!cb_span_eq(cb_buf_span(&before), cb_buf_span(&after))) {
        proxy_start_update_ready_file(cb_buf_span(&after), p->options->ready_file);
    }
    cb_buf_fini(&before);
    cb_buf_fini(&after);
    proxy_loop_start_ticks(&p->loop);
}

/* Returns false if nothing has changed. The clients' certificates cannot be undone, so they are the
 * last step that can fail. A listener must not open without the CA that was added with it. */
static bool
reload_listeners(struct proxy *p, const struct proxy_options *fresh, struct cb_buf *error)
{
    const struct proxy_listen_config config = listeners_of(fresh);
    if (p->leave.phase != PROXY_SERVING) {
        return CB_FAIL(error, "the proxy is stopping");
    }
    if (!proxy_listen_prepare(&p->listen, &config, error) ||
        !proxy_tls_reload_clients(&p->tls, &fresh->client_tls, error)) {
        proxy_listen_abort(&p->listen);
        return false;
    }
    commit_listeners(p, fresh);
    return true;
}

static void reload(struct proxy *p)
{
    struct proxy_options *o = p->options;
    struct proxy_options *fresh = cb_calloc(1, sizeof *fresh);
    struct cb_buf error = CB_BUF_NULL;
    if (proxy_options_parse_again(o, fresh, &error) && reload_listeners(p, fresh, &error)) {
        proxy_options_take_up(o, fresh);
    } else {
        cb_config_refuse(&error);
    }
    cb_buf_fini(&error);
    cb_free(fresh);
    cb_pending_reloaded(&p->pending);
    engine_set_job_size_max(p->cluster.engine, (uint32_t)o->job_size_max);
    engine_set_early_delete(p->cluster.engine, o->early_delete);
    if (p->migrate != NULL) {
        migrate_set_job_size_max(p->migrate, (uint32_t)o->job_size_max);
    }
    proxy_tls_reload_cluster(&p->tls, &o->tls);
}

/* ---- events of the loop ---- */

static void on_signal(void *ctx, int number)
{
    struct proxy *p = ctx;
    if (number == SIGHUP) {
        reload(p);
    } else if (number == SIGUSR1) {
        engine_drain(p->cluster.engine);
        cb_log(CB_LOG_INFO, "proxy.drains", "effect=\"puts fail with DRAINING\"");
    } else if (p->leave.phase != PROXY_GONE) {
        monitor_set_stopping(p->monitor);
        p->cluster.may_rename = false; /* the next process rightly uses the same name */
        proxy_leave_begin(&p->leave, number, drain_timeout_ns(p, number == SIGUSR2));
        if (p->migrate != NULL) {
            migrate_drain(p->migrate);
        }
    }
}

static void on_tick(void *ctx)
{
    struct proxy *p = ctx;
    if (p->leave.phase == PROXY_GONE) {
        return;
    }
    if (p->options->client_tls.cert == NULL && !server_uses_tls(p->server)) {
        proxy_tls_close_clients(&p->tls);
    }
    proxy_tls_tick(&p->tls, cb_clock_wall_ns(p->clock) / CB_NS_PER_S);
    if (p->tls.clients != NULL && tls_generation(p->tls.clients) != p->checked_generation) {
        p->checked_generation = tls_generation(p->tls.clients);
        server_check_certificates(p->server);
    }
    server_tick(p->server);
}

static void set_timer(struct proxy *p)
{
    uint64_t wake = engine_wake_ns(p->cluster.engine);
    if (p->leave.phase != PROXY_SERVING && p->leave.phase_ends_ns < wake) {
        wake = p->leave.phase_ends_ns;
    }
    proxy_loop_wake_at(&p->loop, wake, cb_clock_boottime_ns(p->clock));
}

static void end_turn(void *ctx)
{
    struct proxy *p = ctx;
    while (p->leave.phase != PROXY_GONE) {
        server_flush(p->server);
        engine_flush(p->cluster.engine, cb_clock_boottime_ns(p->clock));
        server_flush(p->server); /* what a fence has closed */
        if (!proxy_leave_step(&p->leave)) {
            set_timer(p);
            return;
        }
        if (p->leave.phase == PROXY_GONE) {
            engine_report_early_deletes(p->cluster.engine);
            monitor_close(p->monitor);
            server_destroy(p->server, closed_server, p);
        }
    }
}

/* ---- the start ---- */

static uint32_t clients_max(const struct proxy_options *o)
{
    uint64_t limit = cb_service_raise_descriptor_limit();
    limit = limit > 2 * DESCRIPTORS_KEPT ? limit - DESCRIPTORS_KEPT : limit / 2;
    limit /= o->migrate_from != NULL ? MIGRATE_DESCRIPTORS : 1;
    return limit < CB_CONNS_PER_SESSION_MAX ? (uint32_t)limit : CB_CONNS_PER_SESSION_MAX;
}

static bool parse_options(void *options, int argc, char **argv, struct cb_buf *error)
{
    return proxy_options_parse(options, argc, argv, error) == CB_OPTIONS_OK;
}

static void add_to_profile(void *ctx, struct wire_proxy *profile)
{
    const struct proxy *p = ctx;
    profile->previous_cluster = p->cluster.previous_cluster;
    if (p->migrate != NULL) {
        struct migrate_report report = migrate_report(p->migrate);
        profile->migrate_source = report.source;
        profile->migrate_total_jobs = report.total_jobs;
        profile->migrate_quiet_s = report.quiet_s;
    }
}

static void open_monitor(struct proxy *p)
{
    p->pending = (struct cb_pending_watch){.running = &p->options->config,
                                           .options_size = sizeof(*p->options),
                                           .parse = parse_options};
    const struct monitor_config config = {
        .http = p->options->http,
        .name = p->identity.name,
        .nodes = p->options->nodes,
        .n_nodes = p->options->n_nodes,
        .clients_max = clients_max(p->options),
        .tls = p->tls.cluster,
        .client_tls = &p->tls.clients,
        .pending = &p->pending,
        .job_size_max = &p->options->job_size_max,
        .migrate_from = p->options->migrate_from,
        .add_to_profile = add_to_profile,
        .ctx = p,
        .engine = p->cluster.engine,
        .server = p->server,
    };
    p->monitor = monitor_open(&p->loop.uv, &config);
}

static void warn_about(const struct proxy_options *o)
{
    if (o->ignores_binlog) {
        cb_log(CB_LOG_WARN, "proxy.options_ignored",
               "options=\"-b -f -F -s -c -n\" reason=\"the nodes store the jobs\"");
    }
    if (o->job_size_clamped) {
        cb_log(CB_LOG_WARN, "proxy.job_size_clamped", "max=%" PRIu64, o->job_size_max);
    }
}

static void open_server(struct proxy *p)
{
    const struct proxy_options *o = p->options;
    struct cb_buf error = CB_BUF_NULL;
    p->server = server_create(&p->loop.uv, p->clock, clients_max(o));
    if (!o->no_io_uring) {
        server_use_io_uring(p->server);
    }
    if (!proxy_tls_open(&p->tls, &o->tls, &o->client_tls, &error)) {
        cb_die("coolbeans-proxy: %.*s", (int)cb_buf_len(&error),
               (const char *)cb_buf_span(&error).ptr);
    }
    const struct proxy_listen_config config = listeners_of(o);
    proxy_listen_open(&p->listen, p->server, &config, p->tls.clients);
}

static void on_cluster_changed(void *ctx)
{
    const struct proxy *p = ctx;
    monitor_update_profile(p->monitor);
}

static void open_cluster(struct proxy *p, struct cb_span listeners)
{
    const struct proxy_options *o = p->options;
    proxy_identity_init(&p->identity, &p->loop.uv, o->state_dir);
    proxy_identity_choose_name(&p->identity, o->name, p->facts.uname.nodename, listeners);
    p->identity.fixed_cluster = o->cluster;
    proxy_identity_find_nodes(&p->identity, o->nodes, o->n_nodes);
    rpc_use_tls(p->tls.cluster);
    p->rpc = rpc_create(&p->loop.uv);
    p->cluster = (struct proxy_cluster){
        .clock = p->clock,
        .identity = &p->identity,
        .facts = &p->facts,
        .may_rename = o->name == NULL,
        .changed = on_cluster_changed,
        .ctx = p,
    };
    cb_service_wait_for_release();
    proxy_cluster_open(&p->cluster, p->rpc, (uint32_t)o->job_size_max);
    engine_set_early_delete(p->cluster.engine, o->early_delete);
}

static void serve(struct proxy *p)
{
    const struct proxy_loop_callbacks callbacks = {
        .ctx = p,
        .end_turn = end_turn,
        .tick = on_tick,
        .signal = on_signal,
    };
    proxy_loop_start(&p->loop, &callbacks);
    if (p->tls.cluster != NULL || p->tls.clients != NULL) {
        proxy_loop_start_ticks(&p->loop);
    }
    if (p->options->migrate_from != NULL) {
        p->migrate = migrate_start(p->options->migrate_from, (uint32_t)p->options->job_size_max);
        server_set_relay(p->server, migrate_adopt, p->migrate);
    }
    server_start(p->server, p->cluster.engine);
    p->leave = (struct proxy_leave){
        .clock = p->clock,
        .listen = &p->listen,
        .server = p->server,
        .engine = p->cluster.engine,
        .generated_name = p->options->name == NULL ? p->identity.name : NULL,
        .unsaved_name = p->identity.unsaved_name,
        .is_migrating = p->migrate != NULL,
        .serves_until_finished = cb_installation_own() == CB_INSTALLATION_SERVE,
    };
    proxy_leave_take_over(&p->leave);
}

static void start(struct proxy *p)
{
    struct cb_buf listeners = CB_BUF_NULL;
    proxy_facts_init(&p->facts, p->clock);
    proxy_loop_init(&p->loop);
    open_server(p);
    server_addresses(p->server, &listeners);
    proxy_start_become_user(p->options->user);
    open_cluster(p, cb_buf_span(&listeners));
    open_monitor(p);
    serve(p);
    proxy_start_announce(cb_buf_span(&listeners), p->options->ready_file);
    cb_buf_fini(&listeners);
}

bool proxy_check(const struct proxy_options *options, struct cb_buf *error)
{
    struct proxy_tls tls;
    bool ok = proxy_tls_open(&tls, &options->tls, &options->client_tls, error);
    proxy_tls_close(&tls);
    return ok;
}

void proxy_run(struct proxy_options *options)
{
    struct proxy *p = cb_calloc(1, sizeof *p);
    p->options = options;
    p->clock = cb_clock_system();
    warn_about(options);
    start(p);
    proxy_loop_run(&p->loop); /* until closed_all */
    if (p->migrate != NULL) {
        migrate_stop(p->migrate);
    }
    engine_destroy(p->cluster.engine);
    proxy_tls_close(&p->tls);
    proxy_listen_fini(&p->listen);
    proxy_identity_fini(&p->identity);
    cb_free(p);
}
