/* Proves that a word of a schedule file means what it means in bash, or is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/cmd/schedule/words.h"

static void usual_quoting_is_read(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"'it'\"'\"'s'", "it's"},               /* Python */
        {"''\\''a'\\'''\\'''", "'a''"},         /* PHP */
        {"\\{\\\"a\\\":\\ 1\\}", "{\"a\": 1}"}, /* printf %q */
        {"$'\\303\\274\\E\\x41'", "ü\033A"},
        {"--tube='a;b'", "--tube=a;b"},
        {"'a'$'\\r'b", "a\rb"},
        {"'a\\\n # b'", "a\\\n # b"},
        {"\"a\\\nb\"\\\r\nc", "abc"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "%s\nnext", cases[i][0]);
        struct words w = {.rest = text};
        assert_null(words_read_line(&w));
        assert_int_equal(w.n, 1);
        assert_string_equal(w.word[0], cases[i][1]);
        assert_string_equal(w.rest, "next");
    }
}

static void lines_within_quotes_are_counted(void **state)
{
    (void)state;
    char text[] = "a 'b\n\nc' \\\n d\ne";
    struct words w = {.rest = text};
    assert_null(words_read_line(&w));
    assert_int_equal(w.line, 4);
}

static void no_character_is_lost_in_silence(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "{\"a\":1}", "\"{\"a\":1}\"", "'{\"a\":\"it's\"}'", "it's\nbob's", "'it''s'",  "App\\Jobs",
        "a\\",       "'a\nb",         "'a\r\nb'",           "'a'$b",       "$'\\400'",
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "%s", texts[i]);
        assert_non_null(words_read_line(&(struct words){.rest = text}));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(usual_quoting_is_read),
        cmocka_unit_test(lines_within_quotes_are_counted),
        cmocka_unit_test(no_character_is_lost_in_silence),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
