/* The grammar of a duration in every option, policy key and file: a whole number of seconds, or
 * numbers with ever smaller units, such as 500ms, 1.5h, 1h30m or "2 days".
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   false for an invalid text, and for a time that the result cannot hold exactly. */
#ifndef CB_COMMON_BASE_CB_DURATION_H
#define CB_COMMON_BASE_CB_DURATION_H

#include "common/base/cb_assert.h"
#include "common/base/cb_span.h"

CB_MUST_USE bool cb_duration_parse_ns(struct cb_span text, uint64_t *out);
CB_MUST_USE bool cb_duration_parse_s(struct cb_span text, uint64_t *out);

#endif
