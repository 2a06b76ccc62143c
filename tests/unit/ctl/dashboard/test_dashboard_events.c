/* Proves how probes and samples become events: flaps merge, nobody pushes the others out, unknown
 * times are marked, and an event of failures spans exactly their burst. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "ctl/dashboard/monitor/dashboard_events.h"

#define S INT64_C(1000)
#define MIN (60 * S)
#define HOUR (60 * MIN)
#define MANY 100000

static struct dashboard_events all;
static json_t *listed;
static struct dashboard_failure jobs[1000];
static size_t n_jobs;

static int reset(void **state)
{
    (void)state;
    memset(&all, 0, sizeof(all));
    json_decref(listed);
    listed = NULL;
    n_jobs = 0;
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

/* ---- failures ---- */

static void fail_jobs(int64_t from_ms, int64_t every_ms, int n)
{
    for (int i = 0; i < n; i++) {
        jobs[n_jobs] = (struct dashboard_failure){from_ms + i * every_ms, n_jobs + 1, true};
        n_jobs++;
    }
}

/* Counts the jobs that failed in the `window_ms` before `now_ms`. */
static uint32_t count_jobs(int64_t now_ms, int64_t window_ms)
{
    uint32_t n = 0;
    for (size_t i = 0; i < n_jobs; i++) {
        n += jobs[i].at_ms <= now_ms && jobs[i].at_ms > now_ms - window_ms;
    }
    return n;
}

/* Takes a sample whose diagnosis covers the time since HOUR, and lists the jobs. */
static void date(int64_t now_ms, bool is_complete)
{
    sample(now_ms, (struct wire_tube_row){.name = cb_span_str("mail"),
                                          .flow.failures = count_jobs(now_ms, MIN),
                                          .progress = {.unusual_failures = 5,
                                                       .unusual_ms = (uint64_t)(now_ms - HOUR)}});
    assert_non_null(dashboard_events_undated(&all));
    dashboard_failures_date(&dashboard_events_undated(&all)->failures, now_ms, jobs, n_jobs,
                            is_complete);
    assert_int_equal(list(""), 1);
}

static void failures_span_their_bursts(void **state)
{
    (void)state;
    fail_jobs(0, S, 50);              /* an earlier incident */
    fail_jobs(HOUR + 10 * S, S, 3);   /* single ones within the diagnosis's window */
    fail_jobs(HOUR + MIN, S / 2, 61); /* the deployment */
    date(HOUR + 91 * S, true);
    check_event(0, "failures", HOUR + MIN, -1);
    fail_jobs(HOUR + 91 * S, S, 3);
    fail_jobs(HOUR + 3 * MIN, S, 1);
    date(HOUR + 4 * MIN, true);
    check_event(0, "failures", HOUR + MIN, HOUR + 93 * S);
    assert_null(dashboard_events_undated(&all));
    json_t *selection = field(0, "jobs");
    assert_in_range(json_integer_value(json_object_get(selection, "since_ms")), HOUR + 56 * S,
                    HOUR + 59 * S);
    assert_in_range(json_integer_value(json_object_get(selection, "until_ms")), HOUR + 94 * S,
                    HOUR + 97 * S);

    n_jobs = 0; /* they were retried */
    fail_jobs(HOUR + 5 * MIN, S, 1);
    date(HOUR + 5 * MIN + S, true);
    check_event(0, "failures", HOUR + MIN, HOUR + 93 * S);
    fail_jobs(HOUR + 6 * MIN, S, 20);
    date(HOUR + 390 * S, true);
    date(HOUR + 7 * MIN, true);
    calm(HOUR + 8 * MIN);
    list("");
    check_event(0, "failures", HOUR + MIN, HOUR + 6 * MIN + 19 * S);
}

static void rare_failures_are_a_burst_too(void **state)
{
    (void)state;
    fail_jobs(2 * HOUR, S, 1);
    fail_jobs(20 * HOUR, 5 * MIN, 6);
    date(20 * HOUR + 26 * MIN, true);
    check_event(0, "failures", 20 * HOUR, -1);
}

