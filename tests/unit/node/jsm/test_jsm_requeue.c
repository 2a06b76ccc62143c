/* Every way to end a reservation obeys jsm_destination_of, bulk requeues included. The test links
 * its own rule: a job of priority 7 goes to a tube that is named after the cause. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/jsm/jsm_internal.h"
#include "support/jsm_script.h"
#include "support/jsm_store.h"

struct jsm_destination jsm_destination_of(const struct jsm_job *j, enum jsm_requeue_cause cause)
{
    static const char *const tubes[] = {"release", "bury", "ttr", "conn", "session"};
    return (struct jsm_destination){.state = JSM_JOB_READY,
                                    .tube = cb_span_str(j->pri == 7 ? tubes[cause] : "")};
}

/* c1 holds five jobs. Jobs 2 and 1, reserved in that order, have priority 7. */
static void check(const char *action, bool is_bulk, const char *expected)
{
    struct jsm_script *s = jsm_script_create(false);
    struct jsm *m = jsm_script_machine(s);
    jsm_script_run(s, "c1> put 7 0 9 a; c1> put 7 0 9 b; c1> reserve-job 2; c1> reserve-job 1");
    for (int i = 0; i < 3; i++) {
        jsm_script_run(s, "c1> put 1 0 9 c; c1> reserve");
    }
    m->level = JSM_LEVEL_OPERATOR + 1; /* the first level that may have such a rule */
    jsm_script_run(s, action);
    m->level = JSM_LEVEL_INDEXED;
    assert_int_equal(jsm_is_settling(m), is_bulk);

    struct jsm_store store = {0};
    jsm_store_drain(&store, m);
    struct jsm *loaded = jsm_store_load(&store);
    assert_non_null(loaded);
    jsm_destroy(loaded);
    jsm_store_fini(&store);

    while (jsm_is_settling(m)) {
        jsm_script_run(s, "tick");
    }
    jsm_script_run(s, expected);
    jsm_script_destroy(s);
}

static void single_requeues_obey_the_rule(void **state)
{
    (void)state;
    check("c1> release 1 7 5", false, "tube release ready=1; tube default reserved=4");
    check("c1> bury 1 7", false, "tube bury ready=1; tube default reserved=4");
    check("+10", false, "tube ttr ready=2; tube default ready=3");
    check("c1> close", false, "tube conn ready=2; tube default ready=3");
    check("expire p1", false, "tube session ready=2; tube default ready=3");
}

static void bulk_requeues_obey_the_rule(void **state)
{
    (void)state;
    check("steps 2; c1> close", true, "tube conn ready=2; tube default ready=3");
    check("steps 2; expire p1", true, "tube session ready=2; tube default ready=3");
    check("steps 4; c1> close", false, "tube conn ready=2; tube default ready=3");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(single_requeues_obey_the_rule),
        cmocka_unit_test(bulk_requeues_obey_the_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
