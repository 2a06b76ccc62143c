/* Each key of a policy does what docs/reference/policies.md says, also when the machine is reloaded
 * from its records after every step. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_limits.h"
#include "unit/node/jsm/policy_rig.h"

static int setup(void **state)
{
    *state = jsm_script_create(true);
    return 0;
}

/* A reload loses the replies and the expiry index. */
static int setup_without_reload(void **state)
{
    *state = jsm_script_create(false);
    return 0;
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

static void a_change_needs_the_current_version(void **state)
{
    assert_int_equal(set_at(*state, 0, POLICY(KEY(MAX_JOBS) = N(1))), CB_REPLY_DONE);
    assert_int_equal(set_at(*state, 0, POLICY(KEY(MAX_JOBS) = N(1))), CB_REPLY_REPEATED);
    assert_int_equal(set_at(*state, 0, POLICY(KEY(MAX_JOBS) = N(2))), CB_REPLY_REFUSED);
    assert_int_equal(set_at(*state, 1, POLICY(KEY(DEAD_LETTER) = TEXT("default"))),
                     CB_REPLY_REFUSED);
}

static void three_kinds_of_failure_count_and_a_kick_resets_them(void **state)
{
    set(*state, POLICY(KEY(MAX_ATTEMPTS) = N(3)));
    jsm_script_run(
        *state,
        "c1> put 0 0 5 a; c1> reserve; +5; job 1 state=ready attempts=1 failure=1\n"
        "c2> reserve; c2> close; job 1 state=ready attempts=2 failure=2\n"
        "c1> reserve; c1> release 1 0 0 => RELEASED; job 1 state=buried attempts=3 failure=3\n"
        "c1> kick 1; job 1 state=ready attempts=0");
}

static void faults_of_the_cluster_do_not_count(void **state)
{
    set(*state, POLICY(KEY(MAX_ATTEMPTS) = N(1), KEY(COUNT_RELEASES) = N(1)));
    jsm_script_run(*state,
                   "c1> put 0 0 5 a; c1> reserve; c1> release 1 0 0; job 1 state=ready attempts=0\n"
                   "c1> reserve; resume; +9; attached p1; tick; job 1 state=ready attempts=0\n"
                   "d1> reserve; expire p2; job 1 state=ready attempts=0\n"
                   "c1> reserve; +5; job 1 state=buried attempts=1");
}

static void a_bulk_requeue_counts_too(void **state)
{
    set(*state, POLICY(KEY(MAX_ATTEMPTS) = N(1)));
    for (int i = 0; i < 3; i++) {
        jsm_script_run(*state, "c1> put 0 0 5 a; c1> reserve");
    }
    jsm_script_run(*state, "steps 2; c1> close; tube default buried=3");
}

static void a_dead_letter_keeps_its_id_and_a_redrive_returns_it_once(void **state)
{
    const struct cb_command redrive = {.op = CB_OP_REDRIVE, .id = 1, .tube = cb_span_str("failed")};
    set(*state, POLICY(KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("failed")));
    jsm_script_run(
        *state,
        "c1> put 0 0 5 a; c1> reserve; c1> release 1 0 0; tube failed ready=1; job 1 attempts=1");
    assert_int_equal(operate(*state, redrive).code, CB_REPLY_DONE);
    jsm_script_run(*state, "tube failed -; job 1 state=ready attempts=0 reserves=0 releases=0\n"
                           "c1> reserve; c1> release 1 0 0");
    assert_int_equal(operate(*state, redrive).code, CB_REPLY_REFUSED);
}

static void backoff_doubles_within_its_range(void **state)
{
    static const uint64_t bounds_ms[][2] = {
        {8000, 10000}, {12000, 20000}, {22500, 30000}, {22500, 30000}};
    set(*state, POLICY(KEY(BACKOFF) = PAIR(8, 30)));
    jsm_script_run(*state, "c1> put 0 0 5 a");
    for (size_t i = 0; i < 4; i++) {
        struct jsm_job_view job;
        jsm_script_run(*state, "c1> reserve => RESERVED 1 a; c1> release 1 0 0");
        assert_true(jsm_read_job(jsm_script_machine(*state), 1, &job));
        assert_in_range(job.left_ns / CB_NS_PER_MS, bounds_ms[i][0], bounds_ms[i][1]);
        jsm_script_run(*state, "+30");
    }
    jsm_script_run(*state, "c1> reserve; c1> release 1 0 2; job 1 left=2");
}

static void unique_matches_waiting_jobs_only(void **state)
{
    set(*state, POLICY(KEY(UNIQUE) = TEXT("")));
    jsm_script_run(*state,
                   "c1> put 0 0 5 a; c1> put 0 9 5 a => INSERTED 1; c1> put 0 9 5 b => INSERTED 2\n"
                   "c1> put 0 0 5 b => INSERTED 2; c1> reserve; c1> put 0 0 5 a => INSERTED 3\n"
                   "c1> release 1 0 0; tube default ready=2; c1> put 0 0 5 a => INSERTED 1");
    set(*state, POLICY(KEY(UNIQUE) = TEXT("id")));
    jsm_script_run(
        *state,
        "c1> put 0 0 5 {\"id\":1,\"x\":1} => INSERTED 4; c1> put 0 0 5 {\"id\":1} => INSERTED 4\n"
        "c1> put 0 0 5 {\"x\":1} => INSERTED 5; c1> put 0 0 5 {\"x\":1} => INSERTED 6");
}

static void delete_here_spares_a_job_that_has_left_the_tube(void **state)
{
    set(*state, POLICY(KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("failed")));
    jsm_script_run(*state, "c1> put 0 0 5 a; c1> reserve; c1> release 1 0 0\n"
                           "c1> delete-here 1 => NOT_FOUND; c1> use failed\n"
                           "c1> delete-here 1 => DELETED");
}

static void a_window_outlives_the_job_and_refuses_when_bodies_are_not_logged(void **state)
{
    set(*state, POLICY(KEY(DEDUP_WINDOW) = N(10)));
    jsm_script_run(
        *state,
        "c1> put 0 0 5 a; c1> delete 1; +9; c1> put 0 0 5 a => INSERTED 1; tube default ready=0\n"
        "space short; c1> put 0 0 5 a => OUT_OF_MEMORY; space enough\n"
        "+1; c1> put 0 0 5 a => INSERTED 2; +10");
    assert_int_equal(jsm_read_resend_count(jsm_script_machine(*state)), 0);
}

static void a_window_does_not_remember_an_absorbed_put(void **state)
{
    set(*state, POLICY(KEY(DEDUP_WINDOW) = N(10), KEY(UNIQUE) = TEXT("0")));
    jsm_script_run(*state, "c1> put 0 0 5 [1,1]; c1> put 0 0 5 [1,2] => INSERTED 1; c2> reserve\n"
                           "c1> put 0 0 5 [1,1] => INSERTED 1; c1> put 0 0 5 [1,2] => INSERTED 2");
}

static void the_memory_of_windows_is_bounded(void **state)
{
    (void)state;
    enum { BATCH = 1000 };
    static struct jsm_item items[BATCH + 1];
    static uint64_t bodies[BATCH];
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "c1> put 0 0 5 first");
    set(s, POLICY(KEY(DEDUP_WINDOW) = N(10)));
    uint64_t id = jsm_script_session(s, 1);
    struct jsm *m = jsm_script_machine(s);
    for (uint64_t n = 0; n < CB_RESENDS_MAX + BATCH; n += BATCH) {
        const struct jsm_session *session = jsm_session_get(m, id);
        for (uint64_t i = 0; i < BATCH; i++) {
            bodies[i] = n + i;
            items[i] = (struct jsm_item){
                .kind = JSM_ITEM_REQUEST,
                .session = id,
                .number = jsm_session_last_request(session) + 1 + i,
                .command = {
                    .op = CB_OP_PUT, .conn = 1, .body = cb_span(&bodies[i], sizeof(bodies[i]))}};
        }
        items[BATCH] = (struct jsm_item){.kind = JSM_ITEM_ACK, .session = id, .number = CB_ID_MAX};
        jsm_script_apply(s, items, BATCH + 1);
    }
    assert_int_equal(jsm_job_count(m), 1 + CB_RESENDS_MAX + BATCH);
    assert_int_equal(jsm_read_resend_count(m), CB_RESENDS_MAX);
    jsm_script_destroy(s);
}

