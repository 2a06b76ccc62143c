/* Proves each rule of the diagnosis and their order, and that a node measures what the rules need:
 * a tube that has only just opened is not taken for one without workers. */
#include "unit/ctl/jobs/diagnosis_rig.h"

#include "ctl/jobs/ctl_tubes.h"

#define OLD(n) .ready = (n), .oldest_ready_ms = 99000
#define OPEN(n) OLD(n), .open_ms = 99000
#define NAME(text) .name = {(const uint8_t *)(text), sizeof(text) - 1}
#define RUNS(n, before)                                                                            \
    .flow.quiet_ms = 1, .flow.runs = (n), .flow.earlier_ms = 60000, .flow.earlier_ready = (before)
#define BLOCKER(s, n, why, ms)                                                                     \
    .flow.suspect = {7,         ms, WIRE_SUSPECT_BLOCKS, CB_STATE_##s, n, why, {NULL, 0}, false,   \
                     {NULL, 0}, 0}

static void the_first_rule_that_matches_is_the_state(CB_UNUSED void **unused)
{
    static const struct {
        unsigned state, concern;
        struct wire_tube_row row;
    } cases[] = {
        {IS(OK, NORMAL), {.delayed = 99}},
        {IS(OK, NORMAL), {OLD(99)}}, /* an older leader */
        {IS(OK, NORMAL), {OLD(99), .open_ms = 29999}},
        {IS(OK, TROUBLE), {.flow.is_full = true}},
        {IS(NO_WORKERS, TROUBLE), {OLD(1), .open_ms = 30000}},
        {IS(NO_WORKERS, TROUBLE), {OPEN(1), .watching = 5, NAME("default")}},
        {IS(NO_WORKERS, TROUBLE), {OPEN(1), .watching = 5, NAME("shop/default")}},
        {IS(BEHIND, NOTICE), {OPEN(1), .watching = 1, NAME("mail")}},
        {IS(NO_WORKERS, TROUBLE), {OPEN(1), .buried = 99}},
        {IS(PAUSED, NOTICE), {OLD(1), .pause_left_ms = 1, .buried = 99}},
        {IS(LOOPING, TROUBLE), {OPEN(1), .flow.suspect.role = WIRE_SUSPECT_LOOPS}},
        {IS(HELD, NOTICE), {OPEN(1), .reserved = 1, .flow.quiet_ms = 60000}},
        {IS(HELD, NORMAL), {.reserved = 1, .flow.quiet_ms = 60000}},
        {IS(OK, NORMAL), {.reserved = 1, .flow.quiet_ms = 59999}},
        {IS(BLOCKED, TROUBLE), {OLD(1), .buried = 1, BLOCKER(BURIED, 1, CB_CAUSE_BURY, 1)}},
        {IS(BLOCKED, TROUBLE), {OLD(1), BLOCKER(DELAYED, 1, CB_FAILURE_RELEASE, 60000)}},
        {IS(BLOCKED, TROUBLE), {OLD(1), BLOCKER(RESERVED, 4, CB_FAILURE_TTR, 60000)}},
        {IS(BLOCKED, NOTICE), {OLD(1), BLOCKER(DELAYED, 1, CB_CAUSE_POSTPONED, 60000)}},
        {IS(BLOCKED, NOTICE), {OLD(1), BLOCKER(RESERVED, 2, CB_FAILURE_TTR, 60000)}},
        {IS(BLOCKED, NOTICE), {OLD(1), .groups.blocked_ms = 60000}},
        {IS(OK, NORMAL), {OLD(1), BLOCKER(DELAYED, 1, CB_FAILURE_RELEASE, 59999)}},
        {IS(GROUPS_CLOSED, NOTICE), {OPEN(999), RUNS(60, 1), .groups.closed = 1}}, /* 0.7.0 */
        {IS(BLOCKED, TROUBLE),
         {OLD(1), BLOCKER(DELAYED, 1, CB_FAILURE_RELEASE, 60000), .groups.closed = 1,
          .progress.run_limit_ms = 1}},
        {IS(OK, TROUBLE), {RUNS(19, 0), .flow.failures = 10}},
        {IS(OK, NORMAL), {RUNS(20, 0), .flow.failures = 10}},
        {IS(OK, TROUBLE), {RUNS(99, 0), .progress.expired = 10}},
        {IS(OK, NORMAL), {RUNS(100, 0), .progress.expired = 10}},
        {IS(GROUPS_CLOSED, NOTICE),
         {OLD(1), BLOCKER(READY, 1, CB_FAILURE_RELEASE, 60000), .groups.closed = 1}},
        {IS(NO_WORKERS, TROUBLE), {OPEN(2), .groups.closed = 1}},
        {IS(LIMITED, NORMAL), {.ready = 1, .throttle = CB_THROTTLE_RATE}},
        {IS(LIMITED, NOTICE), {OLD(999), RUNS(60, 1), .throttle = 99}},
        {IS(OK, NORMAL), {.throttle = CB_THROTTLE_RATE}},
        {IS(BEHIND, TROUBLE), {OPEN(99), RUNS(5, 89)}},
        {IS(BEHIND, TROUBLE), {OPEN(9000), RUNS(60, 9060)}},
        {IS(BEHIND, TROUBLE), {OPEN(99), RUNS(60, 159), .flow.is_overtaken = true}},
        {IS(BEHIND, NOTICE), {OPEN(99), RUNS(60, 159)}},
        {IS(BEHIND, NOTICE), {OPEN(99), RUNS(1, 98)}},
        {IS(BEHIND, NOTICE), {OPEN(1), .flow.is_worker_active = true}},
        {IS(BEHIND, TROUBLE),
         {OLD(1), .open_ms = DIAGNOSIS_LONG_WAIT_MS, .flow.is_worker_active = true}},
        {IS(FAILED, NOTICE), {OPEN(10), .dead_letters = 10}},
        {IS(FAILED, TROUBLE),
         {OLD(1), .throttle = CB_THROTTLE_RATE, .progress.unusual_failures = 5}},
        {IS(PAUSED, TROUBLE), {.pause_left_ms = 1, .progress.unusual_failures = 5}},
        {IS(FAILED, NOTICE), {.buried = 1}},
        {IS(RETRYING, TROUBLE), {.retrying = 99, .buried = 1, RUNS(999, 0), .flow.failures = 990}},
        {IS(RETRYING, NOTICE),
         {.retrying = 99, RUNS(999, 0), .flow.failures = 990, .progress.counts_jobs = true}},
        {IS(RETRYING, NORMAL), {.retrying = 99, RUNS(999, 0)}},
        {IS(RETRYING, NORMAL), {.retrying = 99, .activity.runs = 999}},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        expect(i, &cases[i].row, cases[i].state, cases[i].concern);
        if (cases[i].state == TUBE_NO_WORKERS) {
            assert_string_equal(ctl_diagnosis_waits(&cases[i].row), "unwatched");
        }
    }
}

