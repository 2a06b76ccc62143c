/* A port of loopback that refuses connections: this process holds it and never listens. */
#ifndef CB_SUPPORT_DEAD_PORT_H
#define CB_SUPPORT_DEAD_PORT_H

#include <netinet/in.h>
#include <stdint.h>
#include <sys/socket.h>

#include "common/base/cb_assert.h"

static inline uint16_t dead_port(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr *any = (void *)&at;
    socklen_t len = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CB_ASSERT(bind(fd, any, len) == 0 && getsockname(fd, any, &len) == 0);
    return ntohs(at.sin_port);
}

#endif
