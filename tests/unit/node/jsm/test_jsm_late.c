/* The policy resend-window neither replays a put that comes late, nor lets a put
 * swallow a separate one. The machine is reloaded from its records after every line. */
#include "unit/node/jsm/policy_rig.h"

#define RESEND KEY(RESEND_WINDOW) = N(1000)
#define UPDATED KEY(UNIQUE) = TEXT("0"), KEY(ON_DUPLICATE) = N(1)
/* The producer has resent `a` through p2, and then its original arrives through p1. */
#define RESENT_FIRST "d1> tracked 0 0 5 a; d1> received; +3; c1> late 5 0 0 5 a => INSERTED 1\n"

static int setup(void **state)
{
    *state = jsm_script_create(true);
    set(*state, POLICY(RESEND));
    return 0;
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

/* ---- a resend uses up its put ---- */

static void a_resend_that_updates_uses_up_its_put(void **state)
{
    set(*state, POLICY(RESEND, UPDATED));
    jsm_script_run(*state, "c1> tracked 0 0 5 [1]; c1> half-close; c2> tracked 0 0 5 [1]\n"
                           "c2> received; c1> doubt; c1> close; c2> delete 1\n"
                           "c2> tracked 0 0 5 [1] => INSERTED 2");
}

static void a_refused_resend_leaves_its_put(void **state)
{
    set(*state, POLICY(RESEND, KEY(MAX_JOBS) = N(1)));
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c1> half-close\n"
                           "c2> tracked 0 0 5 a => OUT_OF_MEMORY; c1> doubt; c1> close\n"
                           "c2> tracked 0 0 5 a => INSERTED 1");
}

static void a_resend_before_any_sign_of_failure_uses_up_its_put(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; d1> tracked 0 0 5 a => INSERTED 2; d1> received\n"
                           "expire p1; d1> tracked 0 0 5 a => INSERTED 3");
}

static void puts_that_fail_together_do_not_use_each_other_up(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c2> tracked 0 0 5 a; expire p1\n"
                           "d1> tracked 0 0 5 a => INSERTED 1; d2> tracked 0 0 5 a => INSERTED 2");
}

/* A stalled cluster can get every copy of a put before any report of a failure. */
static void copies_through_several_proxies_leave_no_put_in_doubt(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; d1> tracked 0 0 5 a; e1> tracked 0 0 5 a\n"
                           "e1> received; c1> doubt; d1> doubt\n"
                           "e1> tracked 0 0 5 a => INSERTED 4");
}

static void nor_does_a_first_copy_whose_failure_is_reported_last(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; d1> tracked 0 0 5 a; d1> doubt\n"
                           "d2> tracked 0 0 5 a => INSERTED 2; d2> received; c1> doubt\n"
                           "d2> tracked 0 0 5 a => INSERTED 3");
}

/* The second copy overtakes the close of the first, and the third uses up only one of them. */
#define OVERTAKEN                                                                                  \
    "c1> tracked 0 0 5 a; c2> tracked 0 0 5 a => INSERTED 2; c1> half-close; c2> half-close\n"     \
    "c3> tracked 0 0 5 a => INSERTED 1; c1> doubt; c2> doubt; c3> received\n"

static void nor_does_a_copy_that_overtook_a_close(void **state)
{
    jsm_script_run(*state, OVERTAKEN "c3> tracked 0 0 5 a => INSERTED 3");
}

static void below_level_10_that_copy_stays_in_doubt(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(true);
    jsm_script_run(s, "level 9");
    set(s, POLICY(RESEND));
    finish(s, OVERTAKEN "c3> tracked 0 0 5 a => INSERTED 2");
}

static void resends_of_two_failed_puts_do_not_use_each_other_up(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c2> tracked 0 0 5 a; expire p1\n"
                           "d1> tracked 0 0 5 a => INSERTED 1; d2> tracked 0 0 5 a => INSERTED 2\n"
                           "d1> doubt; d2> received; d2> tracked 0 0 5 a => INSERTED 1");
}

/* ---- a reply that the client's host has acknowledged ---- */

static void an_acknowledged_reply_survives_a_crash_of_its_proxy(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c1> arrived; c2> tracked 0 0 5 b; c2> arrived\n"
                           "resume; attached p2; d1> tracked 0 0 5 a => INSERTED 3\n"
                           "expire p1; d1> tracked 0 0 5 b => INSERTED 4");
}

