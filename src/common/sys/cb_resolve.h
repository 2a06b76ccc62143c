/* The process-wide cache of host names, used for connections to cluster members (ADR 21).
 *
 * A name keeps its last good addresses until a later lookup succeeds. Each lookup runs on its own
 * thread, so an unresponsive DNS server delays neither other names nor libuv's thread pool.
 * Owns:     the cache, and at most one thread for each name.
 * Threads:  any. No function waits for DNS.
 * Errors:   enum cb_resolve_result. */
#ifndef CB_COMMON_SYS_CB_RESOLVE_H
#define CB_COMMON_SYS_CB_RESOLVE_H

#include <netinet/in.h>
#include <sys/socket.h>

#include "common/sys/cb_addr.h"

/* Cached names; the least recently used is evicted. A cluster has far fewer members. */
#define CB_RESOLVE_NAMES_MAX 128
/* Addresses kept for one name. */
#define CB_RESOLVE_ADDRESSES_MAX 16
/* Minimum time between two lookups of one name. */
#define CB_RESOLVE_INTERVAL_NS (500 * CB_NS_PER_MS)

union cb_endpoint {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct cb_resolved {
    union cb_endpoint at[CB_RESOLVE_ADDRESSES_MAX];
    unsigned count;
    const char *error; /* a static string; set when `count` is 0 */
};

enum cb_resolve_result {
    CB_RESOLVE_OK,
    CB_RESOLVE_PENDING, /* the first lookup is still running: call again */
    CB_RESOLVE_FAILED,  /* no lookup of this name has succeeded yet */
};

/* Returns the known addresses of `a` and refreshes them in the background. Call it for each
 * connection attempt. A numeric address needs no lookup. */
enum cb_resolve_result cb_resolve(const struct cb_addr *a, struct cb_resolved *out);

/* Returns true if `a` now resolves to addresses that do not include `at`. */
bool cb_resolve_has_moved(const struct cb_addr *a, const union cb_endpoint *at);

/* Replaces getaddrinfo, for tests. `lookup` fills a zeroed `out` and may block. */
void cb_resolve_set_lookup(void (*lookup)(const char *host, struct cb_resolved *out));

#endif
