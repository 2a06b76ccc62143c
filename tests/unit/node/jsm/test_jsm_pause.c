/* An operator's pause holds for its whole time, whatever clients do with its empty tube. The
 * machine is reloaded from its records after every entry. */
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_keeps_an_unknown_tube_until_its_end),
        cmocka_unit_test(a_resume_ends_it_and_can_be_repeated),
        cmocka_unit_test(pause_tube_changes_its_length),
        cmocka_unit_test(a_later_pause_is_as_in_beanstalkd),
        cmocka_unit_test(a_restored_pause_is_kept_from_level_7_on_also_after_pause_tube),
        cmocka_unit_test(kept_tubes_count_toward_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
