/* The pure rules by which a follower delays its acknowledgements, so that the cluster runs at the
 * pace of its database (ADR 40). core_pace.c also has the rest of the core's pacing.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   none. */
#ifndef CB_NODE_CORE_CORE_PACE_H
#define CB_NODE_CORE_CORE_PACE_H

#include "node/replica/replica.h"

#define PACE_NEVER UINT64_MAX

struct pace_follower {
    uint64_t commit_ns;   /* how long the last or the running commit took, whichever is longer */
    uint64_t changes_max; /* of one commit */
    uint64_t excess;      /* bytes by which the backlog or the log exceeds its limit */
    uint64_t overdraft;   /* the highest excess */
    uint64_t acked_ns;    /* when the previous acknowledgement was due */
    bool may_delay;       /* otherwise a delay would make jobs run twice */
};

/* Returns when the follower may send the acknowledgement, or PACE_NEVER. Its weight is the number
 * of stored jobs that it changes. */
uint64_t pace_ack_ns(const struct pace_follower *f, const struct replica_ack *ack, uint64_t now_ns);

#endif
