/* Accepts connections on an event loop, also after a shortage of descriptors or memory.
 *
 * During a shortage, new connections wait in the kernel's backlog and the acceptor retries on a
 * timer. The libraries' own listeners do not recover: gRPC 1.51 stops accepting for good, and libuv
 * and libmicrohttpd can retry without a pause.
 * Owns:     the listening sockets. Its handles do not keep the loop alive.
 * Threads:  the loop's.
 * Errors:   logged once for each shortage. */
#ifndef CB_COMMON_SYS_CB_ACCEPTOR_H
#define CB_COMMON_SYS_CB_ACCEPTOR_H

#include "common/sys/cb_listen.h"

struct cb_acceptor;
struct uv_loop_s;

/* Takes `fd`, which is non-blocking. It must not close the acceptor. */
typedef void (*cb_acceptor_fn)(void *ctx, int fd);

/* Takes the sockets, and leaves `sockets` empty. */
struct cb_acceptor *cb_acceptor_open(struct uv_loop_s *loop,
                                     struct cb_listen *sockets,
                                     cb_acceptor_fn accepted,
                                     void *ctx);
/* Accepts at most `count` connections on each socket in one iteration of the loop. */
void cb_acceptor_limit(struct cb_acceptor *a, unsigned count);
/* Lets connections wait instead of taking a reserved descriptor. */
void cb_acceptor_keep_reserve(struct cb_acceptor *a);
/* Returns true if `fd` is one of the last that the process can have. Those are kept for its files
 * and for Raft, so that too many clients cannot stop the log. Any thread may call this. */
bool cb_acceptor_is_reserved(int fd);
/* Closes the sockets; no callback follows. The loop's next iteration frees `a`. Ignores NULL. */
void cb_acceptor_close(struct cb_acceptor *a);

#endif
