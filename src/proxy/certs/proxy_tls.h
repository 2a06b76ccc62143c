/* The proxy's two certificates: one for the cluster, one for clients of --listen-tls.
 *
 * Owns:     both sets of credentials.
 * Threads:  the loop's.
 * Errors:   a failed reload changes nothing. */
#ifndef CB_PROXY_CERTS_PROXY_TLS_H
#define CB_PROXY_CERTS_PROXY_TLS_H

#include "common/tls/tls.h"

struct proxy_tls {
    struct tls *cluster; /* NULL: no TLS */
    struct tls *clients; /* NULL: no TLS */
};

/* Returns false with a message in `error` if a file is invalid. Close `p` in either case. */
CB_MUST_USE bool proxy_tls_open(struct proxy_tls *p,
                                const struct tls_config *cluster,
                                const struct tls_config *clients,
                                struct cb_buf *error);
void proxy_tls_close(struct proxy_tls *p);
/* Reloads changed files and warns about an expiry. Call it once a second with the Unix time. */
void proxy_tls_tick(struct proxy_tls *p, uint64_t now_s);
/* Logs a failure. */
void proxy_tls_reload_cluster(struct proxy_tls *p, const struct tls_config *config);
/* Opens or reloads the credentials for clients. If `config` has none, the present ones stay until
 * proxy_tls_close_clients, because connections may still use them. */
CB_MUST_USE bool proxy_tls_reload_clients(struct proxy_tls *p,
                                          const struct tls_config *config,
                                          struct cb_buf *error);
void proxy_tls_close_clients(struct proxy_tls *p);

#endif
