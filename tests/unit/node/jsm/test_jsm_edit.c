/* Proves which releases are edits, that an edited job is like a new one, and that a failing job
 * still uses up its attempts. Each test runs with and without a restart after every line. */
#include "unit/node/jsm/policy_rig.h"

#include "node/jsm/jsm_activity.h"

#define STRICT KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead")
#define ORDERED KEY(GROUP) = TEXT("0"), KEY(ORDERED) = N(1)

static struct jsm_script *start(void **state, const struct cb_policy *policy)
{
    struct jsm_script *s = jsm_script_create(*state != NULL);
    set(s, policy);
    return s;
}

static void expect_in(struct jsm_script *s, uint64_t id, const char *tube)
{
    assert_true(cb_span_eq(job_of(s, id).tube, cb_span_str(tube)));
}

static void redrive(struct jsm_script *s, uint64_t id)
{
    const struct cb_command c = {.op = CB_OP_REDRIVE, .id = id, .tube = cb_span_str("dead")};
    (void)operate(s, c);
    expect_in(s, id, "default");
}

/* Names every job, because a restart empties the index. Returns how many have expired so far. */
static uint64_t expire_overdue(struct jsm_script *s)
{
    for (uint64_t id = 1; id <= 3; id++) {
        jsm_script_apply(s, &(struct jsm_item){.kind = JSM_ITEM_EXPIRE_JOB, .number = id}, 1);
    }
    return counted(s, 0, CB_ACTION_EXPIRED);
}

static void an_edit_is_no_attempt(void **state)
{
    struct jsm_script *s = start(state, POLICY(STRICT, KEY(BACKOFF) = PAIR(9, 9)));
    jsm_script_run(s, "c1> put 5 60 9 a; c1> reserve-job 1\n"
                      "c1> release 1 5 90; c1> reserve-job 1\n"
                      "resume; attached p1\n"
                      "c1> release 1 5 30; job 1 state=delayed reserves=2 releases=2");
    assert_int_equal(job_of(s, 1).condition, CB_CONDITION_NONE);
    assert_int_equal(job_of(s, 1).cause, 0);
    jsm_script_run(s, "c1> reserve-job 1; c1> release 1 5 0; job 1 state=ready\n"
                      "c1> reserve-job 1; c1> release 1 4 0; job 1 state=ready pri=4");
    assert_int_equal(job_of(s, 1).extras.attempts, 0);
    expect_in(s, 1, "default");
    jsm_script_run(s, "c1> reserve; c1> release 1 3 0");
    expect_in(s, 1, "dead");
    jsm_script_destroy(s);
}

static void other_releases_are_attempts(void **state)
{
    static const char *const failures[] = {
        "c1> put 5 0 9 a; c1> reserve\n c1> release 1 4 0",
        "c1> put 5 9 9 a; c1> reserve-job 1; c1> error 1 x\n c1> release 1 5 9",
        "c1> put 5 0 9 a; c1> reserve-job 1\n c1> release 1 5 0",
        "c1> put 5 0 9 a; c1> reserve-job 1\n c1> release 1 4 9",
        "c1> put 5 9 9 a; c1> reserve-job 1\n c1> close",
        "c1> put 5 9 9 a; c1> reserve-job 1\n +9",
        ("c1> put 5 0 9 a; c1> reserve; c1> bury 1 5; c1> kick 1\n"
         "c1> reserve-job 1; c1> release 1 4 0"),
        /* This worker takes its job back after it has lost its connection. */
        "c1> put 5 0 9 a; c1> reserve; c1> drop\n c2> reserve-job 1; c2> release 1 4 0",
        /* The state that one reservation began in must not apply to the next. */
        "c1> put 5 9 9 a; c1> reserve-job 1; c1> abort\n c2> reserve; c2> release 1 5 9",
    };
    for (size_t i = 0; i < sizeof(failures) / sizeof(*failures); i++) {
        struct jsm_script *s = start(state, POLICY(STRICT));
        jsm_script_run(s, failures[i]);
        expect_in(s, 1, "dead");
        jsm_script_destroy(s);
    }
}

