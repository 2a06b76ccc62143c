/* Proves that --where selects exactly one value of one field, and refuses other comparisons, and
 * that each option for a time compares its own event. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_condition.h"
#include "common/base/cb_extras.h"
#include "ctl/jobs/ctl_filter.h"

#define X50 "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"
#define LONG X50 X50 X50

static void values_are_compared_exactly(void **state)
{
    (void)state;
    static const struct {
        const char *where, *body;
        bool matches;
    } cases[] = {
        {"t=7", "{\"t\": 7}", true},
        {"json:t=7", "{\"t\":\"7\"}", true},
        {"t=7", "{\"t\":70}", false},
        {"t=7", "{\"u\":{\"t\":7}}", false},
        {"t=7", "", false},
        {"a[1].b=x=/", "{\"a\":[0,{\"b\":\"x=\\/\"}]}", true},
        {"t=", "{\"t\":\"\"}", true},
        {"t=", "{}", false},
        {"t=null", "{\"t\":null}", false},
        {"t=" LONG "a", "{\"t\":\"" LONG "a\"}", true},
        {"t=" LONG "a", "{\"t\":\"" LONG "b\"}", false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct ctl_filter f = {0};
        assert_null(ctl_filter_add_field(&f, cases[i].where));
        assert_int_equal(ctl_filter_matches(&f, cb_span_str(cases[i].body), 0, CB_SPAN_NULL),
                         cases[i].matches);
    }
}

static void all_parts_must_match(void **state)
{
    (void)state;
    struct ctl_filter f = {.grep = {"x"}};
    assert_null(ctl_filter_add_field(&f, "0=1"));
    assert_null(ctl_filter_add_field(&f, "1=2"));
    assert_true(ctl_filter_matches(&f, cb_span_str("[1,2,\"x\"]"), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&f, cb_span_str("[0,2,\"x\"]"), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&f, cb_span_str("[1,0,\"x\"]"), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&f, cb_span_str("[1,2]"), 0, CB_SPAN_NULL));
    f.grep[1] = "y";
    assert_true(ctl_filter_matches(&f, cb_span_str("[1,2,\"x\"]"), 0, cb_span_str("y")));
    assert_false(ctl_filter_matches(&f, cb_span_str("[1,2,\"x\"]"), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&f, cb_span_str("[1,2,\"y\"]"), 0, CB_SPAN_NULL));
}

static void mistakes_are_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {"", "t", "=7", "t!=7", "t<=7", "t==7", "t = 7", "a[*]=7"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_non_null(ctl_filter_add_field(&(struct ctl_filter){0}, texts[i]));
    }
}

#define NOW_MS 100000

static void periods_compare_the_put_or_the_failure(void **state)
{
    (void)state;
    static const struct {
        struct ctl_period put, failed;
        uint64_t cause_ago_ms;
        enum ctl_time_match match;
    } cases[] = {
        /* The job was put at 50000. */
        {{0, 0}, {0, 0}, 0, CTL_TIME_MATCHES},
        {{50000, 50000}, {0, 0}, 1000, CTL_TIME_MATCHES},
        {{50001, 0}, {0, 0}, 1000, CTL_TIME_DIFFERS},
        {{0, 49999}, {0, 0}, 1000, CTL_TIME_DIFFERS},
        {{0, 0}, {99000, 99000}, 1000, CTL_TIME_MATCHES},
        {{0, 0}, {99001, 0}, 1000, CTL_TIME_DIFFERS},
        {{0, 0}, {0, 98999}, 1000, CTL_TIME_DIFFERS},
        {{0, 0}, {1, 0}, 0, CTL_TIME_UNKNOWN},
        {{0, 0}, {0, NOW_MS}, 0, CTL_TIME_UNKNOWN},
        {{50001, 0}, {1, 0}, 0, CTL_TIME_DIFFERS},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct ctl_filter f = {.put = cases[i].put, .failed = cases[i].failed};
        /* A later page has greater ages, and must select the same jobs. */
        for (uint64_t later_ms = 0; later_ms <= 60000; later_ms += 60000) {
            const struct wire_job_row job = {
                .age_ms = 50000 + later_ms,
                .cause_ago_ms = cases[i].cause_ago_ms != 0 ? cases[i].cause_ago_ms + later_ms : 0};
            assert_int_equal(ctl_filter_match_times(&f, &job, NOW_MS + later_ms), cases[i].match);
        }
    }
}

static void an_old_job_can_be_recent(void **state)
{
    (void)state;
    static const struct {
        struct wire_job_row job; /* 50 s old */
        bool is_recent;          /* within 10 s */
    } cases[] = {
        {{.delay = 0}, false},
        {{.due_age_ms = 40000}, false},
        {{.due_age_ms = 45000}, true},
        {{.delay = 45}, true},
        {{.due_age_ms = 60000}, false},
        {{.cause = CB_CAUSE_BURY}, false},
        {{.cause = CB_CAUSE_BURY, .cause_ago_ms = 9999}, true},
        {{.cause = CB_CAUSE_BURY, .cause_ago_ms = 10000}, false},
        {{.cause = CB_CAUSE_POSTPONED, .cause_ago_ms = 1000, .delay = 5}, false},
        {{.cause = CB_FAILURE_RELEASE, .cause_ago_ms = 20000, .delay = 15}, true},
        {{.cause = CB_FAILURE_RELEASE,
          .cause_ago_ms = 20000,
          .delay = 15,
          .origin = {(const uint8_t *)"a", 1}},
         false},
    };
    const struct ctl_filter by_duration = {.min_age_ms = 10000};
    const struct ctl_filter by_date = {.put.until_ms = NOW_MS - 10000};
    const struct ctl_filter any = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct wire_job_row job = cases[i].job;
        job.age_ms = 50000;
        assert_int_equal(ctl_filter_is_recent(&by_duration, &job, NOW_MS), cases[i].is_recent);
        assert_int_equal(ctl_filter_is_recent(&by_date, &job, NOW_MS), cases[i].is_recent);
        assert_false(ctl_filter_is_recent(&any, &job, NOW_MS));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_compared_exactly),
        cmocka_unit_test(all_parts_must_match),
        cmocka_unit_test(mistakes_are_refused),
        cmocka_unit_test(periods_compare_the_put_or_the_failure),
        cmocka_unit_test(an_old_job_can_be_recent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
