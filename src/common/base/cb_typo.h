/* Measures how far a mistyped name is from a known one, for "did you mean" messages.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   none. */
#ifndef CB_COMMON_BASE_CB_TYPO_H
#define CB_COMMON_BASE_CB_TYPO_H

#include <stddef.h>

/* Returns the Levenshtein distance between the first 64 bytes of `typed`, in any case, and the
 * lower-case `known`. */
size_t cb_typo_distance(const char *typed, const char *known);

#endif