static void unlisted_failures_stay_in_the_period(void **state)
{
    (void)state;
    fail_jobs(HOUR + MIN, 1, 1000);
    date(HOUR + 2 * MIN, false);
    assert_true(json_integer_value(field(0, "start_ms")) <= HOUR);
}

/* Takes a sample every 30 s. The symptom lasts from `from_ms` to `to_ms`, and covers the time since
 * HOUR. A listing has only the first `n_listed` jobs, and is cut if `cut_ms` is not 0. */
static void watch(int64_t from_ms, int64_t to_ms, size_t n_listed, int64_t cut_ms)
{
    static struct dashboard_failure found[sizeof(jobs) / sizeof(jobs[0])];
    calm(from_ms - 30 * S);
    for (int64_t now_ms = from_ms; now_ms <= to_ms; now_ms += 30 * S) {
        sample(now_ms,
               (struct wire_tube_row){
                   .name = cb_span_str("mail"),
                   .activity = {.window_ms = 5 * MIN, .failures = count_jobs(now_ms, 5 * MIN)},
                   .flow.failures = count_jobs(now_ms, MIN),
                   .progress = {.unusual_failures = count_jobs(now_ms, now_ms - HOUR),
                                .unusual_ms = (uint64_t)(now_ms - HOUR)}});
        for (int turn = 0; turn < 2 && dashboard_events_undated(&all) != NULL; turn++) {
            int64_t listed_ms = now_ms + (turn + 1) * 2 * S;
            size_t n = 0;
            for (size_t i = 0; i < n_listed; i++) {
                if (jobs[i].at_ms <= listed_ms && jobs[i].at_ms >= cut_ms) {
                    found[n++] = jobs[i];
                }
            }
            dashboard_failures_date(&dashboard_events_undated(&all)->failures, listed_ms, found, n,
                                    cut_ms == 0);
        }
    }
    calm(to_ms + 30 * S);
}

static void an_older_failure_does_not_replace_jobs_that_are_gone(void **state)
{
    (void)state;
    fail_jobs(HOUR + 10 * S, S, 1);
    fail_jobs(HOUR + MIN, S, 180);
    watch(HOUR + 80 * S, HOUR + 19 * MIN, 1, 0);
    assert_int_equal(list(""), 1);
    assert_in_range(json_integer_value(field(0, "start_ms")), HOUR + 30 * S, HOUR + MIN);
    assert_in_range(json_integer_value(field(0, "end_ms")), HOUR + 3 * MIN, HOUR + 4 * MIN);
}

static void a_trickle_belongs_to_its_burst(void **state)
{
    (void)state;
    fail_jobs(HOUR + 40 * S, S, 1);
    fail_jobs(HOUR + MIN, 10, 300);
    fail_jobs(HOUR + 70 * S, 10 * S, 60);
    fail_jobs(HOUR + 13 * MIN, S, 1);
    watch(HOUR + 85 * S, HOUR + 26 * MIN, n_jobs, 0);
    assert_int_equal(list(""), 1);
    check_event(0, "failures", HOUR + MIN, HOUR + 11 * MIN);
}

static void usual_failures_do_not_prolong_an_event(void **state)
{
    (void)state;
    fail_jobs(HOUR - 10 * MIN + 7 * S, 15 * S, 160);
    fail_jobs(HOUR + MIN, 10, 300);
    watch(HOUR + 85 * S, HOUR + 16 * MIN, n_jobs, 0);
    assert_int_equal(list(""), 1);
    assert_int_equal(json_integer_value(field(0, "start_ms")), HOUR + MIN);
    assert_in_range(json_integer_value(field(0, "end_ms")), HOUR + MIN, HOUR + 150 * S);
}

