/* Sends to many sockets with one system call, through io_uring. Internal to this folder.
 *
 * Owns:     the ring.
 * Threads:  one.
 * Errors:   none. What was not sent is left to an ordinary write, which also finds the error. */
#ifndef CB_PROXY_SERVER_SERVER_RING_H
#define CB_PROXY_SERVER_SERVER_RING_H

#include "common/base/cb_span.h"

#define SERVER_RING_SENDS 128

struct server_ring;

struct server_send {
    int fd;
    struct cb_span bytes;
    size_t sent; /* the result; 0 if the socket is full or broken */
};

/* Returns NULL if the kernel or a system call filter refuses io_uring. */
struct server_ring *server_ring_create(void);
void server_ring_destroy(struct server_ring *r);
/* Never waits for a socket, and keeps no reference. `count` is at most SERVER_RING_SENDS. */
void server_ring_send(struct server_ring *r, struct server_send *sends, unsigned count);

#endif
