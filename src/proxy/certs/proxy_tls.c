#include "proxy/certs/proxy_tls.h"

#include "common/sys/cb_config.h"

bool proxy_tls_open(struct proxy_tls *p,
                    const struct tls_config *cluster,
                    const struct tls_config *clients,
                    struct cb_buf *error)
{
    *p = (struct proxy_tls){NULL, NULL};
    return tls_open(&p->cluster, cluster, TLS_ROLE_PROXY, error) &&
           tls_open(&p->clients, clients, TLS_ROLE_NONE, error);
}

void proxy_tls_close(struct proxy_tls *p)
{
    tls_close(p->cluster);
    tls_close(p->clients);
}

void proxy_tls_tick(struct proxy_tls *p, uint64_t now_s)
{
    tls_poll(p->cluster);
    tls_poll(p->clients);
    if (p->clients != NULL) { /* common/rpc does this for the other certificate */
        tls_remind(p->clients, now_s);
    }
}

void proxy_tls_reload_cluster(struct proxy_tls *p, const struct tls_config *config)
{
    struct cb_buf error = CB_BUF_NULL;
    if (!tls_reload(p->cluster, config, &error)) {
        cb_config_refuse(&error);
    }
    cb_buf_fini(&error);
}

bool proxy_tls_reload_clients(struct proxy_tls *p,
                              const struct tls_config *config,
                              struct cb_buf *error)
{
    if (p->clients == NULL) {
        return tls_open(&p->clients, config, TLS_ROLE_NONE, error);
    }
    return config->cert == NULL || tls_reload(p->clients, config, error);
}

void proxy_tls_close_clients(struct proxy_tls *p)
{
    tls_close(p->clients);
    p->clients = NULL;
}
