/* Checks what each form of a time means, in a zone with summer time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "ctl/cli/ctl_time.h"

#define MARCH_1_MS UINT64_C(1772323200000) /* 2026-03-01T00:00:00Z */
#define HOUR_MS UINT64_C(3600000)
#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"

/* Returns 0 if the text is refused. */
static uint64_t read_ms(const char *text, bool is_end)
{
    struct cb_buf error = CB_BUF_NULL;
    uint64_t ms;
    bool ok = ctl_time_read(text, is_end, &ms, &error);
    assert_int_equal(ok, cb_buf_len(&error) == 0);
    cb_buf_fini(&error);
    return ok ? ms : 0;
}

static void all_forms_of_one_moment_agree(void **state)
{
    (void)state;
    static const char *const forms[] = {"2026-03-01 01:00",
                                        "2026-03-01T01:00:00",
                                        "2026-03-01T00:00:00Z",
                                        "2026-03-01 00:00:00 UTC",
                                        "2026-03-01T05:30:00+05:30",
                                        "2026-02-28 19:00:00 -0500",
                                        "2026-03-01T00:00:00.000000Z",
                                        "1772323200"};
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        assert_int_equal(read_ms(forms[i], false), MARCH_1_MS);
    }
    assert_int_equal(read_ms("2026-03-01", false), MARCH_1_MS - HOUR_MS);
    assert_int_equal(read_ms("20260301", false), MARCH_1_MS - HOUR_MS);
    assert_int_equal(read_ms("2026-03-01T00:00:00.25Z", true), MARCH_1_MS + 250);
}

static void an_end_takes_the_latest_meaning(void **state)
{
    (void)state;
    const char *repeated = "2026-10-25 02:30";
    assert_int_equal(read_ms(repeated, false), read_ms("2026-10-25 00:30Z", false));
    assert_int_equal(read_ms(repeated, true), read_ms("2026-10-25 01:30Z", false));
    assert_int_equal(read_ms("2026-03-01T00:00:00Z", true), MARCH_1_MS + 999);
}

static void other_numbers_are_seconds_ago(void **state)
{
    (void)state;
    static const char *const numbers[] = {"90", "19990101", "20261301", "999999999"};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        uint64_t ago_s = strtoull(numbers[i], NULL, 10);
        uint64_t before_s = (uint64_t)time(NULL);
        uint64_t read_s = read_ms(numbers[i], false) / 1000;
        assert_in_range(read_s + ago_s, before_s, (uint64_t)time(NULL) + 1);
    }
}

static void impossible_times_are_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "",           "2026-02-30", "2026-03-01 25:00", "2026-03-01 01:00 x",
        "1969-01-01", "tomorrow",   "1772323200000",    "202603011430"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_int_equal(read_ms(texts[i], false), 0);
    }
}

static void an_age_is_a_duration_or_a_written_date(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        uint64_t seconds, at_ms;
    } cases[] = {{NULL, 0, 0},
                 {"0", 0, 0},
                 {"7d", 604800, 0},
                 {"31536000", 31536000, 0},
                 {"19991231", 19991231, 0},
                 {"21010102", 21010102, 0},
                 {"999999999", 999999999, 0},
                 {"4294967295", 4294967295, 0},
                 {"20260301s", 20260301, 0},
                 {"1772323200s", 1772323200, 0},
                 {"2026-03-01", 0, MARCH_1_MS - HOUR_MS},
                 {"2026-03-01 01:00", 0, MARCH_1_MS},
                 {"2026-03-01T00:00:00Z", 0, MARCH_1_MS}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct cb_buf error = CB_BUF_NULL;
        struct ctl_age age;
        assert_true(ctl_time_read_age(cases[i].text, &age, &error));
        assert_int_equal(age.duration_ms, cases[i].seconds * 1000);
        assert_int_equal(age.at_ms, cases[i].at_ms);
    }
}

