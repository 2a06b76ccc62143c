/* Sockets that listen where an operator says. One meaning for every port of every program:
 *
 *     0.0.0.0    all IPv4 addresses of this host;
 *     [::]       all its addresses, of both families (of IPv4 where the system has no IPv6);
 *     a name     each address that it stands for and this host has;
 *     unix:PATH  a unix socket, which replaces one that nobody listens on.
 *
 * Owns:     nothing; the descriptors are the caller's.
 * Threads:  any. A name may take as long as the resolver does.
 * Errors:   a sentence. */
#ifndef CB_COMMON_SYS_CB_LISTEN_H
#define CB_COMMON_SYS_CB_LISTEN_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_buf.h"
#include "common/sys/cb_addr.h"

/* One for each address of a name. */
struct cb_listen {
    int fds[CB_LINK_LISTENERS_MAX];
    size_t count;
};

enum cb_listen_result {
    CB_LISTEN_OK,
    CB_LISTEN_BUSY, /* another process has that port */
    CB_LISTEN_ERROR,
};

/* On failure `out` is empty. The descriptors do not block and end with an exec. */
CB_MUST_USE enum cb_listen_result
cb_listen_open(struct cb_listen *out, const struct cb_addr *a, int backlog, struct cb_buf *error);
/* Opens and closes: can one listen there? */
CB_MUST_USE enum cb_listen_result cb_listen_try(const struct cb_addr *a, struct cb_buf *error);
void cb_listen_close(struct cb_listen *l);

/* Where a socket is bound, as cb_addr_parse reads it; false: no TCP address. */
CB_MUST_USE bool cb_listen_where(int fd, char out[static CB_ADDRESS_MAX]);
/* Returns the port of the first socket, which must be a TCP socket. */
uint16_t cb_listen_port(const struct cb_listen *l);
/* Like cb_listen_where, but also for a unix socket. */
CB_MUST_USE bool cb_listen_describe(int fd, char out[static CB_ADDRESS_MAX]);
/* Like cb_listen_where, for the other end of a connection. */
CB_MUST_USE bool cb_listen_peer(int fd, char out[static CB_ADDRESS_MAX]);
/* Returns true if both ends of a TCP connection are on this host. */
bool cb_listen_peer_is_local(int fd);

#endif
