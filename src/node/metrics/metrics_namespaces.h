/* The metrics of namespaces.
 *
 * Owns:     nothing.
 * Threads:  the state machine's. */
#ifndef CB_NODE_METRICS_METRICS_NAMESPACES_H
#define CB_NODE_METRICS_METRICS_NAMESPACES_H

#include "node/jsm/jsm.h"

/* Limits the namespaces that have series. Of those in use, these are the first by name and not the
 * largest, so that the growth of one cannot take the series of another. */
#define METRICS_NAMESPACES_MAX 1024

void metrics_namespaces(const struct jsm *m, struct cb_buf *out);

#endif
