/* Proves which jobs count as failed or retrying, also after a restart, and what is measured of each
 * tube's runs. */
#include "unit/node/jsm/policy_rig.h"

#include <stdio.h>

#include "node/jsm/index/idset.h"
#include "node/jsm/jsm_activity.h"
#include "node/jsm/jsm_workers.h"

#define SYMFONY "{\"body\":\"Stamp\\\\RedeliveryStamp"

static struct jsm_tube_view tube_of(struct jsm_script *s, const char *name)
{
    struct jsm_tube_view t;
    assert_true(jsm_read_tube(jsm_script_machine(s), cb_span_str(name), &t));
    return t;
}

static void
expect(struct jsm_script *s, uint64_t id, unsigned condition, unsigned cause, uint64_t ago_s)
{
    struct jsm_job_view v;
    assert_true(jsm_read_job(jsm_script_machine(s), id, &v));
    assert_int_equal(v.condition, condition);
    assert_int_equal(v.cause, cause);
    assert_int_equal((v.cause_ago_ns + 1) / CB_NS_PER_S, ago_s); /* 0 if it is unknown */
}

static void failures_need_no_policy(void **state)
{
    (void)state;
    for (int reload = 0; reload < 2; reload++) {
        struct jsm_script *s = jsm_script_create(reload);
        jsm_script_run(s, "c1> put 0 0 60 a; c1> put 0 0 60 b; c1> put 0 99 60 c; +1\n"
                          "c1> reserve; c1> release 1 0 30; +2; c1> reserve; c1> bury 2 0\n"
                          "c1> put 0 99 60 " SYMFONY "\n"
                          "c1> put 0 0 60 " SYMFONY "\\\\SentToFailureTransportStamp; +3");
        expect(s, 1, CB_CONDITION_RETRYING, CB_FAILURE_RELEASE, 5);
        expect(s, 2, CB_CONDITION_FAILED, CB_CAUSE_BURY, 3);
        expect(s, 3, CB_CONDITION_NONE, 0, 0);
        expect(s, 4, CB_CONDITION_RETRYING, CB_CAUSE_EXCEPTION, 3);
        expect(s, 5, CB_CONDITION_FAILED, CB_CAUSE_EXCEPTION, 3);
        assert_int_equal(tube_of(s, "default").retrying, 2);
        assert_int_equal(tube_of(s, "default").dead_letters, 1);
        jsm_script_run(s, "+30; c1> delete 5");
        assert_int_equal(tube_of(s, "default").retrying, 1);
        assert_int_equal(tube_of(s, "default").dead_letters, 0);
        jsm_script_destroy(s);
    }
}

static void a_job_that_a_put_has_matched_is_not_retrying(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct jsm_script *s = jsm_script_create(i % 2);
        struct jsm_job_view listed;
        set(s, i < 2 ? POLICY(KEY(UNIQUE) = N(1))
                     : POLICY(KEY(UNIQUE) = N(1), KEY(ON_DUPLICATE) = N(1)));
        jsm_script_run(s, "c1> put 0 0 60 a; c1> reserve; c1> release 1 0 30");
        assert_int_equal(tube_of(s, "default").retrying, 1);
        assert_true(jsm_read_job(jsm_script_machine(s), 1, &listed));
        jsm_script_run(s, "ack p1 3; c1> put 0 20 60 a => INSERTED 1; +1; tube default delayed=1");
        assert_int_equal(tube_of(s, "default").retrying, 0);
        assert_int_not_equal(job_of(s, 1).revision, listed.revision);
        jsm_script_run(s, "+30; c1> reserve; c1> release 1 0 30");
        assert_int_equal(tube_of(s, "default").retrying, 1);
        jsm_script_destroy(s);
    }
}

