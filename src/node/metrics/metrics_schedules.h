/* The metrics of schedules.
 *
 * Owns:     nothing.
 * Threads:  the state machine's. */
#ifndef CB_NODE_METRICS_METRICS_SCHEDULES_H
#define CB_NODE_METRICS_METRICS_SCHEDULES_H

#include "node/jsm/jsm.h"

/* Limits the schedules that have a series of their own. */
#define METRICS_SCHEDULES_MAX 100

void metrics_schedules(const struct jsm *m, bool lacks_time, struct cb_buf *out);

#endif
