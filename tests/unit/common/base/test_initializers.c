/* The source relies on `= {0}` to clear all of a union. GCC does that only with a flag. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

union value {
    uint8_t first;
    uint64_t longest[8];
};

static void zero_clears_a_whole_union(void **state)
{
    static const uint8_t zeros[sizeof(union value)];
    (void)state;
    /* The second round finds the bytes of the first on the stack. */
    for (int round = 0; round < 2; round++) {
        union value v = {0};
        assert_memory_equal(&v, zeros, sizeof(v));
        memset(&v, 0xff, sizeof(v));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(zero_clears_a_whole_union)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
