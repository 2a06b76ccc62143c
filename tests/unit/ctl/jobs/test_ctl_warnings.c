/* Proves that failures are compared with a tube's own past, and that max-wait replaces the guesses
 * about waiting. */
#include "unit/ctl/jobs/diagnosis_rig.h"

/* ---- failures as a flow ---- */

/* Runs a job a second. Each `nth` of them ends with the command, and the others finish. */
static void
run_jobs(struct jsm_script *s, unsigned n, unsigned nth, const char *command, const char *arguments)
{
    for (unsigned i = 1; i <= n; i++) {
        bool is_odd = nth != 0 && i % nth == 0;
        run_job(s, is_odd ? command : "delete", is_odd ? arguments : "");
    }
}

static void delayed_releases_are_failures_where_they_were_rare(CB_UNUSED void **unused)
{
    for (unsigned were_rare = 0; were_rare < 2; were_rare++) {
        struct jsm_script *s = start(NULL, 0);
        run_jobs(s, 500, were_rare ? 0 : 2, "release", "9 9999");
        for (unsigned i = 0; i < 30; i++) {
            run_jobs(s, 3, 1, "release", "9 9999");
            run_job(s, "delete", "");
        }
        assert_int_equal(diagnose(row_after(s, 0)).symptom,
                         were_rare ? SYMPTOM_FAILING : SYMPTOM_NONE);
        EXPECT(s, 400, NONE, NONE);
        jsm_script_destroy(s);
    }
}

static void retries_of_a_few_jobs_are_no_failing_tube(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    jsm_script_run(s, "c1> put 9 999 99 x");
    for (unsigned i = 0; i < 30; i++) {
        jsm_script_run(s,
                       THRICE("c3> reserve-job 1; c3> error 1 down; c3> release 1 9 999; ") "tick");
        run_job(s, "delete", "");
        EXPECT(s, 0, NONE, NONE);
    }
    jsm_script_destroy(s);
}

static void a_framework_that_puts_its_retries_can_be_failing(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    for (unsigned i = 0; i < 12; i++) {
        char line[200];
        (void)snprintf(line, sizeof(line),
                       "c1> put 0 0 9 x; c2> reserve; c1> put 0 99 9 %s; c2> delete %u",
                       "{\"body\":\"\\\\RedeliveryStamp\"}", 2 * i + 1);
        jsm_script_run(s, line);
    }
    EXPECT(s, 0, FAILING, NONE);
    jsm_script_destroy(s);
}

static void failures_are_compared_with_the_earlier_ones(CB_UNUSED void **unused)
{
    const struct {
        unsigned earlier_jobs, earlier_nth, nth;
        bool is_unusual;
    } cases[] = {
        {300, 0, 5, true}, {300, 5, 5, false}, {300, 20, 3, true}, {300, 0, 40, false},
        {0, 0, 7, false},  {0, 0, 1, true},    {0, 0, 2, true},    {60, 0, 4, true},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct jsm_script *s = start(NULL, 0);
        run_jobs(s, cases[i].earlier_jobs, cases[i].earlier_nth, "bury", "0");
        EXPECT(s, 0, NONE, NONE);
        run_jobs(s, 120, cases[i].nth, "bury", "0");
        jsm_script_run(s, "c2> close");
        assert_int_equal(diagnose(row_after(s, 899)).alarms >> ALARM_FAILED & 1,
                         cases[i].is_unusual);
        expect(i, row_after(s, 901), IS(FAILED, NOTICE));
        jsm_script_destroy(s);
    }
}

static void a_lasting_incident_becomes_usual_only_after_hours(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 300);
    run_jobs(s, 60, 5, "bury", "0");
    for (unsigned i = 0; i < 20; i++) {
        EXPECT(s, 0, FAILED, FAILED);
        jsm_script_run(s, "+640");
        run_jobs(s, 60, 5, "bury", "0");
    }
    for (unsigned i = 0; i < 10; i++) {
        jsm_script_run(s, "+640");
        run_jobs(s, 60, 5, "bury", "0");
    }
    EXPECT(s, 0, NONE, NONE);
    jsm_script_destroy(s);
}