/* ---- from a state machine ---- */

static void a_node_measures_what_the_rules_need(CB_UNUSED void **unused)
{
    const struct cb_policy *rate = POLICY(KEY(RATE) = PAIR(1, 600));
    const struct cb_policy *ordered = POLICY(KEY(GROUP) = TEXT("0"), KEY(ORDERED) = N(1));
    const struct cb_policy *gated = POLICY(KEY(GROUP) = TEXT("0"), KEY(GROUP_RATE) = PAIR(1, 600));
    const struct cb_policy *cap = POLICY(KEY(MAX_JOBS) = N(3));
    const struct {
        unsigned state, concern;
        const struct cb_policy *policy;
        const char *script; /* after three puts, and three seconds before the diagnosis */
    } cases[] = {
        {IS(NO_WORKERS, TROUBLE), NULL, "+27; " PUT "tick"},
        {IS(NO_WORKERS, TROUBLE), ordered, "+27; c1> put 0 0 9 [8]; c1> put 0 0 9 x"},
        {IS(NO_WORKERS, NOTICE), NULL, RUN "+60"},
        {IS(NO_WORKERS, TROUBLE), NULL, RUN "+73"},
        {IS(OK, NORMAL), NULL, "+40; " RUN "c2> close"},
        {IS(OK, NORMAL), NULL, "+600; resume"},
        {IS(NO_WORKERS, TROUBLE), NULL, "+600; resume; +12"},
        {IS(NO_WORKERS, TROUBLE), NULL, "resume; tick; +600; tick; resume; tick"},
        {IS(OK, NORMAL), NULL, "resume; tick; resume; +600; tick"},
        {IS(OK, NORMAL), NULL, "c1> pause-tube default 600; +600"},
        {IS(OK, NORMAL), NULL, RUN "c1> delete 2; c2> reserve; c2> bury 3 0; +600; c1> kick 1"},
        {IS(BEHIND, NOTICE), NULL, RUN "c1> use b; " PUT "c2> reserve-job 4; +600"},
        {IS(BEHIND, NOTICE), NULL, RUN "c1> use b; " PUT "c2> reserve-job 4; +600; c2> delete 4"},
        {IS(HELD, NOTICE), NULL, "c2> reserve; +57; c2> touch 1"},
        {IS(LIMITED, NOTICE), rate, RUN "+600"},
        {IS(NO_WORKERS, NOTICE), rate, RUN "+600; +27"},
        {IS(LIMITED, NOTICE), POLICY(KEY(CONCURRENCY) = N(1)), "c2> reserve; +600; c2> delete 1"},
        {IS(GROUPS_CLOSED, NOTICE), gated, RUN "+500"},
        {IS(LIMITED, NOTICE), gated, RUN "+600"},
        {IS(LIMITED, NORMAL), ordered, "c2> reserve"},
        {IS(LIMITED, NOTICE), ordered, "c2> reserve; c2> bury 1 0; +600; c1> delete 1"},
        {IS(BLOCKED, TROUBLE), ordered,
         "c2> reserve; +9; " THRICE("c1> put 0 0 9 [8]; ") "c3> reserve; c3> bury 4 0"},
        {IS(LOOPING, TROUBLE), NULL, FAILS("0") "tick"},
        {IS(LOOPING, TROUBLE), NULL, FAILS("0") "c2> close"},
        {IS(FAILED, NOTICE), NULL, FAILS("0") "c2> bury 1 0; c1> delete 2; c1> delete 3; +70"},
        {IS(OK, NORMAL), NULL, FAILS("5") "tick"},
        {IS(OK, NORMAL), POLICY(KEY(COUNT_RELEASES) = N(1)),
         "c3> reserve-job 1; c3> touch 1; c3> close; " FAILS("0") "tick"},
        {IS(OK, NORMAL), cap, "tick"},
        {IS(HELD, TROUBLE), cap, PUT "c2> reserve; +600"},
        {IS(OK, TROUBLE), cap, PUT RUN "tick"},
        {IS(HELD, NOTICE), cap, PUT RUN "c2> reserve; +57"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct jsm_script *s = jsm_script_create(false);
        jsm_script_run(s, "level 8; +1000");
        if (cases[i].policy != NULL) {
            set(s, cases[i].policy);
        }
        jsm_script_run(s, THRICE(PUT) "tick");
        jsm_script_run(s, cases[i].script);
        expect(i, row_after(s, 3), cases[i].state, cases[i].concern);
        jsm_script_destroy(s);
    }
}

/* ---- symptoms over time ---- */

#define HANG "c1> put 0 0 999999 [7]; c2> reserve; " PUT "tick"

static void only_a_rate_a_gate_or_the_order_excuses_a_stall(CB_UNUSED void **unused)
{
    const struct {
        bool is_stalled;
        const struct cb_policy *policy;
    } cases[] = {
        {true, NULL},
        {true, POLICY(KEY(CONCURRENCY) = N(1))},
        {true, POLICY(KEY(GROUP) = TEXT("0"), KEY(GROUP_CONCURRENCY) = N(1))},
        {false, POLICY(KEY(RATE) = PAIR(11, 9999))},
        {false, POLICY(KEY(GROUP) = TEXT("0"), KEY(ORDERED) = N(1))},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct jsm_script *s = start(cases[i].policy, 10);
        jsm_script_run(s, HANG);
        EXPECT(s, 89, NONE, NONE);
        if (cases[i].is_stalled) {
            EXPECT(s, 91, STALLED, NONE);
            EXPECT(s, 989, STALLED, NONE);
            EXPECT(s, 991, STALLED, STOPPED);
            jsm_script_run(s, "c1> pause-tube default 9999");
        }
        EXPECT(s, 991, NONE, NONE);
        jsm_script_destroy(s);
    }
}

static void a_long_run_raises_the_limit_unless_it_has_hung(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    jsm_script_run(s, HANG);
    EXPECT(s, 7200, NONE, NONE);
    jsm_script_destroy(s);

    s = start(NULL, 10);
    jsm_script_run(s, HANG "; +5000; c2> close; c3> reserve");
    EXPECT(s, 91, STALLED, NONE);
    jsm_script_run(s, "+600; c3> delete 11; c3> reserve; " PUT "tick");
    EXPECT(s, 5999, NONE, NONE);
    EXPECT(s, 6001, STALLED, NONE);
    jsm_script_destroy(s);
}

static void growth_counts_while_no_run_ends_but_one_batch_does_not(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    jsm_script_run(s, HANG "; +600");
    repeat(s, 100, PUT "tick");
    for (unsigned later_s = 0; later_s < 200; later_s += 5) {
        EXPECT(s, later_s, NONE, NONE);
    }
    repeat(s, 20, "+4; " PUT "tick");
    EXPECT(s, 0, BEHIND, NONE);
    repeat(s, 225, "+4; " PUT "tick");
    EXPECT(s, 0, STALLED, STOPPED);
    jsm_script_destroy(s);
}

static void a_first_run_is_overdue_once_the_backlog_has_long_grown(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(POLICY(KEY(CONCURRENCY) = N(1)), 0);
    jsm_script_run(s, HANG);
    repeat(s, 55, "+4; " PUT "tick");
    EXPECT(s, 0, NONE, NONE);
    repeat(s, 15, "+4; " PUT "tick");
    EXPECT(s, 0, STALLED, NONE);
    jsm_script_destroy(s);
}

static void a_worker_that_watches_many_tubes_excuses_them(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 10);
    for (unsigned i = 0; i < 40; i++) {
        char line[40];
        (void)snprintf(line, sizeof(line), "c2> watch t%u", i);
        jsm_script_run(s, line);
    }
    jsm_script_run(s, "c3> use t0; c3> put 0 0 999999 x; c2> reserve; " PUT "tick");
    assert_true(row_after(s, 100)->progress.is_worker_elsewhere);
    EXPECT(s, 100, NONE, NONE);
    jsm_script_destroy(s);
}

