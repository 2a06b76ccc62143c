#include "ctl/local/ctl_net.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* Below the kernel's usual range for outgoing connections, so that none of them takes a chosen
 * port. */
#define PORT_FIRST 20000
#define PORT_LAST 32000

static struct sockaddr_in loopback(uint16_t port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return to;
}

bool ctl_port_is_free(uint16_t port)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    int one = 1;
    struct sockaddr_in at = loopback(port);
    bool ok = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) == 0 &&
              bind(fd, (struct sockaddr *)&at, sizeof(at)) == 0 && listen(fd, 1) == 0;
    (void)close(fd); /* nothing was sent */
    return ok;
}

/* Keeps other coolbeans processes from choosing the port before a daemon has bound it. The name is
 * abstract, so it has the same scope as the port, and lasts until this process exits. */
static bool reserve(unsigned port)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    (void)snprintf(at.sun_path + 1, sizeof(at.sun_path) - 1, "coolbeans-port-%u", port);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&at, sizeof(at)) == 0) {
        return true;
    }
    bool is_taken = errno == EADDRINUSE;
    (void)close(fd);
    return !is_taken;
}

static bool are_free(unsigned first, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        if (!reserve(first + i) || !ctl_port_is_free((uint16_t)(first + i))) {
            return false;
        }
    }
    return true;
}

uint16_t ctl_free_ports(unsigned n)
{
    /* Start at a place of this process, so that two clusters started at once do not race. */
    static unsigned next;
    if (next == 0) {
        next = PORT_FIRST + ((unsigned)getpid() * 16) % (PORT_LAST - PORT_FIRST - 64);
    }
    for (unsigned tries = 0; tries < PORT_LAST - PORT_FIRST; tries++, next++) {
        if (next + n > PORT_LAST) {
            next = PORT_FIRST;
        }
        if (are_free(next, n)) {
            uint16_t first = (uint16_t)next;
            next += n;
            return first;
        }
    }
    return 0;
}
