/* The metrics of what tube policies have done.
 *
 * Owns:     nothing.
 * Threads:  the loop's, between two applies.
 * Errors:   none. */
#ifndef CB_NODE_METRICS_METRICS_POLICIES_H
#define CB_NODE_METRICS_METRICS_POLICIES_H

#include "common/base/cb_buf.h"

/* Limits the patterns that have series, so that a scrape stays small. */
#define METRICS_POLICIES_MAX 100

struct jsm;

/* Appends the non-zero counts of the policies with the most actions. */
void metrics_policies(const struct jsm *m, struct cb_buf *out);

#endif
