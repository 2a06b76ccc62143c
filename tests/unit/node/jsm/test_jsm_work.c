/* The policies unique, expire and concurrency neither lose work nor hold it back. The
 * machine is reloaded from its records after every step. */
#include "unit/node/jsm/policy_rig.h"

#define UNIQUE KEY(UNIQUE) = TEXT("0")
#define UPDATE UNIQUE, KEY(ON_DUPLICATE) = N(1)

static int setup(void **state)
{
    *state = jsm_script_create(true);
    return 0;
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

static void a_late_delete_does_not_remove_a_later_put(void **state)
{
    set(*state, POLICY(UNIQUE));
    jsm_script_run(*state, "c1> put 0 0 5 [1]; d1> reserve; +5; c1> put 0 0 5 [1] => INSERTED 2\n"
                           "d1> delete 1 => DELETED; c1> put 0 0 5 [1] => INSERTED 2\n"
                           "d1> reserve; d1> close; c1> put 0 0 5 [1] => INSERTED 3\n"
                           "d2> delete 2 => DELETED; tube default ready=1");
}

/* The worker can have read the job before its host acknowledged it. */
static void an_unacknowledged_job_does_not_absorb(void **state)
{
    set(*state, POLICY(UNIQUE));
    jsm_script_run(*state,
                   "c1> put 0 0 5 [1]; d1> reserve; d1> abort; c1> put 0 0 5 [1] => INSERTED 2");
}

static void a_workers_retry_does_not_replace_a_newer_body(void **state)
{
    set(*state, POLICY(UPDATE));
    jsm_script_run(*state,
                   "c1> put 0 0 5 [1,old]; d1> reserve; c1> put 0 0 5 [1,new] => INSERTED 2\n"
                   "d1> put 0 0 5 [1,old] => INSERTED 3; d1> delete 1\n"
                   "d2> reserve => RESERVED 2 [1,new]");
}

static void waiting_jobs_stay_bounded_while_workers_time_out(void **state)
{
    set(*state, POLICY(UNIQUE, KEY(BACKOFF) = PAIR(1000, 1000)));
    for (int i = 0; i < 20; i++) {
        jsm_script_run(*state, "c1> put 0 0 5 [1]; d1> reserve; +5");
    }
    jsm_script_run(*state, "tube default ready=0 delayed=2");
    assert_int_equal(counted(*state, 0, CB_ACTION_SUPERSEDED), 18);
}

static void an_absorbed_put_gets_all_attempts(void **state)
{
    set(*state, POLICY(UNIQUE, KEY(MAX_ATTEMPTS) = N(2)));
    jsm_script_run(*state,
                   "c1> put 0 0 5 [1,old]; d1> reserve; d1> release 1 0 0\n"
                   "c1> put 0 0 5 [1,new] => INSERTED 1; job 1 attempts=0 reserves=0 releases=0\n"
                   "d1> reserve => RESERVED 1 [1,old]; d1> release 1 0 0; job 1 state=ready");
}

static void bodies_without_the_field_are_counted(void **state)
{
    set(*state, POLICY(UNIQUE));
    jsm_script_run(*state, "c1> put 0 0 5 [1]; c1> put 0 0 5 x; c1> put 0 0 5 x => INSERTED 3");
    assert_int_equal(counted(*state, 0, CB_ACTION_KEY_MISSING), 2);
}

static void an_update_takes_the_new_body_and_never_postpones(void **state)
{
    set(*state, POLICY(UPDATE));
    jsm_script_run(*state,
                   "c1> put 5 90 5 [1,a]; c1> put 5 0 5 [2]; c1> put 9 99 9 [1,bb] => INSERTED 1\n"
                   "job 1 state=delayed left=90 pri=5 ttr=9 size=6\n"
                   "c1> put 7 10 5 [1,c]; job 1 left=10 pri=5 ttr=9; c1> put 5 0 5 [1,d]\n"
                   "c1> put 5 60 5 [1,e]; d1> reserve => RESERVED 1 [1,e]");
}

static void an_update_leaves_no_older_body_waiting(void **state)
{
    set(*state, POLICY(UPDATE));
    jsm_script_run(
        *state, "c1> put 5 0 5 [1,a]; d1> reserve; c1> put 0 9 5 [1,b]; d1> release 1 5 20\n"
                "c1> put 5 60 5 [1,c] => INSERTED 2; tube default delayed=1\n"
                "job 2 left=9 pri=0; +9; d1> reserve => RESERVED 2 [1,c]; +5; ack p2 99\n"
                "c1> put 5 60 5 [1,d] => INSERTED 3; d1> delete 2 => NOT_FOUND; job 3 state=ready");
}

static void an_update_respects_the_cap_and_dedup_window(void **state)
{
    set(*state,
        POLICY(UPDATE, KEY(MAX_BYTES) = N(5), KEY(MAX_JOBS) = N(1), KEY(DEDUP_WINDOW) = N(99)));
    jsm_script_run(*state, "c1> put 0 0 5 [1,a]; c1> put 0 0 5 [1,bb] => OUT_OF_MEMORY\n"
                           "c1> put 0 0 5 [1,b] => INSERTED 1; c1> put 0 0 5 [1,a]\n"
                           "d1> reserve => RESERVED 1 [1,a]");
}

static void an_inherited_expire_keeps_dead_letters(void **state)
{
    const struct cb_policy *all =
        POLICY_OF("*", KEY(EXPIRE) = N(10), KEY(DEAD_LETTER) = TEXT("failed"));
    set_two(*state, all, POLICY_OF("failed", KEY(DEAD_LETTER) = N(0)));
    jsm_script_run(*state, "c1> put 0 0 5 a; c1> use failed; c1> put 0 0 5 b; +10\n"
                           "d1> reserve-with-timeout 0; tick; +100; d1> watch failed\n"
                           "d1> reserve => RESERVED 1 a; d1> release 1 0 0");
    set_two(*state, all, POLICY_OF("failed", KEY(DEAD_LETTER) = N(0), KEY(EXPIRE) = N(50)));
    jsm_script_run(*state, "d1> reserve; d1< -; job 1 -; job 2 -");
}

static void a_poll_gets_a_fresh_job_behind_overdue_ones(void **state)
{
    set(*state, POLICY(KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
                   "c1> put 0 0 5 a; c1> put 0 0 5 b; c1> put 0 0 5 c; +9; c1> put 0 0 5 d\n"
                   "steps 4; +1; d1> reserve-with-timeout 0; d1< -; tick; tick; tick\n"
                   "d1< RESERVED 4 d; d1> delete 4; c1> put 0 0 5 e; +10\n"
                   "d1> reserve-with-timeout 0; tick; tick; d1< TIMED_OUT");
}

static void a_kick_starts_the_time(void **state)
{
    set(*state, POLICY(KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
                   "c1> put 0 900 5 a; c1> put 0 900 5 b; c1> put 0 900 5 c; c1> kick-job 1\n"
                   "steps 1; c1> kick 2; steps 99; +11; d1> reserve; d1< -; tube default ready=0");
}

static void every_bulk_kick_kicks_its_number(void **state)
{
    (void)state;
    enum { KICKS = 200 };
    struct jsm_item items[KICKS];
    struct jsm_script *s = jsm_script_create(false);
    for (int i = 0; i < 3 * KICKS; i++) {
        jsm_script_run(s, "c1> put 0 900 5 a");
    }
    jsm_script_run(s, "steps 1");
    uint64_t id = jsm_script_session(s, 1);
    uint64_t last = jsm_session_last_request(jsm_session_get(jsm_script_machine(s), id));
    for (uint64_t i = 0; i < KICKS; i++) {
        items[i] = (struct jsm_item){.kind = JSM_ITEM_REQUEST,
                                     .session = id,
                                     .number = last + 1 + i,
                                     .command = {.op = CB_OP_KICK, .conn = 1, .count = 3}};
    }
    jsm_script_apply(s, items, KICKS);
    jsm_script_run(s, "tube default ready=600 delayed=0");
    jsm_script_destroy(s);
}

static void a_delete_runs_while_its_connection_waits(void **state)
{
    set(*state, POLICY(KEY(CONCURRENCY) = N(1)));
    jsm_script_run(*state,
                   "c1> put 0 0 5 a; c1> put 0 0 5 b; d1> reserve; d1> reserve\n"
                   "d1> delete 1 => DELETED; d1< RESERVED 2 b\n"
                   "d1> reserve; d1> delete 2 => DELETED; +3.5; d1< -; +0.5; d1< DEADLINE_SOON");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_late_delete_does_not_remove_a_later_put),
        TEST(an_unacknowledged_job_does_not_absorb),
        TEST(a_workers_retry_does_not_replace_a_newer_body),
        TEST(waiting_jobs_stay_bounded_while_workers_time_out),
        TEST(an_absorbed_put_gets_all_attempts),
        TEST(bodies_without_the_field_are_counted),
        TEST(an_update_takes_the_new_body_and_never_postpones),
        TEST(an_update_leaves_no_older_body_waiting),
        TEST(an_update_respects_the_cap_and_dedup_window),
        TEST(an_inherited_expire_keeps_dead_letters),
        TEST(a_poll_gets_a_fresh_job_behind_overdue_ones),
        TEST(a_kick_starts_the_time),
        TEST(every_bulk_kick_kicks_its_number),
        TEST(a_delete_runs_while_its_connection_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
