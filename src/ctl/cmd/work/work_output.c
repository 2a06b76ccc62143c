#include "ctl/cmd/work/work_output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"

#define FULL_BYTES (16 * CB_MIB)
/* Limits the output of other jobs that a job waits for before a file is synced. */
#define UNSYNCED_MAX (4 * CB_MIB)
/* Standard error counts as blocked, and standard output as stalled, while a piece takes longer. */
#define BLOCKED_NS (2 * CB_NS_PER_S)
#define STALLED_NS (100 * CB_NS_PER_MS)
#define POLL_MS 10
#define RETRY_MS 100

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_bytes = PTHREAD_COND_INITIALIZER;
static struct work_output_watch *watches;
static struct stream {
    int fd;
    struct cb_buf unwritten;
    bool is_file, is_terminal;
    uint64_t n_received, n_written;
    uint64_t n_unsynced;       /* written after those; only its thread uses this */
    uint64_t writing_since_ns; /* 0: it is not in a write */
    size_t n_dropped;          /* only for standard error */
    enum work_stream state;    /* only for standard output, as is `error` */
    int error;
} streams[] = {{.fd = STDOUT_FILENO}, {.fd = STDERR_FILENO}};
static struct stream *const out = &streams[0];
static struct stream *const err = &streams[1];

/* Returns an errno, and leaves the unwritten bytes in `rest`. */
static int write_all(int fd, struct cb_span *rest)
{
    while (rest->len > 0) {
        ssize_t n = write(fd, rest->ptr, rest->len);
        if (n > 0) {
            *rest = cb_span(rest->ptr + n, rest->len - (size_t)n);
        } else if (n == 0 || errno == EAGAIN || errno == EINTR) {
            (void)poll(NULL, 0, POLL_MS);
        } else {
            return errno;
        }
    }
    return 0;
}

void work_output_write_now(int fd, struct cb_span bytes)
{
    (void)write_all(fd, &bytes);
}

static bool is_queued(uint64_t end)
{
    return out->n_written < end && out->state != WORK_STREAM_CLOSED;
}

/* Records and logs the result of a write to standard output. Returns the new state. */
static enum work_stream note_write(uint64_t n_written, int error, bool is_final)
{
    pthread_mutex_lock(&lock);
    enum work_stream was = out->state;
    enum work_stream now = was == WORK_STREAM_CLOSED || is_final ? WORK_STREAM_CLOSED
                           : error != 0                          ? WORK_STREAM_FAILING
                                                                 : WORK_STREAM_OK;
    out->state = now;
    out->error = error != 0 ? error : out->error;
    out->n_written += n_written;
    for (const struct work_output_watch *w = watches; w != NULL; w = w->next) {
        if (!is_queued(w->end)) {
            (void)eventfd_write(w->fd, 1);
        }
    }
    pthread_mutex_unlock(&lock);
    if (now != was && now == WORK_STREAM_FAILING) {
        work_output_log("cannot write standard output: %s; trying again, and taking no new job",
                        strerror(error));
    } else if (now != was && now == WORK_STREAM_OK) { /* the first message may have failed too */
        work_output_log("standard output works again, after: %s", strerror(work_output_error()));
    }
    return now;
}

/* Returns true for a lack of space or memory. A job that waited for any other error to end could
 * stay reserved for ever. */
static bool is_temporary(int error)
{
    return error == ENOSPC || error == EDQUOT || error == EFBIG || error == ENOBUFS ||
           error == ENOMEM;
}

/* Bytes of a file count as written only once they would survive a power cut. A failed sync is not
 * retried, because the kernel may have dropped the pages. Returns the new state. */
static enum work_stream write_output(struct cb_span *rest, bool is_last)
{
    size_t len = rest->len;
    int error = write_all(out->fd, rest);
    if (out->is_terminal && error == EIO) { /* it has hung up, so nobody could read the bytes */
        return note_write(len, 0, false);
    }
    uint64_t n = out->n_unsynced += len - rest->len;
    if (out->is_file && error == 0 && !is_last && n < UNSYNCED_MAX) {
        return note_write(0, 0, false);
    }
    if (out->is_file && n > 0 && fdatasync(out->fd) != 0 && errno != EINVAL) {
        return note_write(0, errno, true);
    }
    out->n_unsynced = 0;
    return note_write(n, error, error != 0 && !is_temporary(error));
}

static void write_piece(const struct stream *s, struct cb_span rest, bool is_last)
{
    if (s == err) {
        work_output_write_now(s->fd, rest);
        return;
    }
    while (write_output(&rest, is_last) == WORK_STREAM_FAILING) {
        (void)poll(NULL, 0, RETRY_MS);
    }
}

