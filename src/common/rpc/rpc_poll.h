/* Lets the event loop do gRPC's socket I/O, so that a message needs no second thread. Not for other
 * folders.
 *
 * gRPC keeps all its sockets in one epoll set, and handles them in whichever thread waits on a
 * polling completion queue. The loop watches that set, and polls an empty queue when it is
 * readable. This module replaces epoll_wait in the process: see rpc_poll.c.
 * Owns:     the empty queue.
 * Threads:  the loop's.
 * Errors:   rpc_poll_open returns false if gRPC does not use epoll. */
#ifndef CB_COMMON_RPC_RPC_POLL_H
#define CB_COMMON_RPC_RPC_POLL_H

#include <grpc/grpc.h>
#include <stdbool.h>

struct rpc_poll {
    grpc_completion_queue *queue; /* never gets a completion; NULL if not open */
    int fd;                       /* gRPC's epoll set */
};

/* Call it after grpc_init, before any server or channel exists. */
bool rpc_poll_open(struct rpc_poll *p);
/* Handles one socket's event, if there is one. Never blocks. */
void rpc_poll_step(struct rpc_poll *p);
bool rpc_poll_is_ready(const struct rpc_poll *p);
/* Call it before grpc_shutdown. */
void rpc_poll_close(struct rpc_poll *p);

#endif
