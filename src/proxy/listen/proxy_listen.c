/* Where clients connect. Each listener is also put into the service manager's descriptor store, so
 * that while there is no process, after a crash too, new clients wait instead of being refused. */
#include "proxy/listen/proxy_listen.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "common/sys/cb_listen.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"

#define STORED_PREFIX "stored-listener-"

static _Noreturn void die_of(const struct cb_buf *error)
{
    cb_die("coolbeans-proxy: %.*s", (int)cb_buf_len(error), (const char *)cb_buf_span(error).ptr);
}

/* A client is handed over only to a port with the same key, so it cannot keep old permissions. */
static struct server_port
port_of(const char *text, bool is_beside_ipv4, struct tls *tls, const struct bs_scope *scope)
{
    uint64_t kind = (tls != NULL ? 2U : 0U) + is_beside_ipv4;
    if (scope != NULL) {
        kind += cb_hash_seeded(scope->name, strlen(scope->name),
                               (uint64_t)scope->put_rate << 8 | scope->may);
    }
    return (struct server_port){
        .key = cb_hash_seeded(text, strlen(text), kind), .tls = tls, .scope = scope};
}

/* The name in the store follows from the options, so a start with other ones does not find it. */
static void want(struct proxy_listen *p,
                 const struct cb_addr *address,
                 struct tls *tls,
                 const struct bs_scope *scope)
{
    char text[CB_ADDRESS_MAX];
    struct proxy_port *port = &p->ports[p->n_ports++];
    cb_addr_format(address, text);
    port->address = *address;
    port->server = port_of(text, address->is_beside_ipv4, tls, scope);
    for (const struct proxy_port *other = p->ports; other < port; other++) {
        port->server.key += other->server.key == port->server.key; /* port 0 may stand twice */
    }
    (void)snprintf(port->name, sizeof port->name, STORED_PREFIX "%016" PRIx64, port->server.key);
}

static void want_all(struct proxy_listen *p, const struct proxy_listen_config *o, int n_activated)
{
    const struct cb_addr any = {.kind = CB_ADDR_IPV6, .host = "::", .port = o->default_port};
    if (n_activated > 0 && o->n_plain > 0) {
        cb_log(CB_LOG_WARN, "proxy.listen_ignored",
               "reason=\"-l and -p have no effect: the service manager handed over %d sockets\"",
               n_activated);
    }
    for (size_t i = n_activated > 0 ? o->n_plain : 0; i < o->n_addresses; i++) {
        want(p, &o->addresses[i], i < o->n_plain ? NULL : o->tls, NULL);
    }
    for (size_t i = 0; i < o->n_namespaces; i++) {
        const struct proxy_namespace *n = &o->namespaces[i];
        if (n->fd_name[0] == '\0') {
            want(p, &n->address, n->is_tls ? o->tls : NULL, &n->scope);
        }
    }
    if (n_activated == 0 && o->n_addresses == 0 && o->n_namespaces == 0) {
        want(p, &any, NULL, NULL);
    }
}

