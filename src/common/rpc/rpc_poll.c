#include "common/rpc/rpc_poll.h"

#include <grpc/support/time.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/epoll.h>

#include "common/base/cb_assert.h"

static atomic_int grpc_set = -1;
static _Thread_local bool is_probing;

/* Replaces the C library's function, for two reasons. gRPC has no call that returns its epoll set.
 * And gRPC fetches up to 100 events but handles one per poll, so the others would wait in its
 * memory while the set looks idle. With one event per call, pending work always keeps the set
 * readable, even if one of gRPC's own threads polls too. Other callers are not affected. */
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
int epoll_wait(int set, struct epoll_event *events, int max, int timeout_ms)
{
    if (is_probing) {
        atomic_store(&grpc_set, set);
    }
    bool is_grpc = set == atomic_load_explicit(&grpc_set, memory_order_relaxed);
    return epoll_pwait(set, events, is_grpc ? 1 : max, timeout_ms, NULL);
}

bool rpc_poll_open(struct rpc_poll *p)
{
    p->queue = grpc_completion_queue_create_for_next(NULL);
    is_probing = true;
    rpc_poll_step(p);
    is_probing = false;
    p->fd = atomic_load(&grpc_set);
    if (p->fd < 0) {
        rpc_poll_close(p);
    }
    return p->queue != NULL;
}

void rpc_poll_step(struct rpc_poll *p)
{
    grpc_event ev = grpc_completion_queue_next(p->queue, gpr_inf_past(GPR_CLOCK_MONOTONIC), NULL);
    CB_ASSERT(ev.type == GRPC_QUEUE_TIMEOUT);
}

bool rpc_poll_is_ready(const struct rpc_poll *p)
{
    return poll(&(struct pollfd){.fd = p->fd, .events = POLLIN}, 1, 0) > 0;
}

void rpc_poll_close(struct rpc_poll *p)
{
    grpc_completion_queue_destroy(p->queue);
    p->queue = NULL;
    atomic_store(&grpc_set, -1);
}
