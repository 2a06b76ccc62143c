/* Binds the clients' ports, or takes their sockets from the service manager.
 *
 * Owns:     the listeners' entries in the descriptor store. The server owns the sockets.
 * Threads:  the loop's.
 * Errors:   an address that cannot be bound is fatal. */
#ifndef CB_PROXY_LISTEN_PROXY_LISTEN_H
#define CB_PROXY_LISTEN_PROXY_LISTEN_H

#include "common/sys/cb_options.h"
#include "proxy/options/proxy_namespace.h"
#include "proxy/server/server.h"

#define PROXY_LISTEN_PORTS_MAX (3 * CB_OPTION_LIST_MAX) /* --listen, --listen-tls, --namespace */
/* In the service manager's descriptor store: the clients, between two processes. */
#define PROXY_PARCEL_NAME "stored-clients"

/* One address of the options. */
struct proxy_port {
    struct cb_addr address;
    struct server_port server;
    char name[40]; /* how the names of its sockets in the descriptor store begin */
    size_t n_sockets;
};

struct proxy_listen_config {
    const struct cb_addr *addresses;
    size_t n_addresses;
    size_t n_plain;                           /* the addresses after these use `tls` */
    const struct proxy_namespace *namespaces; /* they outlive the server */
    size_t n_namespaces;
    struct tls *tls;
    uint16_t default_port; /* used when there is no address */
};

struct proxy_listen {
    struct server *server;
    struct proxy_port ports[PROXY_LISTEN_PORTS_MAX];
    size_t n_ports;
    int parcel_fd; /* the handover socket of the previous process, or -1 */
};

void proxy_listen_open(struct proxy_listen *p,
                       struct server *server,
                       const struct proxy_listen_config *config);
/* Removes the listeners from the store, so that clients are refused once the server closes them. */
void proxy_listen_unstore(const struct proxy_listen *p);

#endif
