/* The warning of `status` and the dashboard before a certificate or its CA expires.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_CLIENT_CTL_EXPIRY_H
#define CB_CTL_CLIENT_CTL_EXPIRY_H

#include "common/wire/wire_cluster.h"

/* Start with a zeroed one. */
struct ctl_expiry {
    uint64_t expires_s;
    char warning[256]; /* about the first to expire; empty if none is due for renewal */
};

/* Adds the node that sent `status`, and the proxies that it lists. Uses that node's clock. */
void ctl_expiry_add(struct ctl_expiry *e, const struct wire_status *status);

#endif
