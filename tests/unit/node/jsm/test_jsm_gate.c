/* Gates close and open as docs/reference/groups.md specifies. A body is [GROUP]. */
#include "common/base/cb_caps.h"
#include "common/base/cb_limits.h"
#include "node/jsm/jsm_group.h"
#include "unit/node/jsm/policy_rig.h"

#define GROUPED KEY(GROUP) = TEXT("0")
#define PUT(body) "d1> put 5 0 600 " body "\n"
#define GETS(job) "c1> reserve-with-timeout 0 => RESERVED " job "\n"
#define GETS_NONE "c1> reserve-with-timeout 0 => TIMED_OUT\n"

static int setup(void **state)
{
    *state = jsm_script_create(*state != NULL);
    return 0;
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

static uint32_t
pause_group(struct jsm_script *s, const char *tube, const char *group, uint32_t seconds)
{
    return operate(s, (struct cb_command){.op = CB_OP_GROUP_PAUSE,
                                          .tube = cb_span_str(tube),
                                          .body = cb_span_str(group),
                                          .delay = seconds})
        .code;
}

static void expect_gate(struct jsm_script *s, enum cb_gate cause, uint64_t left_s)
{
    struct jsm_group_view g;
    assert_true(jsm_read_group(jsm_script_machine(s), 0, cb_span_str("1"), &g));
    assert_int_equal(g.gate, cause);
    assert_int_equal(g.gate_left_ns, left_s * CB_NS_PER_S);
}

static struct jsm_job_view job_1(struct jsm_script *s)
{
    struct jsm_job_view job;
    assert_true(jsm_read_job(jsm_script_machine(s), 1, &job));
    return job;
}

static uint32_t delete_job_1(struct jsm_script *s, uint64_t revision)
{
    return operate(s, (struct cb_command){.op = CB_OP_JOB_DELETE_REVISION,
                                          .id = 1,
                                          .tube = cb_span_str("default"),
                                          .count = JSM_STATES_ALL,
                                          .position = revision})
        .code;
}

/* clang-format off */

static void a_rate_slides_and_holds_back_only_its_group(void **state)
{
    set(*state, POLICY(GROUPED, KEY(GROUP_RATE) = PAIR(2, 10)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[1]") PUT("[1]") GETS("1 [1]") "+4\n" GETS("2 [1]") GETS_NONE
        PUT("[2]") GETS("5 [2]") PUT("x") PUT("x") PUT("x") GETS("6 x") GETS("7 x") GETS("8 x"));
    expect_gate(*state, CB_GATE_RATE, 6);
    jsm_script_run(*state,
        "c2> reserve; c3> reserve; +5.9; c2< -\n"
        "+0.1; c2< RESERVED 3 [1]; c3< -\n"
        "job 4 state=ready reserves=0; c1> reserve-job 4 => RESERVED 4 [1]");
    expect_gate(*state, CB_GATE_RATE, 10);
}

static void a_trickle_cannot_escape_the_rate(void **state)
{
    set(*state, POLICY_OF("t", GROUPED, KEY(GROUP_RATE) = PAIR(1, 10)));
    jsm_script_run(*state,
        "d1> use t; c1> watch t\n" PUT("[1]") GETS("1 [1]")
        "c1> delete 1; c1> ignore t; d1> use default\n"
        "d1> use t; c1> watch t\n" PUT("[1]") GETS_NONE "+10\n" GETS("2 [1]")
        "c1> delete 2; c1> ignore t; d1> use default\n"
        "+10; tubes default");
    assert_int_equal(jsm_read_memory(jsm_script_machine(*state)).idle_tubes.bytes, 0);
}

static void a_new_rate_applies_to_earlier_grants(void **state)
{
    set(*state, POLICY(GROUPED, KEY(GROUP_RATE) = PAIR(1, 86400)));
    jsm_script_run(*state, PUT("[1]") PUT("[1]") PUT("[1]") GETS("1 [1]") "c2> reserve; +1");
    set(*state, POLICY(GROUPED, KEY(GROUP_RATE) = PAIR(2, 86400)));
    jsm_script_run(*state, "c2< RESERVED 2 [1]\n" GETS_NONE);
    set(*state, POLICY(GROUPED, KEY(GROUP_RATE) = PAIR(2, 3)));
    jsm_script_run(*state, GETS_NONE "+3\n" GETS("3 [1]"));
}

static void only_a_workers_delay_backs_off_and_never_shortens(void **state)
{
    set(*state, POLICY(GROUPED, KEY(GROUP_BACKOFF) = N(20), KEY(BACKOFF) = PAIR(99, 99)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[1]") PUT("[1]") GETS("1 [1]") "c1> release 1 5 0\n"
        GETS("2 [1]") GETS("3 [1]") "c1> release 2 5 99; c1> release 3 5 1; +19\n" GETS_NONE);
    expect_gate(*state, CB_GATE_BACKOFF, 1);
    jsm_script_run(*state, "+1\n" GETS("3 [1]") "c1> release 3 5 9\n" GETS_NONE);
    assert_int_equal(pause_group(*state, "default", "1", 0), CB_REPLY_DONE);
    jsm_script_run(*state, GETS("4 [1]"));
}

static void a_new_policy_limits_a_backoff_but_no_pause(void **state)
{
    set(*state, POLICY(GROUPED, KEY(GROUP_BACKOFF) = N(99)));
    jsm_script_run(*state, PUT("[1]") PUT("[1]") GETS("1 [1]") "c1> release 1 5 99; +1");
    struct jsm_result grant;
    const struct jsm *m = jsm_script_machine(*state);
    assert_true(jsm_session_result(jsm_session_get(m, jsm_script_session(*state, 1)), 1, &grant));
    assert_int_equal(grant.count, 1); /* so that the release overtakes a waiting reserve */
    set(*state, POLICY(GROUPED, KEY(GROUP_BACKOFF) = N(5)));
    assert_int_equal(pause_group(*state, "default", "1", 1), CB_REPLY_DONE);
    expect_gate(*state, CB_GATE_PAUSE, 4);
    set(*state, POLICY(KEY(MAX_JOBS) = N(9)));
    jsm_script_run(*state, GETS_NONE "+1\n" GETS("2 [1]"));
}

static void a_pause_holds_later_puts_and_ends_no_pause_of_the_tube(void **state)
{
    assert_int_equal(pause_group(*state, "default", "1", 10), CB_REPLY_REFUSED);
    set(*state, POLICY(GROUPED));
    assert_int_equal(pause_group(*state, "default", "1", 10), CB_REPLY_DONE);
    jsm_script_run(*state, PUT("[1]") PUT("[2]") GETS("2 [2]") "c2> reserve; +1; c2< -");
    expect_gate(*state, CB_GATE_PAUSE, 9);
    jsm_script_run(*state, "c1> pause-tube default 11; +10; c2< -; +1; c2< RESERVED 1 [1]");
    assert_int_equal(pause_group(*state, "default", "1", 0), CB_REPLY_REPEATED);
}

static void the_largest_namespace_loses_a_rate_but_no_pause(void **state)
{
    set(*state, POLICY_OF("*", GROUPED, KEY(GROUP_RATE) = PAIR(1, 99)));
    (void)operate(*state, cb_caps_command(&(struct cb_caps){.ns = cb_span_str("n")}, CB_CAPS_OPEN));
    const struct jsm_item quota = {.kind = JSM_ITEM_LOWER_LIMITS, .lowered.idle_tubes = 3};
    jsm_script_apply(*state, &quota, 1);
    assert_int_equal(pause_group(*state, "n/a", "9", 99), CB_REPLY_DONE);
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") GETS("1 [1]") "c1> watch n/a; c1> watch n/b; d1> use n/a\n"
        PUT("[9]") PUT("[1]") GETS("4 [1]") "d1> use n/b\n" PUT("[1]") GETS("5 [1]") GETS_NONE);
    assert_int_equal(counted(*state, 0, CB_ACTION_RATE_FORGOTTEN), 1);
    jsm_script_run(*state, "d1> use n/a\n" PUT("[1]") GETS("6 [1]"));
}

static void a_release_after_an_error_text_is_a_retry(void **state)
{
    static const struct {
        const char *text;
        enum cb_condition condition;
    } cases[] = {
        {"c1> error 1 x", CB_CONDITION_RETRYING},
        {"tick", CB_CONDITION_NONE},
        {"c2> error 1 x", CB_CONDITION_RETRYING},
        {"d1> error 1 x", CB_CONDITION_NONE},
        {"c2> use n/coolbeans.errors; c2> error 1 x", CB_CONDITION_NONE},
    };
    set(*state, POLICY(KEY(COUNT_RELEASES) = N(1), KEY(MAX_ATTEMPTS) = N(1)));
    jsm_script_run(*state, PUT("x"));
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        jsm_script_run(*state, "c1> reserve-job 1");
        jsm_script_run(*state, cases[i].text);
        jsm_script_run(*state, "c1> release 1 0 9");
        assert_int_equal(job_1(*state).condition, cases[i].condition);
        assert_int_equal(job_1(*state).attempts, 0);
    }
}

static void a_revision_follows_puts_and_not_runs(void **state)
{
    set(*state, POLICY(KEY(UNIQUE) = N(1)));
    jsm_script_run(*state, PUT("x"));
    uint64_t first = job_1(*state).revision;
    jsm_script_run(*state, PUT("x"));
    uint64_t second = job_1(*state).revision;
    assert_int_equal(delete_job_1(*state, first), CB_REPLY_REFUSED);
    jsm_script_run(*state, GETS("1 x") "c1> release 1 0 0");
    assert_int_equal(delete_job_1(*state, second), CB_REPLY_DONE);
}

static void a_revision_of_level_7_holds_until_a_put(void **state)
{
    (void)state;
    for (int puts = 0; puts < 3; puts++) {
        struct jsm_script *s = jsm_script_create(false);
        jsm_script_run(s, "level 7");
        set(s, POLICY(KEY(UNIQUE) = N(1)));
        jsm_script_run(s, PUT("x"));
        uint64_t listed = job_1(s).revision;
        jsm_script_run(s, "level 8");
        for (int i = 0; i < puts; i++) {
            jsm_script_run(s, PUT("x"));
        }
        assert_int_equal(delete_job_1(s, listed), puts == 0 ? CB_REPLY_DONE : CB_REPLY_REFUSED);
        jsm_script_destroy(s);
    }
}

/* clang-format on */

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
/* Reloads the machine from its records after every line, which loses the replies to operators. */
#define RELOADING(name) cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, &(int){0})

int main(void)
{
    const struct CMUnitTest tests[] = {
        RELOADING(a_rate_slides_and_holds_back_only_its_group),
        RELOADING(a_trickle_cannot_escape_the_rate),
        RELOADING(a_new_rate_applies_to_earlier_grants),
        TEST(only_a_workers_delay_backs_off_and_never_shortens),
        TEST(a_new_policy_limits_a_backoff_but_no_pause),
        TEST(a_pause_holds_later_puts_and_ends_no_pause_of_the_tube),
        TEST(the_largest_namespace_loses_a_rate_but_no_pause),
        RELOADING(a_release_after_an_error_text_is_a_retry),
        TEST(a_revision_follows_puts_and_not_runs),
        cmocka_unit_test(a_revision_of_level_7_holds_until_a_put),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