static void a_closed_group_is_no_backlog_and_hides_none(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(POLICY(KEY(GROUP) = TEXT("0")), 0);
    pause_group(s, 9999);
    /* A job of another group is always available, but none waits for long. */
    jsm_script_run(s, PUT "c1> put 0 0 9 [1]");
    for (unsigned i = 0; i < 100; i++) {
        char line[200];
        (void)snprintf(line, sizeof(line), PUT "c1> put 0 0 9 [1]; c2> reserve; +1; c2> delete %u",
                       2 * i + 2);
        jsm_script_run(s, line);
        EXPECT(s, 0, NONE, NONE);
    }
    assert_true(row_after(s, 0)->open_ms > 60000);
    for (unsigned i = 0; i < 60; i++) {
        jsm_script_run(s, "c1> put 5 0 9 [2]");
        run_job(s, "delete", "");
    }
    EXPECT(s, 0, BEHIND, NONE);
    assert_in_range(diagnosis_growth(page.tubes), 55, 65);
    pause_group(s, 0);
    assert_in_range(diagnosis_growth(row_after(s, 0)), 55, 65);
    jsm_script_destroy(s);
}

static void a_short_closure_does_not_hide_a_starved_group(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(POLICY(KEY(GROUP) = TEXT("0")), 0);
    jsm_script_run(s, PUT "tick");
    for (unsigned i = 0; i < 10; i++) {
        pause_group(s, 1);
        jsm_script_run(s, "+1; tick");
        repeat(s, 9, "+1; " PUT "tick");
    }
    assert_in_range(diagnosis_growth(row_after(s, 0)), 40, 60);

    pause_group(s, 100);
    assert_int_equal(row_after(s, 0)->progress.backlog, 0);
    jsm_script_run(s, "+100; tick");
    assert_int_equal(row_after(s, 0)->progress.backlog, 0);
    assert_int_equal(row_after(s, 61)->progress.backlog, 91);
    jsm_script_destroy(s);
}

