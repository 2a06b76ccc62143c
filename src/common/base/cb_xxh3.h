/* XXH3 as inline code, so that cb_hash.c and cb_hash_avx2.c each compile it for their own
 * instruction set. Only for those two.
 * Threads:   any. */
#ifndef CB_COMMON_BASE_CB_XXH3_H
#define CB_COMMON_BASE_CB_XXH3_H

#include "common/base/cb_hash.h"

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wpragmas"
#define XXH_INLINE_ALL
#include <xxhash.h>
#pragma GCC diagnostic pop

static inline uint64_t cb_xxh3_pieces(const struct cb_span *pieces, size_t count)
{
    XXH3_state_t state;
    XXH3_64bits_reset(&state);
    for (size_t i = 0; i < count; i++) {
        if (pieces[i].len > 0) {
            XXH3_64bits_update(&state, pieces[i].ptr, pieces[i].len);
        }
    }
    return XXH3_64bits_digest(&state);
}

#endif
