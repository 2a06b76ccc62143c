/* An operator's pause holds for its whole time, whatever clients do with its empty tube. The
 * machine is reloaded from its records after every entry. */
#include <stdio.h>

#include "node/jsm/jsm_group.h"
#include "node/jsm/jsm_limits.h"
#include "unit/node/jsm/policy_rig.h"

#define VISIT "c2> watch a; c2> ignore a; "

static void run(const char *text)
{
    struct jsm_script *s = jsm_script_create(true);
    jsm_script_run(s, text);
    jsm_script_destroy(s);
}

static void it_keeps_an_unknown_tube_until_its_end(void **state)
{
    (void)state;
    run("c1> coolbeans-pause a 60 => PAUSED; " VISIT "+59; tube a pause=60 cmd-pause-tube=1; +1;"
        " tube a -");
}

static void a_resume_ends_it_and_can_be_repeated(void **state)
{
    (void)state;
    run("c1> coolbeans-pause a 60; c1> coolbeans-pause a 0 => PAUSED; tube a -;"
        " c1> coolbeans-pause a 0 => PAUSED; tube a -");
}

static void pause_tube_changes_its_length(void **state)
{
    (void)state;
    run("c1> coolbeans-pause a 60; c1> pause-tube a 90 => PAUSED; " VISIT "+89; tube a pause=90;"
        " c1> pause-tube a 0; tube a -");
}

static void a_later_pause_is_as_in_beanstalkd(void **state)
{
    (void)state;
    run("c2> watch a; c1> coolbeans-pause a 60; +60; c1> pause-tube a 60; c2> ignore a; tube a -");
}

static void a_restored_pause_is_kept_from_level_7_on_also_after_pause_tube(void **state)
{
    (void)state;
    for (int level = 6; level <= 7; level++) {
        struct jsm_script *s = jsm_script_create(true);
        jsm_script_run(s, level == 6 ? "level 6" : "level 7");
        jsm_script_run(s, "c2> watch a; c2> pause-tube a 90");
        (void)operate(s, (struct cb_command){.op = CB_OP_LOAD_BEGIN, .token = 1});
        (void)operate(s, (struct cb_command){.op = CB_OP_LOAD_PAUSE,
                                             .token = 1,
                                             .position = 1,
                                             .tube = cb_span_str("a"),
                                             .delay = 60});
        jsm_script_run(s, "c2> ignore a");
        jsm_script_run(s, level == 6 ? "tube a -" : "tube a pause=90");
        jsm_script_destroy(s);
    }
}

static void kept_tubes_count_toward_the_limit(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct jsm_limits limits = jsm_default_limits;
    limits.max[JSM_LIMIT_TUBES] = 1;
    jsm_set_limits(jsm_script_machine(s), &limits);
    jsm_script_run(s, "c2> use full; c2> put 0 0 9 x; c2> watch watched;"
                      " c1> coolbeans-pause a 60 => PAUSED;"
                      " c1> coolbeans-pause b 60 => OUT_OF_MEMORY; tube b -;"
                      " c1> coolbeans-pause watched 60 => OUT_OF_MEMORY;"
                      " c1> coolbeans-pause full 60 => PAUSED; c1> coolbeans-pause a 90 => PAUSED;"
                      " c1> coolbeans-pause a 0 => PAUSED; c1> coolbeans-pause b 60 => PAUSED");
    jsm_script_destroy(s);
}

static enum cb_reply_code pause_pattern(struct jsm_script *s, const char *pattern, uint32_t seconds)
{
    const struct cb_command c = {
        .op = CB_OP_PATTERN_PAUSE, .pattern = cb_span_str(pattern), .delay = seconds};
    return (enum cb_reply_code)operate(s, c).code;
}

static void patterns_and_a_tube_do_not_end_each_others_pause(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    assert_int_equal(pause_pattern(s, "ab*", 30), CB_REPLY_DONE);
    assert_int_equal(pause_pattern(s, "a*", 60), CB_REPLY_DONE);
    jsm_script_run(s,
                   "c1> use abc; c1> put 0 0 60 x; c2> watch abc; c2> reserve; tube abc pause=60;"
                   " tube default pause=0; c1> pause-tube abc 0; job 1 state=ready");
    assert_int_equal(pause_pattern(s, "a*", 0), CB_REPLY_DONE);
    assert_int_equal(pause_pattern(s, "a*", 0), CB_REPLY_REPEATED);
    jsm_script_run(s, "c1> pause-tube abc 10; +29; tube abc pause=30; job 1 state=ready; +1;"
                      " job 1 state=reserved");
    jsm_script_destroy(s);
}

static void paused_patterns_have_a_limit(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    for (unsigned i = 0; i < CB_PATTERN_PAUSES_MAX; i++) {
        char pattern[16];
        (void)snprintf(pattern, sizeof(pattern), "%u*", i);
        assert_int_equal(pause_pattern(s, pattern, 60), CB_REPLY_DONE);
    }
    assert_int_equal(pause_pattern(s, "*", 60), CB_REPLY_FULL);
    assert_int_equal(pause_pattern(s, "0*", 90), CB_REPLY_DONE);
    jsm_script_run(s, "+60");
    assert_int_equal(pause_pattern(s, "*", 60), CB_REPLY_DONE);
    jsm_script_destroy(s);
}

static void reservable_jobs_follow_the_limits_of_groups_and_tube(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    const struct cb_policy_value path = {.is_set = true, .n = 1, .text = cb_span_str("0")};
    const struct cb_policy_value one_a_minute = {.is_set = true, .n = 1, .second = 60};
    set(s, POLICY(KEY(GROUP) = path, KEY(GROUP_CONCURRENCY) = N(2)));
    jsm_script_run(s, "c1> put 0 0 60 [1]; c1> put 0 0 60 [1]; c1> put 0 0 60 [1];"
                      " c1> put 0 0 60 [2]; c1> put 0 0 60 x");
    assert_int_equal(jsm_read_reservable(jsm_script_machine(s), 0), 4);
    set(s, POLICY(KEY(GROUP) = path, KEY(GROUP_RATE) = one_a_minute));
    assert_int_equal(jsm_read_reservable(jsm_script_machine(s), 0), 3);
    jsm_script_run(s, "c1> reserve-job 1");
    assert_int_equal(jsm_read_reservable(jsm_script_machine(s), 0), 2);
    set(s, POLICY(KEY(GROUP) = path, KEY(CONCURRENCY) = N(2)));
    assert_int_equal(jsm_read_reservable(jsm_script_machine(s), 0), 1);
    assert_int_equal(pause_pattern(s, "*", 60), CB_REPLY_DONE);
    assert_int_equal(jsm_read_reservable(jsm_script_machine(s), 0), 0);
    jsm_script_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_keeps_an_unknown_tube_until_its_end),
        cmocka_unit_test(a_resume_ends_it_and_can_be_repeated),
        cmocka_unit_test(pause_tube_changes_its_length),
        cmocka_unit_test(a_later_pause_is_as_in_beanstalkd),
        cmocka_unit_test(a_restored_pause_is_kept_from_level_7_on_also_after_pause_tube),
        cmocka_unit_test(kept_tubes_count_toward_the_limit),
        cmocka_unit_test(patterns_and_a_tube_do_not_end_each_others_pause),
        cmocka_unit_test(paused_patterns_have_a_limit),
        cmocka_unit_test(reservable_jobs_follow_the_limits_of_groups_and_tube),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
