#include "common/base/cb_stderr.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* A pipe that polls as writable has a free page, and a socket has more. That holds a log line from
 * each of the processes of `coolbeans serve`, even if all poll at once. A terminal may have only
 * one free byte, so it is opened again, which gives this process its own flags. */
static ssize_t write_some(const char *text, size_t len)
{
    int flags = O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC;
    int own = isatty(STDERR_FILENO) ? open("/proc/self/fd/2", flags) : -1;
    ssize_t n = write(own >= 0 ? own : STDERR_FILENO, text, len < PIPE_BUF ? len : PIPE_BUF);
    if (own >= 0) {
        (void)close(own);
    }
    return n;
}

size_t cb_stderr_write(const char *text, size_t len, int wait_ms)
{
    size_t done = 0;
    while (done < len) {
        struct pollfd fd = {.fd = STDERR_FILENO, .events = POLLOUT};
        int ready = poll(&fd, 1, wait_ms);
        if (ready < 0 && errno == EINTR) {
            continue;
        }
        ssize_t n = fd.revents == POLLOUT ? write_some(text + done, len - done) : 0;
        if (n <= 0) {
            break;
        }
        done += (size_t)n;
    }
    return done;
}

void cb_stderr_fatal(const char *fmt, ...)
{
    char text[CB_STDERR_FATAL_MAX];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    size_t len = strlen(text);
    text[len] = '\n';
    (void)cb_stderr_write(text, len + 1, CB_STDERR_FATAL_WAIT_MS);
}
