/* Proves that policies are read as typed and printed so that they read back, and that each mistake
 * is named with its line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "ctl/client/ctl_policy_text.h"

/* Returns the file as it is exported, or the error. */
static const char *parse(struct cb_span text, struct cb_buf *out)
{
    struct cb_policies set = {0};
    cb_buf_clear(out);
    if (ctl_policy_parse_file("f", text, &set, out)) {
        ctl_policy_format_file(out, &set);
    }
    cb_policies_fini(&set);
    cb_buf_append(out, "", 1);
    return (const char *)cb_buf_span(out).ptr;
}

static void files_read_back(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"", ""},
        {"# title\ra rate=1/s\rb rate=2/s\r", "a rate=1/s\nb rate=2/s\n"},
        {"t max-attempts=4294967295 count-releases=no",
         "t max-attempts=4294967295 count-releases=no\n"},
        {"t count-releases=none rate=none", "t count-releases=yes rate=none\n"},
        {"t expire=86400 dedup-window=90s backoff=60..120m",
         "t backoff=1m..2h dedup-window=90s expire=1d\n"},
        {"a max-bytes=1.5m\nb max-bytes=1000\nc max-bytes=2GB",
         "a max-bytes=1536KiB\nb max-bytes=1000\nc max-bytes=2GiB\n"},
        {"a rate=1/s\nb rate=60/m\nc rate=7/h", "a rate=1/s\nb rate=60/m\nc rate=7/h\n"},
        {"a unique=json:$.user.id", "a unique=json:user.id\n"},
        {"b unique=json:a#b.0 # note\na* unique=body", "a* unique=body\nb unique=json:a#b.0\n"},
        {"\xef\xbb\xbf# title\r\n\r\n  'm*'\tdead-letter=f;(x)\r\n", "m* dead-letter=f;(x)\n"},
    };
    struct cb_buf out = CB_BUF_NULL;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(parse(cb_span_str(cases[i][0]), &out), cases[i][1]);
        assert_string_equal(parse(cb_span_str(cases[i][1]), &out), cases[i][1]);
    }
    cb_buf_fini(&out);
}

static void bad_values_are_refused(void **state)
{
    (void)state;
    static const char *const settings[] = {
        "max-jobs=0",       "max-jobs=-1",    "max-jobs=4294967296",
        "max-jobs=1k",      "max-jobs=",      "max-jobs=99999999999999999999",
        "count-releases=0", "dead-letter=a*", "dead-letter=",
        "backoff=10s",      "backoff=1h..1s", "backoff=0..1s",
        "backoff=1s..",     "unique=json:",   "unique=json:a..b",
        "unique=yes",       "expire=0",       "expire=1.5h",
        "expire=500ms",     "expire=3661d",   "expire=213503982334602d",
        "max-bytes=0",      "max-bytes=1x",   "rate=10",
        "rate=10/",         "rate=0/s",       "rate=1/d",
        "rate=1/sec",
    };
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        struct cb_policy p = {0};
        struct cb_buf error = CB_BUF_NULL;
        assert_false(ctl_policy_parse_setting(settings[i], &p, &error));
        cb_buf_append(&error, "", 1);
        assert_non_null(strstr((const char *)cb_buf_span(&error).ptr, " cannot be '"));
        cb_buf_fini(&error);
    }
}

static void mistakes_name_their_line(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"\r\n# c\nt max_jobs=1", "f:3: unknown key 'max_jobs'; did you mean 'max-jobs'?"},
        {"t rate=1/s rate=2/s", "f:1: rate is given twice"},
        {"t rate = 1/s", "f:1: 'rate' is not KEY=VALUE"},
        {"t rate=1/s\nt expire=1h", "f:2: 't' has an earlier line; join the two"},
        {"t # rate=1/s", "f:1: 't' has no KEY=VALUE"},
        {"\033 rate=1/s",
         "f:1: '\\x1b' is not a pattern; give a tube's name, or the start of names and a *"},
        {"* dead-letter=f", "f: dead letters would go in a cycle, from f back to it; to end the "
                            "chain, add the line: f dead-letter=none"},
    };
    struct cb_buf out = CB_BUF_NULL;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(parse(cb_span_str(cases[i][0]), &out), cases[i][1]);
    }
    assert_string_equal(parse(cb_span("t rate=1/s\0u", 12), &out),
                        "f:1: it has a NUL byte; save the file as UTF-8 text");
    cb_buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_read_back),
        cmocka_unit_test(bad_values_are_refused),
        cmocka_unit_test(mistakes_name_their_line),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
