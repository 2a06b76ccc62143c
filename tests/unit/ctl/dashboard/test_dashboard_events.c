/* Proves how probes and samples become events: flaps merge, nobody pushes the others out, unknown
 * times are marked, and an event of failures has the period of the node's surge. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/cb_mem.h"
#include "ctl/dashboard/monitor/dashboard_events.h"

#define S INT64_C(1000)
#define MIN (60 * S)
#define HOUR (60 * MIN)
#define MANY 100000

static struct dashboard_events all;
static json_t *listed;

static int reset(void **state)
{
    (void)state;
    memset(&all, 0, sizeof(all));
    json_decref(listed);
    listed = NULL;
    return 0;
}

/* Returns the number of events, and keeps them for `field`. */
static size_t list(const char *tube)
{
    json_decref(listed);
    listed = dashboard_events_json(&all, tube, 0);
    return json_array_size(json_object_get(listed, "events"));
}

static json_t *field(size_t i, const char *key)
{
    return json_object_get(json_array_get(json_object_get(listed, "events"), i), key);
}

/* An open event ends at -1. */
static void check_event(size_t i, const char *kind, int64_t start_ms, int64_t end_ms)
{
    assert_string_equal(json_string_value(field(i, "kind")), kind);
    assert_int_equal(json_integer_value(field(i, "start_ms")), start_ms);
    assert_int_equal(json_is_null(field(i, "end_ms")) ? -1 : json_integer_value(field(i, "end_ms")),
                     end_ms);
}

static struct wire_tube_row full(const char *name)
{
    return (struct wire_tube_row){.name = cb_span_str(name), .flow.is_full = true};
}

static void sample(int64_t now_ms, struct wire_tube_row tube)
{
    dashboard_events_sample(&all, now_ms, &tube, 1);
}

static void calm(int64_t now_ms)
{
    sample(now_ms, (struct wire_tube_row){.name = cb_span_str("default")});
}

static void incident(int64_t at_ms, const char *name)
{
    calm(at_ms - 30 * S);
    sample(at_ms, full(name));
    calm(at_ms + 30 * S);
}

/* Probes every two seconds, at both times too. */
static void probes(int64_t from_ms, int64_t to_ms, const char *leader, uint64_t term)
{
    for (int64_t at_ms = from_ms; at_ms <= to_ms; at_ms += 2 * S) {
        dashboard_events_probe(&all, at_ms,
                               &(struct dashboard_probe){
                                   .leader = leader, .term = term, .label = "down", .text = "."});
    }
}

/* ---- tubes ---- */

static void flaps_merge_and_incidents_do_not(void **state)
{
    (void)state;
    for (int i = 1; i <= 100; i++) {
        incident(i * 15 * MIN, "cron");
    }
    incident(30 * HOUR, "cron");
    assert_int_equal(list(""), 2);
    check_event(0, "trouble", 30 * HOUR, 30 * HOUR + 30 * S);
    check_event(1, "trouble", 15 * MIN, 25 * HOUR + 30 * S);
    assert_int_equal(json_integer_value(field(1, "times")), 100);
    assert_int_equal(list("other"), 0);
}

static void times_outside_the_samples_are_marked(void **state)
{
    (void)state;
    sample(0, full("a"));
    sample(30 * S, full("a"));
    calm(HOUR);
    incident(2 * HOUR, "b");
    assert_int_equal(list(""), 2);
    check_event(1, "trouble", 0, 30 * S);
    assert_true(json_is_true(field(1, "start_unseen")) && json_is_true(field(1, "end_unseen")));
    assert_true(json_is_false(field(0, "start_unseen")) && json_is_false(field(0, "end_unseen")));
}

static void a_pause_is_an_event_of_its_own(void **state)
{
    (void)state;
    struct wire_tube_row t = full("a");
    sample(0, t);
    t.pause_left_ms = HOUR;
    sample(30 * S, t);
    sample(MIN, full("a"));
    assert_int_equal(list("a"), 2);
    check_event(0, "pause", 30 * S, MIN);
    check_event(1, "trouble", 0, -1);
    assert_int_equal(json_integer_value(field(0, "text_ms")), 30 * S);
}