static void a_bury_or_a_delay_shows_a_failing_tube_only_if_no_job_finishes(CB_UNUSED void **unused)
{
    const struct {
        const char *command, *arguments;
        bool others_finish, is_failing;
    } cases[] = {
        {"release", "9 600", true, false}, {"bury", "9", true, false},
        {"release", "9 0", true, true},    {"release", "9 600", false, true},
        {"bury", "9", false, true},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct jsm_script *s = start(NULL, 0);
        for (unsigned n = 1; n <= 24; n++) {
            bool finishes = cases[i].others_finish && n % 4 == 0;
            run_job(s, finishes ? "delete" : cases[i].command, finishes ? "" : cases[i].arguments);
        }
        assert_int_equal(diagnose(row_after(s, 0)).symptom == SYMPTOM_FAILING, cases[i].is_failing);
        jsm_script_destroy(s);
    }
}

static void a_job_that_repeats_itself_is_no_failing_tube(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    jsm_script_run(s, PUT "tick");
    for (unsigned i = 0; i < 100; i++) {
        jsm_script_run(s, "c2> reserve; c2> release 1 0 1; +1; tick");
        EXPECT(s, 0, NONE, NONE);
    }
    jsm_script_destroy(s);
}

static void rare_failures_count_until_a_job_finishes(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    for (unsigned i = 1; i <= 14; i++) {
        char line[60];
        jsm_script_run(s, "+300");
        run_job(s, "release", "0 9999");
        (void)snprintf(line, sizeof(line), "+1; c1> kick-job %u; c1> delete %u", i, i);
        jsm_script_run(s, i < 10 ? line : "tick");
        assert_int_equal(diagnose(row_after(s, 100)).symptom,
                         i < 10 ? SYMPTOM_NONE : SYMPTOM_FAILING);
    }
    EXPECT(s, 100, FAILING, STOPPED);
    EXPECT(s, 1300, NONE, NONE);
    run_job(s, "delete", "");
    EXPECT(s, 0, NONE, NONE);
    jsm_script_destroy(s);
}

