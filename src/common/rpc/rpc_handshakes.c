#include "common/rpc/rpc_handshakes.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_gate.h"
#include "common/rpc/rpc_relay.h"
#include "common/rpc/rpc_tcp.h"

/* Allows for some retransmissions. Ticks are slower while this thread is overloaded, so a peer does
 * not time out because of that. */
#define TIMEOUT_TICKS (5000 / RPC_TICK_MS)
/* The number of started handshakes that newer connections cannot displace. */
#define PROTECTED_MAX (RPC_HANDSHAKES_MAX / 2)

static struct rpc_relay *relay_of(struct cb_list *link)
{
    return CB_CONTAINER(link, struct rpc_relay, link);
}

/* --- the end of a handshake --- */

static void finish(struct rpc_relay *r)
{
    struct rpc_handshakes *h = &r->gate->handshakes;
    cb_list_remove(&r->link);
    if (--h->count == 0) {
        CB_ASSERT(uv_timer_stop(&h->ticks) == 0);
    }
    rpc_pump_close(&r->pump);
}

static void refuse(struct rpc_relay *r, const char *why)
{
    tls_stream_log_refusal(r->pump.tls, "grpc", r->peer.address, why);
    finish(r);
}

static void on_ended(struct rpc_pump *p)
{
    struct rpc_relay *r = CB_CONTAINER(p, struct rpc_relay, pump);
    rpc_relay_log_end(r);
    finish(r);
}

/* A libuv handle cannot move to another loop, and closing it closes its descriptor. */
static void on_opened(struct rpc_pump *p)
{
    struct rpc_relay *r = CB_CONTAINER(p, struct rpc_relay, pump);
    uv_os_fd_t fd;
    CB_ASSERT(uv_fileno(&p->outer.handle, &fd) == 0);
    r->tcp_fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (r->tcp_fd < 0) {
        refuse(r, strerror(errno));
    } else {
        finish(r);
    }
}

static void on_closed(struct rpc_pump *p)
{
    struct rpc_relay *r = CB_CONTAINER(p, struct rpc_relay, pump);
    if (r->tcp_fd < 0) {
        rpc_relay_destroy(r);
    } else if (rpc_relay_prepare(r)) {
        rpc_thread_post(rpc_home(r->gate->rpc), &r->task, rpc_relay_register);
    } else {
        tls_stream_log_refusal(p->tls, "grpc", r->peer.address, strerror(errno));
        (void)close(r->tcp_fd);
        rpc_relay_destroy(r);
    }
}

static void on_tick(uv_timer_t *ticks)
{
    struct rpc_handshakes *h = CB_CONTAINER(ticks, struct rpc_handshakes, ticks);
    CB_LIST_FOREACH_SAFE(link, next, &h->relays)
    {
        if (++relay_of(link)->ticks > TIMEOUT_TICKS) {
            refuse(relay_of(link), "the peer did not identify itself in time");
        }
    }
}

/* --- accepting --- */

/* If the oldest always had to go, a storm of slow peers would displace each other for ever. If the
 * newest had to, stalled peers would lock everyone out. */
static struct rpc_relay *choose_displaced(struct rpc_handshakes *h)
{
    struct cb_list *link = cb_list_first(&h->relays);
    for (int i = 0; i < PROTECTED_MAX && tls_stream_is_half_way(relay_of(link)->pump.tls); i++) {
        link = link->next;
    }
    return relay_of(link);
}

/* Returns true if the peer gave up while it was in the backlog. */
static bool is_abandoned(int fd)
{
    struct rpc_tcp_info info;
    return rpc_tcp_read(fd, &info) && !info.is_connected;
}

static void on_accepted(void *ctx, int fd)
{
    static const struct rpc_pump_events events = {
        .opened = on_opened, .ended = on_ended, .closed = on_closed};
    struct rpc_gate *g = ctx;
    struct rpc_handshakes *h = &g->handshakes;
    struct rpc_peer peer = {.tcp_fd = -1};
    if (is_abandoned(fd) || !cb_listen_peer(fd, peer.address)) {
        (void)close(fd);
        return;
    }
    if (h->count == RPC_HANDSHAKES_MAX) {
        refuse(choose_displaced(h), "too many connections have not identified themselves");
    }
    struct rpc_relay *r = cb_malloc(sizeof *r);
    *r = (struct rpc_relay){.gate = g, .peer = peer, .tcp_fd = -1};
    cb_list_push_back(&h->relays, &r->link);
    if (h->count++ == 0) {
        CB_ASSERT(uv_timer_start(&h->ticks, on_tick, RPC_TICK_MS, RPC_TICK_MS) == 0);
    }
    rpc_tcp_configure_accepted(fd);
    rpc_pump_open(&r->pump, h->thread, &events);
    CB_ASSERT(uv_tcp_open(&r->pump.outer.tcp, fd) == 0);
    rpc_pump_start(&r->pump, tls_stream_accept(g->tls, TLS_ROLE_VIEWER));
}

/* --- start and stop --- */

static void on_start(struct rpc_task *start)
{
    struct rpc_gate *g = CB_CONTAINER(start, struct rpc_gate, handshakes.start);
    struct rpc_handshakes *h = &g->handshakes;
    cb_list_init(&h->relays);
    CB_ASSERT(uv_timer_init(rpc_thread_loop(h->thread), &h->ticks) == 0);
    h->acceptor = cb_acceptor_open(rpc_thread_loop(h->thread), &g->sockets, on_accepted, g);
    cb_acceptor_keep_reserve(h->acceptor);
}

void rpc_handshakes_start(struct rpc_gate *g)
{
    g->handshakes.thread = rpc_thread_start("rpc-handshakes");
    rpc_thread_post(g->handshakes.thread, &g->handshakes.start, on_start);
}

static void on_stop(struct rpc_task *stop)
{
    struct rpc_handshakes *h = CB_CONTAINER(stop, struct rpc_handshakes, stop);
    cb_acceptor_close(h->acceptor);
    while (h->count > 0) {
        finish(relay_of(cb_list_first(&h->relays)));
    }
    uv_close((uv_handle_t *)&h->ticks, NULL);
}

void rpc_handshakes_stop(struct rpc_gate *g)
{
    if (g->handshakes.thread != NULL) {
        rpc_thread_post(g->handshakes.thread, &g->handshakes.stop, on_stop);
        rpc_thread_stop(g->handshakes.thread);
    }
}
