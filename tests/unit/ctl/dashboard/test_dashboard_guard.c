/* Proves that only the dashboard's own page, with the whole token, is let in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/dashboard/server/dashboard_guard.h"

static void every_byte_of_the_token_counts(void **state)
{
    (void)state;
    struct dashboard_guard g, other;
    char path[64];
    dashboard_guard_init(&g);
    dashboard_guard_init(&other);
    assert_null(dashboard_guard_admit(&g, other.prefix, "localhost", NULL));
    for (size_t i = 0; i < DASHBOARD_PREFIX_LEN; i++) {
        (void)snprintf(path, sizeof(path), "%sjobs", g.prefix);
        assert_string_equal(dashboard_guard_admit(&g, path, "localhost", NULL), "jobs");
        path[i] = 'x';
        assert_null(dashboard_guard_admit(&g, path, "localhost", NULL));
        path[i] = '\0';
        assert_null(dashboard_guard_admit(&g, path, "localhost", NULL));
    }
}

static void other_hosts_and_origins_are_refused(void **state)
{
    (void)state;
    static const char *const refused[][2] = {
        {NULL, NULL},
        {"", NULL},
        {"localhost.invalid:81", NULL},
        {"127.0.0.1.invalid", "http://127.0.0.1.invalid"},
        {"127.0.0.1:81", "http://127.0.0.1:82"},
        {"127.0.0.1:81", "null"},
    };
    struct dashboard_guard g;
    dashboard_guard_init(&g);
    assert_non_null(dashboard_guard_admit(&g, g.prefix, "127.0.0.1:81", "http://127.0.0.1:81"));
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
        assert_null(dashboard_guard_admit(&g, g.prefix, refused[i][0], refused[i][1]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_byte_of_the_token_counts),
        cmocka_unit_test(other_hosts_and_origins_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