static void the_failure_of_nearly_all_jobs_is_never_usual(CB_UNUSED void **unused)
{
    for (unsigned nth = 1; nth <= 2; nth++) {
        struct jsm_script *s = start(NULL, 0);
        run_jobs(s, 600, nth, "bury", "0");
        jsm_script_run(s, "+20000");
        run_jobs(s, 1200, nth, "bury", "0");
        assert_int_equal(diagnose(row_after(s, 0)).alarms >> ALARM_FAILED & 1, nth == 1);
        jsm_script_destroy(s);
    }
}

static void the_count_includes_each_failure_while_the_warning_lasts(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(POLICY(KEY(MAX_ATTEMPTS) = N(1)), 300);
    run_jobs(s, 9, 1, "release", "0 0");
    run_jobs(s, 200, 0, "", "");
    for (unsigned n = 9; n < 12; n++) {
        assert_int_equal(row_after(s, 0)->progress.unusual_failures, n);
        run_jobs(s, 100, 100, "release", "0 0");
    }
    jsm_script_destroy(s);
}

static void handle(struct jsm_script *s, const char *command, unsigned first, unsigned last)
{
    for (unsigned id = first; id <= last; id++) {
        char line[60];
        (void)snprintf(line, sizeof(line), "c3> %s %u", command, id);
        jsm_script_run(s, line);
    }
}

static void only_handling_the_new_failures_ends_the_warning_early(CB_UNUSED void **unused)
{
    const struct cb_policy *letters =
        POLICY(KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead"));
    enum { OLD_JOBS = 3, FIRST = OLD_JOBS + 301, LAST = FIRST + 5 };
    for (unsigned way = 0; way < 4; way++) {
        struct jsm_script *s = start(way < 2 ? letters : POLICY(KEY(MAX_ATTEMPTS) = N(1)), 0);
        run_jobs(s, OLD_JOBS, 1, "release", "0 0");
        run_jobs(s, 300, 0, "", "");
        run_jobs(s, 9, 1, "release", "0 0");
        handle(s, "delete", 2, OLD_JOBS);
        run_jobs(s, 200, 0, "", "");
        handle(s, "delete", LAST + 1, LAST + 3);
        handle(s, "delete", FIRST, LAST - 1);
        EXPECT(s, 0, FAILED, FAILED);
        if (way == 0) { /* a worker of the dead-letter tube */
            handle(s, "reserve-job", LAST, LAST);
        }
        handle(s, way == 2 ? "kick-job" : "delete", LAST, LAST);
        assert_int_equal(diagnose(row_after(s, 0)).alarm, way == 0 ? ALARM_FAILED : ALARM_NONE);
        jsm_script_destroy(s);
    }
}

static void failures_in_the_first_second_of_a_cluster_can_be_handled(CB_UNUSED void **unused)
{
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "level 8; " PUT "c2> reserve; +0.5; c2> bury 1 0");
    run_jobs(s, 4, 1, "bury", "0");
    jsm_script_run(s, "c2> close");
    EXPECT(s, 0, FAILED, FAILED);
    handle(s, "delete", 1, 5);
    EXPECT(s, 0, NONE, NONE);
    jsm_script_destroy(s);
}

static void a_worker_that_buries_while_it_works_has_no_failures(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    for (unsigned id = 1; id <= 400; id++) {
        run_job(s, "bury", "0");
        EXPECT(s, 0, NONE, NONE);
        handle(s, "delete", id, id);
    }
    jsm_script_destroy(s);
}

