/* Proves that `debounce` postpones a job to its last put, and that no stream of puts starves it.
 * Each test runs with and without a restart after every line. */
#include "unit/node/jsm/policy_rig.h"

#define DEBOUNCE KEY(UNIQUE) = TEXT("0"), KEY(ON_DUPLICATE) = N(1), KEY(DEBOUNCE) = N(10)

static void check(void **state, const struct cb_policy *policy, const char *text)
{
    jsm_script_destroy(start_with(state, policy, text));
}

static void the_last_put_decides_the_time(void **state)
{
    struct jsm_script *s =
        start_with(state, POLICY(DEBOUNCE),
                   "c1> put 5 3 9 [1,1]; +2; c1> put 6 3 9 [1,2] => INSERTED 1\n"
                   "+2; c1> put 6 5 9 [1,3]; due 5\n c1> put 6 2 9 [1,4]; due 2; +3");
    assert_int_equal(jsm_read_oldest_age_ns(jsm_script_machine(s), 0), CB_NS_PER_S);
    jsm_script_run(s, "job 1 pri=5; c1> reserve => RESERVED 1 [1,4]");
    jsm_script_destroy(s);
}

static void the_limit_counts_from_the_first_put(void **state)
{
    check(state, POLICY(DEBOUNCE),
          "c1> put 5 5 9 [1]; +4; c1> put 5 5 9 [1]; due 5\n +4; c1> put 5 5 9 [1]; due 2\n"
          "+1; c1> put 5 5 9 [1]; due 1; +1; job 1 state=ready");
}

static void the_limit_makes_no_job_earlier(void **state)
{
    check(state, POLICY(DEBOUNCE), "c1> put 5 60 9 [1]; +1; c1> put 5 60 9 [1]; due 59");
}

static void a_job_under_a_new_id_inherits_the_limit(void **state)
{
    check(state, POLICY(DEBOUNCE, KEY(GROUP) = TEXT("1")),
          "c1> put 5 5 9 [1,1]; +4; c1> put 5 5 9 [1,2] => INSERTED 2; job 1 -; due 5\n"
          "+4; c1> put 5 5 9 [1,3] => INSERTED 3; due 2\n"
          "+1; c1> put 5 5 9 [1,3] => INSERTED 3; due 1");
}

static void expire_counts_from_the_postponed_time(void **state)
{
    struct jsm_script *s =
        start_with(state, POLICY(DEBOUNCE, KEY(GROUP) = TEXT("1"), KEY(EXPIRE) = N(2)),
                   "c1> put 5 5 9 [1,1]; +4; c1> put 5 5 9 [1,2] => INSERTED 2\n +6");
    jsm_script_run(s, "c1> reserve-with-timeout 0 => RESERVED 2 [1,2]");
    jsm_script_destroy(s);
}

static void a_ready_job_is_not_postponed(void **state)
{
    check(state, POLICY(DEBOUNCE), "c1> put 5 0 9 [1]; c1> put 5 5 9 [1]; job 1 state=ready");
}

static void a_job_that_has_run_is_not_postponed(void **state)
{
    check(state, POLICY(DEBOUNCE),
          "c1> put 5 0 9 [1]; c1> reserve; c1> release 1 5 2; ack p1 3\n"
          "c1> put 5 5 9 [1] => INSERTED 1; due 2\n c1> put 5 5 9 [1]; due 2");
}

static void it_needs_on_duplicate(void **state)
{
    check(state, POLICY(KEY(UNIQUE) = TEXT("0"), KEY(DEBOUNCE) = N(10)),
          "c1> put 5 2 9 [1]; c1> put 5 5 9 [1] => INSERTED 1; due 2");
}

#define BOTH(test) cmocka_unit_test(test), cmocka_unit_test_prestate(test, &with_restarts)

int main(void)
{
    static bool with_restarts = true;
    const struct CMUnitTest tests[] = {
        BOTH(the_last_put_decides_the_time),         BOTH(the_limit_counts_from_the_first_put),
        BOTH(the_limit_makes_no_job_earlier),        BOTH(a_job_under_a_new_id_inherits_the_limit),
        BOTH(expire_counts_from_the_postponed_time), BOTH(a_ready_job_is_not_postponed),
        BOTH(a_job_that_has_run_is_not_postponed),   BOTH(it_needs_on_duplicate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