static void slow_runs_differ_from_a_flood(void **state)
{
    (void)state;
    struct wire_tube_row t = {.name = cb_span_str("a"),
                              .ready = 500,
                              .reserved = 4,
                              .open_ms = HOUR,
                              .oldest_ready_ms = MIN,
                              .activity = {.run_p50_us = 100000, .run_p99_us = 4000000},
                              .flow = {.runs = 2400, .quiet_ms = 1, .earlier_ms = 50000}};
    sample(HOUR, t);
    assert_int_equal(list(""), 1);
    check_event(0, "trouble", HOUR - MIN, -1); /* when its jobs began to wait */
    assert_null(field(0, "slow_run_us"));
    t.flow.runs = 80;
    sample(HOUR + 30 * S, t);
    list("");
    assert_int_equal(json_integer_value(field(0, "slow_run_us")), 3000000);
}

static void one_tube_cannot_push_others_out(void **state)
{
    (void)state;
    incident(HOUR, "quiet");
    for (int i = 2; i < 3 * DASHBOARD_ENDED_MAX; i++) {
        incident(i * HOUR, "hourly");
    }
    assert_int_equal(list(""), DASHBOARD_ENDED_MAX);
    assert_int_equal(json_integer_value(field(0, "start_ms")),
                     (3 * DASHBOARD_ENDED_MAX - 1) * HOUR);
    assert_int_equal(list("quiet"), 1);
    assert_true(json_integer_value(json_object_get(listed, "dropped")) > 0);
}

static void many_tubes_cannot_push_others_out(void **state)
{
    (void)state;
    struct wire_tube_row *tubes = cb_calloc(MANY + 2, sizeof(*tubes));
    char(*names)[24] = cb_calloc(MANY, sizeof(*names));
    incident(MIN, "shop/old");
    tubes[MANY] = full("shop/new");
    tubes[MANY + 1] = (struct wire_tube_row){.name = cb_span_str("blog/z"), .pause_left_ms = 1};
    for (int round = 1; round <= 4; round++) {
        size_t first = round == 1 ? 0 : MANY - 1000; /* the rest is only for the ended events */
        for (size_t i = first; i < MANY; i++) {
            (void)snprintf(names[i], sizeof(names[i]), "blog/%d-%zu", round, i);
            tubes[i] = full(names[i]);
        }
        dashboard_events_sample(&all, round * HOUR, tubes + first, MANY + 2 - first);
        calm(round * HOUR + 30 * S);
    }
    assert_int_equal(list(""), DASHBOARD_ENDED_MAX);
    assert_int_equal(list("none"), 4); /* the overflows */
    assert_int_equal(list("shop/old"), 4 + 1);
    assert_int_equal(list("shop/new"), 4 + 4);
    assert_int_equal(list("blog/z"), 4 + 4);
    cb_free(names);
    cb_free(tubes);
}

static void an_open_event_survives_an_overflow(void **state)
{
    (void)state;
    enum { N = 2 * DASHBOARD_OPEN_MAX };
    static struct wire_tube_row tubes[N + 1];
    static char names[N][8];
    for (int i = 0; i < N; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "t%d", i);
        tubes[i] = full(names[i]);
    }
    tubes[N] = full("z");
    sample(0, tubes[N]);
    dashboard_events_sample(&all, 30 * S, tubes, N + 1);
    assert_int_equal(list("z"), 2);
    check_event(0, "overflow", 30 * S, -1);
    check_event(1, "trouble", 0, -1);
}

static struct wire_tube_row abandoned(const char *name, int64_t for_ms)
{
    return (struct wire_tube_row){.name = cb_span_str(name),
                                  .ready = 1,
                                  .open_ms = (uint64_t)for_ms,
                                  .oldest_ready_ms = (uint64_t)for_ms};
}

