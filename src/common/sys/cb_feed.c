#include "common/sys/cb_feed.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/sys/cb_parcel.h"

bool cb_feed_open(struct cb_feed *f, int listener)
{
    char address[CB_ADDRESS_MAX] = "";
    int ends[2];
    if (!cb_listen_describe(listener, address) || fcntl(listener, F_SETFL, O_NONBLOCK) != 0 ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0) {
        return false;
    }
    *f = (struct cb_feed){.listener = listener, .parent_end = ends[0], .child_end = ends[1]};
    (void)!write(f->parent_end, address, sizeof(address)); /* else the child refuses the feed */
    return true;
}

/* While the feed is full, connections wait in the listener's backlog. */
struct pollfd cb_feed_step(const struct cb_feed *f)
{
    struct pollfd feed = {.fd = f->parent_end, .events = POLLOUT};
    if (poll(&feed, 1, 0) != 1) {
        return feed;
    }
    int connection = accept4(f->listener, NULL, NULL, SOCK_CLOEXEC);
    if (connection >= 0) {
        /* After a failure the client sees a closed connection. */
        (void)!cb_parcel_send(f->parent_end, "C", &connection, 1);
        (void)close(connection);
    }
    return (struct pollfd){.fd = f->listener, .events = POLLIN};
}

/* A socket that came from accept or connect has an address at one end at least. */
static bool is_socket_pair(int fd)
{
    struct sockaddr address;
    socklen_t own = sizeof(address), peer = sizeof(address);
    return getsockname(fd, &address, &own) == 0 && own == sizeof(sa_family_t) &&
           getpeername(fd, &address, &peer) == 0 && peer == sizeof(sa_family_t);
}

/* A client's connection, as inetd passes it, must not be taken for a feed. gVisor reports the
 * caller as the peer of every socket, so there the kind of socket decides. */
static bool is_from_parent(int fd)
{
    struct ucred peer;
    socklen_t len = sizeof(peer);
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0) {
        return false;
    }
    bool is_peer_known = peer.pid != 0 && peer.pid != getpid();
    return is_peer_known ? peer.pid == getppid() : is_socket_pair(fd);
}

bool cb_feed_take_address(int fd, char out[static CB_ADDRESS_MAX])
{
    return is_from_parent(fd) && recv(fd, out, CB_ADDRESS_MAX, MSG_DONTWAIT) == CB_ADDRESS_MAX &&
           out[CB_ADDRESS_MAX - 1] == '\0';
}
