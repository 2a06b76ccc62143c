#include "common/rpc/rpc_gate.h"

#include "common/base/cb_mem.h"
#include "common/sys/cb_listen.h"
#include "common/sys/cb_log.h"

/* No more than may shake hands: else those accepted in one turn would push each other out. */
#define BACKLOG (RPC_GATE_STRANGERS_MAX - 1)

struct listener {
    uv_tcp_t tcp; /* its data is the gate */
    struct cb_list link;
};

struct rpc_gate *rpc_gate_create(struct rpc *rpc, struct tls *tls, grpc_server *server)
{
    struct rpc_gate *g = cb_calloc(1, sizeof *g);
    g->rpc = rpc;
    g->tls = tls;
    g->server = server;
    g->refs = 1;
    g->ticker.tick = rpc_relay_tick;
    cb_list_init(&g->listeners);
    cb_list_init(&g->strangers);
    rpc_object_opened(rpc);
    return g;
}

void rpc_gate_unref(struct rpc_gate *g)
{
    if (--g->refs == 0) {
        rpc_object_closed(g->rpc);
        cb_free(g);
    }
}

enum rpc_listen_result
rpc_gate_listen(struct rpc_gate *g, const struct cb_addr *a, uint16_t *port, struct cb_buf *error)
{
    struct cb_listen sockets;
    enum cb_listen_result result = cb_listen_open(&sockets, a, BACKLOG, error);
    if (result != CB_LISTEN_OK) {
        return result == CB_LISTEN_BUSY ? RPC_LISTEN_BUSY : RPC_LISTEN_ERROR;
    }
    for (size_t i = 0; i < sockets.count; i++) {
        struct listener *l = cb_calloc(1, sizeof *l);
        CB_ASSERT(uv_tcp_init(rpc_loop(g->rpc), &l->tcp) == 0);
        CB_ASSERT(uv_tcp_open(&l->tcp, sockets.fds[i]) == 0);
        l->tcp.data = g;
        g->refs++;
        cb_list_push_back(&g->listeners, &l->link);
    }
    char where[CB_ADDRESS_MAX];
    struct cb_addr bound;
    CB_ASSERT(cb_listen_where(sockets.fds[0], where) && cb_addr_parse(&bound, where) == CB_ADDR_OK);
    *port = bound.port;
    return RPC_LISTEN_OK;
}

static void on_connection(uv_stream_t *listener, int status)
{
    if (status == 0) {
        rpc_relay_accept(listener->data, listener);
    } else {
        cb_log(CB_LOG_WARN, "tls.refused", "port=grpc why=\"%s\"", uv_strerror(status));
    }
}

void rpc_gate_start(struct rpc_gate *g)
{
    CB_LIST_FOREACH(link, &g->listeners)
    {
        struct listener *l = CB_CONTAINER(link, struct listener, link);
        CB_ASSERT(uv_listen((uv_stream_t *)&l->tcp, BACKLOG, on_connection) == 0);
    }
}

static void on_listener_closed(uv_handle_t *handle)
{
    rpc_gate_unref(handle->data);
    cb_free(CB_CONTAINER(handle, struct listener, tcp));
}

void rpc_gate_close(struct rpc_gate *g)
{
    CB_LIST_FOREACH(link, &g->listeners)
    {
        struct listener *l = CB_CONTAINER(link, struct listener, link);
        uv_close((uv_handle_t *)&l->tcp, on_listener_closed);
    }
    rpc_relay_close_strangers(g);
    rpc_gate_unref(g);
}
