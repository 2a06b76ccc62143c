/* Proves that each optional job field raises the feature level that a load of the job needs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_command.h"
#include "common/base/cb_extras.h"

static void a_load_needs_the_level_of_its_fields(void **state)
{
    (void)state;
    const struct cb_extras extras = {.attempts = 2};
    struct cb_buf bytes = CB_BUF_NULL;
    assert_int_equal(cb_extras_level(&(struct cb_extras){0}), 0);
    assert_int_equal(cb_extras_level(&extras), 3);
    cb_extras_put(&bytes, &extras, 3);
    /* No field is newer than LOAD_JOB yet, so an older operation stands in for it. */
    struct cb_command command = {.op = CB_OP_PUT};
    assert_int_equal(cb_command_level(&command), 1);
    command.extras = cb_buf_span(&bytes);
    assert_int_equal(cb_command_level(&command), 3);
    cb_buf_fini(&bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_load_needs_the_level_of_its_fields)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
