/* Order, fairness and updates survive lost connections and failures. Most
 * tests run twice, the second time with a reload after every line. A body is [GROUP,VERSION]. */
#include "node/jsm/jsm_group.h"
#include "unit/node/jsm/policy_rig.h"

#define GROUPED KEY(GROUP) = TEXT("0")
#define ORDERED GROUPED, KEY(ORDERED) = N(1)
#define UPDATED KEY(UNIQUE) = TEXT("0"), KEY(ON_DUPLICATE) = N(1)
#define PUT(body) "e1> put 5 0 60 " body "\n"
#define GETS(conn, job) conn "> reserve-with-timeout 0 => RESERVED " job "\n"
#define GETS_NONE "d9> reserve-with-timeout 0 => TIMED_OUT\n"

static int setup(void **state)
{
    *state = jsm_script_create(false);
    return 0;
}

static int setup_with_reload(void **state)
{
    *state = jsm_script_create(true);
    return 0;
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

static void begin(struct jsm_script *s, const struct cb_policy *policy)
{
    set(s, policy);
}

/* A job whose time has restarted must be named once before the index has its new time. */
static void expire_all(struct jsm_script *s)
{
    for (int rounds = 0; expire(s) > 0; rounds++) {
        assert_true(rounds < 3);
    }
}

static uint32_t change(struct jsm_script *s, enum cb_op op, uint64_t id, uint32_t reserves)
{
    const struct cb_command command = {.op = op,
                                       .id = id,
                                       .tube = cb_span_str("default"),
                                       .count = JSM_STATE_BIT(CB_STATE_RESERVED),
                                       .reserves = reserves};
    return operate(s, command).code;
}

static void tell_of_p1(struct jsm_script *s, enum jsm_item_kind kind)
{
    const struct jsm_item item = {.kind = kind, .session = jsm_script_session(s, 1)};
    jsm_script_apply(s, &item, 1);
}

/* clang-format off */

/* ---- a worker that loses its connection ---- */

static void its_group_waits_until_the_ttr_would_have_ended(void **state)
{
    begin(*state, POLICY(ORDERED, KEY(MAX_ATTEMPTS) = N(1), KEY(EXPIRE) = N(30)));
    jsm_script_run(*state,
        PUT("[1,1]") PUT("[1,2]") GETS("c1", "1 [1,1]")
        "+10; expire p1; job 1 state=delayed left=50; +49.9\n");
    expire_all(*state);
    jsm_script_run(*state, "job 1 state=delayed\n" GETS_NONE "+0.1\n" GETS("d1", "1 [1,1]"));
    assert_int_equal(counted(*state, 0, CB_ACTION_EXHAUSTED), 0);
}

static void any_client_can_end_that_wait(void **state)
{
    begin(*state, POLICY(ORDERED));
    jsm_script_run(*state,
        PUT("[1,1]") PUT("[1,2]") GETS("c1", "1 [1,1]") "c1> drop\n" GETS_NONE
        "c2> delete 1 => DELETED\n" GETS("c2", "2 [1,2]") "c2> drop\n"
        "c3> reserve-job 2 => RESERVED 2 [1,2]; c3> drop; c4> kick-job 2\n" GETS("c4", "2 [1,2]"));
}

static void the_worker_can_delete_its_job_before_its_old_session_ends(void **state)
{
    begin(*state, POLICY(ORDERED));
    jsm_script_run(*state,
        PUT("[1,1]") PUT("[1,2]") PUT("x") GETS("c1", "1 [1,1]") GETS("c1", "3 x")
        "d1> delete 1 => NOT_FOUND");
    tell_of_p1(*state, JSM_ITEM_DETACHED);
    jsm_script_run(*state,
        "d1> delete 3 => NOT_FOUND; d1> delete 1 => DELETED\n" GETS("d1", "2 [1,2]"));
}

static void a_holder_can_retry_a_job_that_another_client_has_deleted(void **state)
{
    begin(*state, POLICY(ORDERED, KEY(DEDUP_WINDOW) = N(100)));
    jsm_script_run(*state, PUT("[1,1]") GETS("c1", "1 [1,1]"));
    tell_of_p1(*state, JSM_ITEM_DETACHED);
    jsm_script_run(*state,
        "d1> delete 1 => DELETED; d1> put 5 0 60 [1,1] => INSERTED 1\n"
        "c1> put 5 0 60 [1,1] => INSERTED 2");
}

static void a_holder_can_retry_a_job_that_an_operator_has_taken(void **state)
{
    static const enum cb_op ops[] = {CB_OP_JOB_DELETE, CB_OP_JOB_BURY, CB_OP_JOB_KICK};
    begin(*state, POLICY(KEY(DEDUP_WINDOW) = N(100)));
    jsm_script_run(*state,
        PUT("[1,1]") PUT("[2,1]") PUT("[3,1]")
        GETS("c1", "1 [1,1]") GETS("c1", "2 [2,1]") GETS("c1", "3 [3,1]"));
    for (unsigned i = 0; i < sizeof(ops) / sizeof(ops[0]); i++) {
        assert_int_equal(change(*state, ops[i], i + 1, 1), CB_REPLY_DONE);
    }
    jsm_script_run(*state,
        "c1> put 5 0 60 [1,1] => INSERTED 4; c1> put 5 0 60 [2,1] => INSERTED 5\n"
        "d1> put 5 0 60 [3,1] => INSERTED 3; c1> put 5 0 60 [3,1] => INSERTED 6");
}

static void nothing_waits_for_a_worker_that_left_or_never_had_the_job(void **state)
{
    begin(*state, POLICY(ORDERED));
    jsm_script_run(*state,
        PUT("[1,1]") PUT("x") GETS("c1", "1 [1,1]") "c1> close\n"
        "c2> reserve-job 1; c2> drop-undelivered; job 1 state=ready\n"
        "c3> reserve-job 2; c3> drop; job 2 state=ready");
}

static void the_wait_applies_also_when_the_entry_has_no_steps_left(void **state)
{
    begin(*state, POLICY(ORDERED));
    jsm_script_run(*state,
        PUT("[1,1]") PUT("[2,1]") PUT("[3,1]") PUT("[4,1]") PUT("[5,1]") "steps 1\n"
        "c1> reserve-job 1; c1> reserve-job 2; c1> reserve-job 3; c1> drop\n"
        "c2> reserve-job 4; c3> reserve-job 5; expire p1; tick; tick; tick\n"
        "tube default delayed=5");
}

static void neither_an_update_nor_an_earlier_job_passes_the_worker(void **state)
{
    begin(*state, POLICY(ORDERED, UPDATED));
    jsm_script_run(*state,
        PUT("[1,1]") "c1> reserve-job 1\n" PUT("[1,2]") "c2> reserve-job 2; c2> drop\n"
        PUT("[1,3]") "job 2 state=delayed; c1> release 1 5 0\n" GETS_NONE);
}

/* ---- who goes first ---- */

static void the_group_with_the_fewest_held_jobs_goes_first(void **state)
{
    begin(*state, POLICY(GROUPED));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[1]") PUT("[2]") PUT("[2]") PUT("[2]") PUT("x") PUT("x")
        GETS("c1", "1 [1]") GETS("c2", "4 [2]") GETS("c3", "7 x") "c2> delete 4\n"
        GETS("c2", "5 [2]") "c3> delete 7\n" GETS("c3", "8 x") GETS("c4", "2 [1]")
        "e1> put 4 0 60 [1]\n" GETS("c5", "9 [1]"));
}