/* Eight workers each take a job and bury it. Then each of them sends `command`. */
static void bury_at_once(struct jsm_script *s, const char *command)
{
    for (unsigned id = 1; id <= 8; id++) {
        char line[200];
        (void)snprintf(line, sizeof(line), "c1> put 0 0 9 x; c%u> reserve; c%u> bury %u 0", id + 1,
                       id + 1, id);
        jsm_script_run(s, line);
    }
    jsm_script_run(s, "+600; tick");
    EXPECT(s, 0, NONE, NONE);
    for (unsigned id = 1; id <= 8; id++) {
        char line[200];
        (void)snprintf(line, sizeof(line), "c%u> %s", id + 1, command);
        jsm_script_run(s, line);
    }
}

static void a_bury_without_an_error_fails_once_its_worker_moves_on(CB_UNUSED void **unused)
{
    static const char *const next_steps[] = {"reserve", "close"};
    for (size_t i = 0; i < sizeof(next_steps) / sizeof(next_steps[0]); i++) {
        struct jsm_script *s = start(NULL, 0);
        bury_at_once(s, next_steps[i]);
        EXPECT(s, 0, FAILED, FAILED);
        assert_int_equal(page.tubes->progress.unusual_failures, 8);
        jsm_script_destroy(s);
    }
}

static void a_failure_that_was_counted_late_can_be_handled(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    bury_at_once(s, "close");
    EXPECT(s, 0, FAILED, FAILED);
    assert_true(page.tubes->progress.unusual_ms >= 600000);
    for (unsigned id = 1; id <= 8; id++) {
        char line[60];
        (void)snprintf(line, sizeof(line), "c1> delete %u", id);
        jsm_script_run(s, line);
    }
    EXPECT(s, 0, NONE, NONE);
    jsm_script_destroy(s);
}

/* One connection buries each job, and a thread deletes it after `running` further ones. */
static void a_pool_of_threads_warns_only_if_its_jobs_stay(CB_UNUSED void **unused)
{
    for (unsigned running = 1; running <= 9; running *= 3) {
        struct jsm_script *s = start(NULL, 0);
        for (unsigned id = 1; id <= 700; id++) {
            run_job(s, "bury", "0");
            if (id > running && (id <= 500 || id % 2 != 0)) {
                handle(s, "delete", id - running, id - running);
            }
            if (id > 60 && id <= 500) {
                assert_int_equal(diagnose(row_after(s, 0)).alarm, ALARM_NONE);
            }
        }
        EXPECT(s, 0, FAILED, FAILED);
        jsm_script_destroy(s);
    }
}

static void failures_that_are_cleared_each_minute_stay_usual(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    for (unsigned last = 60; last <= 1200; last += 60) {
        run_jobs(s, 60, 5, "bury", "0");
        assert_int_equal(diagnose(row_after(s, 0)).alarm, ALARM_NONE);
        for (unsigned id = last - 55; id <= last; id += 5) {
            handle(s, "delete", id, id);
        }
    }
    jsm_script_destroy(s);
}

static void jobs_that_are_buried_for_their_run_hide_no_failures(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 0);
    for (unsigned id = 1; id <= 360; id++) {
        char line[60];
        (void)snprintf(line, sizeof(line), "c2> delete %u", id);
        run_job(s, "bury", "0");
        jsm_script_run(s, id > 300 && id % 5 == 0 ? "tick" : line);
    }
    EXPECT(s, 0, FAILED, FAILED);
    assert_int_equal(page.tubes->progress.unusual_failures, 11);
    jsm_script_destroy(s);
}

static void releases_under_backoff_are_no_loop(CB_UNUSED void **unused)
{
    const struct {
        unsigned state, concern;
        const struct cb_policy *policy;
    } cases[] = {
        {IS(RETRYING, NORMAL), POLICY(KEY(BACKOFF) = PAIR(9, 9), KEY(MAX_ATTEMPTS) = N(20))},
        {IS(RETRYING, NOTICE), POLICY(KEY(BACKOFF) = PAIR(9, 9))},
        {IS(LOOPING, TROUBLE), POLICY(KEY(MAX_ATTEMPTS) = N(20))},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct jsm_script *s = start(cases[i].policy, 0);
        jsm_script_run(s, PUT FAILS("0") "c2> release 1 0 0");
        expect(i, row_after(s, 0), cases[i].state, cases[i].concern);
        jsm_script_destroy(s);
    }
}

