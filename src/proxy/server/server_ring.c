#include "proxy/server/server_ring.h"

#include <errno.h>
#include <liburing.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_mem.h"

struct server_ring {
    struct io_uring uring;
    bool has_failed; /* it holds stale requests, and must never submit again */
};

struct server_ring *server_ring_create(void)
{
    struct server_ring *r = cb_calloc(1, sizeof *r);
    if (io_uring_queue_init(SERVER_RING_SENDS, &r->uring, 0) != 0) {
        cb_free(r);
        return NULL;
    }
    return r;
}

void server_ring_destroy(struct server_ring *r)
{
    if (r != NULL) {
        io_uring_queue_exit(&r->uring);
        cb_free(r);
    }
}

static void take_result(struct server_ring *r, struct server_send *sends)
{
    struct io_uring_cqe *done = NULL;
    int e;
    do {
        e = io_uring_wait_cqe(&r->uring, &done);
    } while (e == -EINTR);
    CB_ASSERT(e == 0);
    sends[done->user_data].sent = done->res > 0 ? (size_t)done->res : 0;
    io_uring_cqe_seen(&r->uring, done);
}

void server_ring_send(struct server_ring *r, struct server_send *sends, unsigned count)
{
    CB_ASSERT(count <= SERVER_RING_SENDS);
    for (unsigned i = 0; i < count; i++) {
        sends[i].sent = 0;
    }
    if (r->has_failed) {
        return;
    }
    for (unsigned i = 0; i < count; i++) {
        struct io_uring_sqe *request = io_uring_get_sqe(&r->uring);
        CB_ASSERT(request != NULL);
        /* With MSG_DONTWAIT a send completes during the submission. */
        io_uring_prep_send(request, sends[i].fd, sends[i].bytes.ptr, sends[i].bytes.len,
                           MSG_DONTWAIT | MSG_NOSIGNAL);
        request->user_data = i;
    }
    int submitted = io_uring_submit(&r->uring);
    r->has_failed = submitted != (int)count;
    for (int i = 0; i < submitted; i++) {
        take_result(r, sends);
    }
}