static void a_later_reset_still_puts_it_in_doubt(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c1> arrived; c1> doubt; c1> close\n"
                           "d1> tracked 0 0 5 a => INSERTED 1");
}

static void a_proxy_that_is_back_has_time_to_report_a_failure(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c2> tracked 0 0 5 b; resume\n"
                           "d1> tracked 0 0 5 a => INSERTED 1; d1> tracked 0 0 5 b => INSERTED 2\n"
                           "attached p1; +1; c1> doubt; tube default ready=2\n"
                           "+2; tube default ready=3; +700; tube default ready=3");
}

/* ---- a put whose resend came first ---- */

static void a_late_put_whose_reply_fails_makes_no_job_and_absorbs_none(void **state)
{
    jsm_script_run(*state, RESENT_FIRST "c1> doubt; c1> close; +1; tube default ready=1\n"
                                        "d1> tracked 0 0 5 a => INSERTED 2");
}

static void it_becomes_a_job_if_its_reply_arrives(void **state)
{
    jsm_script_run(*state, RESENT_FIRST "c1> arrived; c1> doubt; +0.1; tube default ready=2");
}

static void it_becomes_a_job_if_nobody_can_tell(void **state)
{
    jsm_script_run(*state, RESENT_FIRST "expire p1; +0.1; tube default ready=2");
}

static void it_becomes_a_job_if_its_client_deletes_another(void **state)
{
    jsm_script_run(*state, RESENT_FIRST "c1> delete 1; c1> doubt; +0.1; tube default ready=1");
}

/* The producer closes its connection as soon as it has the reply, so the resend looks doubtful. */
static void it_is_not_taken_for_the_resend_of_its_own_resend(void **state)
{
    jsm_script_run(*state, "d1> tracked 0 0 5 a; d1> half-close; c1> late 5 0 0 5 a => INSERTED 1\n"
                           "d1> received; c1> doubt; c1> close; +1; tube default ready=1\n"
                           "d2> tracked 0 0 5 a => INSERTED 2");
}

/* A client that half-closes gets its reply, so the late put may itself have been the resend. */
static void it_uses_up_an_equal_put_if_it_becomes_a_job(void **state)
{
    jsm_script_run(*state, "d1> tracked 0 0 5 a; d1> half-close; c1> late 5 0 0 5 a => INSERTED 1\n"
                           "d1> doubt; d1> close; c1> received; +0.1; tube default ready=2\n"
                           "d2> tracked 0 0 5 a => INSERTED 3");
}

static void an_equal_put_from_before_the_gap_is_not_its_resend(void **state)
{
    jsm_script_run(*state, "d1> tracked 0 0 5 a; d1> received; +5\n"
                           "c1> late 5 0 0 5 a => INSERTED 2; c2> tracked 0 0 5 a => INSERTED 2");
}

static void it_never_replaces_a_newer_body(void **state)
{
    set(*state, POLICY(RESEND, UPDATED));
    jsm_script_run(*state, "d1> tracked 0 0 5 [1,1]; d1> received; c1> late 5 0 0 5 [1,1]\n"
                           "d1> tracked 0 0 5 [1,2]; c1> close; +0.1; tube default ready=1\n"
                           "d2> reserve => RESERVED 1 [1,2]");
}

static void nor_if_the_tube_is_full_or_its_resend_is_forgotten(void **state)
{
    set(*state, POLICY(RESEND, UPDATED, KEY(MAX_JOBS) = N(1)));
    jsm_script_run(*state, "d1> tracked 0 0 5 [1,1]; d1> tracked 0 0 5 [1,2]; d1> received\n"
                           "c1> late 5 0 0 5 [1,1] => OUT_OF_MEMORY; +601\n"
                           "c2> late 610 0 0 5 [1,1] => OUT_OF_MEMORY\n"
                           "d2> reserve => RESERVED 1 [1,2]");
}

static void nor_if_its_session_ends(void **state)
{
    set(*state, POLICY(RESEND, UPDATED));
    jsm_script_run(*state, "d1> tracked 0 0 5 [1,1]; d1> tracked 0 0 5 [1,2]; d1> received\n"
                           "c1> late 5 0 0 5 [1,1]; expire p1; +0.1\n"
                           "d2> reserve => RESERVED 1 [1,2]");
}

static void it_updates_a_job_if_no_resend_came_first(void **state)
{
    set(*state, POLICY(RESEND, UPDATED));
    jsm_script_run(*state, "d1> tracked 0 0 5 [1,1]; c1> late 5 0 0 5 [1,2] => INSERTED 1\n"
                           "d2> reserve => RESERVED 1 [1,2]");
}

