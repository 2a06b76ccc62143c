#include "unit/common/rpc/rpc_sockets.h"

#include <linux/tcp.h>
#include <netinet/in.h>

#include "common/base/cb_assert.h"

#define DESCRIPTORS_MAX 1024

static bool was_accepted_on(int fd, uint16_t port)
{
    struct sockaddr_in at = {0};
    socklen_t len = sizeof at;
    return getsockname(fd, (struct sockaddr *)&at, &len) == 0 && at.sin_family == AF_INET &&
           ntohs(at.sin_port) == port && getpeername(fd, (struct sockaddr *)&at, &len) == 0;
}

struct socket_state sockets_read(uint16_t port)
{
    int fd = 0;
    while (fd < DESCRIPTORS_MAX && !was_accepted_on(fd, port)) {
        fd++;
    }
    struct tcp_info info = {0};
    int cork = 0;
    CB_ASSERT(getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}) == 0);
    CB_ASSERT(getsockopt(fd, IPPROTO_TCP, TCP_CORK, &cork, &(socklen_t){sizeof cork}) == 0);
    return (struct socket_state){(uint64_t)info.tcpi_data_segs_in + info.tcpi_data_segs_out,
                                 cork != 0};
}
