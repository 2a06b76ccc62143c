/* Proves that operations share a line of the audit log only if it describes them all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/cb_caps.h"
#include "node/jobs/jobs_audit.h"

static unsigned lines;

/* Replaces the one of common/rpc. */
void rpc_call_audit(const struct rpc_call *call, const char *action, struct cb_span target)
{
    (void)call;
    (void)action;
    (void)target;
    lines++;
}

static unsigned lines_of(struct cb_command first, struct cb_command second)
{
    first.tube = second.tube = cb_span_str("shop");
    lines = 0;
    jobs_audit(NULL, NULL, (struct cb_command[]){first, second}, 2);
    return lines;
}

static void jobs_of_one_tube_share_a_line(void **state)
{
    (void)state;
    assert_int_equal(lines_of((struct cb_command){.op = CB_OP_JOB_DELETE, .id = 1},
                              (struct cb_command){.op = CB_OP_JOB_DELETE, .id = 2}),
                     1);
}

static void an_operation_does_not_hide_the_next(void **state)
{
    (void)state;
    const struct cb_caps caps = {.jobs = 1};
    assert_int_equal(
        lines_of(cb_caps_command(&caps, CB_CAPS_OPEN), cb_caps_command(&caps, CB_CAPS_JOBS)), 2);
    assert_int_equal(lines_of((struct cb_command){.op = CB_OP_TUBE_PAUSE},
                              (struct cb_command){.op = CB_OP_TUBE_PAUSE, .delay = 60}),
                     2);
    assert_int_equal(lines_of((struct cb_command){.op = CB_OP_REDRIVE},
                              (struct cb_command){.op = CB_OP_REDRIVE, .note = cb_span_str("t")}),
                     2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(jobs_of_one_tube_share_a_line),
        cmocka_unit_test(an_operation_does_not_hide_the_next),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