static void policies_decide_what_a_failure_is(void **state)
{
    (void)state;
    for (int reload = 0; reload < 2; reload++) {
        struct jsm_script *s = jsm_script_create(reload);
        set(s, POLICY(KEY(MAX_ATTEMPTS) = N(2), KEY(COUNT_RELEASES) = N(1),
                      KEY(DEAD_LETTER) = TEXT("dead"), KEY(BACKOFF) = PAIR(10, 10)));
        jsm_script_run(s, "c1> put 0 0 5 a; c1> reserve; c1> release 1 0 3; +1");
        expect(s, 1, CB_CONDITION_NONE, CB_CAUSE_POSTPONED, 1);
        jsm_script_run(s, "+2; c1> reserve; +5; +4");
        expect(s, 1, CB_CONDITION_RETRYING, CB_FAILURE_TTR, 4);
        jsm_script_run(s, "+6; c1> reserve; c1> close; +7");
        expect(s, 1, CB_CONDITION_FAILED, CB_FAILURE_DISCONNECT, 7);
        assert_int_equal(tube_of(s, "dead").dead_letters, 1);
        (void)operate(
            s, (struct cb_command){.op = CB_OP_REDRIVE, .id = 1, .tube = cb_span_str("dead")});
        expect(s, 1, CB_CONDITION_NONE, 0, 0);
        assert_int_equal(tube_of(s, "default").dead_letters, 0);
        jsm_script_destroy(s);
    }
}

static struct jsm_activity_view
activity_of(struct jsm_script *s, const char *tube, uint64_t later_s)
{
    struct jsm_activity_view a;
    jsm_read_activity(jsm_script_machine(s), tube_of(s, tube).place, later_s * CB_NS_PER_S, &a);
    return a;
}

static void figures_outlive_an_empty_tube_and_then_age(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    for (unsigned id = 1; id <= 20; id++) {
        char line[200];
        (void)snprintf(line, sizeof(line),
                       "c1> use a; c1> put 0 0 60 x; c1> use default; +3; c1> reserve-job %u; +%u;"
                       " c1> bury %u 0; c1> delete %u; tube a -",
                       id, id == 7 ? 41 : 1, id % 4 == 0 ? id : 99, id);
        jsm_script_run(s, line);
    }
    jsm_script_run(s, "c1> use a");
    const struct jsm_activity_view a = activity_of(s, "a", 0);
    assert_int_equal(a.runs, 20);
    assert_int_equal(a.failures, 5);
    assert_int_equal(a.window_ns, 116 * CB_NS_PER_S);
    assert_int_equal(a.percentiles_ns[JSM_WAITED][JSM_P50], 3 * CB_NS_PER_S);
    assert_int_equal(a.percentiles_ns[JSM_RAN][JSM_P95], CB_NS_PER_S);
    assert_int_equal(a.percentiles_ns[JSM_RAN][JSM_P99], 41 * CB_NS_PER_S);
    assert_int_equal(activity_of(s, "a", 300).runs, 20);
    assert_int_equal(activity_of(s, "a", 600).runs, 0);
    jsm_script_run(s, "+300; c1> put 0 0 60 x; c1> reserve-job 21; c1> delete 21");
    assert_int_equal(activity_of(s, "a", 0).runs, 21);
    assert_int_equal(activity_of(s, "a", 300).runs, 1);
    assert_int_equal(activity_of(s, "a", 900).total_runs, 21);
    jsm_script_destroy(s);
}

static void under_errors_only_a_delayed_release_without_a_text_is_free(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(true);
    set(s, POLICY(KEY(MAX_ATTEMPTS) = N(2), KEY(COUNT_RELEASES) = N(CB_COUNT_RELEASES_ERRORS)));
    jsm_script_run(s, "c1> put 0 0 60 a; c1> reserve; c1> release 1 0 5; job 1 attempts=0");
    assert_int_equal(activity_of(s, "default", 0).failures, 0);
    jsm_script_run(s, "+5; c1> reserve; c1> error 1 boom; c1> release 1 0 5; job 1 attempts=1;"
                      " +5; c1> reserve; c1> release 1 0 5; job 1 state=delayed attempts=1;"
                      " +5; c1> reserve; c1> release 1 0 0; job 1 state=buried attempts=2");
    jsm_script_destroy(s);
}

static void a_release_that_does_not_count_is_a_failure_after_an_error_text(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    set(s, POLICY(KEY(MAX_ATTEMPTS) = N(1), KEY(COUNT_RELEASES) = N(1)));
    jsm_script_run(s, "c1> put 0 0 60 a; c1> reserve; c1> release 1 0 0");
    assert_int_equal(activity_of(s, "default", 0).failures, 0);
    jsm_script_run(s, "c1> reserve; c1> error 1 boom; c1> release 1 0 5; +1");
    assert_int_equal(activity_of(s, "default", 0).failures, 1);
    jsm_script_run(s, "job 1 state=delayed attempts=0");
    expect(s, 1, CB_CONDITION_RETRYING, CB_FAILURE_RELEASE, 1);

    /* The text of an earlier run, of another proxy or of another job does not count. */
    jsm_script_run(s, "+4; c1> reserve; c1> release 1 0 0\n"
                      "c1> reserve; d1> error 1 boom; c1> release 1 0 0\n"
                      "c1> put 0 0 60 b; c1> reserve; c1> reserve; c1> error 2 boom\n"
                      "c1> release 1 0 0");
    assert_int_equal(activity_of(s, "default", 0).runs, 5);
    assert_int_equal(activity_of(s, "default", 0).failures, 1);
    jsm_script_destroy(s);
}