/* ---- max-wait ---- */

static struct jsm_script *start_declared(const struct cb_policy *policy, bool restarts)
{
    struct jsm_script *s = jsm_script_create(restarts);
    jsm_script_run(s, "level 10; +1000");
    set(s, policy);
    return s;
}

static void max_wait_replaces_the_guesses(CB_UNUSED void **unused)
{
    const struct cb_policy *plain = POLICY(KEY(MAX_WAIT) = N(2000));
    const struct {
        unsigned state, symptom;
        const struct cb_policy *policy;
        const char *script; /* 1,999 s after the puts */
    } cases[] = {
        {TUBE_NO_WORKERS, SYMPTOM_STALLED, plain, "tick"},
        {TUBE_PAUSED, SYMPTOM_STALLED, plain, "c1> pause-tube default 99"},
        {TUBE_BEHIND, SYMPTOM_BEHIND, plain, "c2> reserve"},
        {TUBE_LIMITED, SYMPTOM_BEHIND, POLICY(KEY(MAX_WAIT) = N(2000), KEY(RATE) = PAIR(1, 600)),
         RUN "tick"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct jsm_script *s = start_declared(cases[i].policy, false);
        jsm_script_run(s, THRICE(PUT) "+1999");
        expect(i, row_after(s, 0), IS(NO_WORKERS, NORMAL));
        jsm_script_run(s, cases[i].script);
        EXPECT(s, 1, NONE, NONE);
        expect(i, row_after(s, 2), cases[i].state, CONCERN_TROUBLE);
        assert_int_equal(diagnose(page.tubes).symptoms, 1U << cases[i].symptom);
        assert_int_equal(diagnose(page.tubes).alarms, 1U << ALARM_LATE);
        jsm_script_destroy(s);
    }
}

static void a_wait_counts_from_when_the_job_last_became_ready(CB_UNUSED void **unused)
{
    const struct cb_policy *plain = POLICY(KEY(MAX_WAIT) = N(9));
    const struct {
        uint64_t wait_s, after_restart_s; /* 7 s after the script */
        const struct cb_policy *policy;
        const char *script;
    } cases[] = {
        {107, 107, plain, PUT "+100"},
        {67, 67, plain, "c1> put 0 40 9 x; +40; +60"},
        {0, 0, plain, "c1> put 0 999 9 x; +100"},
        {17, 7, plain, PUT "+100; c2> reserve; c2> release 1 0 0; +10"},
        {17, 7, plain, "c1> put 0 999 9 x; +100; c1> kick 1; +10"},
        {17, 7, plain, PUT "c2> reserve; c2> bury 1 0; +100; c1> kick 1; +10"},
        {57, 57, plain, PUT "+50; " PUT "+50; c2> reserve; c2> release 1 0 0"},
        {107, 107, plain, PUT "+100; c2> reserve-job 1; c2> release 1 0 0"}, /* a new priority */
        {107, 107, plain, PUT "+100; c2> move 1 0 -"},
        {107, 107, plain, PUT "+100; c2> move 1 - 0"},
        {37, 37, plain, PUT "+100; c2> move 1 - 20; +20; +30"},
        {37, 37, plain, "c1> put 9 999 9 x; +100; c2> move 1 - 0; +30"},
        {17, 7, plain,
         "c1> put 9 999 9 x; +100; c1> kick 1; +10; c2> reserve-job 1; c2> release 1 0 0"},
        {7, 7, plain, "c1> put 9 999 9 x; +100; c2> reserve-job 1; c2> release 1 0 0"},
        {0, 0, plain, /* a dead letter of Symfony */
         "c1> put 0 0 9 {\"body\":\"\\\\RedeliveryStamp\\\\SentToFailureTransportStamp\"}; +100"},
    };
    for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(cases[0]); i++) {
        struct jsm_script *s = start_declared(cases[i / 2].policy, i % 2);
        jsm_script_run(s, cases[i / 2].script);
        uint64_t wait_ms = row_after(s, 7)->longest_wait_ms;
        if (wait_ms != 1000 * (i % 2 ? cases[i / 2].after_restart_s : cases[i / 2].wait_s)) {
            fail_msg("case %zu has waited for %u ms", i, (unsigned)wait_ms);
        }
        jsm_script_destroy(s);
    }
}