static void a_postponed_run_has_neither_finished_nor_failed(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(POLICY(KEY(COUNT_RELEASES) = N(1)), 0);
    for (unsigned i = 0; i < 12; i++) {
        run_job(s, "release", "0 600");
    }
    expect(0, row_after(s, 0), IS(POSTPONED, NOTICE));
    assert_int_equal(diagnosis_finished(page.tubes), 0);
    run_job(s, "delete", "");
    expect(1, row_after(s, 0), IS(OK, NORMAL));
    assert_int_equal(diagnosis_finished(page.tubes), 1);
    jsm_script_destroy(s);
}

static void expiry_is_trouble_only_in_the_tube_that_has_lost_the_jobs(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    set_two(s, POLICY_OF("a", KEY(EXPIRE) = N(1), KEY(DEAD_LETTER) = TEXT("default")),
            POLICY(KEY(EXPIRE) = N(1)));
    for (unsigned i = 0; i < 12; i++) {
        jsm_script_run(s, "c3> use a; c3> put 0 0 9 x; +2");
        assert_true(expire(s) > 0);
    }
    EXPECT(s, 0, NONE, NONE);
    for (unsigned i = 0; i < 5; i++) {
        jsm_script_run(s, PUT "+720");
        assert_true(expire(s) > 0);
    }
    EXPECT(s, 700, EXPIRING, NONE);
    EXPECT(s, 3000, NONE, NONE);
    jsm_script_destroy(s);
}