static void a_retry_cannot_be_edited(void **state)
{
    struct jsm_script *s = start(state, POLICY(KEY(MAX_ATTEMPTS) = N(2)));
    finish(s, "c1> put 5 0 9 a; c1> reserve; c1> release 1 5 9\n"
              "c1> reserve-job 1; c1> release 1 5 9; job 1 state=buried");
}

static void a_redrive_does_not_restore_the_right(void **state)
{
    struct jsm_script *s = start(state, POLICY(STRICT, KEY(EXPIRE) = N(5)));
    jsm_script_run(s, "c1> put 5 0 9 a; c1> reserve; c1> release 1 5 0; c1> put 5 0 9 b; +5");
    assert_int_equal(expire_overdue(s), 1);
    redrive(s, 1);
    redrive(s, 2);
    jsm_script_run(s, "tick\n c1> reserve-job 1; c1> release 1 4 0\n"
                      "c1> reserve-job 2; c1> release 2 4 0");
    expect_in(s, 1, "dead");
    expect_in(s, 2, "dead");
    jsm_script_destroy(s);
}

static void a_dead_letter_that_never_ran_is_not_edited(void **state)
{
    struct jsm_script *s = start(state, POLICY(STRICT, KEY(EXPIRE) = N(5)));
    jsm_script_run(s, "c1> put 5 0 9 a; +5");
    assert_int_equal(expire_overdue(s), 1);
    jsm_script_run(s, "c1> reserve-job 1; c1> release 1 4 0");
    assert_int_equal(job_of(s, 1).extras.edits, 0);
    assert_int_equal(job_of(s, 1).condition, CB_CONDITION_FAILED);
    jsm_script_destroy(s);
}

static void a_matching_put_neither_gives_nor_takes_the_right(void **state)
{
    for (uint64_t updates = 0; updates < 2; updates++) {
        struct jsm_script *s =
            start(state, POLICY(KEY(UNIQUE) = N(1), KEY(ON_DUPLICATE) = N(updates)));
        jsm_script_run(s, "c1> put 5 0 9 a; c1> reserve; c1> release 1 5 60\n"
                          "c1> put 5 60 9 b; c1> reserve-job 2; c1> release 2 5 60; ack p1 6\n"
                          "c1> put 5 60 9 a => INSERTED 1; c1> put 5 60 9 b => INSERTED 2\n"
                          "c1> reserve-job 1; c1> release 1 5 9\n"
                          "c1> reserve-job 2; c1> release 2 5 9");
        assert_int_equal(job_of(s, 1).condition, CB_CONDITION_RETRYING);
        assert_int_equal(job_of(s, 2).condition, CB_CONDITION_NONE);
        jsm_script_run(s, "+9; c1> delete 1; c1> reserve; c1> release 2 5 9");
        assert_int_equal(job_of(s, 2).condition, CB_CONDITION_RETRYING);
        jsm_script_destroy(s);
    }
}

static void only_a_newer_duplicate_supersedes_it(void **state)
{
    finish(start(state, POLICY(KEY(UNIQUE) = N(1), KEY(ON_DUPLICATE) = N(1))),
           "c1> put 5 60 9 a; c1> reserve-job 1; c2> put 5 90 9 a => INSERTED 2\n"
           "c1> release 1 4 30; job 1 -; job 2 pri=4; +30; job 2 state=ready");
}

static void jobs_from_before_the_feature_level(void **state)
{
    struct jsm_script *s = jsm_script_create(*state != NULL);
    jsm_script_run(s, "level 8");
    set(s, POLICY(KEY(MAX_ATTEMPTS) = N(9), KEY(UNIQUE) = N(1)));
    jsm_script_run(s, "c1> put 5 60 9 a; c1> put 5 60 9 b; c1> put 5 60 9 c\n"
                      "c1> reserve-job 2; c1> release 2 5 60; c1> put 5 60 9 b => INSERTED 2\n"
                      "c1> reserve-job 3; level 9\n"
                      "c1> release 3 5 9; c1> reserve-job 1; c1> release 1 5 9\n"
                      "c1> reserve-job 2; c1> release 2 5 9");
    assert_int_equal(job_of(s, 1).extras.attempts, 0);
    assert_int_equal(job_of(s, 2).extras.attempts, 1);
    assert_int_equal(job_of(s, 3).extras.attempts, 1);
    jsm_script_destroy(s);
}