static void a_paused_group_neither_waits_nor_hides_a_wait(CB_UNUSED void **unused)
{
    struct jsm_script *s =
        start_declared(POLICY(KEY(MAX_WAIT) = N(60), KEY(GROUP) = TEXT("0")), false);
    pause_group(s, 9999);
    repeat(s, 3000, PUT "tick"); /* more than one search passes */
    EXPECT(s, 500, NONE, NONE);
    jsm_script_run(s, "+500; c1> put 0 0 9 [8]");
    EXPECT(s, 60, NONE, NONE);
    EXPECT(s, 61, STALLED, LATE);
    jsm_script_run(s, "c1> delete 3001");
    pause_group(s, 0);
    EXPECT(s, 60, NONE, NONE);
    EXPECT(s, 91, STALLED, LATE);
    jsm_script_destroy(s);
}

static void an_ordered_job_does_not_excuse_the_waits_behind_it(CB_UNUSED void **unused)
{
    static const char *const scripts[] = {
        "c2> reserve; c2> bury 1 0",
        "c2> move 1 - 999",
        "c2> reserve; c2> release 1 0 999",
        "c2> reserve; c2> release 1 0 1; +1; c2> reserve; c2> delete 1",
    };
    const struct cb_policy *ordered =
        POLICY(KEY(MAX_WAIT) = N(60), KEY(GROUP) = TEXT("0"), KEY(ORDERED) = N(1));
    for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
        struct jsm_script *s = start_declared(ordered, false);
        jsm_script_run(s, THRICE(PUT) "+50");
        jsm_script_run(s, scripts[i]);
        assert_int_equal(diagnose(row_after(s, 5)).alarm, ALARM_NONE);
        assert_int_equal(diagnose(row_after(s, 15)).alarm, ALARM_LATE);
        jsm_script_destroy(s);
    }
}

static void expiry_does_not_hide_missing_workers_from_max_wait(CB_UNUSED void **unused)
{
    struct jsm_script *s =
        start_declared(POLICY(KEY(MAX_WAIT) = N(60), KEY(EXPIRE) = N(20)), false);
    for (unsigned i = 0; i < 70; i++) {
        assert_int_equal(diagnose(row_after(s, 0)).alarm, i <= 60 ? ALARM_NONE : ALARM_LATE);
        jsm_script_run(s, PUT "+1");
        (void)expire(s);
    }
    jsm_script_destroy(s);
}

static void an_overdue_run_is_a_notice_beside_live_workers(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 10);
    jsm_script_run(s, "c1> put 0 999 999 x; c1> put 0 0 999 x; c3> reserve");
    run_jobs(s, 89, 0, "", "");
    jsm_script_run(s, "c4> reserve-job 11"); /* an older job with a shorter run */
    expect(0, row_after(s, 0), IS(OK, NORMAL));
    expect(1, row_after(s, 2), IS(HELD, NOTICE));
    assert_int_equal(page.tubes->flow.suspect.id, 12);
    jsm_script_destroy(s);
}

/* ---- advice ---- */

static bool advises(const struct wire_tube_row *t, const char *subject)
{
    json_t *json = ctl_diagnosis_json(t);
    bool has_it = strstr(json_string_value(json_object_get(json, "advice")), subject) != NULL;
    json_decref(json);
    return has_it;
}

