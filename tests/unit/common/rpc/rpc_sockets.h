/* The kernel's view of a server's connection. <linux/tcp.h> conflicts with libuv's headers. */
#ifndef CB_TESTS_UNIT_COMMON_RPC_RPC_SOCKETS_H
#define CB_TESTS_UNIT_COMMON_RPC_RPC_SOCKETS_H

#include <stdint.h>

struct socket_state {
    uint64_t data_segments; /* in both directions */
    bool is_corked;
};

/* Describes the one connection that this process has accepted on `port`. */
struct socket_state sockets_read(uint16_t port);

#endif
