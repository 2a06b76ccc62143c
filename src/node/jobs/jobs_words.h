/* Rules out the bodies that cannot match a search, so that the leader need not send them.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_NODE_JOBS_JOBS_WORDS_H
#define CB_NODE_JOBS_JOBS_WORDS_H

#include "common/base/cb_span.h"

/* Returns false only if the body lacks one of the `words` of a JobQuery, also after JSON's escapes
 * are decoded. It passes over the body at most WIRE_WORDS_MAX + 1 times. */
bool jobs_words_may_match(const char *words, struct cb_span body);

#endif
