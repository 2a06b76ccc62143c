/* Proves when a schedule reports a job that has failed for good, and what ends that. */
#include "unit/node/jsm/policy_rig.h"

#include "node/jsm/jsm_schedule.h"

#define BURY(id) "c1> reserve-job " #id "; c1> bury " #id " 0; "
#define FAIL(id) "c1> reserve-job " #id "; c1> release " #id " 0 0; "
#define FINISH(id) "c1> reserve-job " #id "; c1> delete " #id "; "

static void define(struct jsm_script *s, const char *tube, bool is_paused)
{
    struct cb_buf bytes = CB_BUF_NULL;
    struct cb_schedule d = {.name = cb_span_str("s")};
    if (tube != NULL) {
        d = (struct cb_schedule){.name = d.name,
                                 .tube = cb_span_str(tube),
                                 .every_s = 60,
                                 .ttr = 9,
                                 .is_paused = is_paused};
    }
    cb_schedule_put(&bytes, &d);
    const struct cb_command c = {.op = CB_OP_SCHEDULES_SET,
                                 .position = jsm_read_schedules(jsm_script_machine(s))->version,
                                 .body = cb_buf_span(&bytes)};
    (void)operate(s, c);
    assert_int_equal(jsm_read_schedules(jsm_script_machine(s))->version, c.position + 1);
    cb_buf_fini(&bytes);
}

/* The schedule puts the jobs 1 to 3. */
static struct jsm_script *start(bool restarts)
{
    struct jsm_script *s = jsm_script_create(restarts);
    jsm_script_run(s, "+1000");
    set(s, POLICY(KEY(MAX_ATTEMPTS) = N(2), KEY(DEAD_LETTER) = TEXT("dead")));
    define(s, "default", false);
    for (uint64_t i = 0; i < 3; i++) {
        struct cb_buf bytes = CB_BUF_NULL;
        cb_schedule_step_put(&bytes, &(struct cb_schedule_step){.name = cb_span_str("s"),
                                                                .kind = CB_STEP_MANUAL,
                                                                .expected = i,
                                                                .time_s = 1,
                                                                .token = i + 1});
        const struct cb_command c = {.op = CB_OP_SCHEDULE_STEP, .body = cb_buf_span(&bytes)};
        (void)operate(s, c);
        assert_int_equal(jsm_read_schedule(jsm_script_machine(s), 0)->progress.last_job, i + 1);
        cb_buf_fini(&bytes);
    }
    return s;
}

static uint64_t failed_job(struct jsm_script *s)
{
    return jsm_schedule_failed_job(jsm_read_schedule(jsm_script_machine(s), 0));
}

static void the_last_job_that_ended_decides(CB_UNUSED void **unused)
{
    static const struct {
        uint64_t failed, after_restart;
        const char *script;
    } cases[] = {
        {0, 0, FAIL(3) "tick"},
        {3, 3, BURY(3) "tick"},
        {3, 3, FAIL(3) FAIL(3) "tick"},
        {2, 0, BURY(2) "tick"},
        {2, 0, BURY(2) FINISH(1) "tick"},
        {0, 0, BURY(2) FINISH(3) "tick"},
        {2, 0, FINISH(3) BURY(2) "tick"},
        {2, 0, BURY(2) "c1> put 0 0 9 x; " FINISH(4) "tick"},
        {0, 0, "c1> put 0 0 9 x; " BURY(4) "tick"},
        {0, 0, BURY(3) "c1> kick 9"},
        {3, 3, BURY(3) "c1> kick 9; " BURY(3) "tick"},
        {0, 0, FAIL(3) FAIL(3) "c1> delete 3"},
        {3, 0, FAIL(3) FAIL(3) FINISH(3) "tick"}, /* by a worker of the dead-letter tube */
        /* Its worker buries each job while it works on it. */
        {0, 0, BURY(1) "c1> delete 1; " BURY(2) "tick"},
        {2, 0, BURY(1) "c1> delete 1; " BURY(2) "c1> close"},
        {2, 0, BURY(1) "c1> delete 1; c1> reserve; c1> error 2 x; c1> bury 2 0"},
        {2, 0, BURY(1) "c2> delete 1; " BURY(2) "tick"},
    };
    for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(cases[0]); i++) {
        struct jsm_script *s = start(i % 2);
        jsm_script_run(s, cases[i / 2].script);
        if (failed_job(s) != (i % 2 ? cases[i / 2].after_restart : cases[i / 2].failed)) {
            fail_msg("case %zu has the job %u", i, (unsigned)failed_job(s));
        }
        jsm_script_destroy(s);
    }
}

static void a_failure_outlasts_a_change_but_not_a_removal(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(false);
    define(s, "other", true);
    jsm_script_run(s, BURY(1) "tick");
    assert_int_equal(failed_job(s), 0);
    define(s, "other", false);
    assert_int_equal(failed_job(s), 1);
    define(s, NULL, false);
    define(s, "default", false);
    jsm_script_run(s, BURY(2) "tick");
    assert_int_equal(failed_job(s), 0);
    jsm_script_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_job_that_ended_decides),
        cmocka_unit_test(a_failure_outlasts_a_change_but_not_a_removal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
