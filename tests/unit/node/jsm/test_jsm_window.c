/* resend-window absorbs a put only after a failed connection, and both windows forget a put whose
 * work would otherwise be lost. The machine is reloaded from its records after every step. */
#include <stdio.h>

#include "common/base/cb_limits.h"
#include "unit/node/jsm/policy_rig.h"

#define RESEND POLICY(KEY(RESEND_WINDOW) = N(100))
#define DEDUP POLICY(KEY(DEDUP_WINDOW) = N(100))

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

static uint64_t remembered(struct jsm_script *s)
{
    return jsm_read_resend_count(jsm_script_machine(s));
}

static void equal_puts_stay_separate_without_a_failure(void **state)
{
    set(*state, RESEND);
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c1> tracked 0 0 5 a => INSERTED 2\n"
                           "d1> tracked 0 0 5 a => INSERTED 3; c1> received; d1> close");
    assert_int_equal(remembered(*state), 0);
    jsm_script_run(*state, "expire p1; d2> tracked 0 0 5 a => INSERTED 4");
}

static void a_put_in_doubt_absorbs_one_equal_put(void **state)
{
    set(*state, RESEND);
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c1> doubt; c1> close; c2> reserve; c2> delete 1\n"
                           "d1> tracked 1 0 5 a => INSERTED 2; d1> tracked 0 1 5 a => INSERTED 3\n"
                           "d1> tracked 0 0 6 a => INSERTED 4; d1> tracked 0 0 5 b => INSERTED 5\n"
                           "d2> tracked 0 0 5 a => INSERTED 1; d2> doubt; d2> close\n"
                           "d3> tracked 0 0 5 a => INSERTED 1; d3> tracked 0 0 5 a => INSERTED 6");
    assert_int_equal(counted(*state, 0, CB_ACTION_RESEND), 2);
}

static void a_receipt_can_follow_the_end_of_its_session(void **state)
{
    set(*state, RESEND);
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c2> tracked 0 0 5 b; expire p1\n"
                           "d1> put-received 1; d1> tracked 0 0 5 a => INSERTED 3\n"
                           "d1> tracked 0 0 5 b => INSERTED 2");
}

static void a_resend_does_not_replace_the_job_that_superseded_it(void **state)
{
    set(*state,
        POLICY(KEY(RESEND_WINDOW) = N(100), KEY(UNIQUE) = TEXT("0"), KEY(ON_DUPLICATE) = N(1)));
    jsm_script_run(
        *state, "c1> tracked 0 0 5 [1,old]; c1> doubt; c1> close; d1> reserve; d1> close\n"
                "c2> tracked 0 0 5 [1,new] => INSERTED 2; c3> tracked 0 0 5 [1,old] => INSERTED 1\n"
                "d2> reserve => RESERVED 2 [1,new]");
}

static void a_superseded_put_does_not_absorb_the_retry_of_its_successor(void **state)
{
    set(*state, POLICY(KEY(RESEND_WINDOW) = N(100), KEY(UNIQUE) = N(1), KEY(ON_DUPLICATE) = N(1)));
    jsm_script_run(*state, "c1> tracked 0 0 5 a; d1> reserve; d1> close\n"
                           "c2> put 0 0 5 a => INSERTED 2; job 1 -; c1> doubt; c1> close\n"
                           "d2> reserve; d2> bury 2 0; c3> tracked 0 0 5 a => INSERTED 3");
}

/* Short names that differ in one character collide under hashes that differ only in the seed. */
static void many_tubes_can_have_both_windows(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    set(s, POLICY_OF("*", KEY(RESEND_WINDOW) = N(100), KEY(DEDUP_WINDOW) = N(100)));
    for (unsigned i = 0; i < 1200; i++) {
        char line[64];
        snprintf(line, sizeof(line), "c1> use t%u; c1> tracked 0 0 5 a => INSERTED %u", i, i + 1);
        jsm_script_run(s, line);
    }
    jsm_script_run(s, "c1> doubt; c1> close; +200");
    assert_int_equal(remembered(s), 0);
    jsm_script_destroy(s);
}

static void a_lost_proxy_leaves_its_open_puts_in_doubt_for_the_window(void **state)
{
    set(*state, RESEND);
    jsm_script_run(*state,
                   "c1> tracked 0 0 5 a; c1> tracked 0 0 5 b; c2> put 0 0 5 old; expire p1\n"
                   "d1> tracked 0 0 5 old => INSERTED 4; +99\n"
                   "d1> tracked 0 0 5 a => INSERTED 1; +1; d1> tracked 0 0 5 b => INSERTED 5");
}

