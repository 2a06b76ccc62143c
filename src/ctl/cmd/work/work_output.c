#include "ctl/cmd/work/work_output.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"

#define FULL_BYTES (16 * CB_MIB)
/* A reader counts as blocked while one piece takes longer than this. */
#define BLOCKED_NS (2 * CB_NS_PER_S)
#define POLL_MS 10

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_bytes = PTHREAD_COND_INITIALIZER;
static struct stream {
    int fd;
    struct cb_buf unwritten;
    uint64_t writing_since_ns; /* 0: it is not in a write */
    size_t n_dropped;
} streams[] = {{.fd = STDOUT_FILENO}, {.fd = STDERR_FILENO}};

void work_output_write_now(int fd, struct cb_span bytes)
{
    for (size_t at = 0; at < bytes.len;) {
        ssize_t n = write(fd, bytes.ptr + at, bytes.len - at);
        if (n < 0 && errno != EAGAIN && errno != EINTR) {
            return;
        }
        at += n > 0 ? (size_t)n : 0;
        (void)poll(NULL, 0, n < 0 ? POLL_MS : 0);
    }
}

static void *run(void *stream)
{
    struct stream *s = stream;
    uint8_t piece[PIPE_BUF]; /* both streams can share a pipe, which mixes longer writes */
    pthread_mutex_lock(&lock);
    for (;;) {
        while (cb_buf_len(&s->unwritten) == 0) {
            pthread_cond_wait(&has_bytes, &lock);
        }
        size_t len = cb_min(cb_buf_len(&s->unwritten), sizeof(piece));
        size_t n_dropped = s->n_dropped;
        memcpy(piece, cb_buf_span(&s->unwritten).ptr, len);
        const uint8_t *line_end = memrchr(piece, '\n', len);
        len = line_end != NULL ? (size_t)(line_end - piece) + 1 : len;
        s->n_dropped = 0;
        s->writing_since_ns = cb_clock_boottime_ns(cb_clock_system());
        pthread_mutex_unlock(&lock);
        if (n_dropped > 0) {
            work_output_log("dropped %zu bytes of output, because its reader was blocked",
                            n_dropped);
        }
        work_output_write_now(s->fd, cb_span(piece, len));
        pthread_mutex_lock(&lock);
        s->writing_since_ns = 0;
        cb_buf_consume(&s->unwritten, len);
        cb_buf_shrink(&s->unwritten, CB_MIB);
    }
    return NULL;
}

int work_output_start(void)
{
    int error = 0;
    for (size_t i = 0; i < 2 && error == 0; i++) {
        pthread_t thread;
        error = pthread_create(&thread, NULL, run, &streams[i]);
        error = error != 0 ? error : pthread_detach(thread);
    }
    return error;
}

static bool is_blocked(const struct stream *s)
{
    return s->writing_since_ns != 0 &&
           cb_clock_boottime_ns(cb_clock_system()) > s->writing_since_ns + BLOCKED_NS;
}

void work_output_write(int fd, struct cb_span bytes)
{
    struct stream *s = &streams[fd - STDOUT_FILENO];
    pthread_mutex_lock(&lock);
    if (cb_buf_len(&s->unwritten) >= FULL_BYTES && is_blocked(s)) {
        s->n_dropped += bytes.len;
    } else {
        cb_buf_append(&s->unwritten, bytes.ptr, bytes.len);
        pthread_cond_broadcast(&has_bytes);
    }
    pthread_mutex_unlock(&lock);
}

void work_output_log(const char *format, ...)
{
    char text[1024];
    struct cb_buf line = CB_BUF_NULL;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    cb_buf_printf(&line, "coolbeans work: %s\n", text);
    work_output_write(STDERR_FILENO, cb_buf_span(&line));
    cb_buf_fini(&line);
}

/* Returns true if a reader that is not blocked has at least `len` bytes to read. */
static bool has_backlog(size_t len)
{
    bool has = false;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < 2; i++) {
        has = has || (cb_buf_len(&streams[i].unwritten) >= len && !is_blocked(&streams[i]));
    }
    pthread_mutex_unlock(&lock);
    return has;
}

bool work_output_is_full(void)
{
    return has_backlog(FULL_BYTES);
}

void work_output_finish(void)
{
    while (has_backlog(1)) {
        (void)poll(NULL, 0, POLL_MS);
    }
}
