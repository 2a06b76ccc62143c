/* The maintenance lease: the right to stop a member, which one tool has at a time.
 *
 * Owns:     the lease, which is part of the globals' record.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_LEASE_H
#define CB_NODE_JSM_FEATURES_LEASE_H

#include "node/jsm/queue/queue.h"

struct jsm_lease {
    uint64_t token, member;
    uint64_t until_ns; /* from when it is free */
};

void jsm_lease_init(struct jsm *m);
void jsm_lease_fini(struct jsm *m);
/* Takes, renews or, with a duration of 0, releases the lease. */
struct cb_reply jsm_lease_take(struct jsm *m, const struct cb_command *cmd);

#endif
