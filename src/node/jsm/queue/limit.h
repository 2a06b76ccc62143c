/* Limits on what clients can grow (ADR 27). jsm_limit.def lists them.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_LIMIT_H
#define CB_NODE_JSM_QUEUE_LIMIT_H

#include "node/jsm/queue/machine.h"

void jsm_lower_limits(struct jsm *m, struct jsm_lowered_limits lowered);

/* Returns true, and counts that, if `n` is above the limit. */
static inline bool jsm_exceeds(struct jsm *m, enum jsm_limit limit, uint64_t n)
{
    if (n <= m->limit_now[limit]) {
        return false;
    }
    m->limit_hits[limit]++;
    return true;
}

/* Idle tubes and gates share a limit. Each kind can have half, and what the other leaves. */
static inline bool jsm_exceeds_rates(struct jsm *m, uint64_t own, uint64_t other)
{
    return jsm_exceeds(m, JSM_LIMIT_IDLE_TUBES, own + cb_min(own, other));
}

#endif