static bool is_named(int fd, const char *prefix)
{
    char name[CB_SERVICE_NAME_MAX];
    cb_service_fd_name(fd, name);
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static void adopt(struct proxy_listen *p, int fd, struct server_port port)
{
    struct cb_buf error = CB_BUF_NULL;
    if (!server_listen_fd(p->server, fd, port, &error)) {
        die_of(&error);
    }
}

static void adopt_ordinary(struct proxy_listen *p, const struct proxy_listen_config *o, int fd)
{
    char address[CB_ADDRESS_MAX];
    if (o->n_namespaces == 0 || !cb_listen_describe(fd, address)) {
        adopt(p, fd, SERVER_PORT_PLAIN);
    } else if (is_named(fd, CB_SERVICE_ORDINARY_FD)) {
        adopt(p, fd, port_of(address, false, NULL, NULL));
    } else {
        cb_die("coolbeans-proxy: the inherited socket %s would see all namespaces. If that is "
               "intended, set FileDescriptorName=" CB_SERVICE_ORDINARY_FD
               " in its socket unit, or give -l to 'coolbeans serve'",
               address);
    }
}

/* Returns the index of the option that names the socket. */
static size_t adopt_namespace(struct proxy_listen *p, const struct proxy_listen_config *o, int fd)
{
    char name[CB_SERVICE_NAME_MAX];
    cb_service_fd_name(fd, name);
    for (size_t i = 0; i < o->n_namespaces; i++) {
        const struct proxy_namespace *n = &o->namespaces[i];
        if (strcmp(n->fd_name, name) == 0) {
            adopt(p, fd, port_of(name, false, n->is_tls ? o->tls : NULL, &n->scope));
            return i;
        }
    }
    cb_die("coolbeans-proxy: the socket %s has no namespace: add --namespace NAME=fd:%s, or stop "
           "its socket unit",
           name, name);
}

static void
adopt_namespaces(struct proxy_listen *p, const struct proxy_listen_config *o, int end_fd)
{
    bool is_found[CB_OPTION_LIST_MAX] = {false};
    for (int fd = CB_SERVICE_FIRST_FD; fd < end_fd; fd++) {
        if (is_named(fd, PROXY_NAMESPACE_FD_PREFIX)) {
            is_found[adopt_namespace(p, o, fd)] = true;
        }
    }
    for (size_t i = 0; i < o->n_namespaces; i++) {
        if (o->namespaces[i].fd_name[0] != '\0' && !is_found[i]) {
            cb_die("coolbeans-proxy: --namespace: the service manager passed no socket with "
                   "FileDescriptorName=%s: start its socket unit",
                   o->namespaces[i].fd_name);
        }
    }
}

/* Its port must be free before another address with the same port is bound. */
static void drop_if_unwanted(const struct proxy_listen *p, int fd)
{
    char name[CB_SERVICE_NAME_MAX];
    cb_service_fd_name(fd, name);
    for (size_t i = 0; i < p->n_ports; i++) {
        if (is_named(fd, p->ports[i].name)) {
            return;
        }
    }
    (void)shutdown(fd, SHUT_RDWR); /* the store may close its copy later than it says */
    (void)close(fd);
    cb_service_unstore(name);
    cb_service_wait();
}

/* A host name may make several sockets. They are numbered because the store keeps no order, and
 * the first listener is part of the proxy's name. */
static const char *
name_socket(const struct proxy_port *port, size_t i, char out[static CB_SERVICE_NAME_MAX])
{
    (void)snprintf(out, CB_SERVICE_NAME_MAX, "%s-%zu", port->name, i);
    return out;
}

static void open_port(struct proxy_listen *p, struct proxy_port *port, int end_fd)
{
    struct cb_buf error = CB_BUF_NULL;
    char name[CB_SERVICE_NAME_MAX];
    int fds[CB_LINK_LISTENERS_MAX];
    for (size_t i = 0; i < CB_LINK_LISTENERS_MAX; i++) {
        for (int fd = CB_SERVICE_FIRST_FD; fd < end_fd; fd++) {
            if (is_named(fd, name_socket(port, i, name))) {
                adopt(p, fd, port->server);
                port->n_sockets++;
            }
        }
    }
    if (port->n_sockets > 0) {
        return;
    }
    if (!server_listen(p->server, &port->address, port->server, &error)) {
        die_of(&error);
    }
    port->n_sockets = server_listeners_get(p->server, port->server.key, fds);
    for (size_t i = 0; i < port->n_sockets; i++) {
        (void)cb_service_store(name_socket(port, i, name), fds[i]); /* else the next binds anew */
    }
}

void proxy_listen_open(struct proxy_listen *p,
                       struct server *server,
                       const struct proxy_listen_config *config)
{
    int end_fd = CB_SERVICE_FIRST_FD + cb_service_listen_fds();
    int n_activated = 0; /* sockets of a socket unit */
    CB_ASSERT(config->n_addresses + config->n_namespaces <= PROXY_LISTEN_PORTS_MAX);
    *p = (struct proxy_listen){.server = server, .parcel_fd = -1};
    for (int fd = CB_SERVICE_FIRST_FD; fd < end_fd; fd++) {
        if (is_named(fd, PROXY_PARCEL_NAME)) {
            p->parcel_fd = fd;
        } else if (!is_named(fd, STORED_PREFIX) && !is_named(fd, PROXY_NAMESPACE_FD_PREFIX)) {
            adopt_ordinary(p, config, fd);
            n_activated++;
        }
    }
    want_all(p, config, n_activated);
    for (int fd = CB_SERVICE_FIRST_FD; fd < end_fd; fd++) {
        if (is_named(fd, STORED_PREFIX)) {
            drop_if_unwanted(p, fd);
        }
    }
    for (size_t i = 0; i < p->n_ports; i++) {
        open_port(p, &p->ports[i], end_fd);
    }
    adopt_namespaces(p, config, end_fd);
}

void proxy_listen_unstore(const struct proxy_listen *p)
{
    char name[CB_SERVICE_NAME_MAX];
    for (const struct proxy_port *port = p->ports; port < p->ports + p->n_ports; port++) {
        for (size_t i = 0; i < port->n_sockets; i++) {
            cb_service_unstore(name_socket(port, i, name));
        }
    }
}
