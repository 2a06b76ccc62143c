#include "node/upkeep/upkeep_ready.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/sys/cb_listen.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"

/* gRPC takes 0.0.0.0 for the addresses of both families. A socket that has this port of IPv6, and
 * does not listen, leaves it those of IPv4 alone; it stays for as long as the process does. */
static void keep_ipv6_closed(uint16_t port)
{
    int on = 1;
    const struct sockaddr_in6 at = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)) != 0 ||
                    bind(fd, (const struct sockaddr *)&at, sizeof(at)) != 0)) {
        close(fd); /* there is no IPv6 */
    }
}

void upkeep_ready_check_port(const char *address, const char *what)
{
    struct cb_addr a;
    struct cb_buf error = CB_BUF_NULL;
    CB_ASSERT(cb_addr_parse(&a, address) == CB_ADDR_OK);
    enum cb_listen_result r = cb_listen_try(&a, &error);
    if (r != CB_LISTEN_OK) {
        cb_die("%.*s (%s)%s", (int)cb_buf_len(&error), (const char *)cb_buf_span(&error).ptr, what,
               r == CB_LISTEN_ERROR ? "; use --listen to choose another address" : "");
    }
    if (a.kind == CB_ADDR_IPV4 && cb_addr_is_wildcard(&a)) {
        keep_ipv6_closed(a.port);
    }
}

static void log_bound(const char *listen)
{
    struct cb_addr a;
    struct cb_buf at = CB_BUF_NULL;
    CB_ASSERT(cb_addr_parse(&a, listen) == CB_ADDR_OK);
    cb_listen_find(a.port, &at);
    cb_log(CB_LOG_INFO, "listen.grpc", "at=\"%.*s\"", (int)cb_buf_len(&at),
           (const char *)cb_buf_span(&at).ptr);
    cb_buf_fini(&at);
}

static void write_ready_file(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0 || dprintf(fd, "%d\n", (int)getpid()) < 0) {
        cb_die("cannot write --ready-file %s: %s", path, strerror(errno));
    }
    close(fd);
}

void upkeep_ready_tell(const char *listen, const char *ready_file)
{
    log_bound(listen);
    if (ready_file != NULL) {
        write_ready_file(ready_file);
    }
    cb_service_notify("READY=1");
}
