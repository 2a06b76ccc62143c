/* When the tool and the dashboard warn that a certificate or its CA expires.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_CTL_CLIENT_CTL_EXPIRY_H
#define CB_CTL_CLIENT_CTL_EXPIRY_H

#include "common/wire/wire_cluster.h"

struct ctl_expiry_verdict {
    bool is_due, has_expired; /* an expired certificate is also due for renewal */
    char text[48];            /* if it is due: such as "expires within 3 days" */
};

/* Evaluates the times that a daemon reports. Each is 0 if it does not report that one. */
struct ctl_expiry_verdict ctl_expiry_check(uint64_t expires_s, uint64_t renew_by_s, uint64_t now_s);
/* Returns true if the node that sent `status` reports a certificate. */
bool ctl_expiry_has_certificate(const struct wire_status *status);

/* Start with a zeroed one. */
struct ctl_expiry {
    uint64_t expires_s;
    char warning[256]; /* about the first to expire; empty if none is due for renewal */
};

/* Adds the node that sent `status`, its proxies, and this tool's identity, by that node's clock. */
void ctl_expiry_add(struct ctl_expiry *e, const struct wire_status *status);

/* Prints one line on stderr if the identity in use is due for renewal, once per process. */
void ctl_expiry_warn_of_identity(void);

#endif
