#include "common/metrics/recent_mean.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MS UINT64_C(1000000)

static uint64_t now_ns;

static void add(struct recent_mean *m, unsigned count, uint64_t each_ns)
{
    for (unsigned i = 0; i < count; i++) {
        recent_mean_add(m, each_ns, now_ns += each_ns);
    }
}

static void it_follows_a_change_after_a_long_history(void **state)
{
    (void)state;
    struct recent_mean m = {0};
    assert_int_equal(recent_mean_us(&m), 0);
    add(&m, 1000000, MS);
    assert_in_range(recent_mean_us(&m), 1000, 1001);
    add(&m, 60, 400 * MS);
    assert_in_range(recent_mean_us(&m), 400000, 400001);
    add(&m, 21000, MS);
    assert_in_range(recent_mean_us(&m), 1000, 1001);
}

static void one_outlier_after_a_pause_does_not_decide(void **state)
{
    (void)state;
    struct recent_mean m = {0};
    for (unsigned i = 0; i <= 100; i++) {
        now_ns += 10 * RECENT_MEAN_WINDOW_NS;
        add(&m, 1, i < 100 ? MS : 100 * MS);
    }
    assert_in_range(recent_mean_us(&m), 1000, 6000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_follows_a_change_after_a_long_history),
        cmocka_unit_test(one_outlier_after_a_pause_does_not_decide),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
