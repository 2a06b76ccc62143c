#include "common/beanstalk/beanstalk.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/sys/cb_dial.h"

#define READ_SIZE (8 * CB_KIB)
/* The most that beanstalkd's -z allows. Memory is taken as bytes come, not as they are
 * announced. */
#define BODY_MAX (1024 * CB_MIB)

const char *beanstalk_connect(struct beanstalk *p, const char *address, uint64_t timeout_ns)
{
    p->address = address;
    return cb_dial(address, timeout_ns, &p->fd);
}

void beanstalk_set_timeout(struct beanstalk *p, unsigned seconds)
{
    const struct timeval timeout = {.tv_sec = (time_t)seconds};
    /* It fails only for a closed connection, and the next read reports that. */
    (void)setsockopt(p->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
}

static bool fail(struct beanstalk *p, const char *cause)
{
    if (p->error != NULL && p->fd >= 0) {
        cb_buf_printf(p->error,
                      "no valid reply from %s: %s%s; check the cluster with 'coolbeans status'",
                      p->address, cause, p->is_query ? "" : ". The command may still take effect");
    }
    return beanstalk_close(p);
}

static bool fail_with_errno(struct beanstalk *p)
{
    return fail(p, strerror(errno == EAGAIN ? ETIMEDOUT : errno));
}

bool beanstalk_close(struct beanstalk *p)
{
    if (p->fd >= 0) {
        (void)close(p->fd);
    }
    cb_buf_fini(&p->in);
    *p = (struct beanstalk){.fd = -1, .error = p->error};
    return false;
}

bool beanstalk_is_open(struct beanstalk *p)
{
    struct pollfd end = {.fd = p->fd, .events = POLLRDHUP};
    return p->fd >= 0 && (poll(&end, 1, 0) <= 0 || beanstalk_close(p));
}

bool beanstalk_send(struct beanstalk *p, struct cb_span bytes)
{
    for (size_t at = 0; at < bytes.len;) {
        ssize_t n = TEMP_FAILURE_RETRY(send(p->fd, bytes.ptr + at, bytes.len - at, MSG_NOSIGNAL));
        if (n < 0) {
            return fail_with_errno(p);
        }
        at += (size_t)n;
    }
    return true;
}

bool beanstalk_send_pipelined(struct beanstalk *p, struct cb_buf *lines)
{
    bool ok = beanstalk_send(p, cb_buf_span(lines));
    cb_buf_fini(lines);
    /* beanstalkd holds its second reply back until the first is acknowledged, which would otherwise
     * take 40 ms. This fails harmlessly on a Unix socket. */
    const int on = 1;
    (void)setsockopt(p->fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on));
    return ok;
}

bool beanstalk_receive(struct beanstalk *p)
{
    ssize_t n = TEMP_FAILURE_RETRY(recv(p->fd, cb_buf_reserve(&p->in, READ_SIZE), READ_SIZE, 0));
    if (n <= 0) {
        return n == 0 ? fail(p, "it closed the connection") : fail_with_errno(p);
    }
    cb_buf_commit(&p->in, (size_t)n);
    return true;
}

/* Its length with CR LF; 0: none came. */
static size_t read_line(struct beanstalk *p)
{
    do {
        struct cb_span in = cb_buf_span(&p->in);
        size_t most = in.len < sizeof(p->line) ? in.len : sizeof(p->line);
        const uint8_t *end = most > 0 ? memmem(in.ptr, most, "\r\n", 2) : NULL;
        if (end != NULL) {
            size_t len = (size_t)(end - in.ptr);
            memcpy(p->line, in.ptr, len);
            p->line[len] = '\0';
            return len + 2;
        }
    } while (cb_buf_len(&p->in) < sizeof(p->line) && beanstalk_receive(p));
    return 0;
}

bool beanstalk_read(struct beanstalk *p)
{
    cb_buf_consume(&p->in, p->reply.len);
    cb_buf_shrink(&p->in, 2 * READ_SIZE);
    size_t line_len = read_line(p);
    const char *last = strrchr(p->line, ' ');
    bool has_body = last != NULL && (beanstalk_said(p, "OK") || beanstalk_said(p, "FOUND") ||
                                     beanstalk_said(p, "RESERVED"));
    uint64_t body_len = has_body ? strtoull(last, NULL, 10) : 0;
    if (line_len == 0 || body_len > BODY_MAX) {
        return fail(p, "the reply is too long");
    }
    size_t len = line_len + (has_body ? body_len + 2 : 0);
    while (cb_buf_len(&p->in) < len) {
        if (!beanstalk_receive(p)) {
            return false;
        }
    }
    p->reply = cb_span(cb_buf_span(&p->in).ptr, len);
    p->body = cb_span(p->reply.ptr + line_len, body_len);
    return true;
}

bool beanstalk_ask(struct beanstalk *p, const char *fmt, ...)
{
    char line[CB_LINE_MAX + 2];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(line, CB_LINE_MAX, fmt, ap); /* one that is cut is answered BAD_FORMAT */
    va_end(ap);
    memcpy(line + strlen(line), "\r\n", 3);
    static const char *const queries[] = {"stats",
                                          "peek",
                                          "list-",
                                          "use",
                                          "watch",
                                          "ignore",
                                          "coolbeans-namespace",
                                          "coolbeans-cluster"};
    for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]); i++) {
        p->is_query |= strncmp(line, queries[i], strlen(queries[i])) == 0;
    }
    bool ok = beanstalk_send(p, cb_span_str(line)) && beanstalk_read(p);
    p->is_query = false;
    return ok;
}

bool beanstalk_said(const struct beanstalk *p, const char *word)
{
    return cb_span_eq(cb_span(p->line, strcspn(p->line, " ")), cb_span_str(word));
}

uint64_t beanstalk_number(const struct beanstalk *p)
{
    return strtoull(p->line + strcspn(p->line, " "), NULL, 10);
}

bool beanstalk_expect(struct beanstalk *p, const char *word)
{
    if (beanstalk_said(p, word)) {
        return true;
    }
    if (p->error != NULL) {
        /* Only the keyword is shown: an unknown server could send terminal escapes. */
        cb_buf_printf(p->error, "%s replied '%.*s' instead of %s", p->address,
                      (int)strspn(p->line, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_"), p->line, word);
    }
    return beanstalk_close(p);
}
