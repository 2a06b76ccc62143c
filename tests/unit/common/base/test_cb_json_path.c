/* A path finds exactly one well-formed value, or nothing. A wrong match would drop a job. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_json_path.h"
#include "common/base/cb_mem.h"

static void finds(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        {"{\"id\":7}", "id", "7"},
        {" { \"x\" : [\"]\", {\"id\":1}] , \"id\" : \"a\\\"b\" } ", "id", "\"a\\\"b\""},
        {"{\"a\":{\"b\":[1,{\"c\":true}]}}", "a.b.1.c", "true"},
        {"{\"0\":{\"a\":1}}", "0", "{\"a\":1}"},
        {"{\"x\":\"\\\"id\\\":7\"}", "id", ""},
        {"{\"x\":{\"id\":7}}", "id", ""},
        {"{\"id\":null}", "id", ""},
        {"{\"id\":1,\"id\":2}", "id", ""},
        {"{\"id\":1} {\"id\":2}", "id", ""},
        {"{\"id\":}", "id", ""},
        {"[1]", "id", ""},
        {"{}", "id", ""},
        {"id", "id", ""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        if (!cb_span_eq(cb_json_path_find(cb_span_str(cases[i][0]), cb_span_str(cases[i][1])),
                        cb_span_str(cases[i][2]))) {
            fail_msg("%s in %s", cases[i][1], cases[i][0]);
        }
    }
}

static void a_truncated_text_has_no_value(void **state)
{
    (void)state;
    const struct cb_span text = cb_span_str("{\"id\":12,\"x\":[\"a\\\\\",{}]}");
    for (size_t len = 1; len <= text.len; len++) {
        uint8_t *copy = cb_memdup(text.ptr, len); /* so that a sanitizer sees an overrun */
        assert_int_equal(cb_json_path_find(cb_span(copy, len), cb_span_str("id")).len,
                         len == text.len ? 2 : 0);
        cb_free(copy);
    }
}

static void paths_are_checked(void **state)
{
    (void)state;
    static const char *const bad[] = {"", ".a", "a.", "a..b", "a b", "a\"", "1.2.3.4.5.6.7.8.9"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_false(cb_json_path_is_valid(cb_span_str(bad[i])));
    }
    assert_true(cb_json_path_is_valid(cb_span_str("data.user_id")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds),
        cmocka_unit_test(a_truncated_text_has_no_value),
        cmocka_unit_test(paths_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
