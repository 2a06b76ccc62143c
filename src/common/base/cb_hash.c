#include "common/base/cb_hash.h"

#include "common/base/cb_hash_avx2.h"
#include "common/base/cb_xxh3.h"

/* XXH3 uses no vector instructions for shorter input. */
#define VECTOR_LEN_MIN 241

static bool has_avx2(void)
{
#ifdef __x86_64__
    return __builtin_cpu_supports("avx2");
#else
    return false;
#endif
}

uint64_t cb_hash(const void *p, size_t len)
{
    if (len >= VECTOR_LEN_MIN && has_avx2()) {
        return cb_hash_avx2_seeded(p, len, 0); /* the default seed */
    }
    return XXH3_64bits(p, len);
}

uint64_t cb_hash_seeded(const void *p, size_t len, uint64_t seed)
{
    if (len >= VECTOR_LEN_MIN && has_avx2()) {
        return cb_hash_avx2_seeded(p, len, seed);
    }
    return XXH3_64bits_withSeed(p, len, seed);
}

uint64_t cb_hash_pieces(const struct cb_span *pieces, size_t count)
{
    if (has_avx2()) {
        return cb_hash_avx2_pieces(pieces, count);
    }
    return cb_xxh3_pieces(pieces, count);
}
