/* The proxy's two certificates: one for the cluster, one for clients of --listen-tls. */
#include "proxy/proxy_internal.h"

#define TICK_MS 1000

static bool open_both(const struct proxy_options *o,
                      struct tls **own,
                      struct tls **for_clients,
                      struct cb_buf *error)
{
    return tls_open(own, &o->tls, TLS_ROLE_PROXY, error) &&
           tls_open(for_clients, &o->client_tls, TLS_ROLE_NONE, error);
}

bool proxy_check(const struct proxy_options *options, struct cb_buf *error)
{
    struct tls *own = NULL;
    struct tls *for_clients = NULL;
    bool ok = open_both(options, &own, &for_clients, error);
    tls_close(own);
    tls_close(for_clients);
    return ok;
}

static void on_tick(uv_timer_t *timer)
{
    struct proxy *p = timer->data;
    if (p->phase != PROXY_GONE) {
        tls_poll(p->tls);
        tls_poll(p->client_tls);
        if (p->client_tls != NULL) {
            tls_remind(p->client_tls, cb_clock_wall_ns(p->clock) / CB_NS_PER_S);
        }
        server_tick(p->server);
    }
}

void proxy_tls_open(struct proxy *p)
{
    struct cb_buf error = CB_BUF_NULL;
    if (!open_both(p->options, &p->tls, &p->client_tls, &error)) {
        proxy_die_of(&error);
    }
    rpc_use_tls(p->tls);
    (void)uv_timer_init(&p->loop, &p->tls_timer); /* cannot fail */
    p->tls_timer.data = p;
    if (p->tls != NULL || p->client_tls != NULL) {
        (void)uv_timer_start(&p->tls_timer, on_tick, 0, TICK_MS);
    }
}

static void reload(struct tls *tls, const struct tls_config *config)
{
    struct cb_buf error = CB_BUF_NULL;
    if (!tls_reload(tls, config, &error)) {
        cb_config_refuse(&error);
    }
    cb_buf_fini(&error);
}

void proxy_tls_reload(struct proxy *p)
{
    reload(p->tls, &p->options->tls);
    reload(p->client_tls, &p->options->client_tls);
}
