#include "ctl/bench/bench_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/sys/cb_addr.h"

#define CONNECT_S 10

#define ADDRESSES_MAX 8
#define ADDRESS_LEN 512 /* more than any valid address */

/* What an address stands for; a name may have several, of which the first that answers is kept. */
struct target {
    struct sockaddr_storage to[ADDRESSES_MAX];
    socklen_t len[ADDRESSES_MAX];
    unsigned n;
};

static void add(struct target *t, const void *to, socklen_t len)
{
    if (t->n < ADDRESSES_MAX) {
        memcpy(&t->to[t->n], to, len);
        t->len[t->n++] = len;
    }
}

static void resolve_unix(struct target *t, const char *path)
{
    struct sockaddr_un un = {.sun_family = AF_UNIX};
    CB_ASSERT(strlen(path) < sizeof(un.sun_path)); /* cb_addr_parse sees to it */
    memcpy(un.sun_path, path, strlen(path));
    add(t, &un, sizeof(un));
}

static void resolve(struct target *t, const char *address)
{
    struct cb_addr a;
    CB_ASSERT(cb_addr_parse(&a, address) == CB_ADDR_OK);
    t->n = 0;
    if (a.kind == CB_ADDR_UNIX) {
        resolve_unix(t, a.host);
        return;
    }
    char port[8];
    (void)snprintf(port, sizeof(port), "%u", a.port); /* always fits */
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    int error = getaddrinfo(a.host, port, &hints, &found);
    if (error != 0) {
        cb_die("cannot resolve %s: %s; check the name", a.host, gai_strerror(error));
    }
    for (const struct addrinfo *i = found; i != NULL; i = i->ai_next) {
        add(t, i->ai_addr, i->ai_addrlen);
    }
    freeaddrinfo(found);
}

static int open_socket(int family)
{
    int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        cb_die("cannot open one more connection: %s; raise 'ulimit -n'", strerror(errno));
    }
    int one = 1;
    struct timeval patience = {.tv_sec =
                                   CONNECT_S}; /* else a host that is not there takes minutes */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)); /* a unix socket has none */
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
    return fd;
}

/* The first address that answers becomes the only one. -1: none does, errno says why. */
static int try_all(struct target *t)
{
    for (unsigned i = 0; i < t->n; i++) {
        int fd = open_socket(t->to[i].ss_family);
        if (connect(fd, (const struct sockaddr *)&t->to[i], t->len[i]) == 0) {
            t->to[0] = t->to[i];
            t->len[0] = t->len[i];
            t->n = 1;
            return fd;
        }
        int error = errno;
        (void)close(fd); /* nothing was sent */
        errno = error;
    }
    return -1;
}

/* Copies the first address of a list. Returns the rest of the list, or NULL after the last. */
static const char *split(const char *list, char out[static ADDRESS_LEN])
{
    size_t len = strncmp(list, "unix:", 5) == 0 ? strlen(list) : strcspn(list, ",");
    (void)snprintf(out, ADDRESS_LEN, "%.*s", len < ADDRESS_LEN ? (int)len : 0, list);
    return list[len] == ',' ? list + len + 1 : NULL;
}

bool bench_socket_is_valid(const char *addresses)
{
    char address[ADDRESS_LEN];
    struct cb_addr parsed;
    while (addresses != NULL) {
        addresses = split(addresses, address);
        if (cb_addr_parse(&parsed, address) != CB_ADDR_OK) {
            return false;
        }
    }
    return true;
}

int bench_socket_connect(const char *addresses)
{
    static struct target t; /* resolved once: a run has thousands of connections to one address */
    static char known[ADDRESS_LEN];
    static const char *rest;
    char address[ADDRESS_LEN];
    rest = split(rest != NULL ? rest : addresses, address);
    if (strcmp(known, address) != 0) {
        resolve(&t, address);
        memcpy(known, address, sizeof(known));
    }
    int fd = try_all(&t);
    if (fd < 0) {
        cb_die("cannot connect to %s: %s; check that the server is running", address,
               errno == EINPROGRESS ? "no reply within 10 s" : strerror(errno));
    }
    if (fcntl(fd, F_SETFL, O_NONBLOCK) != 0) {
        cb_die("cannot use the connection to %s: %s", address, strerror(errno));
    }
    return fd;
}

void bench_socket_acknowledge(int fd)
{
    int one = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &one, sizeof(one)); /* fails on a unix socket */
}
