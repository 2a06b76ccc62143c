/* Proves each rule of the diagnosis and their order, and that a node measures what the rules need:
 * a tube that has only just opened is not taken for one without workers. */
#include "unit/node/jsm/policy_rig.h"

#include <stdio.h>

#include "ctl/jobs/ctl_diagnosis.h"
#include "node/jobs/jobs_page.h"

#define IS(state, concern) CTL_TUBE_##state, CTL_##concern
#define OLD(n) .ready = (n), .oldest_ready_ms = 99000
#define OPEN(n) OLD(n), .open_ms = 99000
#define NAME(text) .name = {(const uint8_t *)(text), sizeof(text) - 1}
#define RUNS(n, before)                                                                            \
    .flow.quiet_ms = 1, .flow.runs = (n), .flow.earlier_ms = 60000, .flow.earlier_ready = (before)
#define BLOCKER(s, n, why, ms)                                                                     \
    .flow.suspect = {7, ms, WIRE_SUSPECT_BLOCKS, CB_STATE_##s, n, why, {NULL, 0}}

static void expect(size_t line, const struct wire_tube_row *t, unsigned state, unsigned concern)
{
    const struct ctl_diagnosis d = ctl_diagnose(t);
    if (d.state != state || d.concern != concern) {
        fail_msg("case %zu has state %d and concern %d", line, d.state, d.concern);
    }
    json_t *json = ctl_diagnosis_json(t);
    bool has_text = state != CTL_TUBE_OK || t->flow.is_full;
    assert_int_equal(json_string_length(json_object_get(json, "facts")) > 0, has_text);
    assert_int_equal(json_string_length(json_object_get(json, "advice")) > 0, has_text);
    json_decref(json);
}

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
        {IS(GROUPS_CLOSED, NOTICE), {OPEN(999), RUNS(60, 1), .groups.closed = 1}},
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
        {IS(BEHIND, TROUBLE), {OLD(1), .open_ms = CTL_LONG_WAIT_MS, .flow.is_worker_active = true}},
        {IS(FAILED, TROUBLE), {OPEN(10), .dead_letters = 10}},
        {IS(FAILED, TROUBLE), {OLD(1), .throttle = CB_THROTTLE_RATE, .failed_elsewhere = 10}},
        {IS(FAILED, NOTICE), {.buried = 1}},
        {IS(RETRYING, TROUBLE), {.retrying = 99, .buried = 1, RUNS(999, 0), .flow.failures = 990}},
        {IS(RETRYING, NORMAL), {.retrying = 99, RUNS(999, 0)}},
        {IS(RETRYING, NORMAL), {.retrying = 99, .activity.runs = 999}},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        expect(i, &cases[i].row, cases[i].state, cases[i].concern);
        if (cases[i].state == CTL_TUBE_NO_WORKERS) {
            assert_string_equal(ctl_diagnosis_waits(&cases[i].row), "unwatched");
        }
    }
}

/* ---- from a state machine ---- */

static struct wire_tube_page page;

static const struct wire_tube_row *row_after(struct jsm_script *s, uint64_t seconds)
{
    const struct proposer_reading r = {.machine = jsm_script_machine(s),
                                       .elapsed_ns = seconds * CB_NS_PER_S};
    struct cb_buf bytes = CB_BUF_NULL;
    jobs_page_of_tubes(&r, CB_SPAN_NULL, &(struct wire_tube_query){.tube = "default"}, &bytes);
    assert_int_equal(wire_tube_page_decode(&page, cb_buf_span(&bytes)), WIRE_OK);
    cb_buf_fini(&bytes);
    return page.tubes;
}

#define PUT "c1> put 9 0 999 [7]; "
#define RUN "c2> reserve; c2> delete 1; "
#define THRICE(text) text text text
#define FAILS(delay)                                                                               \
    THRICE(THRICE("c2> reserve-job 1; c2> release 1 0 " delay "; ")) "c2> reserve-job 1; "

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
        {IS(FAILED, NOTICE), NULL, FAILS("0") "c2> bury 1 0"},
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
    assert_int_equal(ctl_diagnosis_growth(row_after(s, 0)), 60);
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
        cmocka_unit_test(rates_cover_the_last_minute),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    wire_tube_page_fini(&page);
    return failed;
}