static void abandoned_tubes_give_way_to_later_troubles(void **state)
{
    (void)state;
    enum { N = DASHBOARD_OPEN_MAX + 50 };
    static struct wire_tube_row tubes[N + 2];
    static char names[N][8];
    for (int64_t at_ms = HOUR; at_ms <= 3 * HOUR; at_ms += MIN) {
        for (int i = 0; i < N; i++) {
            (void)snprintf(names[i], sizeof(names[i]), "t%d", i);
            tubes[i] = abandoned(names[i], at_ms + i);
        }
        tubes[N] = full("full");
        tubes[N + 1] = abandoned("stalled", at_ms - 2 * HOUR + 2 * MIN);
        dashboard_events_sample(&all, at_ms, tubes, at_ms < 2 * HOUR ? N : N + 2);
    }
    assert_int_equal(list("full"), 2); /* with the overflow */
    check_event(0, "trouble", 2 * HOUR, -1);
    assert_int_equal(list("stalled"), 2);
    check_event(0, "trouble", 2 * HOUR - 2 * MIN, -1);
    assert_int_equal(list(""), DASHBOARD_OPEN_MAX + 3);
    assert_int_equal(all.last_id, DASHBOARD_OPEN_MAX + 3); /* the tubes do not take turns */
}

/* ---- the cluster ---- */

static void many_namespaces_cannot_push_outages_out(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        probes(i * 5 * MIN, i * 5 * MIN + 20 * S, NULL, 0);
        probes(i * 5 * MIN + 22 * S, (i + 1) * 5 * MIN - 2 * S, "a", 1);
    }
    for (int i = 1; i <= 2 * DASHBOARD_ENDED_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "n%d/a", i);
        incident(i * HOUR, name);
    }
    assert_int_equal(list("none"), 3);
}

/* A new leader reports no stalled tube while the workers connect again. */
static void an_outage_does_not_split_a_trouble(void **state)
{
    (void)state;
    probes(0, 10 * S, "a", 1);
    sample(10 * S, full("a"));
    probes(12 * S, 30 * S, NULL, 0);
    calm(31 * S);
    probes(32 * S, 40 * S, "b", 2);
    calm(40 * S);
    sample(70 * S, full("a"));
    calm(100 * S);
    assert_int_equal(list("a"), 2);
    check_event(1, "trouble", 10 * S, 100 * S);
    assert_int_equal(json_integer_value(field(1, "times")), 1);
}

static void an_election_differs_from_an_outage(void **state)
{
    (void)state;
    probes(0, 10 * S, "a", 1);
    probes(12 * S, 14 * S, NULL, 0);
    probes(16 * S, 100 * S, "b", 2);
    probes(102 * S, 120 * S, NULL, 0);
    calm(120 * S + 1);
    assert_int_equal(list("any"), 2);
    check_event(0, "outage", 100 * S, -1);
    probes(122 * S, 200 * S, "a", 3);
    probes(202 * S, 202 * S, NULL, 0); /* only the dashboard was cut off */
    probes(204 * S, 300 * S, "a", 3);
    probes(302 * S, 302 * S, "c", 4); /* between two probes */
    assert_int_equal(list(""), 4);
    check_event(0, "leader", 300 * S, 302 * S);
    check_event(1, "outage", 200 * S, 204 * S);
    check_event(2, "outage", 100 * S, 122 * S);
    check_event(3, "leader", 10 * S, 16 * S);
}

static void a_suspended_dashboard_reports_no_outage(void **state)
{
    (void)state;
    probes(0, 10 * S, "a", 1);
    probes(HOUR, HOUR, "a", 1);
    probes(HOUR + 2 * S, HOUR + 20 * S, NULL, 0);
    probes(2 * HOUR, 2 * HOUR, "a", 1);
    assert_int_equal(list(""), 3);
    check_event(0, "gap", HOUR + 20 * S, 2 * HOUR);
    check_event(1, "outage", HOUR, HOUR + 20 * S);
    assert_true(json_is_true(field(1, "end_unseen")));
    check_event(2, "gap", 10 * S, HOUR);
}

