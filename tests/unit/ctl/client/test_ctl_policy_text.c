/* Proves that policies are read as typed and printed so that they read back, and that each mistake
 * is named with its line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/cb_json_path.h"
#include "ctl/client/ctl_policy_path.h"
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
        {"a rate=100/min\nb rate=1000/d\nc rate=1/5s\nd rate=2/sec\ne rate=3/hour\nf rate=4/day",
         "a rate=100/m\nb rate=1000/d\nc rate=1/5s\nd rate=2/s\ne rate=3/h\nf rate=4/d\n"},
        {"a rate=1/60s\nb rate=1/1h30m\nc rate=1/week\nd rate=1/10minutes",
         "a rate=1/m\nb rate=1/90m\nc rate=1/7d\nd rate=1/10m\n"},
        {"a expire=1h30m backoff=30s\nb expire=2days backoff=1m30s..1d1s",
         "a backoff=30s..30s expire=90m\nb backoff=90s..86401s expire=2d\n"},
        {"a backoff=1.5m..1.5h rate=1/2000ms", "a backoff=90s..90m rate=1/2s\n"},
        {"a resend-window=5min on-duplicate=update\nb on-duplicate=none",
         "a resend-window=5m on-duplicate=update\nb on-duplicate=keep\n"},
        {"a unique=json:items[0].id\nb unique=json:$.items[0][1]\nc unique=json:$['a'][\"b\"].c",
         "a unique=json:items.0.id\nb unique=json:items.0.1\nc unique=json:a.b.c\n"},
        {"a unique=json:/user/id\nb unique=json:/a~1b/~0/0\nc unique=json:.a.[2]",
         "a unique=json:user.id\nb unique=json:a/b.~.0\nc unique=json:a.2\n"},
        {"a unique=json:$id\nb unique=json:$[0]\nc unique=json:a['b,c']",
         "a unique=json:$id\nb unique=json:0\nc unique=json:a[\"b,c\"]\n"},
        {"a dead-letter='f' expire=\"1h 30m\" 'unique=json:$['b']'",
         "a dead-letter=f unique=json:b expire=90m\n"},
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

/* clang-format off */
static const char *const settings[] = {
    "max-jobs=0", "max-jobs=-1", "max-jobs=4294967296", "max-jobs=1k", "max-jobs=",
    "max-jobs=99999999999999999999", "count-releases=0", "dead-letter=a*", "dead-letter=",
    "backoff=..1s", "backoff=1h..1s", "backoff=0..1s", "backoff=1s..", "unique=json:",
    "unique=json:a..b", "unique=yes", "expire=0", "expire=1.5s", "expire=500ms", "expire=3661d",
    "expire=213503982334602d", "max-bytes=0", "max-bytes=1x", "rate=10", "rate=10/", "rate=0/s",
    "rate=1/5", "rate=1/0s", "rate=1/ms", "rate=1/3661d", "rate=1/month", "expire=1h30",
    "expire=30m1h", "expire=1h1h", "expire=h", "expire=1M", "unique=json:tenant,id",
    "unique=json:a+b", "unique=json:/a,/b", "unique=json:[0],[1]", "unique=json:a[*].id",
    "unique=json:a.*", "unique=json:$..id", "unique=json:$", "unique=json:/", "unique=json:/a.b",
    "unique=json:['a.b']", "unique=json:a[-1]", "unique=json:a[0:2]", "unique=json:a[id]",
    "unique=json:a[", "unique=json:a['b", "unique=json:a[0]b", "unique=json:a->b",
    "unique=json:['a b']", "unique=json:a[12345678]", "unique=json:/1/2/3/4/5/6/7/8/9",
};
/* clang-format on */

static void bad_values_are_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        struct cb_policy p = {0};
        struct cb_buf error = CB_BUF_NULL;
        char text[64];
        (void)snprintf(text, sizeof(text), "%s", settings[i]);
        assert_false(ctl_policy_parse_setting(text, &p, &error));
        cb_buf_append(&error, "", 1);
        assert_non_null(strstr((const char *)cb_buf_span(&error).ptr, " cannot be '"));
        cb_buf_fini(&error);
    }
}

/* Release 0.3.0 stored any valid path as it was typed, such as "a[0]" or "a,b". */
static void every_stored_path_reads_back(void **state)
{
    (void)state;
    static const char alphabet[] = "a0.$/[]',*~";
    const unsigned base = sizeof(alphabet) - 1;
    struct cb_buf text = CB_BUF_NULL;
    struct cb_buf stored = CB_BUF_NULL;
    for (unsigned number = 1; number < 180000; number++) {
        char bytes[8];
        size_t len = 0;
        for (unsigned rest = number; rest > 0; rest = (rest - 1) / base) {
            bytes[len++] = alphabet[(rest - 1) % base];
        }
        if (cb_json_path_is_valid(cb_span(bytes, len))) {
            cb_buf_clear(&text);
            cb_buf_clear(&stored);
            ctl_policy_path_format(&text, cb_span(bytes, len));
            cb_buf_append(&text, "", 1);
            assert_null(ctl_policy_path_parse((const char *)cb_buf_span(&text).ptr, &stored));
            assert_true(cb_span_eq(cb_buf_span(&stored), cb_span(bytes, len)));
        }
    }
    cb_buf_fini(&text);
    cb_buf_fini(&stored);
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
        {"* dead-letter=f expire=1h",
         "f: dead letters would go in a cycle, from f back to it; to end the "
         "chain, add the line: f dead-letter=none expire=none"},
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
        cmocka_unit_test(every_stored_path_reads_back),
        cmocka_unit_test(mistakes_name_their_line),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
