/* Logs who has requested an operator's operations, and what they concern.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JOBS_JOBS_AUDIT_H
#define CB_NODE_JOBS_JOBS_AUDIT_H

#include "common/rpc/rpc_server.h"
#include "node/jsm/jsm.h"

/* Writes one line for each run of the same operation on one tube. Call it before they are
 * applied. `now_ns` is the cluster clock. */
void jobs_audit(const struct rpc_call *call,
                const struct jsm *m,
                uint64_t now_ns,
                const struct cb_command *commands,
                uint32_t n);

#endif
