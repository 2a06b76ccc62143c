/* The rule that decides whether a series of the simulator's seeds passes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sim/sim_series.h"

static void test_one_failed_seed_fails_any_series(void **)
{
    assert_true(sim_series_passes(1, 0, 0));
    assert_false(sim_series_passes(1, 1, 0));
    assert_false(sim_series_passes(1000000, 1, 0));
}

static void test_one_seed_in_500_may_miss_a_bound(void **)
{
    static const struct {
        uint64_t seeds, allowed;
    } cases[] = {{100, 1}, {500, 1}, {501, 2}, {1000, 2}, {1001, 3}, {5000, 10}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(sim_series_passes(cases[i].seeds, 0, cases[i].allowed));
        assert_false(sim_series_passes(cases[i].seeds, 0, cases[i].allowed + 1));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_failed_seed_fails_any_series),
        cmocka_unit_test(test_one_seed_in_500_may_miss_a_bound),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
