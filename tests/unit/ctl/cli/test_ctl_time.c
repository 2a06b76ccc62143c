/* Checks what each form of a time means, in a zone with summer time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#include "ctl/cli/ctl_time.h"

#define MARCH_1_MS UINT64_C(1772323200000) /* 2026-03-01T00:00:00Z */
#define HOUR_MS UINT64_C(3600000)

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_forms_of_one_moment_agree),
        cmocka_unit_test(an_end_takes_the_latest_meaning),
        cmocka_unit_test(other_numbers_are_seconds_ago),
        cmocka_unit_test(impossible_times_are_refused),
    };
    (void)setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
