/* Proves that run times are shown at the time of their runs, although the leader reports them for
 * up to ten minutes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/dashboard/monitor/dashboard_times.h"

#define PERIOD_S 300
#define DAY_S 86400
#define FAST_MS 2
#define SLOW_MS 6000

static struct dashboard_times all;
static json_t *segments;

/* It is measured since `since_s`, and its runs are slow from `slow_s` for a minute. */
struct tube {
    const char *name;
    int64_t since_s, slow_s, last_run_s;
};

static int reset(void **state)
{
    (void)state;
    dashboard_times_fini(&all);
    json_decref(segments);
    segments = NULL;
    return 0;
}

/* Returns what the leader reports: the previous period and the current one. */
static struct wire_tube_row row_of(const struct tube *t, int64_t now_s)
{
    int64_t periods = (now_s - t->since_s) / PERIOD_S;
    int64_t from_s = t->since_s + (periods > 0 ? periods - 1 : 0) * PERIOD_S;
    int64_t runs = (now_s < t->last_run_s ? now_s : t->last_run_s) - from_s;
    bool is_slow = t->slow_s < now_s && t->slow_s + 60 > from_s;
    return (struct wire_tube_row){
        .name = cb_span_str(t->name),
        .activity = {.window_ms = runs > 0 ? (uint64_t)(now_s - from_s) * 1000 : 0,
                     .runs = (uint64_t)runs,
                     .run_p50_us = FAST_MS * UINT64_C(1000),
                     .run_p99_us = (is_slow ? SLOW_MS : FAST_MS) * UINT64_C(1000)}};
}

static void watch(int64_t from_s, int64_t to_s, struct tube a, struct tube b)
{
    for (int64_t now_s = from_s; now_s <= to_s; now_s += 30) {
        const struct wire_tube_row rows[] = {row_of(&a, now_s), row_of(&b, now_s)};
        dashboard_times_sample(&all, now_s, rows, 2);
    }
}

static int64_t number(const json_t *segment, size_t i)
{
    return json_integer_value(json_array_get(segment, i));
}

/* Returns 0 if no segment has that time. */
static int64_t p99_at(const char *tube, int64_t at_s)
{
    json_decref(segments);
    segments = dashboard_times_json(&all, cb_span_str(tube), DASHBOARD_RUN);
    for (size_t i = 0; i < json_array_size(segments); i++) {
        const json_t *s = json_array_get(segments, i);
        if (number(s, 0) <= at_s && at_s < number(s, 1)) {
            assert_true(number(s, 2) - 60 <= at_s && at_s <= number(s, 3) + 60);
            return number(s, 5);
        }
    }
    return 0;
}

static const struct tube fast = {"fast", 10, -DAY_S, INT32_MAX};

static void an_incident_stays_in_its_period(void **state)
{
    for (int64_t phase_s = 0; phase_s < PERIOD_S; phase_s += 7) {
        int64_t period_s = phase_s + 900;
        watch(400, 3000, (struct tube){"db", phase_s, period_s + 100, INT32_MAX}, fast);
        for (int i = 0; i < 2; i++) {
            const char *tube = i == 0 ? "db" : "";
            assert_int_equal(p99_at(tube, period_s - 60), FAST_MS);
            assert_int_equal(p99_at(tube, period_s + 100), SLOW_MS);
            assert_int_equal(p99_at(tube, period_s + 160), SLOW_MS);
            assert_int_equal(p99_at(tube, period_s + PERIOD_S + 60), FAST_MS);
        }
        assert_int_equal(p99_at("fast", period_s + 100), FAST_MS);
        assert_int_equal(p99_at("other", period_s + 100), 0);
        reset(state);
    }
}

static void a_restart_keeps_the_unfinished_period(void **state)
{
    (void)state;
    watch(30, 840, (struct tube){"db", 0, 720, INT32_MAX}, fast);
    watch(990, 2000, (struct tube){"db", 960, -DAY_S, INT32_MAX}, fast);
    assert_int_equal(p99_at("db", 450), FAST_MS);
    assert_int_equal(p99_at("db", 750), SLOW_MS);
    assert_int_equal(p99_at("db", 900), 0);
    assert_int_equal(p99_at("db", 1000), FAST_MS);
}

static void an_idle_time_has_no_value(void **state)
{
    (void)state;
    watch(30, 2000, (struct tube){"db", 0, 400, 500}, fast);
    assert_int_equal(p99_at("db", 430), SLOW_MS);
    assert_int_equal(p99_at("db", 700), 0);
}

static void memory_is_limited(void **state)
{
    (void)state;
    for (int i = 0; i <= DASHBOARD_TIMES_TUBES_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "t%d", i);
        const struct wire_tube_row row = row_of(&(struct tube){name, 0, 0, 60}, 60);
        dashboard_times_sample(&all, 60, &row, 1);
    }
    assert_int_equal(all.n, DASHBOARD_TIMES_TUBES_MAX);
    watch(DAY_S, INT64_C(3) * DAY_S, (struct tube){"db", 0, 2 * DAY_S + 700, INT32_MAX}, fast);
    assert_int_equal(all.n, 2);
    assert_int_equal(p99_at("db", 2 * DAY_S + 700), SLOW_MS);
}

#define TEST(name) cmocka_unit_test_teardown(name, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_incident_stays_in_its_period),
        TEST(a_restart_keeps_the_unfinished_period),
        TEST(an_idle_time_has_no_value),
        TEST(memory_is_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
