#include "common/sys/cb_acceptor.h"

#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"

#define RETRY_MS 100
/* Limits how long a flood of connections keeps the loop from its other work. */
#define ACCEPTS_PER_TURN 32
#define RESERVED_FDS_MAX 128

struct cb_acceptor {
    struct cb_listen sockets;
    uv_poll_t polls[CB_LINK_LISTENERS_MAX]; /* one for each socket */
    uv_timer_t retry;
    size_t open_handles;
    unsigned per_turn;
    bool keeps_reserve;
    bool is_failing; /* since the last successful accept */
    cb_acceptor_fn accepted;
    void *ctx;
};

static void on_readable(uv_poll_t *poll, int status, int events);

static void resume(uv_timer_t *retry)
{
    struct cb_acceptor *a = retry->data;
    for (size_t i = 0; i < a->sockets.count; i++) {
        CB_ASSERT(uv_poll_start(&a->polls[i], UV_READABLE, on_readable) == 0);
    }
}

static void postpone(struct cb_acceptor *a, size_t i, int error)
{
    char at[CB_ADDRESS_MAX];
    if (!a->is_failing && cb_listen_describe(a->sockets.fds[i], at)) {
        cb_log(CB_LOG_WARN, "link.accept", "at=%s err=\"%s\"", at, strerror(error));
    }
    a->is_failing = true;
    CB_ASSERT(uv_poll_stop(&a->polls[i]) == 0);
    CB_ASSERT(uv_timer_start(&a->retry, resume, RETRY_MS, 0) == 0);
}

bool cb_acceptor_is_reserved(int fd)
{
    struct rlimit limit;
    CB_ASSERT(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    return (uint64_t)fd + cb_min(limit.rlim_cur / 8, RESERVED_FDS_MAX) >= limit.rlim_cur;
}

/* The kernel always assigns the lowest free descriptor. */
static bool is_next_reserved(void)
{
    int fd = eventfd(0, EFD_CLOEXEC);
    if (fd >= 0) {
        (void)close(fd);
    }
    return fd < 0 || cb_acceptor_is_reserved(fd);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct cb_acceptor *a = poll->data;
    size_t i = (size_t)(poll - a->polls);
    (void)status; /* accept4 reports the socket's error */
    (void)events;
    for (unsigned n = 0; n < a->per_turn; n++) {
        if (a->keeps_reserve && is_next_reserved()) {
            postpone(a, i, EMFILE);
            return;
        }
        int fd = accept4(a->sockets.fds[i], NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            a->is_failing = false;
            a->accepted(a->ctx, fd);
        } else if (errno == EAGAIN) {
            return;
        } else if (errno != ECONNABORTED && errno != EINTR) {
            postpone(a, i, errno);
            return;
        }
    }
}

static void adopt(struct cb_acceptor *a, uv_handle_t *handle)
{
    handle->data = a;
    uv_unref(handle);
    a->open_handles++;
}

struct cb_acceptor *
cb_acceptor_open(uv_loop_t *loop, struct cb_listen *sockets, cb_acceptor_fn accepted, void *ctx)
{
    struct cb_acceptor *a = cb_malloc(sizeof *a);
    *a = (struct cb_acceptor){
        .sockets = *sockets, .per_turn = ACCEPTS_PER_TURN, .accepted = accepted, .ctx = ctx};
    sockets->count = 0;
    for (size_t i = 0; i < a->sockets.count; i++) {
        CB_ASSERT(uv_poll_init(loop, &a->polls[i], a->sockets.fds[i]) == 0);
        adopt(a, (uv_handle_t *)&a->polls[i]);
    }
    CB_ASSERT(uv_timer_init(loop, &a->retry) == 0);
    adopt(a, (uv_handle_t *)&a->retry);
    resume(&a->retry);
    return a;
}

void cb_acceptor_limit(struct cb_acceptor *a, unsigned count)
{
    a->per_turn = count;
}

void cb_acceptor_keep_reserve(struct cb_acceptor *a)
{
    a->keeps_reserve = true;
}

static void on_closed(uv_handle_t *handle)
{
    struct cb_acceptor *a = handle->data;
    if (--a->open_handles == 0) {
        cb_free(a);
    }
}

void cb_acceptor_close(struct cb_acceptor *a)
{
    if (a == NULL) {
        return;
    }
    for (size_t i = 0; i < a->sockets.count; i++) {
        uv_close((uv_handle_t *)&a->polls[i], on_closed);
    }
    uv_close((uv_handle_t *)&a->retry, on_closed);
    cb_listen_close(&a->sockets);
}
