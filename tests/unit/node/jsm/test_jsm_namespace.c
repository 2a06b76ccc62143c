/* An operation in a namespace cannot reach other jobs, and a namespace's `default` never ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "support/jsm_script.h"

JSM_SCRIPT_TEST(a_foreign_job_is_not_found,
                "c1> use blog/a; c1> put 0 9 9 x\n"
                "c2> kick-job-in 1 shop => NOT_FOUND; c2> reserve-job-in 1 shop => NOT_FOUND\n"
                "c2> delete-in 1 shop => NOT_FOUND; job 1 state=delayed\n"
                "c2> kick-job-in 1 blog; job 1 state=ready; c2> reserve-job-in 1 blog\n"
                "job 1 state=reserved; c2> delete-in 1 blog => DELETED")

JSM_SCRIPT_TEST(a_similar_name_is_outside,
                "c1> use shop; c1> put 0 0 9 x; c1> delete-in 1 shop => NOT_FOUND\n"
                "c1> use shops/a; c1> put 0 0 9 x; c1> delete-in 2 shop => NOT_FOUND\n"
                "c1> use shop/; c1> put 0 0 9 x; c1> delete-in 3 shop => NOT_FOUND\n"
                "c1> use a/shop/b; c1> put 0 0 9 x; c1> delete-in 4 shop => NOT_FOUND\n"
                "c1> use shop/a/b; c1> put 0 0 9 x; c1> delete-in 5 shop => DELETED")

JSM_SCRIPT_TEST(the_default_tube_keeps_its_pause_without_clients,
                "c1> namespace shop; c1> use shop/default; c1> watch blog/default\n"
                "c1> pause-tube shop/default 60 => PAUSED; c1> close\n"
                "tubes default shop/default; tube shop/default pause-left=60")

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_foreign_job_is_not_found),
        cmocka_unit_test(a_similar_name_is_outside),
        cmocka_unit_test(the_default_tube_keeps_its_pause_without_clients),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
