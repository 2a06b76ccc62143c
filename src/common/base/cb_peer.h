/* How a proxy names a client to the cluster: its address, or from feature level 7 on ADDRESS@HOST.
 * The host is added for a client on the proxy's own host, whose address is the same on every host.
 *
 * Owns:     nothing; results borrow from the argument, which may be NULL.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_PEER_H
#define CB_COMMON_BASE_CB_PEER_H

#include "common/base/cb_span.h"

static inline bool cb_peer_is_local(const char *peer)
{
    return strncmp(peer, "127.", strlen("127.")) == 0 ||
           strncmp(peer, "[::1]", strlen("[::1]")) == 0 ||
           strncmp(peer, "[::ffff:127.", strlen("[::ffff:127.")) == 0 ||
           strncmp(peer, "pid ", strlen("pid ")) == 0;
}

static inline struct cb_span cb_peer_address(const char *peer)
{
    if (peer == NULL) {
        return CB_SPAN_NULL;
    }
    const char *at = strchr(peer, '@');
    return at != NULL ? cb_span(peer, (size_t)(at - peer)) : cb_span_str(peer);
}

static inline struct cb_span cb_peer_host(const char *peer)
{
    const char *at = peer != NULL ? strchr(peer, '@') : NULL;
    return at != NULL ? cb_span_str(at + 1) : CB_SPAN_NULL;
}

/* Returns what all clients of one host have in common: the host's name, or else the address without
 * its port. It is empty if both are. */
static inline struct cb_span cb_peer_host_or_ip(struct cb_span address, struct cb_span host)
{
    if (host.len > 0) {
        return host;
    }
    size_t end = address.len;
    while (end > 0 && address.ptr[end - 1] != ':') {
        end--;
    }
    return end > 0 ? cb_span(address.ptr, end - 1) : address;
}

#endif
