#include "ctl/local/ctl_net.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/sys/cb_listen.h"

/* Below the kernel's usual range for outgoing connections, so that none of them takes a chosen
 * port. */
#define PORT_FIRST 20000
#define PORT_LAST 32000

bool ctl_port_is_free(uint16_t port)
{
    const struct cb_addr at = {.kind = CB_ADDR_IPV4, .host = "127.0.0.1", .port = port};
    struct cb_buf ignored = CB_BUF_NULL;
    bool is_free = cb_listen_try(&at, &ignored) == CB_LISTEN_OK;
    cb_buf_fini(&ignored);
    return is_free;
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
