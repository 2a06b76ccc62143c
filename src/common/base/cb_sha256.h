/* SHA-256, for comparisons that must hold against crafted input. cb_hash.h is faster and does not.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_SHA256_H
#define CB_COMMON_BASE_CB_SHA256_H

#include "common/base/cb_span.h"

#define CB_SHA256_SIZE 32

/* Hashes `label` and `bytes` so that no other pair gives the same input. */
void cb_sha256_labelled(struct cb_span label, struct cb_span bytes, uint8_t out[CB_SHA256_SIZE]);

#endif
