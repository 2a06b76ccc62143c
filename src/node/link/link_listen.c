/* Listeners: one for each address of the name that was given. */
#include <netinet/in.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_listen.h"
#include "common/sys/cb_log.h"
#include "node/link/link_internal.h"

#define BACKLOG 64 /* members, and whoever else tries */

static void on_connection(uv_stream_t *stream, int status)
{
    if (status != 0) { /* no descriptors, perhaps; who wants to connect tries again */
        cb_log(CB_LOG_WARN, "link.accept", "err=\"%s\"", uv_strerror(status));
        return;
    }
    link_in_accept(stream->data);
}

static void on_closed(uv_handle_t *handle)
{
    struct link_listener *listener = handle->data;
    struct link *l = listener->l;
    cb_free(listener);
    link_handle_closed(l);
}

void link_listener_close(struct link_listener *listener)
{
    cb_list_remove(&listener->link);
    uv_close((uv_handle_t *)&listener->tcp, on_closed);
}

/* The handle takes the descriptor over. */
static void serve(struct link *l, int fd)
{
    struct link_listener *listener = cb_calloc(1, sizeof *listener);
    char at[CB_ADDRESS_MAX];
    listener->l = l;
    listener->tcp.data = listener;
    cb_list_push_back(&l->listeners, &listener->link);
    CB_ASSERT(cb_listen_where(fd, at));
    CB_ASSERT(uv_tcp_init(l->loop, &listener->tcp) == 0);
    CB_ASSERT(uv_tcp_open(&listener->tcp, fd) == 0);
    CB_ASSERT(uv_listen((uv_stream_t *)&listener->tcp, BACKLOG, on_connection) == 0);
    link_handle_opened(l);
    cb_log(CB_LOG_INFO, "listen.raft", "at=%s", at);
}

bool link_listen(struct link *l, const char *address, struct cb_buf *error)
{
    struct cb_addr a;
    struct cb_listen sockets;
    enum cb_addr_result parsed = cb_addr_parse(&a, address);
    if (parsed != CB_ADDR_OK || a.kind == CB_ADDR_UNIX) {
        cb_buf_printf(error, "cannot listen on %s: %s", address,
                      parsed != CB_ADDR_OK ? cb_addr_strerror(parsed) : "it is not a TCP address");
        return false;
    }
    if (cb_listen_open(&sockets, &a, BACKLOG, error) != CB_LISTEN_OK) {
        return false;
    }
    for (size_t i = 0; i < sockets.count; i++) {
        serve(l, sockets.fds[i]);
    }
    return true;
}

uint16_t link_port(const struct link *l)
{
    const struct cb_list *first = cb_list_first(&l->listeners);
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } at;
    int len = sizeof at;
    if (first == NULL ||
        uv_tcp_getsockname(&CB_CONTAINER(first, struct link_listener, link)->tcp, &at.any, &len)) {
        return 0;
    }
    return ntohs(at.any.sa_family == AF_INET6 ? at.v6.sin6_port : at.v4.sin_port);
}
