/* Reduces an error text to the parts that tell its cause from other causes. A row's Retry must
 * never take another cause, so a doubtful part is kept. docs/reference/jobs.md has the rule.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_ERROR_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_ERROR_H

#include "common/base/cb_span.h"

/* Returns a hash that is equal for texts of one kind. `label` is the line that lists show. */
uint64_t dashboard_error_hash(struct cb_span text, struct cb_span label);

#endif
