#include "common/rpc/rpc_tcp.h"

#include <linux/tcp.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define STATE_ESTABLISHED 1 /* the kernel's net/tcp_states.h, which is not installed */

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
