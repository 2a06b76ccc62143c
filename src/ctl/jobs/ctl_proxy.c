#include "ctl/jobs/ctl_proxy.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/sys/cb_dial.h"
#include "ctl/jobs/ctl_text.h"

/* ---- connecting ---- */

/* NULL, or why it failed. */
static const char *open_socket(struct ctl_proxy *p)
{
    int fd = -1;
    const char *why = cb_dial(p->address, p->timeout_ns, &fd);
    if (why == NULL && (p->socket = fdopen(fd, "r")) == NULL) {
        why = strerror(errno);
        (void)close(fd); /* nothing was sent */
    }
    return why;
}

void ctl_proxy_close(struct ctl_proxy *p)
{
    if (p->socket != NULL) {
        (void)fclose(p->socket); /* only reading goes through its buffer */
    }
    p->socket = NULL;
    cb_buf_fini(&p->body);
}

/* ---- commands and replies ---- */

static bool lost(struct ctl_proxy *p)
{
    const char *why = feof(p->socket) ? "it closed the connection"
                                      : strerror(errno == EAGAIN ? ETIMEDOUT : errno);
    cb_buf_printf(p->error,
                  "no answer from the proxy at %s: %s. What was asked may still be done; "
                  "'coolbeans status' tells whether the cluster serves",
                  p->address, why);
    ctl_proxy_close(p);
    return false;
}

static bool unexpected(struct ctl_proxy *p)
{
    cb_buf_printf(p->error, "%s answered '", p->address);
    ctl_text_preview(p->error, cb_span_str(p->line), 0, 40);
    cb_buf_append_str(p->error, "'; is that a coolbeans proxy of this version?");
    ctl_proxy_close(p);
    return false;
}

bool ctl_proxy_send(struct ctl_proxy *p, struct cb_span commands)
{
    const char *why = p->socket == NULL ? open_socket(p) : NULL;
    if (why != NULL) {
        cb_buf_printf(
            p->error,
            "cannot connect to the proxy at %s: %s; start it, or name another with --proxy",
            p->address, why);
        return false;
    }
    for (size_t at = 0; at < commands.len;) {
        ssize_t n = send(fileno(p->socket), commands.ptr + at, commands.len - at, MSG_NOSIGNAL);
        if (n < 0) {
            return lost(p);
        }
        at += (size_t)n;
    }
    return true;
}

bool ctl_proxy_read(struct ctl_proxy *p)
{
    if (fgets(p->line, sizeof(p->line), p->socket) == NULL || feof(p->socket) ||
        ferror(p->socket)) {
        return lost(p);
    }
    p->line[strcspn(p->line, "\r\n")] = '\0';
    if (!ctl_proxy_said(p, "OK") && !ctl_proxy_said(p, "FOUND") && !ctl_proxy_said(p, "RESERVED")) {
        return true;
    }
    uint64_t len = ctl_proxy_number(p);
    if (len > CB_JOB_SIZE_MAX) {
        return unexpected(p);
    }
    cb_buf_clear(&p->body);
    if (fread(cb_buf_reserve(&p->body, len + 2), 1, len + 2, p->socket) != len + 2) {
        return lost(p);
    }
    cb_buf_commit(&p->body, len);
    return true;
}

bool ctl_proxy_ask(struct ctl_proxy *p, const char *format, ...)
{
    char line[sizeof(p->line)];
    va_list args;
    va_start(args, format);
    size_t len = (size_t)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    CB_ASSERT(len < sizeof(line) - 2);
    memcpy(line + len, "\r\n", 3);
    return ctl_proxy_send(p, cb_span_str(line)) && ctl_proxy_read(p);
}

bool ctl_proxy_said(const struct ctl_proxy *p, const char *word)
{
    return cb_span_eq(cb_span(p->line, strcspn(p->line, " ")), cb_span_str(word));
}

bool ctl_proxy_expect(struct ctl_proxy *p, const char *word)
{
    return ctl_proxy_said(p, word) || unexpected(p);
}

uint64_t ctl_proxy_number(const struct ctl_proxy *p)
{
    const char *blank = strrchr(p->line, ' ');
    return blank != NULL ? strtoull(blank + 1, NULL, 10) : 0;
}

void ctl_proxy_stat(const struct ctl_proxy *p, const char *key, char *out, size_t size)
{
    char start[64];
    size_t start_len = (size_t)snprintf(start, sizeof(start), "\n%s: ", key);
    struct cb_span yaml = cb_buf_span(&p->body);
    const uint8_t *at = yaml.len > 0 ? memmem(yaml.ptr, yaml.len, start, start_len) : NULL;
    size_t n = 0;
    for (size_t i = at != NULL ? (size_t)(at - yaml.ptr) + start_len : yaml.len;
         i < yaml.len && yaml.ptr[i] >= ' ' && yaml.ptr[i] <= '~' && n + 1 < size; i++) {
        out[n] = (char)yaml.ptr[i];
        n += out[n] != '"';
    }
    out[n] = '\0';
}

uint64_t ctl_proxy_stat_number(const struct ctl_proxy *p, const char *key)
{
    char text[24];
    ctl_proxy_stat(p, key, text, sizeof(text));
    return strtoull(text, NULL, 10);
}
