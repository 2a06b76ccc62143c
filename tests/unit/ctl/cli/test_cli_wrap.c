/* Proves that a suggested command keeps its words and its cluster, on any terminal. */
#include "ctl/cli/cli_wrap.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "ctl/cli/ctl_text.h"

static void expect(const char *text, size_t width, const char *lines)
{
    struct cb_buf out = CB_BUF_NULL;
    cli_wrap_advice(&out, "> ", cb_span_str(text), width);
    cb_buf_append(&out, "", 1);
    assert_string_equal((const char *)out.base, lines);
    cb_buf_fini(&out);
}

static void lines_break_between_words(void **state)
{
    (void)state;
    expect("", 10, "> \n");
    expect("it's one two", 10, "> it's one\n  two\n");
    expect("a much-too-long-word b", 10, "> a\n  much-too-long-word\n  b\n");
    expect("See: coolbeans show 1", 0, "> See: coolbeans show 1\n");
    expect("See: coolbeans show 1", 80, "> See:\n    coolbeans show 1\n");
    expect("See: coolbeans show 1 --dir 'a b'\\''c d' x", 22,
           "> See:\n    coolbeans show 1 \\\n    --dir \\\n    'a b'\\''c d' x\n");
}

static void a_name_in_other_text_is_no_command(void **state)
{
    (void)state;
    struct cb_buf out = CB_BUF_NULL;
    cli_wrap(&out, "", cb_span_str("in \"a: coolbeans clear x\"."), 80);
    assert_true(cb_span_eq(cb_buf_span(&out), cb_span_str("in \"a: coolbeans clear x\".\n")));
    cb_buf_fini(&out);
}

static void a_command_repeats_the_cluster_and_the_namespace(void **state)
{
    (void)state;
    assert_string_equal(ctl_text_target_flags(), "");
    ctl_text_add_cluster_flag("nodes", NULL);
    ctl_text_add_cluster_flag("proxy", "a:1");
    ctl_text_add_cluster_flag("dir", "/o'k $x");
    ctl_text_set_namespace("shop");
    assert_string_equal(ctl_text_target_flags(),
                        " --proxy a:1 --dir '/o'\\''k $x' --namespace 'shop'");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_break_between_words),
        cmocka_unit_test(a_name_in_other_text_is_no_command),
        cmocka_unit_test(a_command_repeats_the_cluster_and_the_namespace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
