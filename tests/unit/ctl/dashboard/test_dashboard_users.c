/* Proves that each line of --users either lets its user log in, or is reported as invalid. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/dashboard/server/dashboard_config.h"
#include "ctl/dashboard/server/dashboard_users.h"

/* Hashes of "secret". */
#define BCRYPT "$2y$04$aCXik4N7PdgVc82wjJWrXuj5XqVGrWiQo42FlSiIJVHrV35KrwMt2"
#define SHA256 "$5$salt$kpa26zwgX83BPSR8d7w93OIXbFt/d3UOTZaAu5vsTM6"
#define SHA512                                                                                     \
    "$6$salt$egUxKNxDs8kPfh8iPMNcosMhb2eWah6d3R44JDm5Rj"                                           \
    "/j/XWR5E33QPd0YmHXoDHOIDR6kL5D3JcQcz0O8FHE00"
#define YESCRYPT "$y$j75$salt$7AaIs0B9f0jwZeNZA4Sj0ZD7EbU9CAsq4yRR0uTeR04"

static bool is_accepted(const char *text)
{
    struct dashboard_account alice = {.name = "alice"};
    struct cb_buf error = CB_BUF_NULL;
    char path[32];
    FILE *file = tmpfile();
    assert_true(file != NULL && fputs(text, file) >= 0 && fflush(file) == 0);
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fileno(file));
    bool ok = dashboard_users_check(path, &error);
    assert_true(!ok || dashboard_users_verify(path, &alice, "secret"));
    cb_buf_fini(&error);
    (void)fclose(file);
    return ok;
}

static void each_kind_of_hash_works(void **state)
{
    (void)state;
    assert_true(is_accepted("alice:" BCRYPT ":Alice:alice@example.org\n"));
    assert_true(is_accepted("alice:" SHA256));
    assert_true(is_accepted("alice:" SHA512));
    assert_true(is_accepted("alice:" YESCRYPT));
}

static void a_byte_order_mark_and_spaces_are_ignored(void **state)
{
    (void)state;
    assert_true(is_accepted("\xef\xbb\xbf"
                            "alice:" BCRYPT "\r\n"));
    assert_true(is_accepted("  # the team\n\talice : " BCRYPT " \n"));
}

static void a_hash_of_the_wrong_length_is_refused(void **state)
{
    (void)state;
    assert_false(is_accepted("alice:$2y$04$aCXik4N7PdgVc82wjJWrXuj5XqVGrWiQo\n"));
    assert_false(is_accepted("alice:" BCRYPT " # operations\n"));
    assert_false(is_accepted("alice:" BCRYPT "bob:" BCRYPT "\n"));
}

static void a_weak_hash_locks_out_only_its_user(void **state)
{
    (void)state;
    assert_true(is_accepted("bob:$apr1$salt$hash\nalice:" BCRYPT "\n"));
    assert_false(is_accepted("bob:$apr1$salt$hash\n"));
}

static void spaces_around_an_admin_are_ignored(void **state)
{
    (void)state;
    const struct dashboard_config c = {.admins = " alice , Bob Smith ,"};
    assert_true(dashboard_config_is_admin(&c, "alice"));
    assert_true(dashboard_config_is_admin(&c, "Bob Smith"));
    assert_false(dashboard_config_is_admin(&c, "Bob"));
    assert_false(dashboard_config_is_admin(&c, "alice "));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_of_hash_works),
        cmocka_unit_test(a_byte_order_mark_and_spaces_are_ignored),
        cmocka_unit_test(a_hash_of_the_wrong_length_is_refused),
        cmocka_unit_test(a_weak_hash_locks_out_only_its_user),
        cmocka_unit_test(spaces_around_an_admin_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
