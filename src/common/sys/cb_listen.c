#include "common/sys/cb_listen.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/cb_assert.h"

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* [::] stands for both families, and a mapped address for one of IPv4. */
static bool takes_ipv4(const struct in6_addr *at)
{
    return IN6_IS_ADDR_UNSPECIFIED(at) || IN6_IS_ADDR_V4MAPPED(at);
}

/* A descriptor, or the negative error. */
static int open_exactly(const union address *at, bool is_ipv6_alone, int backlog)
{
    int on = 1;
    int fd = socket(at->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return -errno;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (at->any.sa_family == AF_INET6) {
        int alone = is_ipv6_alone || !takes_ipv4(&at->v6.sin6_addr); /* whatever the default is */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &alone, sizeof alone);
    }
    socklen_t len = at->any.sa_family == AF_INET6 ? sizeof at->v6 : sizeof at->v4;
    if (bind(fd, &at->any, len) != 0 || listen(fd, backlog) != 0) {
        int err = errno;
        (void)close(fd);
        return -err;
    }
    return fd;
}

static bool is_missing(int fd)
{
    return fd == -EADDRNOTAVAIL || fd == -EAFNOSUPPORT;
}

static int open_one(const struct addrinfo *ai, bool is_ipv6_alone, int backlog)
{
    union address at = {.v6 = {0}};
    CB_ASSERT(ai->ai_addrlen <= sizeof at);
    memcpy(&at, ai->ai_addr, ai->ai_addrlen);
    int fd = open_exactly(&at, is_ipv6_alone, backlog);
    if (is_missing(fd) && !is_ipv6_alone && at.any.sa_family == AF_INET6 &&
        IN6_IS_ADDR_UNSPECIFIED(&at.v6.sin6_addr)) { /* the system has no IPv6 */
        const union address any = {.v4 = {.sin_family = AF_INET, .sin_port = at.v6.sin6_port}};
        fd = open_exactly(&any, false, backlog);
    }
    return fd;
}

/* Resolvers name an address twice when a file does. */
static bool is_repeated(const struct addrinfo *found, const struct addrinfo *ai)
{
    for (; found != ai; found = found->ai_next) {
        if (found->ai_addrlen == ai->ai_addrlen &&
            memcmp(found->ai_addr, ai->ai_addr, ai->ai_addrlen) == 0) {
            return true;
        }
    }
    return false;
}

/* 0, or the error. A name may have an address that this host has not, of IPv6 in most cases: one
 * that it has is enough. */
static int
open_all(struct cb_listen *out, const struct addrinfo *found, bool is_ipv6_alone, int backlog)
{
    int missing = 0;
    for (const struct addrinfo *ai = found; ai != NULL && out->count < CB_LINK_LISTENERS_MAX;
         ai = ai->ai_next) {
        if (is_repeated(found, ai)) {
            continue;
        }
        int fd = open_one(ai, is_ipv6_alone, backlog);
        if (fd >= 0) {
            out->fds[out->count++] = fd;
        } else if (is_missing(fd)) {
            missing = -fd;
        } else {
            cb_listen_close(out);
            return -fd;
        }
    }
    return out->count > 0 ? 0 : missing;
}

static enum cb_listen_result explain(const char *where, int err, struct cb_buf *error)
{
    cb_buf_printf(error, "cannot listen on %s: ", where);
    if (err == EADDRINUSE) {
        cb_buf_append_str(error, "another process has that port; stop it or choose another");
        return CB_LISTEN_BUSY;
    }
    cb_buf_append_str(error,
                      err == EADDRNOTAVAIL ? "this host has no such address" : strerror(err));
    return CB_LISTEN_ERROR;
}

static int fail(int fd, struct cb_buf *error, const char *where, const char *what)
{
    cb_buf_printf(error, "cannot listen on %s: %s: %s", where, what, strerror(errno));
    if (fd >= 0) {
        (void)close(fd);
    }
    return -1;
}

/* True when nothing stands in the way: no file, or a socket that nobody listens on, which is
 * removed. */
static bool make_way(const struct sockaddr_un *at, struct cb_buf *error)
{
    struct stat st;
    if (lstat(at->sun_path, &st) != 0) {
        return true; /* bind says what else is wrong */
    }
    if (!S_ISSOCK(st.st_mode)) {
        return CB_FAIL(
            error,
            "cannot listen on unix:%s: the path exists and is not a socket; remove or rename it",
            at->sun_path);
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_served = fd >= 0 && connect(fd, (const struct sockaddr *)at, sizeof *at) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (is_served) {
        return CB_FAIL(error, "cannot listen on unix:%s: another process listens there",
                       at->sun_path);
    }
    (void)unlink(at->sun_path);
    return true;
}

static int open_unix(const char *path, int backlog, struct cb_buf *error)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    size_t len = strlen(path);
    if (len >= sizeof at.sun_path) {
        cb_buf_printf(error, "cannot listen on unix:%s: the path is longer than %zu bytes", path,
                      sizeof at.sun_path - 1);
        return -1;
    }
    memcpy(at.sun_path, path, len);
    if (!make_way(&at, error)) {
        return -1;
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return fail(fd, error, path, "socket");
    }
    if (bind(fd, (const struct sockaddr *)&at, sizeof at) != 0) {
        return fail(fd, error, path, "bind");
    }
    return listen(fd, backlog) != 0 ? fail(fd, error, path, "listen") : fd;
}

