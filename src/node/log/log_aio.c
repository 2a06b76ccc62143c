#include "node/log/log_aio.h"

#include <errno.h>
#include <linux/aio_abi.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <uv.h>

#include "common/base/cb_mem.h"

#define QUEUE_LENGTH 64

struct log_aio {
    log_aio_done_fn done;
    void *data;
    aio_context_t queue;
    int event_fd;
    uv_poll_t poll;
    uv_thread_t thread;
    uv_sem_t n_pending;
    uv_mutex_t lock;        /* of the two queues of struct iocb below */
    struct cb_buf pending;  /* from the loop to the thread */
    struct cb_buf rejected; /* from the thread to the loop */
};

static void push(struct log_aio *a, struct cb_buf *queue, const struct iocb *cb)
{
    uv_mutex_lock(&a->lock);
    cb_buf_append(queue, cb, sizeof *cb);
    uv_mutex_unlock(&a->lock);
}

static bool pop(struct log_aio *a, struct cb_buf *queue, struct iocb *out)
{
    uv_mutex_lock(&a->lock);
    bool has_one = cb_buf_len(queue) > 0;
    if (has_one) {
        memcpy(out, queue->base + queue->start, sizeof *out);
        cb_buf_consume(queue, sizeof *out);
    }
    uv_mutex_unlock(&a->lock);
    return has_one;
}

static void submit_forever(void *arg)
{
    struct log_aio *a = arg;
    struct iocb cb;
    struct iocb *list[] = {&cb};
    for (;;) {
        uv_sem_wait(&a->n_pending);
        if (pop(a, &a->pending, &cb) && syscall(SYS_io_submit, a->queue, 1L, list) != 1) {
            push(a, &a->rejected, &cb);
            CB_ASSERT(eventfd_write(a->event_fd, 1) == 0);
        }
    }
}

static void on_events(uv_poll_t *poll, int status, int events)
{
    struct log_aio *a = poll->data;
    struct io_event done[QUEUE_LENGTH];
    struct timespec no_time = {0};
    struct iocb cb;
    eventfd_t count;
    (void)status;
    (void)events;
    (void)eventfd_read(a->event_fd, &count); /* only resets the counter */
    long n = syscall(SYS_io_getevents, a->queue, 0L, (long)QUEUE_LENGTH, done, &no_time);
    for (long i = 0; i < n; i++) {
        struct log_write *w = (struct log_write *)(uintptr_t)done[i].data;
        a->done(a->data, w, done[i].res == (int64_t)w->bytes.len);
    }
    while (pop(a, &a->rejected, &cb)) {
        a->done(a->data, (struct log_write *)(uintptr_t)cb.aio_data, false);
    }
}

void log_aio_write(struct log_aio *a, int fd, struct log_write *w)
{
    const struct iocb cb = {
        .aio_data = (uintptr_t)w,
        .aio_lio_opcode = IOCB_CMD_PWRITE,
        .aio_rw_flags = RWF_DSYNC,
        .aio_fildes = (uint32_t)fd,
        .aio_buf = (uintptr_t)w->bytes.ptr,
        .aio_nbytes = w->bytes.len,
        .aio_offset = (int64_t)w->offset,
        .aio_flags = IOCB_FLAG_RESFD,
        .aio_resfd = (uint32_t)a->event_fd,
    };
    push(a, &a->pending, &cb);
    uv_sem_post(&a->n_pending);
}

struct log_aio *log_aio_open(struct uv_loop_s *loop, log_aio_done_fn done, void *data)
{
    aio_context_t queue = 0;
    int event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (event_fd < 0) {
        return NULL;
    }
    if (syscall(SYS_io_setup, QUEUE_LENGTH, &queue) != 0) {
        int error = errno;
        (void)close(event_fd);
        errno = error;
        return NULL;
    }
    struct log_aio *a = cb_malloc(sizeof *a);
    *a = (struct log_aio){.done = done, .data = data, .queue = queue, .event_fd = event_fd};
    CB_ASSERT(uv_mutex_init(&a->lock) == 0 && uv_sem_init(&a->n_pending, 0) == 0);
    CB_ASSERT(uv_poll_init(loop, &a->poll, event_fd) == 0);
    a->poll.data = a;
    CB_ASSERT(uv_poll_start(&a->poll, UV_READABLE, on_events) == 0);
    int error = uv_thread_create(&a->thread, submit_forever, a);
    if (error != 0) {
        cb_die("cannot start the raft log's thread: %s; raise the limit on tasks",
               uv_strerror(error));
    }
    return a;
}
