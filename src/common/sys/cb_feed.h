/* A feed stands in for a listening socket that a parent process keeps to itself. The parent accepts
 * the connections and passes them to its child, so the port closes when the parent exits.
 *
 * It is a pair of unix stream sockets. It carries the listener's address, and then one byte with
 * one descriptor for each connection, which an IPC pipe of libuv can accept.
 * Owns:     nothing; the caller closes both ends.
 * Threads:  any. No call blocks. */
#ifndef CB_COMMON_SYS_CB_FEED_H
#define CB_COMMON_SYS_CB_FEED_H

#include <poll.h>

#include "common/sys/cb_listen.h"

struct cb_feed {
    int listener, parent_end, child_end;
};

/* Returns false with errno, and has then opened nothing. */
CB_MUST_USE bool cb_feed_open(struct cb_feed *f, int listener);
/* Passes on at most one connection, and returns the event to wait for before the next call. */
struct pollfd cb_feed_step(const struct cb_feed *f);
/* In the child: reads the listener's address. Returns false unless `fd` is an unread feed. */
CB_MUST_USE bool cb_feed_take_address(int fd, char out[static CB_ADDRESS_MAX]);

#endif
