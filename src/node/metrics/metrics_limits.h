/* The metrics of the state machine's memory and of its limits (ADR 27).
 *
 * Owns:     nothing.
 * Threads:  the loop's, between two applies.
 * Errors:   none. */
#ifndef CB_NODE_METRICS_METRICS_LIMITS_H
#define CB_NODE_METRICS_METRICS_LIMITS_H

#include "common/base/cb_buf.h"

struct jsm;

void metrics_limits(const struct jsm *m, struct cb_buf *out);

#endif
