/* A summary of the CAs and revocation lists that a daemon uses in the cluster, for `doctor`.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_TRUST_H
#define CB_COMMON_BASE_CB_TRUST_H

#include <stdint.h>

struct cb_trust {
    uint32_t cas;     /* without those below another; 0: no TLS */
    uint32_t revoked; /* distinct names and serial numbers */
    uint64_t digest;  /* of those, in any order */
    uint32_t ignored; /* lists that have no effect */
};

#endif
