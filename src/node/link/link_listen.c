/* Listeners: one for each address of the name that was given. */
#include "common/sys/cb_log.h"
#include "node/link/link_internal.h"

#define BACKLOG 64 /* members, and whoever else tries */

bool link_listen(struct link *l, const char *address, struct cb_buf *error)
{
    struct cb_addr a;
    struct cb_listen sockets;
    CB_ASSERT(l->acceptor == NULL);
    enum cb_addr_result parsed = cb_addr_parse(&a, address);
    if (parsed != CB_ADDR_OK || a.kind == CB_ADDR_UNIX) {
        return CB_FAIL(error, "cannot listen on %s: %s", address,
                       parsed != CB_ADDR_OK ? cb_addr_strerror(parsed) : "it is not a TCP address");
    }
    if (cb_listen_open(&sockets, &a, BACKLOG, error) != CB_LISTEN_OK) {
        return false;
    }
    for (size_t i = 0; i < sockets.count; i++) {
        char at[CB_ADDRESS_MAX];
        CB_ASSERT(cb_listen_where(sockets.fds[i], at));
        cb_log(CB_LOG_INFO, "listen.raft", "at=%s", at);
    }
    l->port = cb_listen_port(&sockets);
    l->acceptor = cb_acceptor_open(l->loop, &sockets, link_in_accept, l);
    if (l->config.tls != NULL) {
        /* Handshakes run on the loop, so Raft gets a turn between any two of a storm. */
        cb_acceptor_limit(l->acceptor, 1);
    }
    return true;
}

uint16_t link_port(const struct link *l)
{
    return l->port;
}