static void a_number_that_is_a_time_is_no_age(void **state)
{
    (void)state;
    static const char *const texts[] = {"1000000000", "1772323200", "01772323200", "4102444800",
                                        "20000101",   "20260301",   "21001231",    "1772323200000",
                                        "",           "1.5s",       "2026-02-30"};
    struct cb_buf error = CB_BUF_NULL;
    struct ctl_age age;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_false(ctl_time_read_age(texts[i], &age, &error));
    }
    /* The error has the same moment in a form that is accepted. */
    cb_buf_clear(&error);
    assert_false(ctl_time_read_age("1772323200", &age, &error));
    cb_buf_append(&error, "", 1);
    char *date = strchr((char *)error.base, '\'') + 1;
    *strchr(date, '\'') = '\0';
    assert_true(ctl_time_read_age(date, &age, &error));
    assert_int_equal(age.at_ms, MARCH_1_MS);
    cb_buf_fini(&error);
}

static void a_time_of_day_is_no_zone_and_no_date(void **state)
{
    (void)state;
    assert_int_equal(read_ms("2026-03-01-14:30", false), 0);
    assert_int_equal(read_ms("2026-03-01-13", false), 0);
    assert_int_equal(read_ms("2026-03-01-09:30", false), 0);
    assert_int_equal(read_ms("2026-03-01-0930", false), 0);
    assert_int_equal(read_ms("2026-03-01-00:00", false), 0);
    assert_int_equal(read_ms("2026-03-01T09:00-17:00", false), 0);
    assert_int_equal(read_ms("09:30", false), 0);
    assert_int_equal(read_ms("2026-03-01 -05:00", false), MARCH_1_MS + 5 * HOUR_MS);
    assert_int_equal(read_ms("2026-03-01T00:00-05:00", false), MARCH_1_MS + 5 * HOUR_MS);
}

static void use_zone(const char *zone)
{
    (void)setenv("TZ", zone, 1);
    tzset();
}

static void a_shown_time_means_the_same_in_every_zone(void **state)
{
    (void)state;
    static const char *const zones[] = {"UTC0", "NST3:30", BERLIN};
    const uint64_t repeated_ms = read_ms("2026-10-25 01:30Z", false);
    for (size_t i = 0; i < sizeof(zones) / sizeof(zones[0]); i++) {
        use_zone(zones[i]);
        const struct ctl_date shown = ctl_time_format(repeated_ms);
        use_zone(BERLIN);
        assert_int_equal(read_ms(shown.text, false), repeated_ms);
    }
}

static void only_a_time_beyond_clock_skew_gets_a_warning(void **state)
{
    (void)state;
    const uint64_t quiet[] = {0, MARCH_1_MS - HOUR_MS, MARCH_1_MS, MARCH_1_MS + 60000,
                              read_ms("2026-03-01", true)};
    struct cb_buf out = CB_BUF_NULL;
    for (size_t i = 0; i < sizeof(quiet) / sizeof(quiet[0]); i++) {
        ctl_time_warn_if_future(&out, "--until", quiet[i], MARCH_1_MS);
    }
    assert_int_equal(cb_buf_len(&out), 0);
    ctl_time_warn_if_future(&out, "--until", MARCH_1_MS + 61000, MARCH_1_MS);
    cb_buf_append(&out, "", 1);
    assert_non_null(strstr((char *)out.base, "--until"));
    assert_non_null(strstr((char *)out.base, "2026-03-01 01:01:01 +0100"));
    cb_buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_forms_of_one_moment_agree),
        cmocka_unit_test(an_end_takes_the_latest_meaning),
        cmocka_unit_test(other_numbers_are_seconds_ago),
        cmocka_unit_test(impossible_times_are_refused),
        cmocka_unit_test(an_age_is_a_duration_or_a_written_date),
        cmocka_unit_test(a_number_that_is_a_time_is_no_age),
        cmocka_unit_test(a_time_of_day_is_no_zone_and_no_date),
        cmocka_unit_test(a_shown_time_means_the_same_in_every_zone),
        cmocka_unit_test(only_a_time_beyond_clock_skew_gets_a_warning),
    };
    use_zone(BERLIN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