static void caps_refuse_puts_to_their_tube_only(void **state)
{
    set(*state, POLICY(KEY(MAX_JOBS) = N(2), KEY(MAX_BYTES) = N(3)));
    jsm_script_run(
        *state,
        "c1> put 0 0 5 aa; c1> put 0 0 5 bb => OUT_OF_MEMORY; c1> put 0 0 5 c => INSERTED 2\n"
        "c1> reserve; c1> put 0 0 5 d => OUT_OF_MEMORY; c1> release 1 0 0 => RELEASED\n"
        "c1> use other; c1> put 0 0 5 eeee => INSERTED 3");
}

static void only_waiting_jobs_expire_counted_from_when_they_were_first_due(void **state)
{
    jsm_script_run(
        *state, "c1> put 0 0 99 a; c1> put 0 0 99 b; c1> put 0 0 99 c; c1> put 0 20 99 d\n"
                "c1> reserve; c1> reserve; c1> bury 2 0; c1> reserve; c1> release 3 0 50; +10.5");
    set(*state, POLICY(KEY(EXPIRE) = N(10)));
    assert_int_equal(expire(*state), 1);
    jsm_script_run(*state, "job 3 -; c1> kick 1; +9; c1> release 1 0 0; job 1 state=ready");
    jsm_script_run(*state, "c2> reserve => RESERVED 2 b; job 1 -; +10");
    assert_int_equal(expire(*state), 0);
    jsm_script_run(*state, "+1");
    assert_int_equal(expire(*state), 1);
}