static void a_wait_that_is_never_trouble_points_to_max_wait(CB_UNUSED void **unused)
{
    struct wire_tube_row rows[] = {
        {.ready = 1, .pause_left_ms = 9000},
        {.ready = 1, .oldest_ready_ms = 99000, .throttle = CB_THROTTLE_RATE},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_true(advises(&rows[i], "max-wait"));
        rows[i].max_wait_ms = 999000;
        assert_false(advises(&rows[i], "max-wait"));
    }
}

static void a_hung_worker_is_not_taken_for_too_few(CB_UNUSED void **unused)
{
    struct jsm_script *s = start(NULL, 30);
    for (unsigned i = 0; i < 4; i++) { /* each run exceeds its TTR */
        jsm_script_run(s, THRICE(THRICE("c1> put 0 0 30 x; ")) "c2> reserve; +31; tick");
    }
    EXPECT(s, 0, BEHIND, NONE);
    assert_true(advises(page.tubes, "hang"));
    jsm_script_destroy(s);

    s = start_declared(POLICY(KEY(MAX_WAIT) = N(20)), false);
    jsm_script_run(s, PUT PUT "c2> reserve");
    EXPECT(s, 30, STALLED, LATE);
    assert_true(advises(page.tubes, "hang"));
    jsm_script_destroy(s);
}

static void a_loop_of_timeouts_points_to_the_ttr(CB_UNUSED void **unused)
{
    struct wire_tube_row t = {
        .ready = 1, .flow.suspect = {.role = WIRE_SUSPECT_LOOPS, .cause = CB_FAILURE_TTR}};
    assert_true(advises(&t, "TTR"));
    t.flow.suspect.cause = CB_FAILURE_RELEASE;
    assert_true(advises(&t, "backoff"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(delayed_releases_are_failures_where_they_were_rare),
        cmocka_unit_test(retries_of_a_few_jobs_are_no_failing_tube),
        cmocka_unit_test(a_framework_that_puts_its_retries_can_be_failing),
        cmocka_unit_test(failures_are_compared_with_the_earlier_ones),
        cmocka_unit_test(a_lasting_incident_becomes_usual_only_after_hours),
        cmocka_unit_test(only_handling_the_new_failures_ends_the_warning_early),
        cmocka_unit_test(failures_in_the_first_second_of_a_cluster_can_be_handled),
        cmocka_unit_test(a_worker_that_buries_while_it_works_has_no_failures),
        cmocka_unit_test(the_failure_of_nearly_all_jobs_is_never_usual),
        cmocka_unit_test(the_count_includes_each_failure_while_the_warning_lasts),
        cmocka_unit_test(a_bury_without_an_error_fails_once_its_worker_moves_on),
        cmocka_unit_test(a_failure_that_was_counted_late_can_be_handled),
        cmocka_unit_test(a_pool_of_threads_warns_only_if_its_jobs_stay),
        cmocka_unit_test(failures_that_are_cleared_each_minute_stay_usual),
        cmocka_unit_test(jobs_that_are_buried_for_their_run_hide_no_failures),
        cmocka_unit_test(releases_under_backoff_are_no_loop),
        cmocka_unit_test(max_wait_replaces_the_guesses),
        cmocka_unit_test(a_wait_counts_from_when_the_job_last_became_ready),
        cmocka_unit_test(a_paused_group_neither_waits_nor_hides_a_wait),
        cmocka_unit_test(an_ordered_job_does_not_excuse_the_waits_behind_it),
        cmocka_unit_test(expiry_does_not_hide_missing_workers_from_max_wait),
        cmocka_unit_test(an_overdue_run_is_a_notice_beside_live_workers),
        cmocka_unit_test(a_wait_that_is_never_trouble_points_to_max_wait),
        cmocka_unit_test(a_hung_worker_is_not_taken_for_too_few),
        cmocka_unit_test(a_loop_of_timeouts_points_to_the_ttr),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    wire_tube_page_fini(&page);
    return failed;
}
