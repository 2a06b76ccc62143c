/* Which member a backup is fetched from, and what a tally lets pass. */
#include "unit/ctl/archive/sample.h"

#include "ctl/cmd/backup/fetch.h"
#include "ctl/cmd/backup/tally.h"

static void a_follower_is_asked_while_one_is_well(void **state)
{
    (void)state;
    struct cb_buf error = CB_BUF_NULL;
    struct ctl_status s = {
        .n = 3,
        .leader = "b",
        .members = {{.name = "a", .alive = true, .voter = true, .applied = 7},
                    {.name = "b", .alive = true, .voter = true, .applied = 9, .serving = true},
                    {.name = "c", .alive = true, .voter = true, .applied = 8}},
    };
    assert_string_equal(fetch_choose(&s, NULL, &error)->name, "c");
    s.members[2].trouble[0] = '!';
    assert_string_equal(fetch_choose(&s, NULL, &error)->name, "a");
    s.members[0].alive = false;
    assert_string_equal(fetch_choose(&s, NULL, &error)->name, "b");
    assert_null(fetch_choose(&s, "a", &error));
    sample_assert_says(&error, "no member named a");
    s.leader[0] = '\0';
    s.members[1].serving = false;
    assert_null(fetch_choose(&s, NULL, &error));
    sample_assert_says(&error, "--member");
    assert_string_equal(fetch_choose(&s, "c", &error)->name, "c");
}

static void only_the_named_tubes_pass(void **state)
{
    (void)state;
    const struct cb_option_list all = {0}, some = {{"mai", "mail"}, 2};
    struct tally first, second;
    sample_pour(tally_sink(&first, &some, tally_sink(&second, &all, NULL)));
    assert_true(!first.is_found[0] && first.is_found[1]);
    assert_int_equal(second.jobs, 3);
    assert_int_equal(second.in_state[CB_STATE_BURIED], 2);
    assert_int_equal(second.largest, sample_job(3).body.len);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_is_asked_while_one_is_well),
        cmocka_unit_test(only_the_named_tubes_pass),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
