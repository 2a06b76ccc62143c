#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/sys/cb_listen.h"
#include "proxy/server/server_internal.h"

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
        cb_buf_printf(
            error,
            "cannot listen on unix:%s: the path exists and is not a socket; remove or rename it",
            at->sun_path);
        return false;
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_served = fd >= 0 && connect(fd, (const struct sockaddr *)at, sizeof *at) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (is_served) {
        cb_buf_printf(error, "cannot listen on unix:%s: another process listens there",
                      at->sun_path);
        return false;
    }
    (void)unlink(at->sun_path);
    return true;
}

int server_socket_open_unix(const char *path, struct cb_buf *error)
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
    return listen(fd, SERVER_BACKLOG) != 0 ? fail(fd, error, path, "listen") : fd;
}

static bool is_listening(int fd)
{
    int on = 0;
    int type = 0;
    socklen_t len = sizeof on;
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &on, &len) == 0 && on != 0 &&
           getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) == 0 && type == SOCK_STREAM;
}

bool server_socket_describe(int fd, char out[static CB_ADDRESS_MAX], bool *is_unix)
{
    struct sockaddr_un at = {.sun_family = AF_UNSPEC};
    socklen_t len = sizeof at;
    *is_unix = false;
    if (!is_listening(fd)) {
        return false;
    }
    if (cb_listen_where(fd, out)) {
        return true;
    }
    *is_unix = getsockname(fd, (struct sockaddr *)&at, &len) == 0 && at.sun_family == AF_UNIX;
    (void)snprintf(out, CB_ADDRESS_MAX, "unix:%.*s", (int)sizeof at.sun_path, at.sun_path);
    return *is_unix;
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