static void probe_members(int64_t from_ms, int64_t to_ms, const char *trouble)
{
    struct wire_member members[] = {{.name = cb_span_str("a")},
                                    {.name = cb_span_str("b"), .trouble = cb_span_str(trouble)}};
    const struct wire_status status = {.members = members, .n_members = 2};
    for (int64_t at_ms = from_ms; at_ms <= to_ms; at_ms += 2 * S) {
        dashboard_events_probe(&all, at_ms,
                               &(struct dashboard_probe){.leader = "a", .status = &status});
    }
}

static void an_unhealthy_member_is_an_event(void **state)
{
    (void)state;
    probe_members(0, 10 * S, "");
    probe_members(12 * S, MIN, "DOWN");
    calm(MIN + 1);
    assert_int_equal(list("any"), 1);
    check_event(0, "member", 12 * S, -1);
    probe_members(MIN + 2 * S, 2 * MIN, "BEHIND");
    probe_members(2 * MIN + 2 * S, 10 * MIN, "");
    probe_members(10 * MIN + 2 * S, 11 * MIN, "DOWN");
    probe_members(HOUR, HOUR, "");
    assert_int_equal(list(""), 3);
    check_event(1, "member", 10 * MIN + 2 * S, 11 * MIN);
    assert_true(json_is_true(field(1, "end_unseen")));
    check_event(2, "member", 12 * S, 2 * MIN + 2 * S);
    assert_string_equal(json_string_value(field(2, "member")), "b");
    assert_true(json_is_null(field(2, "tube")));
    assert_non_null(strstr(json_string_value(field(2, "text")), "DOWN"));
}

static void check_span(size_t i, int64_t start_ms, int64_t end_ms)
{
    json_t *span = json_array_get(field(0, "spans"), i);
    assert_int_equal(json_integer_value(json_object_get(span, "start_ms")), start_ms);
    assert_int_equal(json_integer_value(json_object_get(span, "end_ms")), end_ms);
}

static void a_merged_event_lists_its_latest_spans(void **state)
{
    (void)state;
    probes(0, 10 * S, "a", 1);
    for (int64_t i = 0; i < DASHBOARD_SPANS_MAX + 2; i++) {
        probes(i * MIN + 12 * S, i * MIN + 34 * S, NULL, 0);
        probes(i * MIN + 36 * S, i * MIN + 70 * S, "a", 1);
        assert_int_equal(list(""), 1);
        check_span(json_array_size(field(0, "spans")) - 1, i * MIN + 10 * S, i * MIN + 36 * S);
    }
    assert_int_equal(json_array_size(field(0, "spans")), DASHBOARD_SPANS_MAX);
    check_span(0, 2 * MIN + 10 * S, 2 * MIN + 36 * S);
}

static void a_paused_group_is_an_event(void **state)
{
    (void)state;
    sample(0, (struct wire_tube_row){.name = cb_span_str("a"), .groups.paused = 1});
    calm(MIN);
    assert_int_equal(list("a"), 1);
    check_event(0, "group_pause", 0, MIN);
}

/* ---- failures ---- */

static json_t *selected(const char *key)
{
    return json_object_get(field(0, "jobs"), key);
}

/* The tube also has its usual failures. A leader of 0.9.0 leaves `last_ms` out. */
static struct wire_tube_row surge(int64_t now_ms, int64_t first_ms, int64_t last_ms)
{
    return (struct wire_tube_row){.name = cb_span_str("mail"),
                                  .flow = {.runs = 100, .failures = 4},
                                  .progress = {.counts_jobs = true,
                                               .unusual_failures = 50,
                                               .unusual_ms = (uint64_t)(now_ms - first_ms),
                                               .unusual_end_ms = (uint64_t)(now_ms - last_ms)}};
}

