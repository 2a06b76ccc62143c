/* One question to one node over gRPC, and the wait for its answer.
 *
 * Owns:     nothing.
 * Threads:  one; calls block up to their timeout.
 * Errors:   the status of the call. */
#ifndef CB_CTL_ADMIN_CTL_CALL_H
#define CB_CTL_ADMIN_CTL_CALL_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/rpc/rpc.h"

/* `address` is a valid HOST:PORT. Takes the bytes of `request`; the answer is appended to `reply`
 * when the result is RPC_OK. */
CB_MUST_USE enum rpc_code ctl_call(const char *address,
                                   const char *path,
                                   struct cb_buf *request,
                                   uint64_t timeout_ns,
                                   struct cb_buf *reply);

#endif
