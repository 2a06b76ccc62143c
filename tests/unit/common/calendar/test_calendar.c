/* Cron expressions and zones give the times that the manual states. compare.py has the bulk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/calendar/calendar.h"

#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"

static int64_t midnight(int year, int month, int day)
{
    return cb_date_to_day((struct cb_date){year, month, day}) * CB_DAY_S;
}

static struct calendar with_rule(const char *cron, const char *rule)
{
    const struct cb_schedule s = {.cron = cb_span_str(cron), .zone_rule = cb_span_str(rule)};
    return calendar_of(&s, &(struct zone_files){0});
}

static void expect(struct calendar c, int64_t at_s, const char *times)
{
    struct cb_buf text = CB_BUF_NULL;
    while (cb_buf_len(&text) < strlen(times)) {
        at_s = calendar_next(&c, at_s);
        cb_date_format(&text, at_s, zone_at(&c.zone, at_s).offset_s);
        cb_buf_append(&text, cb_buf_len(&text) < strlen(times) ? " " : "", 1);
    }
    assert_string_equal((const char *)text.base, times);
    cb_buf_fini(&text);
}

static void spellings_are_equivalent(void **state)
{
    (void)state;
    static const char *const pairs[][2] = {
        {" @Daily ", "0 0 * * *"},
        {"@weekly", "0 0 * * 7"},
        {"@annually", "0 0 1 JANUARY *"},
        {"00\t09  ? * fri-sun", "0 9 * * 0,5,6"},
        {"5/20 */24 * * 5-7", "5,25,45 0 * * Sunday,fri,sat"},
        {"*/60 * * */5 1/2", "0 0-23 * 1,6,11 1,3,5"},
    };
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        const struct calendar a = with_rule(pairs[i][0], "");
        const struct calendar b = with_rule(pairs[i][1], "");
        assert_memory_equal(a.cron.values, b.cron.values, sizeof(a.cron.values));
    }
}

static void mistakes_are_refused(void **state)
{
    (void)state;
    static const char *const mistakes[] = {"",
                                           "* * * *",
                                           "* * * * * *",
                                           "@reboot",
                                           "60 * * * *",
                                           "* 24 * * *",
                                           "* * 0 * *",
                                           "* * * 13 *",
                                           "* * * * 8",
                                           "*/0 * * * *",
                                           "*/90 * * * *",
                                           "* 22-2 * * *",
                                           "1, * * * *",
                                           "1- * * * *",
                                           "* * LW * *",
                                           "* * L-1 * *",
                                           "* * 1-L * *",
                                           "* * * * L",
                                           "L * * * *",
                                           "* * * * 5#2",
                                           "* * * * mo",
                                           "0 0 30 2 *",
                                           "0 0 31 4,6 */2",
                                           "99999999999 * * * *"};
    for (size_t i = 0; i < sizeof(mistakes) / sizeof(mistakes[0]); i++) {
        struct cb_cron cron;
        struct cb_buf error = CB_BUF_NULL;
        assert_false(cb_cron_parse(&cron, cb_span_str(mistakes[i]), &error));
        assert_true(cb_buf_len(&error) > 0);
        cb_buf_fini(&error);
    }
}

static void rare_days_are_found(void **state)
{
    (void)state;
    expect(with_rule("0 0 29 2 *", ""), midnight(2096, 3, 1), "2104-02-29T00:00:00Z");
    expect(with_rule("0 0 30 2 mon", ""), midnight(2027, 1, 1), "2027-02-01T00:00:00Z");
    expect(with_rule("0 0 1-7 * */7", ""), midnight(2027, 1, 1),
           "2027-01-03T00:00:00Z 2027-02-07T00:00:00Z");
}

static void l_is_the_last_day_of_a_month(void **state)
{
    (void)state;
    expect(with_rule("0 0 L 2-4 *", ""), midnight(2027, 3, 1),
           "2027-03-31T00:00:00Z 2027-04-30T00:00:00Z 2028-02-29T00:00:00Z");
    expect(with_rule("0 0 l,15 * *", BERLIN), midnight(2027, 12, 1),
           "2027-12-15T00:00:00+01:00 2027-12-31T00:00:00+01:00");
    expect(with_rule("0 0 30,L 2 */7", ""), midnight(2027, 3, 1), "2032-02-29T00:00:00Z");
}

static void a_change_of_the_clock_neither_drops_nor_repeats_a_run(void **state)
{
    (void)state;
    expect(with_rule("30 2 * * *", BERLIN), midnight(2027, 3, 28),
           "2027-03-28T03:00:00+02:00 2027-03-29T02:30:00+02:00");
    expect(with_rule("30 2 * * *", BERLIN), midnight(2027, 10, 31),
           "2027-10-31T02:30:00+02:00 2027-11-01T02:30:00+01:00");
    expect(with_rule("30 2 * * *", BERLIN), midnight(2027, 10, 31) + CB_HOUR_S,
           "2027-11-01T02:30:00+01:00");
    expect(with_rule("30 * * * *", BERLIN), midnight(2027, 10, 31),
           "2027-10-31T02:30:00+02:00 2027-10-31T02:30:00+01:00");
    expect(with_rule("@yearly", "EST5EDT,0/0,J365/25"), midnight(2027, 6, 1),
           "2028-01-01T00:00:00-04:00");
}

