/* One side of a relay: a blocking socket that speaks the beanstalkd protocol.
 *
 * Owns:     the socket, and what was read from it.
 * Threads:  one.
 * Errors:   false; it is closed then, since a late reply would be taken for the next one. */
#ifndef CB_PROXY_MIGRATE_MIGRATE_PEER_H
#define CB_PROXY_MIGRATE_MIGRATE_PEER_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

/* An old server that is silent for so long counts as gone. */
#define MIGRATE_SILENCE_S 10

struct migrate_peer {
    int fd; /* -1: closed */
    struct cb_buf in;
    /* The last reply, borrowed from `in` until the next one. */
    struct cb_span reply, body;
    char line[CB_LINE_MAX]; /* without CR LF */
};

CB_MUST_USE bool migrate_peer_connect(struct migrate_peer *p, const char *address);
/* Returns false. */
bool migrate_peer_close(struct migrate_peer *p);
/* Between replies: closes a connection that the server has ended meanwhile. */
bool migrate_peer_is_open(struct migrate_peer *p);

CB_MUST_USE bool migrate_peer_send(struct migrate_peer *p, struct cb_span bytes);
/* Waits for more bytes in `in`. */
CB_MUST_USE bool migrate_peer_receive(struct migrate_peer *p);
/* Waits for a whole reply. */
CB_MUST_USE bool migrate_peer_read(struct migrate_peer *p);
/* Sends a line, to which it adds CR LF, and reads the reply. */
CB_MUST_USE bool migrate_peer_ask(struct migrate_peer *p, const char *fmt, ...) CB_PRINTF(2, 3);
/* The reply begins with this word. */
bool migrate_peer_said(const struct migrate_peer *p, const char *word);
/* The number behind that word. */
uint64_t migrate_peer_number(const struct migrate_peer *p);

#endif
