/* What a reload does to a listener's clients. */
#include "common/sys/cb_log.h"
#include "proxy/engine/engine_handover.h"
#include "proxy/server/server_internal.h"

static struct server_listener *listener_of(const struct server *s, int fd)
{
    struct cb_list *it = s->listeners.next;
    while (it != &s->listeners &&
           server_handle_fd(&CB_CONTAINER(it, struct server_listener, link)->h) != fd) {
        it = it->next;
    }
    CB_ASSERT(it != &s->listeners);
    return CB_CONTAINER(it, struct server_listener, link);
}

/* The client keeps its old permissions, which it needs to finish its jobs. */
static void drain(struct server_conn *c, uint64_t timeout_ns)
{
    struct server *s = c->server;
    if (c->client == NULL) {
        server_conn_close(c);
        return;
    }
    c->listener_fd = -1;
    c->drained_by_ns = server_now(s) + timeout_ns;
    cb_list_push_back(&s->draining, &c->draining);
    engine_client_drain(c->client, server_now(s));
    server_conn_mark(c);
}

/* Returns false if the connection cannot continue on such a port. */
static bool move(struct server_conn *c, const struct server_port *port)
{
    struct bs_scope scope = port->scope;
    if (c->port.tls != port->tls) {
        return false;
    }
    if (c->client != NULL && ((c->tls != NULL && server_tls_narrow(c, &scope) != NULL) ||
                              !engine_client_change_scope(c->client, &scope))) {
        return false;
    }
    c->port = *port;
    return true;
}

/* Drains the listener's clients that cannot move to `port`, or all if that is NULL. Returns their
 * number. */
static unsigned
move_all(struct server *s, int fd, const struct server_port *port, uint64_t timeout_ns)
{
    unsigned n_drained = 0;
    CB_LIST_FOREACH_SAFE(it, tmp, &s->conns)
    {
        struct server_conn *c = CB_CONTAINER(it, struct server_conn, link);
        if (c->listener_fd == fd && (port == NULL || !move(c, port))) {
            drain(c, timeout_ns);
            n_drained++;
        }
    }
    return n_drained;
}

void server_change_listener(struct server *s, int fd, struct server_port port, uint64_t timeout_ns)
{
    struct server_listener *l = listener_of(s, fd);
    if (l->port.key == port.key && l->port.scope.clients_max == port.scope.clients_max) {
        return; /* the key covers all other settings */
    }
    l->port = port;
    server_listener_reserve(l);
    unsigned n = move_all(s, fd, &port, timeout_ns);
    cb_log(CB_LOG_INFO, "proxy.listener_changed", "address=\"%s\" draining=%u", l->address, n);
}

void server_remove_listener(struct server *s, int fd, uint64_t timeout_ns)
{
    struct server_listener *l = listener_of(s, fd);
    unsigned n = move_all(s, fd, NULL, timeout_ns);
    cb_log(CB_LOG_INFO, "proxy.listener_closed", "address=\"%s\" draining=%u", l->address, n);
    server_listener_close(l);
}

void server_tick(struct server *s)
{
    unsigned n_late = 0;
    server_tls_tick(s);
    server_conns_close_silent(s);
    CB_LIST_FOREACH_SAFE(it, tmp, &s->draining)
    {
        struct server_conn *c = CB_CONTAINER(it, struct server_conn, draining);
        if (server_now(s) >= c->drained_by_ns) {
            server_conn_dismiss(c);
            n_late++;
        }
    }
    if (n_late > 0) {
        cb_log(CB_LOG_INFO, "proxy.drain_over", "clients=%u effect=\"they are closed\"", n_late);
    }
}