static void a_minute_with_a_star_keeps_its_intervals(void **state)
{
    (void)state;
    expect(with_rule("*/30 2 * * *", BERLIN), midnight(2027, 10, 31),
           "2027-10-31T02:30:00+02:00 2027-10-31T02:00:00+01:00 2027-10-31T02:30:00+01:00");
    expect(with_rule("*/30 2 * * *", BERLIN), midnight(2027, 3, 28), "2027-03-29T02:00:00+02:00");
    expect(with_rule("0,30 2 * * *", BERLIN), midnight(2027, 10, 31),
           "2027-10-31T02:30:00+02:00 2027-11-01T02:00:00+01:00");
}

static void other_zone_data_do_not_repeat_a_run(void **state)
{
    (void)state;
    const struct calendar without_summer_time = with_rule("0 2 * * *", "CET-1");
    int64_t ran_s = midnight(2027, 7, 1);
    const struct cb_schedule_progress p = {
        .cursor_s = ran_s, .last_due_s = ran_s, .offset_s = 7200};
    expect(without_summer_time, calendar_cursor(&without_summer_time, &p),
           "2027-07-02T02:00:00+01:00");
}

static void the_latest_run_is_found_beyond_the_limit_of_the_count(void **state)
{
    (void)state;
    const struct calendar c = with_rule("*/2 * * * *", BERLIN);
    int64_t latest_s = 0;
    assert_int_equal(calendar_count(&c, midnight(2027, 3, 28), midnight(2027, 3, 29), &latest_s),
                     720);
    assert_int_equal(calendar_count(&c, 0, midnight(2099, 1, 1) + 239, &latest_s),
                     CALENDAR_COUNT_MAX);
    assert_int_equal(latest_s, midnight(2099, 1, 1) + 120);
}

static void only_zone_names_are_read(void **state)
{
    (void)state;
    static const char *const others[] = {"",          "Europe",        "Mars/Olympus",
                                         "localtime", "Europe/../UTC", "right/UTC"};
    struct zone_files files = {0};
    assert_non_null(zone_files_get(&files, cb_span_str("Etc/GMT+5")));
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        assert_null(zone_files_get(&files, cb_span_str(others[i])));
    }
    zone_files_fini(&files);
}

static void a_failed_read_of_a_zone_is_repeated(void **state)
{
    (void)state;
    const struct cb_span name = cb_span_str("Etc/GMT+5");
    struct zone_files files = {0};
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    const struct zone *without_descriptors = zone_files_get(&files, name);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_null(without_descriptors);
    for (unsigned i = 0; i < 500 && zone_files_get(&files, name) == NULL; i++) {
        (void)usleep(10000); /* the read is repeated only in the next second */
    }
    assert_non_null(zone_files_get(&files, name));
    zone_files_fini(&files);
}

static void the_shortest_interval_is_found(void **state)
{
    (void)state;
    static const struct {
        const char *cron;
        int64_t minutes;
    } cases[] = {{"* * * * *", 1},      {"*/25 * * * *", 10},     {"*/25 2 * * *", 25},
                 {"0 1,23 * * *", 120}, {"0 1,23 * * mon", 1320}, {"0 1,23 1,29 2,3 *", 120},
                 {"30 2 * * *", 1440},  {"@yearly", 1440}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct calendar c = with_rule(cases[i].cron, BERLIN);
        assert_int_equal(calendar_shortest_interval_s(&c), cases[i].minutes * 60);
    }
}

/* East of Greenwich, both changes of the next year fall into the last hours of this one. */
static void a_rule_has_a_next_change_also_at_the_end_of_a_year(CB_UNUSED void **state)
{
    struct zone zone;
    int64_t new_year_s = cb_date_to_day((struct cb_date){2028, 1, 1}) * CB_DAY_S;
    assert_true(zone_parse_rule(&zone, cb_span_str("AAA-4BBB,0,0")));
    assert_int_equal(zone_at(&zone, new_year_s - 1).offset_s, 5 * CB_HOUR_S);
    assert_int_equal(zone_at(&zone, new_year_s - 1).until_s, zone_at(&zone, new_year_s).until_s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spellings_are_equivalent),
        cmocka_unit_test(mistakes_are_refused),
        cmocka_unit_test(rare_days_are_found),
        cmocka_unit_test(a_failed_read_of_a_zone_is_repeated),
        cmocka_unit_test(l_is_the_last_day_of_a_month),
        cmocka_unit_test(a_change_of_the_clock_neither_drops_nor_repeats_a_run),
        cmocka_unit_test(a_minute_with_a_star_keeps_its_intervals),
        cmocka_unit_test(other_zone_data_do_not_repeat_a_run),
        cmocka_unit_test(the_latest_run_is_found_beyond_the_limit_of_the_count),
        cmocka_unit_test(a_rule_has_a_next_change_also_at_the_end_of_a_year),
        cmocka_unit_test(only_zone_names_are_read),
        cmocka_unit_test(the_shortest_interval_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
