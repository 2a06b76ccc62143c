#include "common/rpc/rpc_gate.h"

#include <grpc/grpc_posix.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_tcp.h"
#include "common/sys/cb_log.h"

/* No more than may shake hands: else those accepted in one turn would push each other out. */
#define TLS_BACKLOG (RPC_GATE_STRANGERS_MAX - 1)

struct rpc_gate *rpc_gate_create(struct rpc *rpc, struct tls *tls, grpc_server *server)
{
    struct rpc_gate *g = cb_calloc(1, sizeof *g);
    g->rpc = rpc;
    g->tls = tls;
    g->server = server;
    g->refs = 1;
    g->ticker.tick = rpc_relay_tick;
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
rpc_gate_listen(struct rpc_gate *g, const char *address, uint16_t *port, struct cb_buf *error)
{
    struct cb_addr a;
    CB_ASSERT(g->sockets.count == 0);
    enum cb_addr_result parsed = cb_addr_parse(&a, address);
    if (parsed != CB_ADDR_OK || a.kind == CB_ADDR_UNIX) {
        cb_buf_printf(error, "cannot listen on %s: %s", address,
                      parsed != CB_ADDR_OK ? cb_addr_strerror(parsed) : "it is not a TCP address");
        return RPC_LISTEN_ERROR;
    }
    enum cb_listen_result result =
        cb_listen_open(&g->sockets, &a, g->tls != NULL ? TLS_BACKLOG : SOMAXCONN, error);
    if (result != CB_LISTEN_OK) {
        return result == CB_LISTEN_BUSY ? RPC_LISTEN_BUSY : RPC_LISTEN_ERROR;
    }
    *port = cb_listen_port(&g->sockets);
    return RPC_LISTEN_OK;
}

void rpc_gate_pass(struct rpc_gate *g, int fd)
{
    grpc_server_credentials *none = grpc_insecure_server_credentials_create();
    grpc_server_add_channel_from_fd(g->server, fd, none);
    grpc_server_credentials_release(none);
}

static void on_accepted(void *ctx, int fd)
{
    struct rpc_gate *g = ctx;
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* only slower if it fails */
    rpc_tcp_set_user_timeout(fd, RPC_USER_TIMEOUT_MS);
    if (g->tls != NULL) {
        rpc_relay_accept(g, fd);
    } else {
        rpc_gate_pass(g, fd);
    }
}

void rpc_gate_start(struct rpc_gate *g)
{
    struct cb_buf all = CB_BUF_NULL;
    CB_ASSERT(g->sockets.count > 0);
    for (size_t i = 0; i < g->sockets.count; i++) {
        char at[CB_ADDRESS_MAX];
        CB_ASSERT(cb_listen_where(g->sockets.fds[i], at));
        cb_buf_printf(&all, "%s%s", i > 0 ? " " : "", at);
    }
    cb_log(CB_LOG_INFO, "listen.grpc", "at=\"%.*s\"", (int)cb_buf_len(&all),
           (const char *)cb_buf_span(&all).ptr);
    cb_buf_fini(&all);
    g->acceptor = cb_acceptor_open(rpc_loop(g->rpc), &g->sockets, on_accepted, g);
}

void rpc_gate_close(struct rpc_gate *g)
{
    cb_listen_close(&g->sockets);
    cb_acceptor_close(g->acceptor);
    rpc_relay_close_strangers(g);
    rpc_gate_unref(g);
}
