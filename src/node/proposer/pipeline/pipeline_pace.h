/* Decides when a leader may propose its next entry, and how many messages a proxy may send ahead
 * (design D4).
 *
 * Two partial or four full entries may always be in flight. That is enough for nearby nodes. Over a
 * long round trip further entries follow, so that a request does not wait for the commit of others.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_PROPOSER_PIPELINE_PIPELINE_PACE_H
#define CB_NODE_PROPOSER_PIPELINE_PIPELINE_PACE_H

#include <stdint.h>

#include "node/jsm/jsm.h"

/* A zeroed struct is the state at the start of a term. */
struct pipeline_pace {
    uint64_t latency_ns; /* of a commit that waits for no other entry; 0: unknown */
    uint64_t fastest_ns; /* of the last `n_samples` such commits */
    uint32_t n_samples;
    uint64_t headroom; /* bytes by which the state may grow before it reaches a limit */
    uint32_t senders;  /* moving average of the proxies heard in a turn, in fixed point */
    bool is_busy;
};

/* The entries that are proposed and not yet applied. */
struct pipeline_load {
    uint32_t count;
    uint64_t unstored; /* not yet on the leader's disk */
    uint64_t bytes, steps;
    uint64_t oldest_ns, newest_ns; /* when they were proposed */
};

/* Records the commit of an entry that was proposed behind `ahead` others. */
void pipeline_pace_committed(struct pipeline_pace *pace,
                             uint64_t took_ns,
                             uint64_t bytes,
                             uint32_t ahead);
/* Records how many proxies have sent messages since the previous turn of the event loop. */
void pipeline_pace_heard(struct pipeline_pace *pace, uint32_t senders);

/* Returns the earliest time for the next entry, which is 0 if time does not matter. Returns
 * JSM_NEVER if a write or a commit must finish first. */
uint64_t pipeline_pace_next_ns(const struct pipeline_pace *pace,
                               const struct pipeline_load *f,
                               bool is_full,
                               uint64_t now_ns);
/* Returns how many unconfirmed messages a proxy may have before it batches its requests. */
uint32_t pipeline_pace_messages(const struct pipeline_pace *pace);

#endif