static void without_turns_the_oldest_job_that_may_run_goes_first(void **state)
{
    begin(*state, POLICY(ORDERED, KEY(TURNS) = N(1)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[2]") PUT("[3]")
        GETS("c1", "1 [1]") GETS("c2", "3 [2]") "c1> delete 1\n" GETS("c1", "2 [1]"));
}

static void a_held_first_job_blocks_its_group(void **state)
{
    begin(*state, POLICY(ORDERED));
    jsm_script_run(*state, PUT("[1]") PUT("[1]") PUT("x") "+5\n" GETS("c1", "1 [1]") "+20");
    assert_int_equal(jsm_read_groups(jsm_script_machine(*state), 0).blocked_ns, 20 * CB_NS_PER_S);
    assert_int_equal(counted(*state, 0, CB_ACTION_UNORDERED), 1);
}

/* ---- expire ---- */

static void all_jobs_of_a_group_expire_while_none_has_failed(void **state)
{
    begin(*state, POLICY(ORDERED, KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[2]") PUT("[2]") PUT("[2]") GETS("c1", "1 [1]") "+10");
    assert_int_equal(expire(*state), 4);
    jsm_script_run(*state, "tube default ready=0 reserved=1");
}

static void a_stalled_group_keeps_its_jobs_and_then_restarts_their_time(void **state)
{
    begin(*state, POLICY(ORDERED, KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[1]") GETS("c1", "1 [1]") "c1> bury 1 0; +99");
    expire_all(*state);
    assert_int_equal(jsm_next_chore_ns(jsm_script_machine(*state)), JSM_NEVER);
    jsm_script_run(*state, "c1> delete 1; +9.9");
    expire_all(*state);
    jsm_script_run(*state, "tube default ready=2; +0.1");
    assert_int_equal(expire(*state), 2);
}

static void detach_the_first_jobs_proxy(struct jsm_script *s)
{
    begin(s, POLICY(ORDERED, KEY(EXPIRE) = N(10)));
    jsm_script_run(s, PUT("[1]") PUT("[1]") PUT("[1]") GETS("c1", "1 [1]"));
    tell_of_p1(s, JSM_ITEM_DETACHED);
    jsm_script_run(s, "+20");
    expire_all(s);
    jsm_script_run(s, "tube default ready=2");
    assert_int_equal(expire(s), 0);
}

static void a_crashed_proxy_stalls_the_group_before_its_session_ends(void **state)
{
    detach_the_first_jobs_proxy(*state);
    jsm_script_run(*state, "d1> delete 1 => DELETED; +9.9");
    expire_all(*state);
    jsm_script_run(*state, "tube default ready=2; +0.1");
    assert_int_equal(expire(*state), 2);
}

static void time_counts_if_that_proxy_returns(void **state)
{
    detach_the_first_jobs_proxy(*state);
    tell_of_p1(*state, JSM_ITEM_ATTACHED);
    expire_all(*state);
    jsm_script_run(*state, "tube default ready=0 reserved=1");
}

static void time_counts_if_the_proxy_of_a_new_first_job_returns(void **state)
{
    begin(*state, POLICY(ORDERED, KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[1]") "c1> reserve-job 2; d1> reserve-job 1; d1> bury 1 0; +20");
    expire_all(*state);
    tell_of_p1(*state, JSM_ITEM_DETACHED);
    jsm_script_run(*state, "d1> delete 1 => DELETED; tube default ready=1");
    tell_of_p1(*state, JSM_ITEM_ATTACHED);
    jsm_script_run(*state, "+10");
    expire_all(*state);
    jsm_script_run(*state, "tube default ready=0 reserved=1");
}

static void retries_do_not_extend_the_time_of_the_first_job(void **state)
{
    begin(*state, POLICY(ORDERED, KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") GETS("c1", "1 [1]") "c1> release 1 5 0; +9\n"
        GETS("c1", "1 [1]") "c1> release 1 5 0; +1\n" GETS("c1", "2 [1]") "job 1 -");
}

static void the_raise_restarts_the_time(void **state)
{
    jsm_script_run(*state, "level 6");
    set(*state, POLICY(ORDERED, KEY(EXPIRE) = N(10)));
    jsm_script_run(*state, PUT("[1]") PUT("[1]") PUT("[1]") GETS("c1", "1 [1]") "+40; level 7; +9");
    expire_all(*state);
    jsm_script_run(*state, "tube default ready=2; +1");
    assert_int_equal(expire(*state), 2);
}

/* ---- on-duplicate=update ---- */

static void a_newer_job_supersedes_a_retry_and_takes_its_urgency(void **state)
{
    begin(*state, POLICY(UPDATED, KEY(BACKOFF) = PAIR(8, 8)));
    jsm_script_run(*state,
        "e1> put 3 0 90 [1,1]; c1> reserve; e1> put 5 100 60 [1,2]; c1> release 1 3 0 => RELEASED\n"
        "job 1 -; job 2 state=delayed left=8 pri=3 ttr=90; +8\n" GETS("c1", "2 [1,2]")
        PUT("[1,3]") "c1> close; job 2 -\n" GETS("c2", "3 [1,3]"));
    assert_int_equal(counted(*state, 0, CB_ACTION_SUPERSEDED), 2);
}

static void a_put_finds_a_job_whose_connection_is_still_closing(void **state)
{
    begin(*state, POLICY(UPDATED));
    jsm_script_run(*state,
        PUT("[1,1]") PUT("[2,1]") PUT("[3,1]") PUT("[4,1]") PUT("[5,1]") "steps 1\n"
        "c1> reserve-job 1; c1> reserve-job 2; c1> reserve-job 3; c1> reserve-job 4\n"
        "c1> reserve-job 5; c1> close\n" PUT("[5,2]") "tick; tick; tick; tick; tick; tick\n"
        "tube default ready=5");
}

static void the_bodies_decide_which_job_is_newer(void **state)
{
    begin(*state, POLICY(UPDATED));
    jsm_script_run(*state,
        PUT("[1,1]") "c1> reserve\n" PUT("[1,2]") "c2> reserve; c1> release 1 5 0; ack p1 99\n"
        "e1> put 5 0 60 [1,3] => INSERTED 1; c1> reserve-job 1; c2> release 2 5 0\n"
        "c1> release 1 5 0; job 1 state=ready; c2> reserve-job 2; c2> release 2 5 0; job 2 -");
}

static void a_holders_put_a_bury_and_an_order_keep_the_job(void **state)
{
    begin(*state, POLICY(UPDATED));
    jsm_script_run(*state,
        PUT("[1,1]") "c1> reserve; c1> put 5 0 60 [1,1]; c1> release 1 5 0; job 1 state=ready\n"
        PUT("[2,1]") "c1> reserve-job 3\n" PUT("[2,2]") "c1> bury 3 0; job 3 state=buried");
    set(*state, POLICY(UPDATED, ORDERED));
    jsm_script_run(*state,
        PUT("[3,1]") "c1> reserve-job 5\n" PUT("[3,2]") "c1> release 5 5 0; job 5 state=ready");
}

/* ---- operators and proxies ---- */

static void an_operator_takes_only_the_reservation_that_it_saw(void **state)
{
    begin(*state, POLICY(ORDERED));
    jsm_script_run(*state, PUT("[1]") PUT("[1]") PUT("[1]") GETS("c1", "1 [1]") "c2> reserve");
    assert_int_equal(change(*state, CB_OP_JOB_KICK, 1, 1), CB_REPLY_DONE);
    jsm_script_run(*state, "c2< RESERVED 1 [1]; c1> delete 1 => NOT_FOUND");
    assert_int_equal(change(*state, CB_OP_JOB_KICK, 1, 2), CB_REPLY_REFUSED);
    jsm_script_run(*state, "c2> delete 1\n" GETS("c2", "2 [1]"));
    assert_int_equal(change(*state, CB_OP_JOB_DELETE, 2, 2), CB_REPLY_REFUSED);
    assert_int_equal(change(*state, CB_OP_JOB_DELETE, 2, 1), CB_REPLY_DONE);
    assert_int_equal(change(*state, CB_OP_JOB_BURY, 3, 0), CB_REPLY_REFUSED);
    jsm_script_run(*state, GETS("c1", "3 [1]"));
    assert_int_equal(change(*state, CB_OP_JOB_BURY, 3, 1), CB_REPLY_DONE);
    jsm_script_run(*state, "job 3 state=buried; c1> touch 3 => NOT_FOUND");
}

static void an_operator_can_skip_a_job_that_has_run_again(void **state)
{
    struct cb_command c = {.op = CB_OP_JOB_DELETE, .id = 1, .tube = cb_span_str("default"),
                           .count = JSM_STATES_ALL | CB_SEEN_RESERVES};
    jsm_script_run(*state,
        "level 8\n" PUT("a") PUT("b") GETS("c1", "1 a") GETS("c1", "2 b")
        "c1> release 1 5 9; c1> release 2 5 9");
    assert_int_equal(operate(*state, c).code, CB_REPLY_DONE);
    jsm_script_run(*state, "level 9");
    c.id = 2;
    assert_int_equal(operate(*state, c).code, CB_REPLY_REFUSED);
    c.reserves = 1;
    assert_int_equal(operate(*state, c).code, CB_REPLY_DONE);
}

static void a_restored_job_absorbs_no_put_while_its_worker_may_run(void **state)
{
    struct cb_command load = {.op = CB_OP_LOAD_JOB, .token = 1, .position = 1, .id = 1, .ttr = 60,
                              .tube = cb_span_str("default"), .body = cb_span_str("a"),
                              .reserves = 2, .releases = 1};
    begin(*state, POLICY(KEY(UNIQUE) = N(1)));
    operate(*state, (struct cb_command){.op = CB_OP_LOAD_BEGIN, .token = 1, .id = 3});
    operate(*state, load);
    load.position = load.id = load.releases = 2;
    load.body = cb_span_str("b");
    operate(*state, load);
    jsm_script_run(*state, "e1> put 5 0 60 a => INSERTED 3; e1> put 5 0 60 b => INSERTED 2");
}

static void a_grant_is_repeated_only_while_it_holds(void **state)
{
    jsm_script_run(*state,
        PUT("a") "c1> reserve; +50; c1> reserve-again 1 1 => NO_JOB\n"
        "c1> reserve-again 1 2 => RESERVED 1 a; job 1 left=60 reserves=1\n"
        "+60; c1> reserve-again 1 4 => NO_JOB");
}

static void a_grant_from_before_an_upgrade_is_repeated_too(void **state)
{
    jsm_script_run(*state,
        "level 1\n" PUT("a") "c1> reserve; level 7; c1> reserve-again 1 1 => RESERVED 1 a");
}

/* clang-format on */

/* A reload discards the index of `expire`, and the replies to an operator. */
#define TEST_WITHOUT_RELOAD(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define TEST(name)                                                                                 \
    TEST_WITHOUT_RELOAD(name), cmocka_unit_test_setup_teardown(name, setup_with_reload, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(its_group_waits_until_the_ttr_would_have_ended),
        TEST(any_client_can_end_that_wait),
        TEST(the_worker_can_delete_its_job_before_its_old_session_ends),
        TEST(a_holder_can_retry_a_job_that_another_client_has_deleted),
        TEST_WITHOUT_RELOAD(a_holder_can_retry_a_job_that_an_operator_has_taken),
        TEST(nothing_waits_for_a_worker_that_left_or_never_had_the_job),
        TEST(the_wait_applies_also_when_the_entry_has_no_steps_left),
        TEST(neither_an_update_nor_an_earlier_job_passes_the_worker),
        TEST(the_group_with_the_fewest_held_jobs_goes_first),
        TEST(without_turns_the_oldest_job_that_may_run_goes_first),
        TEST(a_held_first_job_blocks_its_group),
        TEST_WITHOUT_RELOAD(all_jobs_of_a_group_expire_while_none_has_failed),
        TEST_WITHOUT_RELOAD(a_stalled_group_keeps_its_jobs_and_then_restarts_their_time),
        TEST_WITHOUT_RELOAD(a_crashed_proxy_stalls_the_group_before_its_session_ends),
        TEST_WITHOUT_RELOAD(time_counts_if_that_proxy_returns),
        TEST_WITHOUT_RELOAD(time_counts_if_the_proxy_of_a_new_first_job_returns),
        TEST(retries_do_not_extend_the_time_of_the_first_job),
        TEST_WITHOUT_RELOAD(the_raise_restarts_the_time),
        TEST(a_newer_job_supersedes_a_retry_and_takes_its_urgency),
        TEST(a_put_finds_a_job_whose_connection_is_still_closing),
        TEST(the_bodies_decide_which_job_is_newer),
        TEST(a_holders_put_a_bury_and_an_order_keep_the_job),
        TEST_WITHOUT_RELOAD(an_operator_takes_only_the_reservation_that_it_saw),
        TEST_WITHOUT_RELOAD(an_operator_can_skip_a_job_that_has_run_again),
        TEST(a_restored_job_absorbs_no_put_while_its_worker_may_run),
        TEST(a_grant_is_repeated_only_while_it_holds),
        TEST(a_grant_from_before_an_upgrade_is_repeated_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