static void a_slow_start_does_not_prolong_an_event(void **state)
{
    (void)state;
    fail_jobs(HOUR, 20 * S, 5);
    fail_jobs(HOUR + 90 * S, S, 61);
    fail_jobs(HOUR + 290 * S, S, 1);
    watch(HOUR + 85 * S, HOUR + 16 * MIN, n_jobs, 0);
    assert_int_equal(list(""), 1);
    check_event(0, "failures", HOUR, HOUR + 150 * S);
}

static void samples_date_the_start_of_a_cut_listing(void **state)
{
    (void)state;
    fail_jobs(HOUR + 10 * S, S, 1);
    fail_jobs(HOUR + MIN, 20, 900);
    watch(HOUR + 85 * S, HOUR + 16 * MIN, n_jobs, HOUR + 70 * S);
    assert_int_equal(list(""), 1);
    assert_in_range(json_integer_value(field(0, "start_ms")), HOUR + 30 * S, HOUR + MIN);
}

/* The symptom outlasts the failures by 15 minutes. */
static void deployments_merge_only_within_five_minutes(void **state)
{
    (void)state;
    fail_jobs(HOUR + MIN, S, 61);
    fail_jobs(HOUR + 6 * MIN, S, 61);
    fail_jobs(HOUR + 20 * MIN + 24 * S, S / 10, 71);
    watch(HOUR + 85 * S, HOUR + 35 * MIN, n_jobs, 0);
    assert_int_equal(list(""), 2);
    check_event(0, "failures", HOUR + 20 * MIN + 24 * S, HOUR + 20 * MIN + 31 * S);
    check_event(1, "failures", HOUR + MIN, HOUR + 7 * MIN);
    assert_non_null(strstr(json_string_value(field(0, "text")), "71"));
    assert_non_null(strstr(json_string_value(field(1, "text")), "122"));
}

static void slow_failures_after_a_burst_belong_to_it(void **state)
{
    (void)state;
    fail_jobs(HOUR + MIN, S, 30);
    fail_jobs(HOUR + 2 * MIN, 40 * S, 12);
    watch(HOUR + 85 * S, HOUR + 25 * MIN, n_jobs, 0);
    assert_int_equal(list(""), 1);
    check_event(0, "failures", HOUR + MIN, HOUR + 2 * MIN + 440 * S);
}

static void a_small_group_before_a_pause_belongs_to_the_burst(void **state)
{
    (void)state;
    fail_jobs(HOUR + 30 * S, S, 7);
    fail_jobs(HOUR + 70 * S, S / 2, 75);
    watch(HOUR + 85 * S, HOUR + 16 * MIN, n_jobs, 0);
    assert_int_equal(list(""), 1);
    check_event(0, "failures", HOUR + 30 * S, HOUR + 107 * S);
}

static void the_text_stays_after_the_end(void **state)
{
    (void)state;
    fail_jobs(HOUR + MIN, S, 61);
    fail_jobs(HOUR + 4 * MIN, 2 * MIN, 5);
    watch(HOUR + 85 * S, HOUR + 16 * MIN, n_jobs, 0);
    assert_int_equal(list(""), 1);
    check_event(0, "failures", HOUR + MIN, HOUR + 2 * MIN);
    assert_non_null(strstr(json_string_value(field(0, "text")), "61"));
}

/* Fails about `per_min` jobs a minute, at random times. */
static void fail_at_random(int64_t from_ms, int64_t to_ms, uint64_t per_min, uint64_t seed)
{
    for (int64_t at_ms = from_ms; at_ms < to_ms; at_ms += S / 10) {
        fail_jobs(at_ms, 0, cb_hash_u64(seed << 32 | (uint64_t)at_ms) % 600 < per_min);
    }
}

