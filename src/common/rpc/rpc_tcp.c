#include "common/rpc/rpc_tcp.h"

#include <errno.h>
#include <linux/tcp.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define STATE_ESTABLISHED 1 /* the kernel's net/tcp_states.h, which is not installed */
/* The search for listeners stops after this number of unused descriptors in a row. A new socket
 * gets the lowest unused number, so none of gRPC's is beyond such a gap. */
#define UNUSED_RUN_MAX 256

bool rpc_tcp_read(int fd, struct rpc_tcp_info *out)
{
    struct tcp_info info;
    socklen_t len = sizeof info;
    memset(&info, 0, sizeof info); /* an older kernel fills less */
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0) {
        return false;
    }
    *out = (struct rpc_tcp_info){
        .is_connected = info.tcpi_state == STATE_ESTABLISHED,
        .lacks_counters = len <= offsetof(struct tcp_info, tcpi_bytes_received),
        .received = info.tcpi_bytes_received,
        .acked = info.tcpi_bytes_acked,
        .unsent = info.tcpi_notsent_bytes,
        .rtt_us = info.tcpi_rtt,
        .rttvar_us = info.tcpi_rttvar,
    };
    return true;
}

bool rpc_tcp_peer(int fd, char out[static CB_ADDRESS_MAX])
{
    struct sockaddr_storage at = {0};
    socklen_t len = sizeof at;
    char host[2 * INET6_ADDRSTRLEN]; /* with a scope */
    char port[8];
    if (getpeername(fd, (struct sockaddr *)&at, &len) != 0 ||
        getnameinfo((struct sockaddr *)&at, len, host, sizeof host, port, sizeof port,
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
        return false;
    }
    (void)snprintf(out, CB_ADDRESS_MAX, at.ss_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
    return true;
}

void rpc_tcp_set_user_timeout(int fd, unsigned ms)
{
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

static uint16_t local_port(int fd)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } at = {.v6 = {0}};
    socklen_t len = sizeof at;
    if (getsockname(fd, &at.any, &len) != 0) {
        return 0;
    }
    if (at.any.sa_family == AF_INET) {
        return ntohs(at.v4.sin_port);
    }
    return at.any.sa_family == AF_INET6 ? ntohs(at.v6.sin6_port) : 0;
}

void rpc_tcp_set_listeners_user_timeout(uint16_t port, unsigned ms)
{
    for (int fd = 0, unused = 0; unused < UNUSED_RUN_MAX; fd++) {
        int is_listener = 0;
        socklen_t len = sizeof is_listener;
        bool is_open =
            getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &is_listener, &len) == 0 || errno != EBADF;
        unused = is_open ? 0 : unused + 1;
        if (is_listener != 0 && local_port(fd) == port) {
            rpc_tcp_set_user_timeout(fd, ms);
        }
    }
}