static void a_resend_may_overtake_the_report_of_a_failure(void **state)
{
    set(*state, RESEND);
    jsm_script_run(*state,
                   "c1> tracked 0 0 5 a; c1> half-close; c2> tracked 0 0 5 a => INSERTED 1\n"
                   "c1> doubt; c1> close; tick; stats total-jobs=1\n"
                   "d1> tracked 0 0 5 b; resume; attached p1; c2> tracked 0 0 5 b => INSERTED 2\n"
                   "expire p2; tick; stats total-jobs=2; due never");
}

static void a_put_that_was_no_resend_becomes_a_job_after_all(void **state)
{
    set(*state, RESEND);
    jsm_script_run(*state,
                   "c1> tracked 7 0 5 a; c1> half-close; c2> tracked 7 0 5 a => INSERTED 1\n"
                   "c1> close; tick; job 2 state=ready pri=7 ttr=5 size=1\n"
                   "d1> tracked 0 0 5 b; resume; attached p1; c2> tracked 0 0 5 b => INSERTED 3\n"
                   "stats total-jobs=3; attached p2; tick; job 4 -; +3; job 4 state=ready");
    assert_int_equal(counted(*state, 0, CB_ACTION_RESEND), 0);
}

static void a_proxy_that_reattaches_does_not_doubt_itself(void **state)
{
    set(*state, RESEND);
    jsm_script_run(*state, "c1> tracked 0 0 5 a; resume; c2> tracked 0 0 5 a => INSERTED 2");
}

static void a_full_tube_keeps_no_standby(void **state)
{
    set(*state, POLICY(KEY(RESEND_WINDOW) = N(100), KEY(MAX_JOBS) = N(1)));
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c1> half-close\n"
                           "c2> tracked 0 0 5 a => OUT_OF_MEMORY; c1> doubt\n"
                           "c2> tracked 0 0 5 a => INSERTED 1");
}

static void a_standby_never_replaces_a_newer_body(void **state)
{
    set(*state,
        POLICY(KEY(RESEND_WINDOW) = N(100), KEY(UNIQUE) = TEXT("0"), KEY(ON_DUPLICATE) = N(1)));
    jsm_script_run(*state, "c1> tracked 0 0 5 [1,1]; c1> half-close; c2> tracked 0 0 5 [1,1]\n"
                           "c2> tracked 0 0 5 [1,2]; c1> close; tick\n"
                           "d1> reserve => RESERVED 1 [1,2]; tube default ready=0");
}