static void expiry_counts_from_the_new_time(void **state)
{
    struct jsm_script *s = start(state, POLICY(KEY(EXPIRE) = N(5)));
    jsm_script_run(s, "c1> put 5 10 9 later; c1> put 5 900 9 sooner; +1\n"
                      "c1> reserve-job 1; c1> release 1 5 60\n"
                      "c1> reserve-job 2; c1> release 2 5 60; +64");
    assert_int_equal(expire_overdue(s), 0);
    jsm_script_run(s, "+1");
    assert_int_equal(expire_overdue(s), 2);
    jsm_script_destroy(s);
}

static void a_postponed_job_leaves_its_group_open(void **state)
{
    finish(start(state, POLICY(ORDERED, KEY(GROUP_BACKOFF) = N(900))),
           "c1> put 5 10 9 [1]; c1> reserve-job 1; c1> put 5 0 9 [1,2]\n"
           "c1> release 1 5 60; c1> put 5 0 9 [1,3]\n"
           "c1> reserve => RESERVED 2 [1,2]; c1> delete 2; +60\n"
           "c1> reserve => RESERVED 3 [1,3]; c1> delete 3; c1> reserve => RESERVED 1 [1]");
}

static void a_ready_job_keeps_its_place_and_stalls_nothing(void **state)
{
    struct jsm_script *s = start(state, POLICY(ORDERED, KEY(EXPIRE) = N(5)));
    jsm_script_run(s, "c1> put 5 0 9 [1]; c1> put 5 0 9 [1,2]; c1> put 5 0 9 [1,3]; +4\n"
                      "c1> reserve-job 3; c1> release 3 0 0\n"
                      "c1> reserve-job 1; c1> release 1 9 0; c1> reserve => RESERVED 1 [1]; +1");
    assert_int_equal(expire_overdue(s), 2);
    finish(s, "job 2 -; job 3 -; job 1 state=reserved");
}

static struct jsm_activity_view activity_of(struct jsm_script *s)
{
    struct jsm_activity_view a;
    jsm_read_activity(jsm_script_machine(s), 0, 0, &a);
    return a;
}

static void an_edit_is_no_run(void **state)
{
    struct jsm_script *s = start(state, POLICY(KEY(RATE) = PAIR(1, 5)));
    jsm_script_run(s, "c1> put 5 60 9 a; c1> reserve-job 1; c1> release 1 5 0\n"
                      "job 1 state=ready");
    assert_int_equal(activity_of(s).total_runs + activity_of(s).total_failures, 0);
    assert_int_equal(jsm_read_flow(jsm_script_machine(s), 0, 0).quiet_ns, JSM_NEVER);
    jsm_script_run(s, "+7; c1> reserve-job 1; +2; c1> delete 1");
    const struct jsm_activity_view a = activity_of(s);
    assert_int_equal(a.total_runs, 1);
    assert_int_equal((a.percentiles_ns[JSM_WAITED][0] + CB_NS_PER_MS) / CB_NS_PER_S, 7);
    assert_int_equal(a.percentiles_ns[JSM_RAN][0], 2 * CB_NS_PER_S);
    jsm_script_destroy(s);
}

#define BOTH(test) cmocka_unit_test(test), cmocka_unit_test_prestate(test, &with_restarts)

int main(void)
{
    static bool with_restarts = true;
    const struct CMUnitTest tests[] = {
        BOTH(an_edit_is_no_attempt),
        BOTH(other_releases_are_attempts),
        BOTH(a_retry_cannot_be_edited),
        BOTH(a_redrive_does_not_restore_the_right),
        BOTH(a_dead_letter_that_never_ran_is_not_edited),
        BOTH(a_matching_put_neither_gives_nor_takes_the_right),
        BOTH(only_a_newer_duplicate_supersedes_it),
        BOTH(jobs_from_before_the_feature_level),
        BOTH(expiry_counts_from_the_new_time),
        BOTH(a_postponed_job_leaves_its_group_open),
        BOTH(a_ready_job_keeps_its_place_and_stalls_nothing),
        cmocka_unit_test(an_edit_is_no_run), /* the figures are not stored */
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
