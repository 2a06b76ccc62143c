/* Where clients connect. Each listener is also put into the service manager's descriptor store, so
 * that while there is no process, after a crash too, new clients wait instead of being refused. */
#include "proxy/listen/proxy_listen.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_listen_default.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"

#define STORED_PREFIX "stored-listener-"

[[noreturn]] static void die_of(const struct cb_buf *error)
{
    cb_die("coolbeans-proxy: %.*s", (int)cb_buf_len(error), (const char *)cb_buf_span(error).ptr);
}

static bool is_named(int fd, const char *prefix)
{
    char name[CB_SERVICE_NAME_MAX];
    cb_service_fd_name(fd, name);
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* ---- the ports that the options need ---- */

/* Makes room for `n` ports, and for those of --listen, --listen-tls and --namespace. */
static struct proxy_ports create_ports(size_t n)
{
    n += 3 * CB_OPTION_LIST_MAX;
    return (struct proxy_ports){.items = cb_calloc(n, sizeof(struct proxy_port))};
}

static const struct proxy_port *end(const struct proxy_ports *ports)
{
    return ports->items + ports->len;
}

static struct proxy_port *add(struct proxy_ports *ports, struct proxy_port port)
{
    ports->items[ports->len] = port;
    return &ports->items[ports->len++];
}

/* A client is handed over only to a port with the same key, so it cannot keep old permissions. */
static uint64_t key_of(const struct proxy_port *port, const char *text)
{
    const struct bs_scope *scope = &port->server.scope;
    uint64_t kind = (port->is_tls ? 2U : 0U) + port->address.is_beside_ipv4;
    if (port->is_namespace) {
        kind += cb_hash_seeded(scope->name, strlen(scope->name),
                               (uint64_t)scope->put_rate << 8 | scope->may);
    }
    return cb_hash_seeded(text, strlen(text), kind);
}

/* `scope` is NULL for an ordinary listener. */
static void want(struct proxy_ports *ports,
                 const struct cb_addr *address,
                 bool is_tls,
                 const struct bs_scope *scope)
{
    char text[CB_ADDRESS_MAX];
    struct proxy_port port = {.address = *address, .is_tls = is_tls, .is_namespace = scope != NULL};
    if (scope != NULL) {
        port.server.scope = *scope;
    }
    cb_addr_format(address, text);
    port.server.key = key_of(&port, text);
    for (struct proxy_port *other = ports->items; other < end(ports); other++) {
        port.server.key += other->server.key == port.server.key; /* port 0 may stand twice */
    }
    (void)add(ports, port);
}

static void want_default(struct proxy_ports *ports, const struct proxy_listen_config *o)
{
    if (o->default_address != NULL) {
        want(ports, o->default_address, false, NULL);
        return;
    }
    char text[CB_ADDRESS_MAX];
    struct proxy_port port = {
        .address = {.kind = CB_ADDR_IPV4, .host = "127.0.0.1", .port = o->default_port},
        .is_loopback = true};
    /* With the key of "-l 127.0.0.1", either would take the other's stored sockets. */
    (void)snprintf(text, sizeof text, "loopback %u", o->default_port);
    port.server.key = key_of(&port, text);
    (void)add(ports, port);
    cb_listen_log_loopback();
}

static void
want_ordinary(struct proxy_ports *ports, const struct proxy_listen_config *o, int n_activated)
{
    if (n_activated > 0 && o->n_plain > 0) {
        cb_log(CB_LOG_WARN, "proxy.listen_ignored",
               "reason=\"-l and -p have no effect: the service manager handed over %d sockets\"",
               n_activated);
    }
    for (size_t i = n_activated > 0 ? o->n_plain : 0; i < o->n_addresses; i++) {
        want(ports, &o->addresses[i], i >= o->n_plain, NULL);
    }
    if (n_activated == 0 && o->n_addresses == 0 && o->n_namespaces == 0) {
        want_default(ports, o);
    }
}

static bool keep_ordinary(struct proxy_port *port, bool has_namespaces, struct cb_buf *error)
{
    char address[CB_ADDRESS_MAX];
    if (!port->is_inherited) {
        return true;
    }
    port->server.key = 0;
    if (!has_namespaces || !cb_listen_describe(port->sockets.fds[0], address)) {
        return true;
    }
    port->server.key = key_of(port, address);
    if (!is_named(port->sockets.fds[0], CB_SERVICE_ORDINARY_FD)) {
        return CB_FAIL(error,
                       "the inherited socket %s would see all namespaces. If that is intended, set "
                       "FileDescriptorName=" CB_SERVICE_ORDINARY_FD
                       " in its socket unit, or give -l to 'coolbeans serve'",
                       address);
    }
    return true;
}

/* Adds the inherited sockets that `n` names. Returns false if there is none. */
static bool
keep_inherited(struct proxy_listen *p, const struct proxy_namespace *n, struct cb_buf *error)
{
    char name[CB_SERVICE_NAME_MAX];
    size_t before = p->next.len;
    for (struct proxy_port *old = p->ports.items; old < end(&p->ports); old++) {
        cb_service_fd_name(old->sockets.fds[0], name);
        if (old->is_inherited && strcmp(name, n->fd_name) == 0) {
            struct proxy_port *port = add(&p->next, *old);
            port->is_tls = n->is_tls;
            port->server.scope = n->scope;
            port->server.key = key_of(port, name);
        }
    }
    if (p->next.len == before) {
        cb_buf_printf(error,
                      "--namespace: the service manager passed no socket with "
                      "FileDescriptorName=%s: start its socket unit, then restart the proxy",
                      n->fd_name);
    }
    return p->next.len > before;
}

/* Fills `next`. Its namespaces with an address have no sockets yet. */
static bool plan(struct proxy_listen *p, const struct proxy_listen_config *o, struct cb_buf *error)
{
    size_t n = o->n_namespaces;
    p->next = create_ports(p->ports.len);
    for (struct proxy_port *old = p->ports.items; old < end(&p->ports); old++) {
        if (!old->is_namespace && !keep_ordinary(add(&p->next, *old), n > 0, error)) {
            return false;
        }
    }
    for (const struct proxy_namespace *ns = o->namespaces; ns < o->namespaces + n; ns++) {
        if (ns->fd_name[0] == '\0') {
            want(&p->next, &ns->address, ns->is_tls, &ns->scope);
        }
    }
    for (const struct proxy_namespace *ns = o->namespaces; ns < o->namespaces + n; ns++) {
        if (ns->fd_name[0] != '\0' && !keep_inherited(p, ns, error)) {
            return false;
        }
    }
    return true;
}

/* Returns the port of `ports` that has the same sockets as `port`, or NULL. */
static const struct proxy_port *find_sockets(const struct proxy_ports *ports,
                                             const struct proxy_port *port)
{
    for (struct proxy_port *other = ports->items; other < end(ports); other++) {
        if (other->sockets.count > 0 && other->sockets.fds[0] == port->sockets.fds[0]) {
            return other;
        }
    }
    return NULL;
}

static bool has_same_port(const struct cb_addr *a, const struct cb_addr *b)
{
    return a->port == b->port && (a->port != 0 || strcmp(a->host, b->host) == 0);
}

static enum cb_listen_result bind_port(struct proxy_port *port, struct cb_buf *error)
{
    if (port->is_loopback) {
        return cb_listen_open_loopback(&port->sockets, port->address.port, SERVER_BACKLOG, error);
    }
    return cb_listen_open(&port->sockets, &port->address, SERVER_BACKLOG, error);
}

static bool bind_missing(struct proxy_listen *p, struct cb_buf *error)
{
    for (struct proxy_port *port = p->next.items; port < end(&p->next); port++) {
        if (port->sockets.count > 0 || bind_port(port, error) == CB_LISTEN_OK) {
            continue;
        }
        for (struct proxy_port *old = p->ports.items; old < end(&p->ports); old++) {
            if (old->is_served && has_same_port(&old->address, &port->address)) {
                cb_buf_append_str(error, ". This proxy uses it too, and may need a restart");
                break;
            }
        }
        return false;
    }
    return true;
}

/* ---- the descriptor store ---- */

/* The name follows from the options, so a start with other ones does not find it. A host name may
 * make several sockets. They are numbered because the store keeps no order, and the first listener
 * is part of the proxy's name. */
static const char *
name_socket(const struct proxy_port *port, size_t i, char out[static CB_SERVICE_NAME_MAX])
{
    (void)snprintf(out, CB_SERVICE_NAME_MAX, STORED_PREFIX "%016" PRIx64 "-%zu", port->server.key,
                   i);
    return out;
}

static void store(struct proxy_port *port)
{
    char name[CB_SERVICE_NAME_MAX];
    for (size_t i = 0; i < port->sockets.count; i++) {
        /* After a failure the next process binds the address again. */
        (void)cb_service_store(name_socket(port, i, name), port->sockets.fds[i]);
    }
    port->is_stored = true;
}

static void unstore(const struct proxy_port *port)
{
    char name[CB_SERVICE_NAME_MAX];
    for (size_t i = 0; port->is_stored && i < port->sockets.count; i++) {
        cb_service_unstore(name_socket(port, i, name));
    }
}

void proxy_listen_unstore(const struct proxy_listen *p)
{
    for (struct proxy_port *port = p->ports.items; port < end(&p->ports); port++) {
        unstore(port);
    }
}

/* Returns false if no port wants the stored socket. */
static bool take_stored(struct proxy_listen *p, int fd, size_t number)
{
    char name[CB_SERVICE_NAME_MAX];
    for (struct proxy_port *port = p->next.items; port < end(&p->next); port++) {
        if (!port->is_inherited && port->sockets.count <= number &&
            is_named(fd, name_socket(port, number, name))) {
            port->sockets.fds[port->sockets.count++] = fd;
            port->is_stored = true;
            return true;
        }
    }
    return false;
}

/* Its port must be free before another address with the same port is bound. */
static void drop_stored(int fd)
{
    char name[CB_SERVICE_NAME_MAX];
    cb_service_fd_name(fd, name);
    (void)shutdown(fd, SHUT_RDWR); /* the store may close its copy later than it says */
    (void)close(fd);
    cb_service_unstore(name);
    cb_service_wait();
}

static void take_all_stored(struct proxy_listen *p, int end_fd)
{
    bool *is_taken = cb_calloc((size_t)end_fd, sizeof *is_taken);
    for (size_t number = 0; number < CB_LINK_LISTENERS_MAX; number++) {
        for (int fd = CB_SERVICE_FIRST_FD; fd < end_fd; fd++) {
            is_taken[fd] |= take_stored(p, fd, number);
        }
    }
    for (int fd = CB_SERVICE_FIRST_FD; fd < end_fd; fd++) {
        if (!is_taken[fd] && is_named(fd, STORED_PREFIX)) {
            drop_stored(fd);
        }
    }
    cb_free(is_taken);
}

/* ---- changing the listeners ---- */

static void remove_port(struct proxy_listen *p, const struct proxy_port *port, uint64_t timeout_ns)
{
    for (size_t i = 0; i < port->sockets.count; i++) {
        if (!port->is_inherited) {
            (void)shutdown(port->sockets.fds[i], SHUT_RDWR); /* as in drop_stored */
        }
        server_remove_listener(p->server, port->sockets.fds[i], timeout_ns);
    }
}

static void serve_port(struct proxy_listen *p, struct proxy_port *port, uint64_t timeout_ns)
{
    struct cb_buf error = CB_BUF_NULL;
    for (size_t i = 0; i < port->sockets.count; i++) {
        if (port->is_served) {
            server_change_listener(p->server, port->sockets.fds[i], port->server, timeout_ns);
        } else if (!server_listen_fd(p->server, port->sockets.fds[i], port->server, &error)) {
            die_of(&error);
        }
    }
    port->is_served = true;
    if (!port->is_inherited && !port->is_stored) {
        store(port);
    }
}

void proxy_listen_commit(struct proxy_listen *p, struct tls *tls, uint64_t timeout_ns)
{
    /* Old names leave the store first, because systemd ignores a socket that it has already. */
    for (struct proxy_port *old = p->ports.items; old < end(&p->ports); old++) {
        const struct proxy_port *next = find_sockets(&p->next, old);
        if (next == NULL || !next->is_stored) {
            unstore(old);
        }
        if (next == NULL && old->is_served) {
            remove_port(p, old, timeout_ns);
        }
    }
    for (struct proxy_port *port = p->next.items; port < end(&p->next); port++) {
        port->server.tls = port->is_tls ? tls : NULL;
        serve_port(p, port, timeout_ns);
    }
    cb_free(p->ports.items);
    p->ports = p->next;
    p->next = (struct proxy_ports){0};
}

void proxy_listen_abort(struct proxy_listen *p)
{
    for (size_t i = 0; i < p->next.len; i++) {
        struct proxy_port *port = &p->next.items[i];
        if (!port->is_served && port->sockets.count > 0) {
            cb_listen_close(&port->sockets);
            if (port->address.kind == CB_ADDR_UNIX) {
                (void)unlink(port->address.host);
            }
        }
    }
    cb_free(p->next.items);
    p->next = (struct proxy_ports){0};
}

/* ---- a reload ---- */

/* Several listeners can have the same address if its port is 0, so the closest match goes first. */
enum match { MATCH_KEY, MATCH_NAMESPACE, MATCH_ADDRESS, MATCH_COUNT };

static bool matches(const struct proxy_port *a, const struct proxy_port *b, enum match how)
{
    if (a->address.kind != b->address.kind || a->address.port != b->address.port ||
        strcmp(a->address.host, b->address.host) != 0) {
        return false;
    }
    if (how == MATCH_ADDRESS) {
        return a->address.port != 0 || a->address.kind == CB_ADDR_UNIX;
    }
    return how == MATCH_KEY ? a->server.key == b->server.key
                            : strcmp(a->server.scope.name, b->server.scope.name) == 0;
}

static void reuse_sockets(struct proxy_listen *p, struct proxy_port *port, enum match how)
{
    for (struct proxy_port *old = p->ports.items; old < end(&p->ports); old++) {
        if (port->sockets.count == 0 && !old->is_inherited && matches(old, port, how) &&
            find_sockets(&p->next, old) == NULL) {
            port->sockets = old->sockets;
            port->is_served = true;
            port->is_stored = how == MATCH_KEY;
        }
    }
}

/* Returns false if the next start would open or close the default listener, which sees all
 * namespaces. An operator who edits one line may not expect that. */
static bool keeps_default(const struct proxy_listen *p, const struct proxy_listen_config *o)
{
    bool had_namespaces = false;
    for (struct proxy_port *port = p->ports.items; port < end(&p->ports); port++) {
        if (port->is_inherited && !port->is_namespace) {
            return true;
        }
        had_namespaces |= port->is_namespace;
    }
    return o->n_addresses > 0 || had_namespaces == (o->n_namespaces > 0);
}

bool proxy_listen_prepare(struct proxy_listen *p,
                          const struct proxy_listen_config *o,
                          struct cb_buf *error)
{
    if (!keeps_default(p, o)) {
        return CB_FAIL(error, "without --listen, the first --namespace closes the default "
                              "listener, and removing the last one opens it: set --listen, "
                              "or restart the proxy");
    }
    if (!plan(p, o, error)) {
        return false;
    }
    for (enum match how = MATCH_KEY; how < MATCH_COUNT; how++) {
        for (struct proxy_port *port = p->next.items; port < end(&p->next); port++) {
            reuse_sockets(p, port, how);
        }
    }
    return bind_missing(p, error);
}

/* ---- the start ---- */

/* Returns the number of ordinary sockets. */
static int take_inherited(struct proxy_listen *p, int end_fd)
{
    int n_ordinary = 0;
    for (int fd = CB_SERVICE_FIRST_FD; fd < end_fd; fd++) {
        const struct proxy_port port = {.sockets = {.fds = {fd}, .count = 1},
                                        .is_inherited = true,
                                        .is_namespace = is_named(fd, PROXY_NAMESPACE_FD_PREFIX)};
        if (is_named(fd, PROXY_PARCEL_NAME)) {
            p->parcel_fd = fd;
        } else if (!is_named(fd, STORED_PREFIX)) {
            n_ordinary += !add(&p->ports, port)->is_namespace;
        }
    }
    return n_ordinary;
}

static void check_inherited_are_used(const struct proxy_listen *p)
{
    char name[CB_SERVICE_NAME_MAX];
    for (struct proxy_port *port = p->ports.items; port < end(&p->ports); port++) {
        if (port->is_namespace && find_sockets(&p->next, port) == NULL) {
            cb_service_fd_name(port->sockets.fds[0], name);
            cb_die("coolbeans-proxy: the socket %s has no namespace: add --namespace NAME=fd:%s, "
                   "or stop its socket unit",
                   name, name);
        }
    }
}

void proxy_listen_open(struct proxy_listen *p,
                       struct server *server,
                       const struct proxy_listen_config *o,
                       struct tls *tls)
{
    struct cb_buf error = CB_BUF_NULL;
    int end_fd = CB_SERVICE_FIRST_FD + cb_service_listen_fds();
    *p = (struct proxy_listen){
        .server = server, .ports = create_ports((size_t)end_fd), .parcel_fd = -1};
    want_ordinary(&p->ports, o, take_inherited(p, end_fd));
    if (!plan(p, o, &error)) {
        die_of(&error);
    }
    check_inherited_are_used(p);
    take_all_stored(p, end_fd);
    if (!bind_missing(p, &error)) {
        die_of(&error);
    }
    proxy_listen_commit(p, tls, 0);
}

void proxy_listen_fini(struct proxy_listen *p)
{
    cb_free(p->ports.items);
}
