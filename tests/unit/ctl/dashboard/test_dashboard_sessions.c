/* Proves that sessions expire, and that guessing passwords and flooding are slow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/dashboard/server/dashboard_sessions.h"

static const struct dashboard_account alice = {"alice", "hash"};

static void sessions_expire_and_are_limited(void **state)
{
    (void)state;
    static struct dashboard_sessions s;
    char token[64];
    (void)snprintf(token, sizeof(token), "%s", dashboard_sessions_open(&s, &alice, 0));
    assert_null(dashboard_sessions_find(&s, "", 0));
    assert_null(dashboard_sessions_find(&s, NULL, 0));
    assert_null(dashboard_sessions_find(&s, token, DASHBOARD_SESSION_S));
    for (int i = 0; i < DASHBOARD_SESSIONS_MAX; i++) {
        assert_non_null(dashboard_sessions_find(&s, token, DASHBOARD_SESSION_S - 1));
        assert_string_not_equal(dashboard_sessions_open(&s, &alice, 1), token);
    }
    assert_null(dashboard_sessions_find(&s, token, 1));
}

static void an_hour_allows_about_sixty_guesses(void **state)
{
    (void)state;
    static struct dashboard_sessions s;
    unsigned guesses = 0;
    for (uint64_t tenths = 0; tenths < 36000; tenths++) {
        guesses += dashboard_sessions_attempt(&s, "alice", tenths / 10) == 0;
    }
    assert_in_range(guesses, 55, 65);
    assert_int_equal(dashboard_sessions_attempt(&s, "bob", 3599), 0);
    (void)dashboard_sessions_open(&s, &alice, 3600);
    for (int i = 0; i < DASHBOARD_FREE_FAILURES; i++) {
        assert_int_equal(dashboard_sessions_attempt(&s, "alice", 3600), 0);
    }
}

static void floods_are_limited(void **state)
{
    (void)state;
    static struct dashboard_sessions s;
    unsigned logins = 0;
    unsigned requests = 0;
    for (int i = 0; i < 1000; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%d", i);
        logins += dashboard_sessions_attempt(&s, name, 1) == 0;
        requests += dashboard_sessions_count(&s, "alice", 1);
    }
    assert_int_equal(logins, DASHBOARD_LOGINS_PER_S);
    assert_int_equal(requests, DASHBOARD_REQUESTS_PER_S);
    assert_true(dashboard_sessions_count(&s, "bob", 1));
    assert_true(dashboard_sessions_count(&s, "alice", 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sessions_expire_and_are_limited),
        cmocka_unit_test(an_hour_allows_about_sixty_guesses),
        cmocka_unit_test(floods_are_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
