#include "proxy/migrate/migrate_peer.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/sys/cb_dial.h"

#define READ_SIZE (8 * CB_KIB)
/* The most that beanstalkd's -z allows. Memory is taken as bytes come, not as they are
 * announced. */
#define BODY_MAX (1024 * CB_MIB)

bool migrate_peer_connect(struct migrate_peer *p, const char *address)
{
    return cb_dial(address, MIGRATE_SILENCE_S * CB_NS_PER_S, &p->fd) == NULL;
}

bool migrate_peer_close(struct migrate_peer *p)
{
    if (p->fd >= 0) {
        (void)close(p->fd);
    }
    cb_buf_fini(&p->in);
    *p = (struct migrate_peer){.fd = -1};
    return false;
}

bool migrate_peer_is_open(struct migrate_peer *p)
{
    struct pollfd end = {.fd = p->fd, .events = POLLRDHUP};
    return p->fd >= 0 && (poll(&end, 1, 0) <= 0 || migrate_peer_close(p));
}

bool migrate_peer_send(struct migrate_peer *p, struct cb_span bytes)
{
    for (size_t at = 0; at < bytes.len;) {
        ssize_t n = TEMP_FAILURE_RETRY(send(p->fd, bytes.ptr + at, bytes.len - at, MSG_NOSIGNAL));
        if (n < 0) {
            return migrate_peer_close(p);
        }
        at += (size_t)n;
    }
    return true;
}

bool migrate_peer_receive(struct migrate_peer *p)
{
    ssize_t n = TEMP_FAILURE_RETRY(recv(p->fd, cb_buf_reserve(&p->in, READ_SIZE), READ_SIZE, 0));
    if (n <= 0) {
        return migrate_peer_close(p);
    }
    cb_buf_commit(&p->in, (size_t)n);
    return true;
}

/* Its length with CR LF; 0: none came. */
static size_t read_line(struct migrate_peer *p)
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
    } while (cb_buf_len(&p->in) < sizeof(p->line) && migrate_peer_receive(p));
    return 0;
}

bool migrate_peer_read(struct migrate_peer *p)
{
    cb_buf_consume(&p->in, p->reply.len);
    cb_buf_shrink(&p->in, 2 * READ_SIZE);
    size_t line_len = read_line(p);
    const char *last = strrchr(p->line, ' ');
    bool has_body = last != NULL && (migrate_peer_said(p, "OK") || migrate_peer_said(p, "FOUND") ||
                                     migrate_peer_said(p, "RESERVED"));
    uint64_t body_len = has_body ? strtoull(last, NULL, 10) : 0;
    if (line_len == 0 || body_len > BODY_MAX) {
        return migrate_peer_close(p);
    }
    size_t len = line_len + (has_body ? body_len + 2 : 0);
    while (cb_buf_len(&p->in) < len) {
        if (!migrate_peer_receive(p)) {
            return false;
        }
    }
    p->reply = cb_span(cb_buf_span(&p->in).ptr, len);
    p->body = cb_span(p->reply.ptr + line_len, body_len);
    return true;
}

bool migrate_peer_ask(struct migrate_peer *p, const char *fmt, ...)
{
    char line[CB_LINE_MAX + 2];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(line, CB_LINE_MAX, fmt, ap); /* one that is cut is answered BAD_FORMAT */
    va_end(ap);
    memcpy(line + strlen(line), "\r\n", 3);
    return migrate_peer_send(p, cb_span_str(line)) && migrate_peer_read(p);
}

bool migrate_peer_said(const struct migrate_peer *p, const char *word)
{
    return cb_span_eq(cb_span(p->line, strcspn(p->line, " ")), cb_span_str(word));
}

uint64_t migrate_peer_number(const struct migrate_peer *p)
{
    return strtoull(p->line + strcspn(p->line, " "), NULL, 10);
}