static void recent_puts_are_forgotten(void **state)
{
    jsm_script_run(*state, "d1> tracked 0 0 5 a; d1> close; +599");
    assert_int_equal(jsm_read_memory(jsm_script_machine(*state)).remembered.count, 1);
    jsm_script_run(*state, "+1");
    assert_int_equal(jsm_read_memory(jsm_script_machine(*state)).remembered.count, 0);
}

/* ---- a resend that the table of recent puts has given up ---- */

static void a_late_put_absorbs_none_if_its_resend_may_be_forgotten(void **state)
{
    jsm_script_run(*state, "d1> tracked 0 0 5 a; d1> received; +601\n"
                           "c1> late 610 0 0 5 a => INSERTED 2; c1> doubt; c1> close\n"
                           "d1> tracked 0 0 5 a => INSERTED 3");
}

static void it_still_absorbs_its_resend_if_only_earlier_puts_are_forgotten(void **state)
{
    jsm_script_run(*state, "d1> tracked 0 0 5 a; d1> received; +601\n"
                           "c1> late 5 0 0 5 a => INSERTED 2; c1> doubt; c1> close\n"
                           "d1> tracked 0 0 5 a => INSERTED 2");
}

/* A proxy reports a series of short outages as one long one. */
static void minutes_of_outages_do_not_hide_a_resend(void **state)
{
    jsm_script_run(*state, "d1> tracked 0 0 5 b; d1> received; +300\n"
                           "c1> late 310 0 0 5 a => INSERTED 2; c1> doubt; c1> close\n"
                           "d1> tracked 0 0 5 a => INSERTED 2");
}

static void the_resend_of_an_open_put_is_retained(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; d1> tracked 0 0 5 a; d1> received; +601\n"
                           "c1> doubt; c1> close; d1> tracked 0 0 5 a => INSERTED 3");
}

static void it_goes_with_the_last_equal_open_put(void **state)
{
    jsm_script_run(*state, "c1> tracked 0 0 5 a; c2> tracked 0 0 5 a; +601; c1> received");
    assert_int_equal(jsm_read_memory(jsm_script_machine(*state)).remembered.count, 2);
    jsm_script_run(*state, "c2> received");
    assert_int_equal(jsm_read_memory(jsm_script_machine(*state)).remembered.count, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_resend_that_updates_uses_up_its_put),
        TEST(a_refused_resend_leaves_its_put),
        TEST(a_resend_before_any_sign_of_failure_uses_up_its_put),
        TEST(puts_that_fail_together_do_not_use_each_other_up),
        TEST(copies_through_several_proxies_leave_no_put_in_doubt),
        TEST(nor_does_a_first_copy_whose_failure_is_reported_last),
        TEST(nor_does_a_copy_that_overtook_a_close),
        TEST(below_level_10_that_copy_stays_in_doubt),
        TEST(resends_of_two_failed_puts_do_not_use_each_other_up),
        TEST(an_acknowledged_reply_survives_a_crash_of_its_proxy),
        TEST(a_later_reset_still_puts_it_in_doubt),
        TEST(a_proxy_that_is_back_has_time_to_report_a_failure),
        TEST(a_late_put_whose_reply_fails_makes_no_job_and_absorbs_none),
        TEST(it_becomes_a_job_if_its_reply_arrives),
        TEST(it_becomes_a_job_if_nobody_can_tell),
        TEST(it_becomes_a_job_if_its_client_deletes_another),
        TEST(it_is_not_taken_for_the_resend_of_its_own_resend),
        TEST(it_uses_up_an_equal_put_if_it_becomes_a_job),
        TEST(an_equal_put_from_before_the_gap_is_not_its_resend),
        TEST(it_never_replaces_a_newer_body),
        TEST(nor_if_the_tube_is_full_or_its_resend_is_forgotten),
        TEST(nor_if_its_session_ends),
        TEST(it_updates_a_job_if_no_resend_came_first),
        TEST(recent_puts_are_forgotten),
        TEST(a_late_put_absorbs_none_if_its_resend_may_be_forgotten),
        TEST(it_still_absorbs_its_resend_if_only_earlier_puts_are_forgotten),
        TEST(minutes_of_outages_do_not_hide_a_resend),
        TEST(the_resend_of_an_open_put_is_retained),
        TEST(it_goes_with_the_last_equal_open_put),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
