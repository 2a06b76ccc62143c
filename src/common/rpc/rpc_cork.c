#include "common/rpc/rpc_cork.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_tcp.h"
#include "common/sys/cb_acceptor.h"

/* Limits the delay of pings and of other calls on the connection. */
#define HOLD_MS 10
/* A large message can need window updates to arrive at all, and is seldom the only one. Nothing is
 * held for this time after it. */
#define PAUSE_MS 1000

struct rpc_cork {
    int fd;
    struct rpc *rpc;
    struct rpc_io *io;
    uv_timer_t timer; /* active while the output is held */
    size_t credit;    /* bytes received in that time */
    uint64_t paused_until_ms;
    struct rpc_task closing;
};

struct rpc_cork *rpc_cork_open(struct rpc *rpc, int fd, struct rpc_io *io)
{
    struct rpc_tcp_info info;
    int own_fd = fd >= 0 && rpc_tcp_read(fd, &info) ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;
    if (own_fd < 0) {
        return NULL;
    }
    if (cb_acceptor_is_reserved(own_fd)) {
        (void)close(own_fd);
        return NULL;
    }
    struct rpc_cork *c = cb_malloc(sizeof *c);
    *c = (struct rpc_cork){.fd = own_fd, .rpc = rpc, .io = io};
    rpc_object_opened(rpc);
    CB_ASSERT(uv_timer_init(rpc_loop(rpc), &c->timer) == 0);
    c->timer.data = c;
    return c;
}

static bool is_holding(const struct rpc_cork *c)
{
    return uv_is_active((const uv_handle_t *)&c->timer) != 0;
}

static void on_timer(uv_timer_t *timer)
{
    rpc_cork_push(timer->data);
}

void rpc_cork_hold(struct rpc_cork *c, size_t len)
{
    if (c == NULL) {
        return;
    }
    uint64_t now_ms = uv_now(c->timer.loop);
    c->credit = is_holding(c) ? c->credit + len : len;
    if (c->credit > RPC_HELD_CREDIT_MAX) {
        c->paused_until_ms = now_ms + PAUSE_MS;
        rpc_cork_release(c);
    } else if (!is_holding(c) && now_ms >= c->paused_until_ms) {
        rpc_tcp_cork(c->fd, true);
        CB_ASSERT(uv_timer_start(&c->timer, on_timer, HOLD_MS, 0) == 0);
    }
}

struct rpc_cork *rpc_cork_take(struct rpc_cork *c)
{
    if (c == NULL || !is_holding(c)) {
        return NULL;
    }
    CB_ASSERT(uv_timer_stop(&c->timer) == 0);
    return c;
}

void rpc_cork_push(const struct rpc_cork *c)
{
    if (c != NULL) {
        rpc_tcp_cork(c->fd, false);
    }
}

void rpc_cork_release(struct rpc_cork *c)
{
    rpc_cork_push(rpc_cork_take(c));
}

static void destroy(struct rpc_task *closing)
{
    struct rpc_cork *c = CB_CONTAINER(closing, struct rpc_cork, closing);
    (void)close(c->fd);
    cb_free(c);
}

/* A send can complete before the I/O thread has pushed it, so that thread frees the cork. */
static void on_closed(uv_handle_t *timer)
{
    struct rpc_cork *c = timer->data;
    struct rpc *rpc = c->rpc;
    if (c->io != NULL) {
        rpc_thread_post(c->io->thread, &c->closing, destroy);
    } else {
        destroy(&c->closing);
    }
    rpc_object_closed(rpc);
}

void rpc_cork_close(struct rpc_cork *c)
{
    if (c != NULL) {
        rpc_cork_release(c);
        uv_close((uv_handle_t *)&c->timer, on_closed);
    }
}
