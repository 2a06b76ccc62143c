#include <errno.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/sys/cb_feed.h"
#include "common/sys/cb_listen.h"
#include "proxy/server/server_internal.h"

static bool is_listening(int fd)
{
    int on = 0;
    int type = 0;
    socklen_t len = sizeof on;
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &on, &len) == 0 && on != 0 &&
           getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) == 0 && type == SOCK_STREAM;
}

bool server_socket_describe(int fd, struct server_listener *l)
{
    l->is_feed = !is_listening(fd);
    bool ok =
        l->is_feed ? cb_feed_take_address(fd, l->address) : cb_listen_describe(fd, l->address);
    l->is_unix = ok && strncmp(l->address, "unix:", strlen("unix:")) == 0;
    return ok;
}

bool server_socket_peer(int fd, bool is_unix, char out[static CB_ADDRESS_MAX])
{
    struct ucred peer;
    socklen_t len = sizeof peer;
    if (!is_unix) {
        return cb_listen_peer(fd, out);
    }
    /* A migration's relay is this process, and hides the client. */
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0 || peer.pid == getpid()) {
        return false;
    }
    (void)snprintf(out, CB_ADDRESS_MAX, "pid %ld", (long)peer.pid);
    return true;
}

bool server_socket_take_error(int fd)
{
    int error = 0;
    socklen_t len = sizeof error;
    return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0 && error != 0;
}

bool server_socket_has_ended(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLRDHUP};
    return poll(&p, 1, 0) > 0;
}

size_t server_socket_unacknowledged(int fd)
{
    int n = 0;
    return ioctl(fd, SIOCOUTQ, &n) == 0 && n > 0 ? (size_t)n : 0;
}