static void failures_have_the_period_of_the_surge(void **state)
{
    (void)state;
    sample(HOUR + MIN, surge(HOUR + MIN, HOUR, HOUR + 50 * S));
    assert_int_equal(list(""), 1);
    check_event(0, "failures", HOUR, -1);
    assert_true(json_is_null(selected("until_ms")) && json_is_false(field(0, "start_unseen")));
    for (int64_t i = 3; i < 17; i++) { /* the node rounds to seconds */
        sample(HOUR + i * MIN,
               surge(HOUR + i * MIN, HOUR - i % 2 * 900, HOUR + 2 * MIN + (i + 1) % 2 * 900));
    }
    for (int has_symptom = 1; has_symptom >= 0; has_symptom--) {
        assert_int_equal(list(""), 1);
        check_event(0, "failures", HOUR, HOUR + 2 * MIN);
        assert_in_range(json_integer_value(selected("since_ms")), HOUR - 5 * S, HOUR - 2 * S);
        assert_in_range(json_integer_value(selected("until_ms")), HOUR + 122 * S, HOUR + 125 * S);
        assert_true(json_is_true(selected("failed")) && json_is_false(field(0, "end_estimated")));
        calm(HOUR + 17 * MIN);
    }
    sample(2 * HOUR, surge(2 * HOUR, 2 * HOUR - MIN, 2 * HOUR - S));
    assert_int_equal(list(""), 2);
}

static void an_older_leader_gives_an_estimated_end(void **state)
{
    (void)state;
    for (int64_t at_ms = HOUR + MIN; at_ms < HOUR + 10 * MIN; at_ms += 30 * S) {
        struct wire_tube_row t = surge(at_ms, HOUR, at_ms);
        t.flow.failures = at_ms <= HOUR + 3 * MIN;
        sample(at_ms, t);
    }
    assert_int_equal(list(""), 1);
    check_event(0, "failures", HOUR, HOUR + 3 * MIN);
    assert_true(json_is_true(field(0, "end_estimated")));
}

static void retries_do_not_move_the_end(void **state)
{
    (void)state;
    struct wire_tube_row t = {.name = cb_span_str("mail"),
                              .delayed = 90,
                              .retrying = 90,
                              .flow = {.runs = 60, .failures = 60},
                              .progress = {.counts_jobs = true, .first_failures = 60}};
    sample(HOUR, t);
    sample(HOUR + MIN, t);
    t.progress.first_failures = 0;
    for (int i = 2; i < 10; i++) {
        sample(HOUR + i * MIN, t);
        assert_int_equal(list(""), 1);
        check_event(0, "failures", HOUR, HOUR + MIN);
    }
    assert_true(json_is_true(selected("retrying")) && json_is_false(selected("failed")));
    assert_true(json_is_null(selected("until_ms")));
}

#define TEST(name) cmocka_unit_test_teardown(name, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(flaps_merge_and_incidents_do_not),
        TEST(times_outside_the_samples_are_marked),
        TEST(a_pause_is_an_event_of_its_own),
        TEST(slow_runs_differ_from_a_flood),
        TEST(one_tube_cannot_push_others_out),
        TEST(many_tubes_cannot_push_others_out),
        TEST(an_election_differs_from_an_outage),
        TEST(a_suspended_dashboard_reports_no_outage),
        TEST(an_open_event_survives_an_overflow),
        TEST(an_unhealthy_member_is_an_event),
        TEST(abandoned_tubes_give_way_to_later_troubles),
        TEST(many_namespaces_cannot_push_outages_out),
        TEST(an_outage_does_not_split_a_trouble),
        TEST(a_merged_event_lists_its_latest_spans),
        TEST(a_paused_group_is_an_event),
        TEST(failures_have_the_period_of_the_surge),
        TEST(an_older_leader_gives_an_estimated_end),
        TEST(retries_do_not_move_the_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
