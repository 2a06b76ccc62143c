#include "common/base/cb_hash_avx2.h"

#include "common/base/cb_xxh3.h"

uint64_t cb_hash_avx2_seeded(const void *p, size_t len, uint64_t seed)
{
    return XXH3_64bits_withSeed(p, len, seed);
}

uint64_t cb_hash_avx2_pieces(const struct cb_span *pieces, size_t count)
{
    return cb_xxh3_pieces(pieces, count);
}