static void random_usual_failures_hardly_move_an_event(void **state)
{
    enum { SEEDS = 100 };
    const int64_t start_ms = HOUR + MIN, end_ms = HOUR + 4 * MIN;
    for (uint64_t per_min = 3; per_min <= 12; per_min *= 2) {
        int n_close = 0;
        for (uint64_t seed = 0; seed < SEEDS; seed++) {
            reset(state);
            fail_at_random(HOUR - 5 * MIN, HOUR + 20 * MIN, per_min, seed);
            fail_at_random(start_ms, end_ms, 120, SEEDS + seed);
            watch(HOUR + 85 * S, HOUR + 19 * MIN, n_jobs, 0);
            size_t n = list("");
            int64_t early_ms = start_ms - json_integer_value(field(n - 1, "start_ms"));
            int64_t late_ms = json_integer_value(field(n - 1, "end_ms")) - end_ms;
            assert_true(early_ms > -5 * S && late_ms > -5 * S);
            n_close += n == 1 && early_ms < 20 * S && late_ms < 20 * S;
        }
        assert_in_range(n_close, SEEDS * 8 / 10, SEEDS);
    }
}

static json_t *selection_after(int64_t now_ms, const char *key)
{
    calm(now_ms);
    struct dashboard_event *e = dashboard_events_undated(&all);
    if (e != NULL) {
        dashboard_failures_date(&e->failures, now_ms, jobs, n_jobs, true);
    }
    list("");
    return json_object_get(field(0, "jobs"), key);
}

static void the_selection_follows_the_retries(void **state)
{
    (void)state;
    fail_jobs(HOUR + MIN, S, 40);
    for (size_t i = 0; i < n_jobs; i++) {
        jobs[i].is_final = false;
    }
    watch(HOUR + 85 * S, HOUR + 3 * MIN, n_jobs, 0);
    assert_true(json_is_null(selection_after(HOUR + 10 * MIN, "until_ms")));
    assert_true(json_is_true(selection_after(HOUR + 11 * MIN, "retrying")));

    n_jobs = 0; /* they run */
    assert_true(json_is_false(selection_after(HOUR + 12 * MIN, "retrying")));
    fail_jobs(HOUR + 12 * MIN, S, 40);
    fail_jobs(HOUR + 13 * MIN, S, 1); /* another job */
    assert_true(json_is_true(selection_after(HOUR + 14 * MIN, "failed")));
    assert_int_equal(json_integer_value(selection_after(HOUR + 17 * MIN, "until_ms")),
                     HOUR + 12 * MIN + 39 * S + DASHBOARD_FAILURES_MARGIN_MS);
    check_event(0, "failures", HOUR + MIN, HOUR + 99 * S);
    calm(HOUR + 18 * MIN);
    assert_null(dashboard_events_undated(&all));
}

static void no_jobs_are_offered_before_the_first_listing(void **state)
{
    (void)state;
    sample(HOUR,
           (struct wire_tube_row){.name = cb_span_str("mail"), .progress.unusual_failures = 5});
    assert_int_equal(list(""), 1);
    assert_true(json_is_false(json_object_get(field(0, "jobs"), "failed")));
    assert_true(json_is_true(selection_after(HOUR + 30 * S, "failed")));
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
        TEST(failures_span_their_bursts),
        TEST(rare_failures_are_a_burst_too),
        TEST(unlisted_failures_stay_in_the_period),
        TEST(an_open_event_survives_an_overflow),
        TEST(an_unhealthy_member_is_an_event),
        TEST(abandoned_tubes_give_way_to_later_troubles),
        TEST(many_namespaces_cannot_push_outages_out),
        TEST(an_outage_does_not_split_a_trouble),
        TEST(an_older_failure_does_not_replace_jobs_that_are_gone),
        TEST(a_trickle_belongs_to_its_burst),
        TEST(usual_failures_do_not_prolong_an_event),
        TEST(a_slow_start_does_not_prolong_an_event),
        TEST(samples_date_the_start_of_a_cut_listing),
        TEST(deployments_merge_only_within_five_minutes),
        TEST(slow_failures_after_a_burst_belong_to_it),
        TEST(a_small_group_before_a_pause_belongs_to_the_burst),
        TEST(the_text_stays_after_the_end),
        TEST(random_usual_failures_hardly_move_an_event),
        TEST(the_selection_follows_the_retries),
        TEST(no_jobs_are_offered_before_the_first_listing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
