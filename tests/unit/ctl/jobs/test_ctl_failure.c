/* Proves that a dead letter belongs to its origin until it is tried again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ctl/jobs/ctl_failure.h"

static bool belongs_to(const char *tube, struct wire_job_row job)
{
    return cb_span_eq(ctl_failure_owner(&job, "listed"), cb_span_str(tube));
}

/* The rows have no condition, so their state decides. */
static void a_failed_dead_letter_belongs_to_its_origin(CB_UNUSED void **unused)
{
    for (uint32_t state = CB_STATE_READY; state <= CB_STATE_BURIED; state++) {
        bool has_failed = state == CB_STATE_READY || state == CB_STATE_BURIED;
        struct wire_job_row job = {.state = state};
        assert_true(belongs_to("listed", job));
        job.tube = cb_span_str("dead");
        assert_true(belongs_to("dead", job));
        job.origin = cb_span_str("origin");
        assert_true(belongs_to(has_failed ? "origin" : "dead", job));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failed_dead_letter_belongs_to_its_origin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