enum cb_listen_result
cb_listen_open(struct cb_listen *out, const struct cb_addr *a, int backlog, struct cb_buf *error)
{
    char where[CB_ADDRESS_MAX];
    char port[8];
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    out->count = 0;
    if (a->kind == CB_ADDR_UNIX) {
        out->fds[0] = open_unix(a->host, backlog, error);
        out->count = out->fds[0] >= 0;
        return out->count > 0 ? CB_LISTEN_OK : CB_LISTEN_ERROR;
    }
    cb_addr_format(a, where);
    (void)snprintf(port, sizeof port, "%u", a->port);
    int e = getaddrinfo(a->host, port, &hints, &found);
    if (e != 0) {
        cb_buf_printf(error, "cannot listen on %s: %s; give an address of this host", where,
                      gai_strerror(e));
        return CB_LISTEN_ERROR;
    }
    int err = open_all(out, found, a->is_beside_ipv4, backlog);
    freeaddrinfo(found);
    return err == 0 ? CB_LISTEN_OK : explain(where, err, error);
}

enum cb_listen_result cb_listen_try(const struct cb_addr *a, struct cb_buf *error)
{
    struct cb_listen l;
    enum cb_listen_result r = cb_listen_open(&l, a, 1, error);
    cb_listen_close(&l);
    return r;
}

void cb_listen_close(struct cb_listen *l)
{
    while (l->count > 0) {
        (void)close(l->fds[--l->count]);
    }
}

/* An address of IPv4 that a socket of IPv6 has is shown as what it is. */
static void unmap(union address *at)
{
    if (at->any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&at->v6.sin6_addr)) {
        union address v4 = {.v4 = {.sin_family = AF_INET, .sin_port = at->v6.sin6_port}};
        memcpy(&v4.v4.sin_addr, &at->v6.sin6_addr.s6_addr[12], sizeof v4.v4.sin_addr);
        *at = v4;
    }
}

static bool get_address(int fd, union address *at)
{
    socklen_t len = sizeof *at;
    if (getsockname(fd, &at->any, &len) != 0 ||
        (at->any.sa_family != AF_INET && at->any.sa_family != AF_INET6)) {
        return false;
    }
    unmap(at);
    return true;
}

static bool format(const union address *at, char out[static CB_ADDRESS_MAX])
{
    bool is_v6 = at->any.sa_family == AF_INET6;
    struct cb_addr a = {.kind = is_v6 ? CB_ADDR_IPV6 : CB_ADDR_IPV4};
    a.port = ntohs(is_v6 ? at->v6.sin6_port : at->v4.sin_port);
    const void *host = is_v6 ? (const void *)&at->v6.sin6_addr : (const void *)&at->v4.sin_addr;
    if (inet_ntop(at->any.sa_family, host, a.host, sizeof a.host) == NULL) {
        return false;
    }
    cb_addr_format(&a, out);
    return true;
}

bool cb_listen_where(int fd, char out[static CB_ADDRESS_MAX])
{
    union address at = {.v6 = {0}};
    return get_address(fd, &at) && format(&at, out);
}

uint16_t cb_listen_port(const struct cb_listen *l)
{
    union address at = {.v6 = {0}};
    CB_ASSERT(l->count > 0 && get_address(l->fds[0], &at));
    return ntohs(at.any.sa_family == AF_INET6 ? at.v6.sin6_port : at.v4.sin_port);
}

bool cb_listen_describe(int fd, char out[static CB_ADDRESS_MAX])
{
    struct sockaddr_un at = {.sun_family = AF_UNSPEC};
    socklen_t len = sizeof at;
    if (getsockname(fd, (struct sockaddr *)&at, &len) != 0 || at.sun_family != AF_UNIX) {
        return cb_listen_where(fd, out);
    }
    (void)snprintf(out, CB_ADDRESS_MAX, "unix:%.*s", (int)sizeof at.sun_path, at.sun_path);
    return true;
}

bool cb_listen_peer(int fd, char out[static CB_ADDRESS_MAX])
{
    union address at = {.v6 = {0}};
    socklen_t len = sizeof at;
    return getpeername(fd, &at.any, &len) == 0 && format(&at, out);
}

/* A host connects to one of its own addresses from that address, except within 127.0.0.0/8. */
bool cb_listen_peer_is_local(int fd)
{
    union address own = {.v6 = {0}};
    union address peer = {.v6 = {0}};
    socklen_t len = sizeof peer;
    if (!get_address(fd, &own) || getpeername(fd, &peer.any, &len) != 0) {
        return false;
    }
    unmap(&peer);
    return own.any.sa_family == AF_INET6
               ? memcmp(own.v6.sin6_addr.s6_addr, peer.v6.sin6_addr.s6_addr,
                        sizeof(struct in6_addr)) == 0
               : own.v4.sin_addr.s_addr == peer.v4.sin_addr.s_addr ||
                     ntohl(own.v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
}
