/* Proves that a name keeps its last good address, follows a change, and is not delayed by the
 * blocked lookups of other names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/sys/cb_resolve.h"

#define WAIT_FOR(condition)                                                                        \
    for (unsigned ms = 0; !(condition); ms++) {                                                    \
        assert_true(ms < 30000);                                                                   \
        (void)usleep(1000);                                                                        \
    }

static atomic_uint record; /* 0: the name does not exist */
static atomic_uint lookups;
static atomic_bool is_silent;

static void lookup(const char *host, struct cb_resolved *out)
{
    while (host[0] == 's' && is_silent) {
        (void)usleep(1000);
    }
    out->at[0].v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = record};
    out->count = out->at[0].v4.sin_addr.s_addr != 0;
    lookups++;
}

static void the_last_good_address_is_kept(void **state)
{
    (void)state;
    const struct cb_addr a = {.kind = CB_ADDR_NAME, .host = "a", .port = 7};
    struct cb_resolved found;
    WAIT_FOR(cb_resolve(&a, &found) == CB_RESOLVE_FAILED);
    record = 1;
    WAIT_FOR(cb_resolve(&a, &found) == CB_RESOLVE_OK);
    assert_int_equal(ntohs(found.at[0].v4.sin_port), 7);
    record = 0;
    lookups = 0;
    WAIT_FOR(cb_resolve(&a, &found) == CB_RESOLVE_OK && lookups >= 3);
    assert_false(cb_resolve_has_moved(&a, &found.at[0]));
    record = 2;
    WAIT_FOR(cb_resolve_has_moved(&a, &found.at[0]));
}

static void silent_names_delay_no_other(void **state)
{
    (void)state;
    struct cb_addr a = {.kind = CB_ADDR_NAME};
    struct cb_resolved found;
    record = 1;
    is_silent = true;
    for (unsigned i = 0; i < 16; i++) {
        (void)snprintf(a.host, sizeof a.host, "silent%u", i);
        assert_int_equal(cb_resolve(&a, &found), CB_RESOLVE_PENDING);
    }
    for (unsigned i = 0; i <= CB_RESOLVE_NAMES_MAX; i++) { /* also overflows the cache */
        (void)snprintf(a.host, sizeof a.host, "other%u", i);
        WAIT_FOR(cb_resolve(&a, &found) == CB_RESOLVE_OK);
    }
    is_silent = false;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_good_address_is_kept),
        cmocka_unit_test(silent_names_delay_no_other),
    };
    cb_resolve_set_lookup(lookup);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
