/* The events for the history: which tubes have them, who deleted a job, and whose errors count. */
#include "node/jsm/jsm_event.h"
#include "unit/node/jsm/policy_rig.h"

#define KEEP KEY(KEEP) = N(100)

static struct cb_buf trace;

static void listen(CB_UNUSED void *data, const struct jsm_event *e)
{
    static const char *const names[CB_STEP_END] = {
#define CB_STEP(symbol, name, text) [CB_STEP_##symbol] = name,
#include "common/base/cb_step.def"
    };
    cb_buf_printf(&trace, "%s%s%s", cb_buf_len(&trace) > 0 ? " " : "", names[e->step],
                  e->kept_in.len > 0 ? "" : "?");
}

static void expect(struct jsm_script *s, const char *script, const char *events)
{
    jsm_script_run(s, script);
    cb_buf_append(&trace, "", 1);
    assert_string_equal((const char *)cb_buf_span(&trace).ptr, events);
    cb_buf_fini(&trace);
}

static int setup(void **state)
{
    *state = jsm_script_create(false);
    jsm_set_listener(jsm_script_machine(*state), listen, NULL);
    return 0;
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    cb_buf_fini(&trace);
    return 0;
}

static void only_tubes_with_keep_have_events(void **state)
{
    set(*state, POLICY(KEEP));
    expect(*state, "c1> use a; c1> put 0 0 5 x; c1> reserve-job 1; c1> delete 1", "");
    expect(*state,
           "c2> put 0 0 5 x; c2> reserve; c2> release 2 0 0; c2> reserve; +6\n"
           "c2> reserve; c2> bury 2 0; c2> kick 1; c2> reserve; c2> close; c3> reserve; c3> drop",
           "put reserved released reserved timed-out reserved buried kicked reserved disconnected "
           "reserved connection-lost");
}

static void its_worker_is_the_connection_that_held_it_last(void **state)
{
    set(*state, POLICY(KEEP));
    expect(*state, "c1> put 0 0 5 x; c1> delete 1", "put deleted-by-other");
    expect(*state, "c1> put 0 0 5 x; c1> reserve; +6; c1> delete 2",
           "put reserved timed-out deleted");
    expect(*state, "c1> put 0 0 5 x; c1> reserve; +6; c2> reserve; c2> release 3 0 0; c1> delete 3",
           "put reserved timed-out reserved released deleted-by-other");
}

static void a_dead_letter_stays_in_the_history_of_its_origin(void **state)
{
    set(*state, POLICY(KEEP, KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead")));
    expect(*state, "c1> put 0 0 5 x; c1> reserve; c1> release 1 0 0; c2> delete 1",
           "put reserved released dead-lettered deleted-by-other");
}

static void an_error_needs_the_holders_proxy_but_no_policy(void **state)
{
    expect(*state, "c1> put 0 0 5 x; c1> error 1 a; c1> reserve; d1> error 1 a", "");
    expect(*state, "c2> error 1 a", "error?");
    expect(*state, "c1> error 1 a; c1> release 1 0 0; c1> error 1 a", "error? error?");
    expect(*state, "c2> reserve; c1> error 1 a; c2> delete 1; c2> error 1 a", "error?");
    assert_int_equal(jsm_read_foreign_errors(jsm_script_machine(*state)), 3);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_tubes_with_keep_have_events),
        TEST(its_worker_is_the_connection_that_held_it_last),
        TEST(a_dead_letter_stays_in_the_history_of_its_origin),
        TEST(an_error_needs_the_holders_proxy_but_no_policy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