static void a_job_that_will_not_run_is_forgotten(void **state)
{
    set(*state,
        POLICY(KEY(DEDUP_WINDOW) = N(100), KEY(RESEND_WINDOW) = N(100), KEY(MAX_ATTEMPTS) = N(1),
               KEY(DEAD_LETTER) = TEXT("failed"), KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
                   "c1> tracked 0 0 5 a; c1> doubt; d1> reserve; d1> bury 1 0\n"
                   "c1> tracked 0 0 5 a => INSERTED 2; c1> doubt; d1> reserve; d1> release 2 0 0\n"
                   "c1> tracked 0 0 5 a => INSERTED 3; c1> doubt; d1> delete-here 3\n"
                   "c1> tracked 0 0 5 a => INSERTED 4; c1> doubt");
    set(*state,
        POLICY(KEY(DEDUP_WINDOW) = N(100), KEY(RESEND_WINDOW) = N(100), KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
                   "+10; d1> reserve-with-timeout 0; job 4 -; c1> tracked 0 0 5 a => INSERTED 5");
}

static void a_worker_can_put_its_own_job_again(void **state)
{
    set(*state, DEDUP);
    jsm_script_run(*state, "c1> put 0 0 5 a; d1> reserve; c1> put 0 0 5 a => INSERTED 1\n"
                           "d1> put 0 50 5 a => INSERTED 2; d1> delete 1\n"
                           "c1> put 0 0 5 b; d1> reserve; +5; d2> reserve; d2> delete 3\n"
                           "c1> put 0 0 5 b => INSERTED 3; d1> put 0 0 5 b => INSERTED 4");
}

static void a_later_put_in_doubt_does_not_absorb_the_retry_of_a_slow_worker(void **state)
{
    set(*state, POLICY(KEY(RESEND_WINDOW) = N(100), KEY(DEDUP_WINDOW) = N(100)));
    jsm_script_run(*state, "c1> put 0 0 5 a; d1> reserve; +5\n"
                           "c2> tracked 0 0 5 a => INSERTED 1; c2> doubt; c2> close\n"
                           "c3> tracked 0 0 5 a => INSERTED 1; c3> doubt; c3> close\n"
                           "d1> tracked 0 0 5 a => INSERTED 2");
}

static void removing_the_key_forgets_that_tube_only(void **state)
{
    const struct cb_policy *other = POLICY_OF("other", KEY(DEDUP_WINDOW) = N(100));
    set_two(*state, DEDUP, other);
    jsm_script_run(*state,
                   "steps 1; c1> put 0 0 5 a; c1> put 0 0 5 b; c1> put 0 0 5 c; c1> put 0 0 5 d\n"
                   "c2> use other; c2> put 0 0 5 a");
    set(*state, other);
    set_two(*state, DEDUP, other);
    jsm_script_run(*state, "c1> put 0 0 5 d => INSERTED 6; c2> put 0 0 5 a => INSERTED 5");
}

static void puts_of_an_earlier_feature_level_still_match(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(true);
    jsm_script_run(s, "level 5");
    set(s, DEDUP);
    jsm_script_run(s,
                   "c1> put 0 0 5 a; c1> put 0 0 5 b; c1> put 0 0 5 c; d1> reserve; d1> bury 1 0\n"
                   "c1> put 0 0 5 a => INSERTED 1; level 6; c1> put 0 0 5 a => INSERTED 4\n"
                   "c1> put 0 0 5 b => INSERTED 2; steps 1");
    set(s, POLICY(KEY(MAX_JOBS) = N(9)));
    set(s, DEDUP);
    jsm_script_run(s, "c1> put 0 0 5 c => INSERTED 5");
    jsm_script_destroy(s);
}

/* Puts different bodies through connection 1 of the first proxy. */
static void flood(struct jsm_script *s, enum cb_op op, uint64_t n_puts)
{
    enum { BATCH = 1000 };
    static struct jsm_item items[BATCH + 1];
    static uint64_t bodies[BATCH];
    uint64_t id = jsm_script_session(s, 1);
    for (uint64_t n = 0; n < n_puts; n += BATCH) {
        uint64_t last = jsm_session_last_request(jsm_session_get(jsm_script_machine(s), id));
        for (uint64_t i = 0; i < BATCH; i++) {
            bodies[i] = n + i;
            items[i] = (struct jsm_item){
                .kind = JSM_ITEM_REQUEST,
                .session = id,
                .number = last + 1 + i,
                .command = {.op = op, .conn = 1, .body = cb_span(&bodies[i], sizeof(bodies[i]))}};
        }
        items[BATCH] = (struct jsm_item){.kind = JSM_ITEM_ACK, .session = id, .number = CB_ID_MAX};
        jsm_script_apply(s, items, BATCH + 1);
    }
}

static void a_full_table_evicts_from_the_largest_window(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "c1> use events");
    set_two(s, DEDUP, POLICY_OF("events", KEY(DEDUP_WINDOW) = N(100000)));
    jsm_script_run(s, "d1> put 0 0 5 a");
    flood(s, CB_OP_PUT, CB_RESENDS_MAX);
    jsm_script_run(s, "d1> put 0 0 5 a => INSERTED 1");
    assert_int_equal(remembered(s), CB_RESENDS_MAX);
    assert_int_equal(counted(s, 0, CB_ACTION_FORGOTTEN), 0);
    assert_int_equal(counted(s, 1, CB_ACTION_FORGOTTEN), 1);
    jsm_script_destroy(s);
}

static void a_connection_that_reports_nothing_pays_for_its_own_puts(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "c1> use default");
    set(s, RESEND);
    jsm_script_run(s, "d1> tracked 0 0 5 a");
    flood(s, CB_OP_PUT_TRACKED, 2 * (uint64_t)CB_OPEN_PUTS_MAX);
    assert_int_equal(remembered(s), CB_OPEN_PUTS_MAX);
    jsm_script_run(s, "d1> doubt; d2> tracked 0 0 5 a => INSERTED 1");
    jsm_script_destroy(s);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(equal_puts_stay_separate_without_a_failure),
        TEST(a_put_in_doubt_absorbs_one_equal_put),
        TEST(a_receipt_can_follow_the_end_of_its_session),
        TEST(a_resend_does_not_replace_the_job_that_superseded_it),
        TEST(many_tubes_can_have_both_windows),
        TEST(a_lost_proxy_leaves_its_open_puts_in_doubt_for_the_window),
        TEST(a_resend_may_overtake_the_report_of_a_failure),
        TEST(a_put_that_was_no_resend_becomes_a_job_after_all),
        TEST(a_proxy_that_reattaches_does_not_doubt_itself),
        TEST(a_full_tube_keeps_no_standby),
        TEST(a_standby_never_replaces_a_newer_body),
        TEST(a_job_that_will_not_run_is_forgotten),
        TEST(a_superseded_put_does_not_absorb_the_retry_of_its_successor),
        TEST(a_worker_can_put_its_own_job_again),
        TEST(a_later_put_in_doubt_does_not_absorb_the_retry_of_a_slow_worker),
        TEST(removing_the_key_forgets_that_tube_only),
        TEST(puts_of_an_earlier_feature_level_still_match),
        TEST(a_full_table_evicts_from_the_largest_window),
        TEST(a_connection_that_reports_nothing_pays_for_its_own_puts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
