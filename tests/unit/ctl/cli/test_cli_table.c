/* Proves that columns align, keep their width between flushes, and ignore very long cells. */
#include "ctl/cli/cli_table.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define LONG "a-name-that-is-longer-than-any-column-may-be"

static void expect(struct cli_table *t, const char *rows, const char *text)
{
    struct cb_buf out = CB_BUF_NULL;
    cb_buf_append_str(&t->rows, rows);
    cli_table_flush(t, &out);
    cb_buf_append(&out, "", 1);
    assert_string_equal((const char *)out.base, text);
    cb_buf_fini(&out);
}

static void columns_align(void **state)
{
    (void)state;
    struct cli_table t = {.align = "<><"};
    expect(&t, "", "");
    expect(&t, "A\tN\tTEXT\nabc\t100\t%s\n", "A      N  TEXT\nabc  100  %s\n");
    expect(&t, LONG "\t1\tx\n\t2\ty\n", LONG "    1  x\n       2  y\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(columns_align)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
