/* A bulk kick updates its records in the order of their ids, also across reloads, and that changes
 * nothing that clients see. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/jsm/queue/queue.h"
#include "support/jsm_script.h"
#include "unit/node/jsm/policy_rig.h"

enum { KICKED = 12 };

/* The job with the highest id is due first. */
static void put_delayed(struct jsm_script *s, unsigned count, unsigned longest_s)
{
    for (unsigned i = 0; i < count; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "c1> put 0 %u 60 [7]", longest_s - i);
        jsm_script_run(s, line);
    }
}

static bool is_deferred(struct jsm_script *s, uint64_t id)
{
    return jsm_job_is_deferred(jsm_job_get(jsm_script_machine(s), id));
}

static void records_change_in_the_order_of_ids(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(true);
    put_delayed(s, KICKED, 900);
    jsm_script_run(s, "steps 1; c1> kick 99");
    for (uint64_t id = is_deferred(s, 1) ? 1 : 2; id < KICKED; id++) {
        jsm_script_run(s, "tick");
        assert_false(is_deferred(s, id));
        assert_true(is_deferred(s, id + 1) && is_deferred(s, KICKED));
    }
    jsm_script_destroy(s);
}

static void each_step_has_a_job_however_far_the_next_one_is(void **state)
{
    (void)state;
    const unsigned others = 2 * CB_KICK_SEARCH_MAX + 1;
    struct jsm_script *s = jsm_script_create(false);
    put_delayed(s, others, 9000);
    put_delayed(s, KICKED, 900);
    jsm_script_run(s, "steps 1; c1> kick 12");
    while (is_deferred(s, others + 1)) {
        jsm_script_run(s, "tick");
    }
    assert_false(is_deferred(s, others + KICKED) || is_deferred(s, others + KICKED - 1));
    assert_true(is_deferred(s, others + KICKED - 2));
    jsm_script_destroy(s);
}

static void an_ordered_group_keeps_the_order_of_the_kick(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(true);
    set(s, POLICY(KEY(GROUP) = TEXT("0"), KEY(ORDERED) = N(1)));
    put_delayed(s, 3, 900);
    jsm_script_run(s, "steps 1; c1> kick 99; steps 99; tick\n"
                      "c1> reserve => RESERVED 3 [7]; c1> delete 3\n"
                      "c1> reserve => RESERVED 2 [7]");
    jsm_script_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_change_in_the_order_of_ids),
        cmocka_unit_test(each_step_has_a_job_however_far_the_next_one_is),
        cmocka_unit_test(an_ordered_group_keeps_the_order_of_the_kick),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
