/* Hashes are stored and compared between nodes, so every processor must compute the same ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_hash.h"

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wpragmas"
#define XXH_INLINE_ALL
#define XXH_VECTOR 0 /* the portable code */
#include <xxhash.h>
#pragma GCC diagnostic pop

static void equals_the_portable_hash(void **state)
{
    (void)state;
    static uint8_t bytes[70000];
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (uint8_t)cb_hash_u64(i);
    }
    for (size_t len = 0; len + 64 < sizeof bytes; len += len < 2200 ? 1 : 997) {
        const uint8_t *p = bytes + len % 61;
        const struct cb_span pieces[] = {cb_span(p, len / 3), cb_span(p + len / 3, len - len / 3)};
        uint64_t seed = cb_hash_u64(len);
        assert_int_equal(cb_hash(p, len), XXH3_64bits(p, len));
        assert_int_equal(cb_hash_pieces(pieces, 2), XXH3_64bits(p, len));
        assert_int_equal(cb_hash_seeded(p, len, seed), XXH3_64bits_withSeed(p, len, seed));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(equals_the_portable_hash)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
