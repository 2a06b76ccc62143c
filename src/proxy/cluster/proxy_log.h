/* Logs the engine's events.
 *
 * Owns:     nothing.
 * Threads:  the loop's.
 * Errors:   none. */
#ifndef CB_PROXY_CLUSTER_PROXY_LOG_H
#define CB_PROXY_CLUSTER_PROXY_LOG_H

#include "common/sys/cb_clock.h"
#include "proxy/engine/engine.h"

struct proxy_log {
    const struct cb_clock *clock;
    uint64_t detached_ns; /* since when there is no leader; 0: there is one */
    bool told_older;      /* since the last attach */
    bool told_detached;
};

/* Logs one event about the node at the address `name`. */
void proxy_log_note(struct proxy_log *p,
                    enum engine_note note,
                    const char *name,
                    uint64_t number,
                    const char *text);

#endif