static void the_most_serious_trouble_comes_first(CB_UNUSED void **unused)
{
    struct wire_tube_row rows[] = {{NAME("a"), .ready = 1, .pause_left_ms = 9000},
                                   {NAME("b"), .progress.unusual_failures = 5},
                                   {NAME("e"), OPEN(99), RUNS(5, 89), .watching = 1},
                                   {NAME("c"), .flow.runs = 10, .flow.failures = 10},
                                   {NAME("d"), OPEN(1)}};
    struct ctl_tubes tubes = {.rows = rows, .n = 5};
    ctl_tubes_sort(&tubes, CTL_BY_CONCERN);
    for (size_t i = 0; i < tubes.n; i++) {
        assert_int_equal(rows[i].name.ptr[0], "dcbea"[i]);
    }
}

static void rates_cover_the_last_minute(CB_UNUSED void **unused)
{
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "level 8; +1000");
    for (unsigned i = 1; i <= 100; i++) {
        char line[200];
        (void)snprintf(line, sizeof(line), "+1; " PUT "c1> put 0 0 9 x; c2> reserve; c2> bury %u 0",
                       2 * i);
        jsm_script_run(s, line);
        assert_in_range(row_after(s, 0)->flow.runs, i < 60 ? i - 1 : 59, i < 60 ? i : 61);
    }
    assert_int_equal(diagnosis_growth(row_after(s, 0)), 60);
    assert_true(row_after(s, 0)->flow.is_overtaken);
    for (uint64_t later_s = 1; later_s <= 70; later_s++) {
        uint32_t before = row_after(s, later_s - 1)->flow.failures;
        assert_in_range(row_after(s, later_s)->flow.failures, later_s < 55,
                        later_s < 70 ? before : 0);
    }
    jsm_script_run(s, RUN "tick");
    assert_false(row_after(s, 0)->flow.is_overtaken);
    jsm_script_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_rule_that_matches_is_the_state),
        cmocka_unit_test(a_node_measures_what_the_rules_need),
        cmocka_unit_test(only_a_rate_a_gate_or_the_order_excuses_a_stall),
        cmocka_unit_test(a_long_run_raises_the_limit_unless_it_has_hung),
        cmocka_unit_test(growth_counts_while_no_run_ends_but_one_batch_does_not),
        cmocka_unit_test(a_first_run_is_overdue_once_the_backlog_has_long_grown),
        cmocka_unit_test(a_worker_that_watches_many_tubes_excuses_them),
        cmocka_unit_test(a_closed_group_is_no_backlog_and_hides_none),
        cmocka_unit_test(a_short_closure_does_not_hide_a_starved_group),
        cmocka_unit_test(a_bury_or_a_delay_shows_a_failing_tube_only_if_no_job_finishes),
        cmocka_unit_test(a_job_that_repeats_itself_is_no_failing_tube),
        cmocka_unit_test(rare_failures_count_until_a_job_finishes),
        cmocka_unit_test(a_postponed_run_has_neither_finished_nor_failed),
        cmocka_unit_test(expiry_is_trouble_only_in_the_tube_that_has_lost_the_jobs),
        cmocka_unit_test(the_most_serious_trouble_comes_first),
        cmocka_unit_test(rates_cover_the_last_minute),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    wire_tube_page_fini(&page);
    return failed;
}
