/* Proves that any body becomes harmless text and exact JSON, and how times are read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_json.h"

static void assert_preview(const char *start, uint64_t size, size_t width, const char *wanted)
{
    struct cb_buf out = CB_BUF_NULL;
    ctl_text_preview(&out, cb_span_str(start), size, width);
    cb_buf_append(&out, "", 1);
    assert_string_equal((const char *)cb_buf_span(&out).ptr, wanted);
    cb_buf_fini(&out);
}

static void previews_are_cut_between_characters(void **state)
{
    (void)state;
    assert_preview("a\\\n\033\177", 5, 99, "a\\\\\\n\\x1b\\x7f");
    assert_preview("é€😀", 9, 3, "é€😀");
    assert_preview("ab\033", 3, 5, "ab...");
    assert_preview("a\xe2\x82", 4, 99, "a...");
    assert_preview("a\xe2\x82", 3, 99, "a\\xe2\\x82");
}

static void json_bodies_keep_their_backslashes(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"{\"job\":\"App\\\\Send\\n\",\n\"n\":1}", "{\"job\":\"App\\\\Send\\n\",\n\"n\":1}"},
        {"[\"\\/\177\302\233\"]", "[\"\\/\\x7f\\xc2\\x9b\"]"},
        {"{\"a\":\"\\x1b\033\"}", "{\"a\":\"\\\\x1b\\x1b\"}"}, /* no JSON */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct cb_buf out = CB_BUF_NULL;
        ctl_text_escape_lines(&out, cb_span_str(cases[i][0]));
        cb_buf_append(&out, "", 1);
        assert_string_equal((const char *)cb_buf_span(&out).ptr, cases[i][1]);
        cb_buf_fini(&out);
    }
}

/* The first two bytes decide whether a sequence is overlong, a surrogate, or too high. */
static void whatever_comes_leaves_as_utf8_without_controls(void **state)
{
    (void)state;
    struct cb_buf out = CB_BUF_NULL;
    for (unsigned i = 0; i <= UINT16_MAX; i++) {
        const uint8_t bytes[] = {(uint8_t)(i >> 8), (uint8_t)i, 0x82, 0x9b};
        cb_buf_clear(&out);
        assert_true(ctl_text_escape(&out, cb_span(bytes, sizeof(bytes)), SIZE_MAX));
        struct cb_span s = cb_buf_span(&out);
        json_t *text = ctl_json_text(s);
        assert_non_null(text);
        json_decref(text);
        for (size_t k = 0; k < s.len; k++) {
            assert_false(s.ptr[k] < ' ' || (s.ptr[k] == 0xc2 && s.ptr[k + 1] < 0xa0));
        }
    }
    cb_buf_fini(&out);
}

static void binary_bodies_are_base64(void **state)
{
    (void)state;
    static const char *const wanted[] = {"/w==", "/wA=", "/wBh", "/wBhYg=="};
    for (size_t len = 1; len <= 4; len++) {
        const struct wire_job_row row = {.body = cb_span("\377\0ab", len), .size = len};
        json_t *job = ctl_json_job(&row);
        assert_string_equal(json_string_value(json_object_get(job, "body_base64")),
                            wanted[len - 1]);
        json_decref(job);
    }
}

static void times(void **state)
{
    (void)state;
    static const char *const bad[] = {"", "s", "-1", "1.5s", "5ms", "4294967296", "49711d"};
    struct cb_buf error = CB_BUF_NULL;
    uint32_t s;
    assert_true(ctl_text_read_seconds("4294967295", &s, &error) && s == UINT32_MAX);
    assert_true(ctl_text_read_seconds("125m", &s, &error));
    assert_string_equal(ctl_text_time(s * 1000).text, "2h05m");
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_false(ctl_text_read_seconds(bad[i], &s, &error));
    }
    cb_buf_fini(&error);
}

#define TRACE CTL_TEXT_TRACEBACK "\r\n  File \"a.py\", line 1\n    f()\n"

static void a_traceback_has_its_last_exception(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"log\n" TRACE "Gone: 7\nmore of it", "Gone: 7"},
        {TRACE "KeyError\n\nDuring handling of the above exception:\n\n" TRACE "Gone\n", "Gone"},
        {TRACE "KeyError\n\nDuring handling of the above exception:\n\n" TRACE, "KeyError"},
        {TRACE, "none"},
        {"Error\n  at f\nNode.js", "none"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct cb_span reason =
            ctl_text_python_reason(cb_span_str(cases[i][0]), cb_span_str("none"));
        assert_true(cb_span_eq(reason, cb_span_str(cases[i][1])));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(previews_are_cut_between_characters),
        cmocka_unit_test(whatever_comes_leaves_as_utf8_without_controls),
        cmocka_unit_test(json_bodies_keep_their_backslashes),
        cmocka_unit_test(binary_bodies_are_base64),
        cmocka_unit_test(times),
        cmocka_unit_test(a_traceback_has_its_last_exception),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
