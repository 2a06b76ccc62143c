/* Proves which policies get a warning, by their inherited values, and that sound ones get none. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "ctl/client/ctl_policy_advice.h"
#include "ctl/client/ctl_policy_text.h"

typedef void (*advise_fn)(struct cb_buf *, const struct cb_policies *, struct cb_span);

static void advise_new(struct cb_buf *out, const struct cb_policies *set, struct cb_span pattern)
{
    ctl_policy_advise_pattern(out, &(struct cb_policies){0}, set, pattern);
}

static void advise_again(struct cb_buf *out, const struct cb_policies *set, struct cb_span pattern)
{
    ctl_policy_advise_pattern(out, set, set, pattern);
}

/* `expected` has "SUBJECT: KEY;" for each warning, and "note;" for a note. */
static void expect(advise_fn advise, const char *file, const char *name, const char *expected)
{
    struct cb_policies set = {0};
    struct cb_buf out = CB_BUF_NULL;
    struct cb_buf found = CB_BUF_NULL;
    assert_true(ctl_policy_parse_file("f", cb_span_str(file), &set, &out));
    advise(&out, &set, cb_span_str(name));
    cb_buf_append(&out, "", 1);
    for (const char *line = (const char *)cb_buf_span(&out).ptr; *line != '\0';
         line = strchr(line, '\n') + 1) {
        bool is_note = line[0] == 'n';
        const char *start = is_note ? line : line + strlen("warning: ");
        cb_buf_printf(&found, "%.*s;", (int)strcspn(start, is_note ? ":" : "="), start);
    }
    cb_buf_append(&found, "", 1);
    assert_string_equal((const char *)cb_buf_span(&found).ptr, expected);
    cb_buf_fini(&found);
    cb_buf_fini(&out);
    cb_policies_fini(&set);
}

static void each_fault_gets_one_warning(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"t max-attempts=5 backoff=10s..1h expire=1d dead-letter=f count-releases=no rate=5/m "
         "unique=json:a[0] on-duplicate=update resend-window=1m",
         "note;"},
        {"t expire=1m backoff=1m..1h", "t: expire;"},
        {"t expire=61s backoff=1m..1h", ""},
        {"* expire=10s\nt backoff=1m\ntu* max-jobs=1", "t: expire;"},
        {"t* expire=10s backoff=1m\ntu max-jobs=1", "t*: expire;"},
        {"t max-attempts=1 backoff=1m", "t: backoff;"},
        {"t max-attempts=4 backoff=1m expire=3m", "t: expire;"},
        {"t max-attempts=4 backoff=1m expire=181s", ""},
        {"t max-attempts=4 backoff=1m expire=3m dead-letter=f", ""},
        {"t max-attempts=4294967295 backoff=1s..3660d expire=3660d", "t: expire;"},
        {"t on-duplicate=update", "t: on-duplicate;"},
        {"* unique=body\nt on-duplicate=update", "note;"},
        {"t dead-letter=f", "t: dead-letter;"},
        {"t* dead-letter=f\ntu max-attempts=1", ""},
        {"t* dead-letter=f\ntu max-attempts=1 dead-letter=g\nu expire=1h", "t*: dead-letter;"},
        {"t count-releases=no", ""},
        {"shop* max-attempts=1 dead-letter=shop/f\nshop/f dead-letter=none\nshop2 max-jobs=1",
         "shop*: dead-letter;"},
        {"blog/* max-attempts=1 dead-letter=shop/f", "blog/*: dead-letter;"},
        {"* max-attempts=1 dead-letter=shop/f\nshop/f dead-letter=none", "*: dead-letter;"},
        {"shop/* max-attempts=1 dead-letter=shop/f\nshop/f dead-letter=none", ""},
        {"shop/a max-attempts=1 dead-letter=shop/a/f", ""},
        {"shop/* max-attempts=1 dead-letter=f", ""},
        {"t rate=10/h expire=1h", "t: expire;"},
        {"t rate=10/h expire=61m", ""},
        {"t unique=json:['a[0]']", "t: unique;"},
        {"t* dedup-window=1m\ntu max-jobs=1", "note;"},
        {"m* expire=1h dead-letter=mf\nmf dead-letter=none", ""},
        {"m* expire=1h dead-letter=mf\nmf dead-letter=none\nt max-attempts=1 dead-letter=mf",
         "t: dead-letter;"},
        {"t max-attempts=1 dead-letter=f\nf* expire=7d", ""},
        {"* expire=1h\nt dead-letter=f", ""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        expect(advise_new, cases[i][0], "*", cases[i][1]);
    }
}

static void only_the_given_pattern_or_tube_is_checked(void **state)
{
    (void)state;
    const char *file = "a on-duplicate=update\nt* dead-letter=f\ntu max-attempts=1";
    expect(advise_new, file, "t*", "");
    expect(ctl_policy_advise_tube, file, "tv", "tv: dead-letter;");
    expect(ctl_policy_advise_tube, file, "tu", "");
    expect(ctl_policy_advise_tube, file, "other", "");
}

static void unchanged_keys_get_no_note(void **state)
{
    (void)state;
    const char *file =
        "a dedup-window=1m\nb unique=body on-duplicate=update\nc group=json:g ordered=yes";
    expect(advise_new, file, "*", "note;note;note;");
    expect(advise_again, file, "*", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_fault_gets_one_warning),
        cmocka_unit_test(only_the_given_pattern_or_tube_is_checked),
        cmocka_unit_test(unchanged_keys_get_no_note),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
