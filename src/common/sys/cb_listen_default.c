#include "common/sys/cb_listen_default.h"

#include <stdlib.h>

#include "common/sys/cb_log.h"

/* A port that the system chooses for IPv4 may be in use for IPv6. */
static constexpr int CHOSEN_PORT_ATTEMPTS = 16;

const char *cb_listen_default_host()
{
    const char *host = getenv(CB_LISTEN_DEFAULT_VARIABLE);
    return host != NULL && host[0] != '\0' ? host : NULL;
}

static enum cb_listen_result
open_both(struct cb_listen *out, uint16_t port, int backlog, struct cb_buf *error)
{
    const struct cb_addr ipv4 = {.kind = CB_ADDR_IPV4, .host = "127.0.0.1", .port = port};
    enum cb_listen_result result = cb_listen_open(out, &ipv4, backlog, error);
    if (result != CB_LISTEN_OK) {
        return result;
    }
    CB_ASSERT(out->count == 1);
    const struct cb_addr ipv6 = {.kind = CB_ADDR_IPV6, .host = "::1", .port = cb_listen_port(out)};
    struct cb_listen second;
    struct cb_buf why = CB_BUF_NULL;
    result = cb_listen_open(&second, &ipv6, backlog, &why);
    if (result == CB_LISTEN_OK) {
        out->fds[out->count++] = second.fds[0];
    } else if (result == CB_LISTEN_BUSY) { /* clients of "localhost" would reach that process */
        cb_buf_append(error, cb_buf_span(&why).ptr, cb_buf_len(&why));
        cb_listen_close(out);
    }
    cb_buf_fini(&why);
    return result == CB_LISTEN_BUSY ? CB_LISTEN_BUSY : CB_LISTEN_OK;
}

enum cb_listen_result
cb_listen_open_loopback(struct cb_listen *out, uint16_t port, int backlog, struct cb_buf *error)
{
    for (int attempt = 1; port == 0 && attempt < CHOSEN_PORT_ATTEMPTS; attempt++) {
        struct cb_buf ignored = CB_BUF_NULL;
        enum cb_listen_result result = open_both(out, port, backlog, &ignored);
        cb_buf_fini(&ignored);
        if (result == CB_LISTEN_OK) {
            return result;
        }
    }
    return open_both(out, port, backlog, error);
}

void cb_listen_log_loopback()
{
    cb_log(CB_LOG_INFO, "listen.loopback",
           "msg=\"only clients on this host can connect. To accept other hosts, give -l ADDRESS, "
           "or -l :: for all addresses. That port has no authentication\"");
}
