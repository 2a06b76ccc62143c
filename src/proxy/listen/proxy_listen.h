/* Binds the clients' ports, or takes their sockets from the service manager. A reload opens,
 * changes and closes those of namespaces.
 *
 * Owns:     the listeners' entries in the descriptor store. The server owns the sockets.
 * Threads:  the loop's.
 * Errors:   an address that cannot be bound is fatal at the start, and rejects a reload. */
#ifndef CB_PROXY_LISTEN_PROXY_LISTEN_H
#define CB_PROXY_LISTEN_PROXY_LISTEN_H

#include "common/sys/cb_listen.h"
#include "common/sys/cb_options.h"
#include "proxy/options/proxy_namespace.h"
#include "proxy/server/server.h"

/* In the service manager's descriptor store: the clients, between two processes. */
#define PROXY_PARCEL_NAME "stored-clients"

/* One address of the options, or one socket of a socket unit. */
struct proxy_port {
    struct cb_addr address; /* unused if it is inherited */
    struct server_port server;
    struct cb_listen sockets;
    bool is_inherited; /* from a socket unit, or from `coolbeans serve` */
    bool is_namespace;
    bool is_loopback; /* the default: `address` is 127.0.0.1, and it also has a socket on ::1 */
    bool is_tls;
    bool is_served; /* the server has its sockets */
    bool is_stored; /* under the present key */
};

struct proxy_ports {
    struct proxy_port *items;
    size_t len;
};

struct proxy_listen_config {
    const struct cb_addr *addresses;
    size_t n_addresses;
    size_t n_plain; /* the addresses after these use TLS */
    const struct proxy_namespace *namespaces;
    size_t n_namespaces;
    const struct cb_addr *default_address; /* used when there is no address; NULL: loopback */
    uint16_t default_port;
};

struct proxy_listen {
    struct server *server;
    struct proxy_ports ports; /* the ordinary ones first */
    struct proxy_ports next;  /* from proxy_listen_prepare until the commit or the abort */
    int parcel_fd;            /* the handover socket of the previous process, or -1 */
};

/* `tls` is for the listeners with TLS, and may be NULL if there is none. */
void proxy_listen_open(struct proxy_listen *p,
                       struct server *server,
                       const struct proxy_listen_config *o,
                       struct tls *tls);
void proxy_listen_fini(struct proxy_listen *p);

/* Binds the addresses that a reload adds. Returns false if the listeners cannot follow `o`. In
 * either case nothing else has changed, and one of the next two functions must follow. */
CB_MUST_USE bool proxy_listen_prepare(struct proxy_listen *p,
                                      const struct proxy_listen_config *o,
                                      struct cb_buf *error);
/* Clients that must leave get `timeout_ns` to finish their jobs. */
void proxy_listen_commit(struct proxy_listen *p, struct tls *tls, uint64_t timeout_ns);
void proxy_listen_abort(struct proxy_listen *p);

/* Removes the listeners from the store, so that clients are refused once the server closes them. */
void proxy_listen_unstore(const struct proxy_listen *p);

#endif