static void concurrency_makes_workers_wait_but_not_for_other_tubes(void **state)
{
    set(*state, POLICY(KEY(CONCURRENCY) = N(1)));
    jsm_script_run(*state,
                   "c1> put 0 0 5 a; c1> put 0 0 5 b; c1> use other; c1> put 9 0 5 c; c1> reserve\n"
                   "c2> watch other; c2> reserve => RESERVED 3 c; c2> reserve; c2< -\n"
                   "c1> delete 1; c2< RESERVED 2 b");
}

static void a_rate_holds_in_every_window(void **state)
{
    set(*state, POLICY(KEY(RATE) = PAIR(2, 1)));
    jsm_script_run(*state,
                   "c1> put 0 0 9 a; c1> put 0 0 9 b; c1> put 0 0 9 c; c1> put 0 0 9 d\n"
                   "c1> reserve; +0.5; c1> reserve => RESERVED 2 b; c1> reserve; +0.25; c1< -\n"
                   "+0.25; c1< RESERVED 3 c; c1> reserve; c1< -; +0.5; c1< RESERVED 4 d");
}

static void a_shorter_rate_period_applies_at_once(void **state)
{
    set(*state, POLICY(KEY(RATE) = PAIR(1, 3600)));
    jsm_script_run(*state, "c1> put 0 0 9 a; c1> put 0 0 9 b; c1> reserve; c1> reserve");
    set(*state, POLICY(KEY(RATE) = PAIR(1, 1)));
    jsm_script_run(*state, "c1< -; +1; c1< RESERVED 2 b");
}

static void a_duplicate_put_renews_the_expiry(void **state)
{
    set(*state, POLICY(KEY(UNIQUE) = TEXT(""), KEY(EXPIRE) = N(10)));
    jsm_script_run(*state, "c1> put 0 0 9 a; +9; c1> put 0 0 9 a => INSERTED 1; +9");
    assert_int_equal(expire(*state), 0);
    jsm_script_run(*state, "c1> reserve; c1> release 1 0 60; c1> put 0 0 9 a => INSERTED 1; +69");
    assert_int_equal(expire(*state), 0);
    jsm_script_run(*state, "job 1 state=ready; +1");
    assert_int_equal(expire(*state), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define TEST_WITHOUT_RELOAD(name)                                                                  \
    cmocka_unit_test_setup_teardown(name, setup_without_reload, teardown)

static void only_its_own_expire_deletes_a_failed_symfony_message(void **state)
{
    jsm_script_run(
        *state, "c1> put 0 0 60 a\n"
                "c1> put 0 0 60 {\"body\":\\\\RedeliveryStamp\\\\SentToFailureTransportStamp; +9");
    set(*state, POLICY_OF("d*", KEY(EXPIRE) = N(5)));
    assert_int_equal(expire(*state), 1);
    jsm_script_run(*state, "job 1 -; job 2 state=ready");
    set(*state, POLICY(KEY(EXPIRE) = N(5)));
    assert_int_equal(expire(*state), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_its_own_expire_deletes_a_failed_symfony_message,
                                        setup_without_reload, teardown),
        TEST_WITHOUT_RELOAD(a_change_needs_the_current_version),
        TEST(three_kinds_of_failure_count_and_a_kick_resets_them),
        TEST(faults_of_the_cluster_do_not_count),
        TEST(a_bulk_requeue_counts_too),
        TEST_WITHOUT_RELOAD(a_dead_letter_keeps_its_id_and_a_redrive_returns_it_once),
        TEST(backoff_doubles_within_its_range),
        TEST(unique_matches_waiting_jobs_only),
        TEST(delete_here_spares_a_job_that_has_left_the_tube),
        TEST(a_window_outlives_the_job_and_refuses_when_bodies_are_not_logged),
        TEST(a_window_does_not_remember_an_absorbed_put),
        cmocka_unit_test(the_memory_of_windows_is_bounded),
        TEST(caps_refuse_puts_to_their_tube_only),
        TEST_WITHOUT_RELOAD(only_waiting_jobs_expire_counted_from_when_they_were_first_due),
        TEST(concurrency_makes_workers_wait_but_not_for_other_tubes),
        TEST(a_rate_holds_in_every_window),
        TEST(a_shorter_rate_period_applies_at_once),
        TEST_WITHOUT_RELOAD(a_duplicate_put_renews_the_expiry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
