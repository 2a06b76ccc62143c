/* Where clients connect. Each listener is also put into the service manager's descriptor store, so
 * that while there is no process, after a crash too, new clients wait instead of being refused. */
#include "proxy/listen/proxy_listen.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"

#define STORED_PREFIX "stored-listener-"

static _Noreturn void die_of(const struct cb_buf *error)
{
    cb_die("coolbeans-proxy: %.*s", (int)cb_buf_len(error), (const char *)cb_buf_span(error).ptr);
}

/* The name in the store follows from the options, so a start with other ones does not find it. */
static void want(struct proxy_listen *p, const struct cb_addr *address, struct tls *tls)
{
    char text[CB_ADDRESS_MAX];
    struct proxy_port *port = &p->ports[p->n_ports++];
    cb_addr_format(address, text);
    uint64_t kind = (tls != NULL ? 2U : 0U) + address->is_beside_ipv4;
    port->address = *address;
    port->server =
        (struct server_port){.key = cb_hash_seeded(text, strlen(text), kind), .tls = tls};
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
        want(p, &o->addresses[i], i < o->n_plain ? NULL : o->tls);
    }
    if (n_activated == 0 && o->n_addresses == 0) {
        want(p, &any, NULL);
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
    CB_ASSERT(config->n_addresses <= PROXY_LISTEN_PORTS_MAX);
    *p = (struct proxy_listen){.server = server, .parcel_fd = -1};
    for (int fd = CB_SERVICE_FIRST_FD; fd < end_fd; fd++) {
        if (is_named(fd, PROXY_PARCEL_NAME)) {
            p->parcel_fd = fd;
        } else if (!is_named(fd, STORED_PREFIX)) {
            adopt(p, fd, SERVER_PORT_PLAIN);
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