static void *run(void *stream)
{
    struct stream *s = stream;
    uint8_t piece[PIPE_BUF]; /* both streams can share a pipe, which mixes longer writes */
    sigset_t file_limit;     /* `ulimit -f` must cause a write error, and not kill `work` */
    CB_ASSERT(sigemptyset(&file_limit) == 0 && sigaddset(&file_limit, SIGXFSZ) == 0 &&
              pthread_sigmask(SIG_BLOCK, &file_limit, NULL) == 0);
    pthread_mutex_lock(&lock);
    for (;;) {
        while (cb_buf_len(&s->unwritten) == 0 || s->state == WORK_STREAM_CLOSED) {
            pthread_cond_wait(&has_bytes, &lock);
        }
        size_t len = cb_min(cb_buf_len(&s->unwritten), sizeof(piece));
        size_t n_dropped = s->n_dropped;
        memcpy(piece, cb_buf_span(&s->unwritten).ptr, len);
        const uint8_t *line_end = memrchr(piece, '\n', len);
        len = line_end != NULL ? (size_t)(line_end - piece) + 1 : len;
        bool is_last = len == cb_buf_len(&s->unwritten);
        s->n_dropped = 0;
        s->writing_since_ns = cb_clock_boottime_ns(cb_clock_system());
        pthread_mutex_unlock(&lock);
        if (n_dropped > 0) {
            work_output_log("dropped %zu bytes of standard error, because its reader was blocked",
                            n_dropped);
        }
        write_piece(s, cb_span(piece, len), is_last);
        pthread_mutex_lock(&lock);
        s->writing_since_ns = 0;
        cb_buf_consume(&s->unwritten, len);
        cb_buf_shrink(&s->unwritten, CB_MIB);
    }
    return NULL;
}

void work_output_prepare(void)
{
    int null = open("/dev/null", O_RDWR);
    if ((fcntl(out->fd, F_GETFL) & O_ACCMODE) == O_RDONLY) {
        (void)dup2(null, out->fd);
    }
    (void)close(null);
    (void)signal(SIGPIPE, SIG_IGN);
}

int work_output_start(void)
{
    static size_t n_started;
    for (; n_started < 2; n_started++) {
        struct stream *s = &streams[n_started];
        struct stat st = {0};
        pthread_t thread;
        s->is_file = fstat(s->fd, &st) == 0 && S_ISREG(st.st_mode);
        /* isatty fails with EIO if the terminal has already hung up. */
        s->is_terminal = S_ISCHR(st.st_mode) && (isatty(s->fd) || errno == EIO);
        int error = pthread_create(&thread, NULL, run, s);
        if (error != 0) {
            return error;
        }
        CB_ASSERT(pthread_detach(thread) == 0);
    }
    return 0;
}

static bool has_waited(const struct stream *s, uint64_t ns)
{
    return s->writing_since_ns != 0 &&
           cb_clock_boottime_ns(cb_clock_system()) > s->writing_since_ns + ns;
}

uint64_t work_output_write(int fd, struct cb_span bytes)
{
    struct stream *s = &streams[fd - STDOUT_FILENO];
    pthread_mutex_lock(&lock);
    uint64_t end = s->n_received += bytes.len;
    if (s == err && cb_buf_len(&s->unwritten) >= FULL_BYTES && has_waited(s, BLOCKED_NS)) {
        s->n_dropped += bytes.len;
    } else if (s->state != WORK_STREAM_CLOSED) {
        cb_buf_append(&s->unwritten, bytes.ptr, bytes.len);
        pthread_cond_broadcast(&has_bytes);
    }
    pthread_mutex_unlock(&lock);
    return end;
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

/* A command with nothing in the buffer never waits, so a flood of another cannot starve it. */
struct work_output work_output_state(uint64_t end)
{
    pthread_mutex_lock(&lock);
    bool is_full = is_queued(end) && cb_buf_len(&out->unwritten) >= FULL_BYTES;
    struct work_output state = {.stream = out->state,
                                .is_unwritten = out->n_written < end,
                                .is_full = is_full,
                                .is_stalled = is_full && has_waited(out, STALLED_NS)};
    pthread_mutex_unlock(&lock);
    return state;
}

bool work_output_watch(struct work_output_watch *w, uint64_t end)
{
    pthread_mutex_lock(&lock);
    bool must_wait = is_queued(end);
    *w = (struct work_output_watch){.fd = -1, .end = end, .next = watches};
    if (must_wait) {
        w->fd = eventfd(0, EFD_CLOEXEC);
    }
    if (w->fd >= 0) {
        watches = w;
    }
    pthread_mutex_unlock(&lock);
    return must_wait;
}

void work_output_unwatch(struct work_output_watch *w)
{
    if (w->fd < 0) {
        return;
    }
    pthread_mutex_lock(&lock);
    struct work_output_watch **link = &watches;
    while (*link != w) {
        link = &(*link)->next;
    }
    *link = w->next;
    pthread_mutex_unlock(&lock);
    (void)close(w->fd);
}

void work_output_close(void)
{
    pthread_mutex_lock(&lock);
    out->state = WORK_STREAM_CLOSED;
    pthread_mutex_unlock(&lock);
}

int work_output_error(void)
{
    pthread_mutex_lock(&lock);
    int error = out->error;
    pthread_mutex_unlock(&lock);
    return error;
}

/* Returns true if standard error is not blocked, and has at least `len` unwritten bytes. */
static bool has_backlog(size_t len)
{
    pthread_mutex_lock(&lock);
    bool has = cb_buf_len(&err->unwritten) >= len && !has_waited(err, BLOCKED_NS);
    pthread_mutex_unlock(&lock);
    return has;
}

bool work_output_is_log_full(void)
{
    return has_backlog(FULL_BYTES);
}

void work_output_finish(void)
{
    if (work_output_state(0).stream == WORK_STREAM_CLOSED) {
        work_output_log("exiting, because standard output cannot be written: %s",
                        strerror(work_output_error()));
    }
    while (has_backlog(1)) {
        (void)poll(NULL, 0, POLL_MS);
    }
}
