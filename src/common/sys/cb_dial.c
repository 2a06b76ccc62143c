#include "common/sys/cb_dial.h"

#include <errno.h>
#include <netdb.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/sys/cb_addr.h"

/* NULL, or why it failed. */
static const char *
connect_to(const struct sockaddr *to, socklen_t len, uint64_t timeout_ns, int *out)
{
    const struct timeval timeout = {.tv_sec = (time_t)(timeout_ns / CB_NS_PER_S)};
    int fd = socket(to->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return strerror(errno);
    }
    if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) == 0 &&
        connect(fd, to, len) == 0) {
        *out = fd;
        return NULL;
    }
    const char *why = strerror(errno == EINPROGRESS ? ETIMEDOUT : errno);
    (void)close(fd); /* nothing was sent */
    return why;
}

const char *cb_dial(const char *address, uint64_t timeout_ns, int *out)
{
    struct cb_addr a;
    enum cb_addr_result parsed = cb_addr_parse(&a, address);
    if (parsed != CB_ADDR_OK) {
        return cb_addr_strerror(parsed);
    }
    if (a.kind == CB_ADDR_UNIX) {
        struct sockaddr_un to = {.sun_family = AF_UNIX};
        memcpy(to.sun_path, a.host, strnlen(a.host, sizeof(to.sun_path) - 1));
        return connect_to((const struct sockaddr *)&to, sizeof(to), timeout_ns, out);
    }
    struct addrinfo *found;
    const char *port = strrchr(address, ':') + 1;
    int error = getaddrinfo(a.host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (error != 0) {
        return gai_strerror(error);
    }
    const char *why = "the name has no address";
    for (const struct addrinfo *i = found; i != NULL && why != NULL; i = i->ai_next) {
        why = connect_to(i->ai_addr, i->ai_addrlen, timeout_ns, out);
    }
    freeaddrinfo(found);
    return why;
}
