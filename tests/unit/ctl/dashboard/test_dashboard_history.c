/* Proves that graphs keep peaks for 24 hours, show gaps, and use limited memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/dashboard/monitor/dashboard_history.h"

#define DAY_S UINT64_C(86400)

static void sample(struct dashboard_history *h, uint64_t now_s, const char *name, uint64_t value)
{
    dashboard_history_begin(h, now_s);
    dashboard_history_add(h, cb_span_str(name), value);
}

static void check_start(const struct dashboard_history *h, const char *name, const char *start)
{
    struct cb_buf text = CB_BUF_NULL;
    cli_json_append(&text, dashboard_history_json(h, cb_span_str(name)));
    assert_true(cb_buf_len(&text) >= strlen(start));
    assert_memory_equal(cb_buf_span(&text).ptr, start, strlen(start));
    cb_buf_fini(&text);
}

static void peaks_last_for_a_day(void **state)
{
    (void)state;
    struct dashboard_history h = {0};
    sample(&h, DAY_S, "mail", 9);
    sample(&h, DAY_S + 30, "mail", 2);
    sample(&h, DAY_S + 600, "ma", 4);
    check_start(&h, "mail", "[9,null,0]");
    check_start(&h, "ma", "[0,null,4]");
    sample(&h, 2 * DAY_S - 1, "mail", 1);
    check_start(&h, "mail", "[9,null,0,null,");
    sample(&h, 2 * DAY_S, "mail", 3);
    check_start(&h, "mail", "[0,null,");
    sample(&h, 3 * DAY_S - 1, "mail", 1);
    check_start(&h, "mail", "[3,null,");
    dashboard_history_fini(&h);
}

static void old_tubes_make_way(void **state)
{
    (void)state;
    struct dashboard_history h = {0};
    for (int i = 0; i < DASHBOARD_HISTORY_SERIES_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%05d", i);
        sample(&h, 0, name, 1);
    }
    sample(&h, 0, "late", 5);
    check_start(&h, "late", "[]");
    check_start(&h, "12345", "[1]");
    sample(&h, DAY_S, "late", 5);
    check_start(&h, "late", "[5]");
    dashboard_history_fini(&h);
}

static void lows_show_a_dip(void **state)
{
    (void)state;
    struct dashboard_history h = {0};
    static const uint64_t rates[] = {120, 120, 120, 72, 190, 130, 0, 120, 120};
    for (size_t i = 0; i < sizeof(rates) / sizeof(rates[0]); i++) {
        dashboard_history_begin(&h, DAY_S + i * 100);
        dashboard_history_add_low(&h, cb_span_str("mail"), rates[i]);
    }
    check_start(&h, "mail", "[120,72,0]");
    dashboard_history_fini(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(peaks_last_for_a_day),
        cmocka_unit_test(old_tubes_make_way),
        cmocka_unit_test(lows_show_a_dip),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
