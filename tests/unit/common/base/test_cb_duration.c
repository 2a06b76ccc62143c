/* Proves that a duration is read exactly or refused, and that the forms of all releases keep
 * their meaning. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_duration.h"
#include "common/base/cb_limits.h"

static void forms_keep_their_meaning(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        uint64_t ms;
    } cases[] = {
        {"0", 0},
        {"090", 90000},
        {"250ms", 250},
        {"1.5 s", 1500},
        {"0.25h", 900000},
        {"7d", 604800000},
        {"1w", 604800000},
        {"5mins", 300000},
        {"1h30m", 5400000},
        {"1 hour 30 minutes", 5400000},
        {"1m500ms", 60500},
        {"2days1hr1sec", 176401000},
        {"1.50000000000000000000000m", 90000},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        uint64_t ns, s;
        assert_true(cb_duration_parse_ns(cb_span_str(cases[i].text), &ns));
        assert_int_equal(ns, cases[i].ms * CB_NS_PER_MS);
        bool is_whole = cases[i].ms % 1000 == 0;
        assert_int_equal(cb_duration_parse_s(cb_span_str(cases[i].text), &s), is_whole);
        assert_true(!is_whole || s == cases[i].ms / 1000);
    }
}

static void nothing_is_guessed_or_rounded(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "",
        "s",
        "-1",
        "1.000",
        "1.s",
        ".5s",
        "1..5s",
        "1,5h",
        " 1s",
        "1s ",
        "1 ",
        "1M",
        "1h30",
        "30m1h",
        "1h1h",
        "1 5s",
        "1month",
        "0.0000000001s",
        "18446744074",
        "18446744073.8s",
        "30500w99h",
        "99999999999999999999ms",
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        uint64_t ns;
        assert_false(cb_duration_parse_ns(cb_span_str(texts[i]), &ns));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forms_keep_their_meaning),
        cmocka_unit_test(nothing_is_guessed_or_rounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
