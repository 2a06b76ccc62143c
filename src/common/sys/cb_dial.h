/* A blocking connection to a server, for code that has no event loop.
 *
 * Owns:     nothing; the socket is the caller's.
 * Threads:  any; it waits for the resolver and the network.
 * Errors:   a few words that say why. */
#ifndef CB_COMMON_SYS_CB_DIAL_H
#define CB_COMMON_SYS_CB_DIAL_H

#include <stdint.h>

#include "common/base/cb_assert.h"

/* `address` is as in cb_addr.h. The timeout, in whole seconds, holds for connecting and for each
 * later read and write. NULL: `*out` is set. */
CB_MUST_USE const char *cb_dial(const char *address, uint64_t timeout_ns, int *out);

#endif
