/* Proves that --where selects exactly one value of one field, and refuses other comparisons. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ctl/jobs/ctl_filter.h"

#define X50 "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"
#define LONG X50 X50 X50

static void values_are_compared_exactly(void **state)
{
    (void)state;
    static const struct {
        const char *where, *body;
        bool matches;
    } cases[] = {
        {"t=7", "{\"t\": 7}", true},
        {"json:t=7", "{\"t\":\"7\"}", true},
        {"t=7", "{\"t\":70}", false},
        {"t=7", "{\"u\":{\"t\":7}}", false},
        {"t=7", "", false},
        {"a[1].b=x=/", "{\"a\":[0,{\"b\":\"x=\\/\"}]}", true},
        {"t=", "{\"t\":\"\"}", true},
        {"t=", "{}", false},
        {"t=null", "{\"t\":null}", false},
        {"t=" LONG "a", "{\"t\":\"" LONG "a\"}", true},
        {"t=" LONG "a", "{\"t\":\"" LONG "b\"}", false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct ctl_filter f = {0};
        assert_null(ctl_filter_add_field(&f, cases[i].where));
        assert_int_equal(ctl_filter_matches(&f, cb_span_str(cases[i].body), 0, CB_SPAN_NULL),
                         cases[i].matches);
    }
}

static void all_parts_must_match(void **state)
{
    (void)state;
    struct ctl_filter f = {.grep = {"x"}};
    assert_null(ctl_filter_add_field(&f, "0=1"));
    assert_null(ctl_filter_add_field(&f, "1=2"));
    assert_true(ctl_filter_matches(&f, cb_span_str("[1,2,\"x\"]"), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&f, cb_span_str("[0,2,\"x\"]"), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&f, cb_span_str("[1,0,\"x\"]"), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&f, cb_span_str("[1,2]"), 0, CB_SPAN_NULL));
    f.grep[1] = "y";
    assert_true(ctl_filter_matches(&f, cb_span_str("[1,2,\"x\"]"), 0, cb_span_str("y")));
    assert_false(ctl_filter_matches(&f, cb_span_str("[1,2,\"x\"]"), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&f, cb_span_str("[1,2,\"y\"]"), 0, CB_SPAN_NULL));
}

static void mistakes_are_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {"", "t", "=7", "t!=7", "t<=7", "t==7", "t = 7", "a[*]=7"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_non_null(ctl_filter_add_field(&(struct ctl_filter){0}, texts[i]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_compared_exactly),
        cmocka_unit_test(all_parts_must_match),
        cmocka_unit_test(mistakes_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
