/* The functions of cb_hash.h, compiled for AVX2. They return the same values. Only for cb_hash.c,
 * which checks the processor first.
 * Threads:   any. */
#ifndef CB_COMMON_BASE_CB_HASH_AVX2_H
#define CB_COMMON_BASE_CB_HASH_AVX2_H

#include "common/base/cb_hash.h"

uint64_t cb_hash_avx2_pieces(const struct cb_span *pieces, size_t count);
uint64_t cb_hash_avx2_seeded(const void *p, size_t len, uint64_t seed);

#endif
