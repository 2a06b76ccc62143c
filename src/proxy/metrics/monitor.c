#include "proxy/metrics/monitor.h"

#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/http/http.h"
#include "common/metrics/metrics.h"
#include "common/metrics/process.h"
#include "common/sys/cb_log.h"
#include "common/tls/tls.h"
#include "common/wire/wire_cluster.h"
#include "proxy/metrics/metrics_proxy.h"

#define PROFILE_EACH_MS 3000

struct monitor {
    struct monitor_config config;
    struct http *http; /* NULL: none */
    uv_timer_t timer;
    bool is_stopping;
};

/* Returns the earlier of two times, where 0 means never. */
static uint64_t earlier(uint64_t a, uint64_t b)
{
    return b == 0 || (a != 0 && a < b) ? a : b;
}

static uint64_t first_expiry_s(const struct monitor_config *c)
{
    return earlier(tls_expires_s(c->tls), tls_expires_s(*c->client_tls));
}

static uint64_t first_renewal_s(const struct monitor_config *c)
{
    return earlier(tls_renew_by_s(c->tls), tls_renew_by_s(*c->client_tls));
}

void monitor_update_profile(struct monitor *m)
{
    const struct monitor_config *c = &m->config;
    struct engine_report engine = engine_report(c->engine);
    struct process_use memory = process_memory();
    struct wire_proxy profile = {
        .version = CB_VERSION,
        .is_draining = engine.is_draining,
        .clients = engine.clients,
        .clients_limit = c->clients_max,
        .memory_bytes = memory.used,
        .memory_limit_bytes = memory.limit,
        .certificate_expires_s = first_expiry_s(c),
        .certificate_renew_by_s = first_renewal_s(c),
        .pending = *cb_pending_poll(c->pending),
        .max_job_size = *c->job_size_max,
        .trust = tls_trust(c->tls),
    };
    cb_pending_note_tls(&profile.pending, tls_rejection(c->tls));
    cb_pending_note_tls(&profile.pending, tls_rejection(*c->client_tls));
    (void)snprintf(profile.tls_mode, sizeof(profile.tls_mode), "%s", tls_mode_text(c->tls));
    (void)snprintf(profile.migrate_from, sizeof(profile.migrate_from), "%s",
                   c->migrate_from != NULL ? c->migrate_from : "");
    (void)snprintf(profile.installation, sizeof(profile.installation), "%s",
                   cb_installation_name(cb_installation_own()));
    (void)!gethostname(profile.host, sizeof(profile.host) - 1); /* else it stays empty */
    for (uint32_t i = 0; i < c->n_nodes; i++) {
        if (engine_is_stale_address(c->engine, c->nodes[i])) {
            (void)snprintf(profile.stale[profile.n_stale++], CB_ADDRESS_MAX, "%s", c->nodes[i]);
        }
    }
    if (c->add_to_profile != NULL) {
        c->add_to_profile(c->ctx, &profile);
    }
    struct cb_buf bytes = CB_BUF_NULL;
    wire_proxy_encode(&profile, &bytes);
    engine_set_profile(c->engine, cb_buf_span(&bytes));
    cb_buf_fini(&bytes);
}

static void tell_profile(uv_timer_t *timer)
{
    monitor_update_profile(timer->data);
}

static const char *why_unhealthy(const struct engine_report *engine)
{
    return engine->is_attached ? NULL : "this proxy is not connected to a leader";
}

static const char *why_unready(const struct monitor *m, const struct engine_report *engine)
{
    if (m->is_stopping) {
        return "it is stopping";
    }
    uint64_t expires_s = first_expiry_s(&m->config);
    if (expires_s != 0 && expires_s <= (uint64_t)time(NULL)) {
        return "a certificate of this proxy has expired";
    }
    return engine->is_draining ? "it is in drain mode, and refuses puts" : why_unhealthy(engine);
}

static void answer(void *data, const char *path, struct http_reply *reply)
{
    const struct monitor *m = data;
    const struct monitor_config *c = &m->config;
    struct engine_report engine = engine_report(c->engine);
    if (strcmp(path, "/livez") == 0) {
        http_reply_probe(reply, NULL);
    } else if (strcmp(path, "/healthz") == 0) {
        http_reply_probe(reply, why_unhealthy(&engine));
    } else if (strcmp(path, "/readyz") == 0) {
        http_reply_probe(reply, why_unready(m, &engine));
    } else if (strcmp(path, "/metrics") == 0) {
        struct server_counters server = server_counters(c->server);
        reply->status = 200;
        reply->content_type = METRICS_CONTENT_TYPE;
        metrics_proxy(c->name, &engine, &server, &reply->body);
        process_write_metrics(&reply->body, first_expiry_s(c), first_renewal_s(c),
                              cb_log_dropped());
    } else {
        cb_buf_append_str(&reply->body, "the paths are /livez, /readyz, /healthz and /metrics\n");
    }
}

struct monitor *monitor_open(uv_loop_t *loop, const struct monitor_config *config)
{
    struct cb_buf error = CB_BUF_NULL;
    struct monitor *m = cb_calloc(1, sizeof(*m));
    m->config = *config;
    if (config->http != NULL) {
        m->http = http_open(loop, config->http, answer, m, &error);
        if (m->http == NULL) {
            cb_die("coolbeans-proxy: --http: %.*s", (int)cb_buf_len(&error),
                   (const char *)cb_buf_span(&error).ptr);
        }
    }
    CB_ASSERT(uv_timer_init(loop, &m->timer) == 0);
    m->timer.data = m;
    CB_ASSERT(uv_timer_start(&m->timer, tell_profile, 0, PROFILE_EACH_MS) == 0);
    return m;
}

void monitor_set_stopping(struct monitor *m)
{
    m->is_stopping = true;
}

static void on_closed(uv_handle_t *timer)
{
    cb_free(timer->data);
}

void monitor_close(struct monitor *m)
{
    if (m->http != NULL) {
        http_close(m->http);
    }
    uv_close((uv_handle_t *)&m->timer, on_closed);
}
