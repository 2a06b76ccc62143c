/* One connection through the gate: its admission, and the identity of its peer. */
#include <errno.h>
#include <grpc/support/alloc.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_gate.h"
#include "common/rpc/rpc_pump.h"
#include "common/sys/cb_log.h"
#include "common/tls/tls_access.h"
#include "common/tls/tls_stream.h"

struct relay {
    struct rpc_gate *gate;
    struct cb_list link; /* in the gate's strangers, then in `admitted` */
    struct rpc_pump pump;
    bool is_admitted;
    unsigned ticks;
    char from[CB_ADDRESS_MAX];
    char alias[64]; /* gRPC's name for the peer: see set_alias */
};

/* Of the whole process, as descriptors are. */
static struct cb_list admitted = {&admitted, &admitted};

/* --- the end --- */

static void on_closed(struct rpc_pump *p)
{
    struct relay *r = CB_CONTAINER(p, struct relay, pump);
    rpc_gate_unref(r->gate);
    cb_free(r);
}

static void unlist(struct relay *r)
{
    cb_list_remove(&r->link);
    if (!r->is_admitted && --r->gate->n_strangers == 0) {
        rpc_ticker_stop(r->gate->rpc, &r->gate->ticker);
    }
}

static void close_relay(struct relay *r)
{
    if (!r->pump.is_closing) {
        unlist(r);
        rpc_pump_close(&r->pump);
    }
}

static void refuse(struct relay *r, const char *why)
{
    tls_stream_log_refusal(r->pump.tls, "grpc", r->from, why);
    close_relay(r);
}

static void on_ended(struct rpc_pump *p)
{
    struct relay *r = CB_CONTAINER(p, struct relay, pump);
    if (tls_stream_state(p->tls) == TLS_STREAM_FAILED) {
        refuse(r, NULL);
    } else if (tls_stream_is_half_way(p->tls)) {
        refuse(r, "the peer aborted the handshake: it may not trust this node's certificate");
    } else {
        close_relay(r);
    }
}

/* --- admission --- */

static struct relay *find(const char *alias)
{
    CB_LIST_FOREACH(link, &admitted)
    {
        struct relay *r = CB_CONTAINER(link, struct relay, link);
        if (strcmp(r->alias, alias) == 0) {
            return r;
        }
    }
    return NULL;
}

/* gRPC 1.51 names a peer after its descriptor `fd`, and keeps that open as long as a call of the
 * connection exists; test_rpc_tls.c checks that. Later versions close it earlier, so its number may
 * pass to another peer. They report the address of our end of the pair, which therefore gets a
 * unique one. Returns false with errno set. */
static bool set_alias(struct relay *r, int fd)
{
    if (CB_GRPC_IS_1_51) {
        (void)snprintf(r->alias, sizeof r->alias, "fd:%d", fd);
        return true;
    }
    uint64_t id[2];
    uv_os_fd_t own;
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    if (getrandom(id, sizeof id, 0) != (ssize_t)sizeof id) {
        return false;
    }
    int len = snprintf(at.sun_path + 1, sizeof at.sun_path - 1, "%016" PRIx64 "%016" PRIx64, id[0],
                       id[1]);
    (void)snprintf(r->alias, sizeof r->alias, "unix-abstract:%.32s", at.sun_path + 1);
    CB_ASSERT(uv_fileno(&r->pump.inner.handle, &own) == 0);
    return bind(own, (struct sockaddr *)&at, (socklen_t)(sizeof at.sun_family + 1 + (size_t)len)) ==
           0;
}

static void admit(struct rpc_pump *p)
{
    struct relay *r = CB_CONTAINER(p, struct relay, pump);
    int fd = rpc_pump_attach(p);
    if (fd < 0) {
        refuse(r, strerror(errno));
        return;
    }
    if (!set_alias(r, fd)) {
        refuse(r, strerror(errno));
        (void)close(fd);
        return;
    }
    struct relay *earlier = find(r->alias);
    if (earlier != NULL) {
        earlier->alias[0] = '\0'; /* gRPC has closed that one, which has yet to notice */
    }
    unlist(r);
    r->is_admitted = true;
    cb_list_push_front(&admitted, &r->link);
    rpc_gate_pass(r->gate, fd);
}

/* --- strangers --- */

static struct relay *oldest_stranger(const struct rpc_gate *g)
{
    return CB_CONTAINER(cb_list_first(&g->strangers), struct relay, link);
}

void rpc_relay_accept(struct rpc_gate *g, int fd)
{
    static const struct rpc_pump_events events = {
        .opened = admit, .ended = on_ended, .closed = on_closed};
    struct relay *r = cb_malloc(sizeof *r);
    *r = (struct relay){.gate = g};
    rpc_pump_init(&r->pump, rpc_loop(g->rpc), &events);
    g->refs++;
    cb_list_push_back(&g->strangers, &r->link);
    if (g->n_strangers++ == 0) {
        rpc_ticker_start(g->rpc, &g->ticker);
    }
    CB_ASSERT(uv_tcp_open(&r->pump.outer.tcp, fd) == 0);
    if (!cb_listen_peer(fd, r->from)) {
        close_relay(r); /* it is gone already */
        return;
    }
    rpc_pump_start(&r->pump, tls_stream_accept(g->tls, TLS_ROLE_PROXY));
    if (g->n_strangers > RPC_GATE_STRANGERS_MAX) {
        refuse(oldest_stranger(g), "too many connections have not identified themselves");
    }
}

void rpc_relay_tick(struct rpc_ticker *ticker)
{
    struct rpc_gate *g = CB_CONTAINER(ticker, struct rpc_gate, ticker);
    CB_LIST_FOREACH_SAFE(link, next, &g->strangers)
    {
        struct relay *r = CB_CONTAINER(link, struct relay, link);
        if (++r->ticks > RPC_GATE_HANDSHAKE_MS / RPC_TICK_MS) {
            refuse(r, "the peer did not identify itself in time");
        }
    }
}

void rpc_relay_close_strangers(struct rpc_gate *g)
{
    while (g->n_strangers > 0) {
        close_relay(oldest_stranger(g));
    }
}

/* --- who calls --- */

enum rpc_code rpc_relay_authorize(grpc_call *call, const char *path, const char **why)
{
    char *alias = grpc_call_get_peer(call);
    const struct relay *r = find(alias);
    gpr_free(alias);
    if (r == NULL) {
        *why = "the connection was closed";
        return RPC_UNAVAILABLE;
    }
    enum tls_role least = tls_access_least(path);
    if (tls_stream_role(r->pump.tls) >= least) {
        return RPC_OK;
    }
    cb_log(CB_LOG_WARN, "tls.denied", "from=%s who=\"%s\" method=%s needs=%s", r->from,
           tls_stream_peer(r->pump.tls), path, tls_role_name(least));
    *why = least == TLS_ROLE_NODE ? "only nodes may call this"
                                  : "this needs an operator's certificate";
    return RPC_PERMISSION_DENIED;
}

void rpc_relay_peer(grpc_call *call, char out[static CB_ADDRESS_MAX])
{
    char *peer = grpc_call_get_peer(call);
    const struct relay *r = find(peer);
    /* gRPC 1.51 names the peer of a plain socket after its descriptor too: see set_alias. */
    bool is_plain = r == NULL && CB_GRPC_IS_1_51 && strncmp(peer, "fd:", 3) == 0;
    if (!is_plain || !cb_listen_peer((int)strtol(peer + 3, NULL, 10), out)) {
        (void)snprintf(out, CB_ADDRESS_MAX, "%s", r != NULL ? r->from : peer);
    }
    gpr_free(peer);
}
