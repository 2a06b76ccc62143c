#include "ctl/cmd/work/work_output.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

#define FULL_BYTES CB_MIB
#define BYTES_MAX (16 * CB_MIB)
#define FINISH_MS 5000
#define POLL_MS 10

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_bytes = PTHREAD_COND_INITIALIZER;
static struct cb_buf waiting;
static size_t unwritten; /* those, and the ones that the thread has taken */

static void write_all(struct cb_span bytes)
{
    for (size_t at = 0; at < bytes.len;) {
        ssize_t n = write(STDERR_FILENO, bytes.ptr + at, bytes.len - at);
        if (n < 0 && errno != EAGAIN && errno != EINTR) {
            return; /* the jobs matter more than our log */
        }
        at += n > 0 ? (size_t)n : 0;
        (void)poll(NULL, 0, n < 0 ? POLL_MS : 0);
    }
}

static void *run(void *unused)
{
    (void)unused;
    pthread_mutex_lock(&lock);
    for (;;) {
        while (cb_buf_len(&waiting) == 0) {
            pthread_cond_wait(&has_bytes, &lock);
        }
        struct cb_buf taken = cb_buf_take(&waiting);
        pthread_mutex_unlock(&lock);
        write_all(cb_buf_span(&taken));
        pthread_mutex_lock(&lock);
        unwritten -= cb_buf_len(&taken);
        cb_buf_fini(&taken);
    }
    return NULL;
}

int work_output_start(void)
{
    pthread_t thread;
    int error = pthread_create(&thread, NULL, run, NULL);
    return error != 0 ? error : pthread_detach(thread);
}

void work_output_write(struct cb_span bytes)
{
    pthread_mutex_lock(&lock);
    if (unwritten < BYTES_MAX) {
        cb_buf_append(&waiting, bytes.ptr, bytes.len);
        unwritten += bytes.len;
        pthread_cond_signal(&has_bytes);
    }
    pthread_mutex_unlock(&lock);
}

static size_t count_unwritten(void)
{
    pthread_mutex_lock(&lock);
    size_t n = unwritten;
    pthread_mutex_unlock(&lock);
    return n;
}

bool work_output_is_full(void)
{
    return count_unwritten() >= FULL_BYTES;
}

void work_output_finish(void)
{
    for (unsigned waited_ms = 0; waited_ms < FINISH_MS && count_unwritten() > 0;
         waited_ms += POLL_MS) {
        (void)poll(NULL, 0, POLL_MS);
    }
}
