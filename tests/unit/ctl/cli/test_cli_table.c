/* Proves that columns align, keep their width between flushes, and fit a terminal. */
#include "ctl/cli/cli_table.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define LONG "a-name-that-is-longer-than-any-column-may-be"

static void expect(struct cli_table *t, size_t width, const char *rows, const char *text)
{
    struct cb_buf out = CB_BUF_NULL;
    cb_buf_append_str(&t->rows, rows);
    cli_table_render(t, width, &out);
    cb_buf_append(&out, "", 1);
    assert_string_equal((const char *)out.base, text);
    cb_buf_fini(&out);
}

static void columns_align(void **state)
{
    (void)state;
    struct cli_table t = {.align = "<><"};
    expect(&t, 0, "", "");
    expect(&t, 0, "A\tN\tTEXT\nabc\t100\t%s\n", "A      N  TEXT\nabc  100  %s\n");
    expect(&t, 0, LONG "\t1\tx\n\t2\ty\n", LONG "    1  x\n       2  y\n");
}

static void a_terminal_loses_the_least(void **state)
{
    (void)state;
    static const char *const texts[] = {
        [80] = ("NAME               RESERVED  ZERO  NONE  TEXT\n"
                "a-long-tube-name     123456     0     -  größer als erlaubt\n"),
        [51] = ("NAME              RESERVED  ZERO  TEXT\n"
                "a-long-tube-name    123456     0  größer als erl...\n"),
        [40] = ("NAME              RESERVED  TEXT\n"
                "a-long-tube-name    123456  größer al...\n"),
        [38] = ("NAME              RESER.  TEXT\n"
                "a-long-tube-name  123456  größer al...\n"),
        [1] = ("NAME          RESER.  TEXT\n"
               "a-long-tu...  123456  größer al...\n"),
    };
    for (size_t width = 0; width <= 80; width++) {
        if (texts[width] != NULL) {
            expect(&(struct cli_table){.align = "<>>><"}, width,
                   "NAME\t RESERVED\tZERO\tNONE\tTEXT\n"
                   "a-long-tube-name\t123456\t0\t-\tgrößer als erlaubt\n",
                   texts[width]);
        }
    }
}

static void a_later_part_hides_no_value(void **state)
{
    (void)state;
    struct cli_table t = {.align = ">><"};
    expect(&t, 18, "A\tB\tC\n1\t-\t" LONG "\n", "A  C\n1  a-name-that-...\n");
    expect(&t, 18, "2\t7\t日本語日本語日本語\n", "A  B  C\n2  7  日本語日...\n");
    expect(&t, 18, "", "");
}

static void a_heading_can_name_every_member(void **state)
{
    (void)state;
    struct cli_table t = {.align = "<>"};
    for (int i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        cb_buf_printf(&t.rows, "%0*d\t", CB_NODE_NAME_MAX, i);
    }
    expect(&t, 1, "A\n1\t2\n", "0000.  0000.\n1          2\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(columns_align),
                                       cmocka_unit_test(a_terminal_loses_the_least),
                                       cmocka_unit_test(a_heading_can_name_every_member),
                                       cmocka_unit_test(a_later_part_hides_no_value)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
