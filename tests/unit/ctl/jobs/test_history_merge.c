/* Checks how often a step appears in a merged record, when the members' clocks differ. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/cb_step.h"
#include "ctl/jobs/history_merge.h"

static void append(struct wire_record *r, enum cb_step kind, uint64_t at_ms)
{
    r->steps[r->n_steps++] =
        (struct wire_step){.kind = kind,
                           .attempt = 1,
                           .at_ms = at_ms,
                           .text = cb_span_str(kind == CB_STEP_ERROR ? "timeout" : "")};
}

static unsigned count_merged_errors(const struct wire_record *a, const struct wire_record *b)
{
    struct wire_record merged;
    unsigned n = 0;
    history_merge(&(struct history_copies){.v = {a, b}, .n = 2}, &merged);
    for (uint32_t i = 0; i < merged.n_steps; i++) {
        n += merged.steps[i].kind == CB_STEP_ERROR;
    }
    return n;
}

/* An outage between the put and the error moves the members' times apart. */
static void one_error_at_two_times_stays_one(void **state)
{
    (void)state;
    struct wire_record a = {0}, b = {0};
    append(&a, CB_STEP_ERROR, 10000);
    append(&b, CB_STEP_ERROR, 12000);
    assert_int_equal(count_merged_errors(&a, &b), 1);
}

static void an_error_that_repeats_after_a_redrive_is_added(void **state)
{
    (void)state;
    struct wire_record fuller = {0}, other = {0};
    append(&fuller, CB_STEP_RESERVED, 1000);
    append(&fuller, CB_STEP_ERROR, 2000);
    append(&fuller, CB_STEP_BURIED, 2000);
    append(&fuller, CB_STEP_REDRIVEN, 3000);
    append(&other, CB_STEP_ERROR, 2000);
    append(&other, CB_STEP_ERROR, 4000);
    assert_int_equal(count_merged_errors(&fuller, &other), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_error_at_two_times_stays_one),
        cmocka_unit_test(an_error_that_repeats_after_a_redrive_is_added),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
