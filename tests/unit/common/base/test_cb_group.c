/* Equal values get one name, however a producer writes them, and different values do not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_group.h"

static void quotes_and_escapes_do_not_count(void **state)
{
    static const char *const cases[][2] = {
        {"[7]", "7"},
        {"[\"7\"]", "7"},
        {"[\"a\\/b\\\\u0041\\n\"]", "a/b\\u0041\n"},
        {"[\"\\u0041\\u00E9\\u20ac\\ud83d\\ude00\"]", "A\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"},
        {"[\"\\x\\u12\"]", "\\x\\u12"},
        {"[\"\\ud83d\"]", "\xed\xa0\xbd"},
        {"[\"\"]", "\"\""},
        {"[null]", ""},
        {"plain", ""},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        uint8_t name[CB_GROUP_NAME_MAX];
        assert_true(cb_span_eq(cb_group_of_body(cb_span_str(cases[i][0]), cb_span_str("0"), name),
                               cb_span_str(cases[i][1])));
    }
}

static void a_long_value_is_told_apart_by_its_end(void **state)
{
    uint8_t value[1000] = {0};
    uint8_t names[2][CB_GROUP_NAME_MAX];
    (void)state;
    struct cb_span first = cb_group_name(cb_span(value, sizeof(value)), names[0]);
    value[sizeof(value) - 1] = 1;
    assert_false(cb_span_eq(first, cb_group_name(cb_span(value, sizeof(value)), names[1])));
    assert_true(cb_span_eq(first, cb_group_name(first, names[1])));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quotes_and_escapes_do_not_count),
        cmocka_unit_test(a_long_value_is_told_apart_by_its_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