static bool count_worker(void *n, const struct jsm_worker_view *worker)
{
    (void)worker;
    ++*(unsigned *)n;
    return true;
}

static unsigned workers_of(struct jsm_script *s, const char *tube)
{
    unsigned n = 0;
    struct jsm_worker_listing l = {
        .tube = cb_span_str(tube), .steps = 100, .visit = count_worker, .data = &n};
    jsm_list_workers(jsm_script_machine(s), &l);
    return n;
}

/* Laravel watches one queue at a time, so its workers rarely watch a tube when it is listed. */
static void a_tube_lists_the_workers_that_have_lately_served_it(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "c1> use a; c1> put 0 0 60 x; c1> use default; c3> reserve\n"
                      "c2> watch a; c2> reserve; c2> delete 1; c2> ignore a; tube a -");
    assert_int_equal(workers_of(s, "a"), 1);
    assert_int_equal(workers_of(s, "b"), 0);
    jsm_script_run(s, "+600");
    assert_int_equal(workers_of(s, "a"), 1);
    jsm_script_run(s, "+1");
    assert_int_equal(workers_of(s, "a"), 0);
    assert_int_equal(workers_of(s, "default"), 2);
    jsm_script_destroy(s);
}

static uint64_t run_in_new_tube(struct jsm_script *s, unsigned id)
{
    char line[200];
    (void)snprintf(line, sizeof(line),
                   "c1> use t%u; c1> put 0 0 60 x; c1> reserve-job %u; c1> bury %u 0; ack p1 %u",
                   id, id, id, 4 * id - 1);
    jsm_script_run(s, line);
    (void)snprintf(line, sizeof(line), "t%u", id);
    return activity_of(s, line, 0).runs;
}

static void at_the_limit_only_idle_tubes_give_way(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    for (unsigned id = 1; id <= JSM_ACTIVITY_TUBES_MAX + 1; id++) {
        assert_int_equal(run_in_new_tube(s, id), id <= JSM_ACTIVITY_TUBES_MAX);
    }
    jsm_script_run(s, "+600");
    assert_int_equal(run_in_new_tube(s, JSM_ACTIVITY_TUBES_MAX + 2), 1);
    jsm_script_destroy(s);
}

static void the_index_spans_all_ids(void **state)
{
    (void)state;
    const uint64_t ids[] = {0, 1, 31, 32, 1024, UINT64_C(1) << 40, CB_ID_MAX, 0};
    struct cb_map set;
    cb_map_init(&set);
    for (size_t i = 1; ids[i] != 0; i++) {
        jsm_idset_toggle(&set, ids[i]);
        assert_int_equal(jsm_idset_seek(&set, ids[i] - 1, true), ids[i - 1]);
    }
    for (size_t i = 1; ids[i] != 0; i++) {
        assert_int_equal(jsm_idset_seek(&set, ids[i] + 1, false), ids[i + 1]);
        jsm_idset_toggle(&set, ids[i]);
    }
    assert_int_equal(set.len, 0);
    cb_map_fini(&set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failures_need_no_policy),
        cmocka_unit_test(a_job_that_a_put_has_matched_is_not_retrying),
        cmocka_unit_test(policies_decide_what_a_failure_is),
        cmocka_unit_test(figures_outlive_an_empty_tube_and_then_age),
        cmocka_unit_test(under_errors_only_a_delayed_release_without_a_text_is_free),
        cmocka_unit_test(a_release_that_does_not_count_is_a_failure_after_an_error_text),
        cmocka_unit_test(a_tube_lists_the_workers_that_have_lately_served_it),
        cmocka_unit_test(at_the_limit_only_idle_tubes_give_way),
        cmocka_unit_test(the_index_spans_all_ids),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
