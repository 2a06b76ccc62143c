/* Groups take turns, and keep their limits and order as docs/reference/groups.md specifies, also
 * when the machine is reloaded from its records after every line. A body is [GROUP] or
 * [GROUP,KEY]. */
#include "node/jsm/jsm_group.h"

#include <stdio.h>

#include "common/base/cb_limits.h"
#include "unit/node/jsm/policy_rig.h"

#define GROUPED KEY(GROUP) = TEXT("0")
#define ORDERED GROUPED, KEY(ORDERED) = N(1)
#define PUT(body) "d1> put 5 0 60 " body "\n"
#define GETS(job) "c1> reserve-with-timeout 0 => RESERVED " job "\n"
#define GETS_NONE "c1> reserve-with-timeout 0 => TIMED_OUT\n"

static int setup_with(void **state, bool reloads)
{
    *state = jsm_script_create(reloads);
    return 0;
}

static int setup(void **state)
{
    return setup_with(state, false);
}

static int setup_with_reload(void **state)
{
    return setup_with(state, true);
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

/* clang-format off */

static void groups_and_the_jobs_without_one_take_turns(void **state)
{
    jsm_script_run(*state, PUT("[1]"));
    set(*state, POLICY(GROUPED));
    jsm_script_run(*state,
        PUT("x") PUT("[1]") PUT("[1]") PUT("[1]") PUT("[2]") PUT("[2]")
        GETS("1 [1]") GETS("3 [1]") GETS("6 [2]") GETS("2 x")
        "d1> put 4 0 60 [2]\n" PUT("[3]")
        GETS("8 [2]") GETS("9 [3]") GETS("4 [1]") GETS("7 [2]") GETS("5 [1]") GETS_NONE);
    assert_int_equal(counted(*state, 0, CB_ACTION_GROUP_MISSING), 1);
}

static void a_limit_holds_back_only_its_group(void **state)
{
    set(*state, POLICY(GROUPED, KEY(GROUP_CONCURRENCY) = N(2)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[1]") PUT("[1]") GETS("1 [1]") GETS("2 [1]") GETS_NONE
        "tube default ready=2; head c1 ready 3\n"
        PUT("x") PUT("x") PUT("x") GETS("5 x") GETS("6 x") GETS("7 x")
        "c1> reserve-job 4; c2> reserve\n"
        "c1> delete 1; c2< -\n"
        "c1> bury 2 0; c2< RESERVED 3 [1]");
}

static void a_failed_job_blocks_its_group_until_it_leaves(void **state)
{
    set(*state, POLICY(ORDERED, KEY(MAX_ATTEMPTS) = N(2), KEY(DEAD_LETTER) = TEXT("failed")));
    jsm_script_run(*state,
        PUT("[1]") "d1> put 0 0 60 [1]\n" PUT("[1]") PUT("[2]")
        "+1\n" GETS("1 [1]") "c1> release 1 9 3\n" GETS("4 [2]") GETS_NONE
        "+3\n" GETS("1 [1]") "c1> bury 1 0\n" GETS_NONE);
    struct jsm_group_view top[3];
    const struct jsm *m = jsm_script_machine(*state);
    assert_int_equal(jsm_read_top_groups(m, 0, JSM_GROUPS_LARGEST, top, 3), 2);
    assert_true(top[0].jobs == 3 && top[0].blocker == 1 && top[1].jobs == 1 && top[1].blocker == 0);
    assert_int_equal(jsm_read_groups(m, 0).blocked_ns, 3 * CB_NS_PER_S);
    jsm_script_run(*state,
        "c1> kick 1\n" GETS("1 [1]") "c1> release 1 0 0\n" GETS("1 [1]") "c1> release 1 0 0\n"
        GETS("2 [1]"));
    assert_int_equal(jsm_read_groups(jsm_script_machine(*state), 0).blocked_ns, 0);
    (void)operate(*state, (struct cb_command){
        .op = CB_OP_REDRIVE, .id = 1, .tube = cb_span_str("failed"), .kicks = 1});
    jsm_script_run(*state, GETS_NONE "c1> delete 2\n" GETS("1 [1]"));
}

static void a_delayed_put_joins_the_order_when_it_is_due(void **state)
{
    set(*state, POLICY(ORDERED));
    jsm_script_run(*state,
        "d1> put 0 5 60 [1]\n" PUT("[1]") PUT("[1]") GETS("2 [1]") "+5\n" PUT("[1]")
        "c1> delete 2\n" GETS("3 [1]") "c1> delete 3\n" GETS("1 [1]"));
}

static void below_level_7_waiting_for_the_group_does_not_count_toward_expire(void **state)
{
    jsm_script_run(*state, "level 6");
    set(*state, POLICY(ORDERED, KEY(EXPIRE) = N(10)));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") PUT("[1]") PUT("[1]") GETS("1 [1]") "c1> bury 1 0; +100");
    assert_int_equal(expire(*state), 0);
    jsm_script_run(*state,
        "c1> delete 1; +9; c1> reserve-job 4; +20; c1> delete 4; +9\n"
        GETS("2 [1]") "c1> release 2 0 0; +1\n"
        GETS("3 [1]") "job 2 -\n" PUT("[1]") PUT("[1]") "c1> bury 3 0; +100");
    set(*state, POLICY(KEY(EXPIRE) = N(10)));
    assert_int_equal(expire(*state), 0);
    jsm_script_run(*state, "+9\n" GETS("5 [1]") "+1; c1> reserve-with-timeout 0; job 6 -");
}

static void only_the_last_job_absorbs_a_put(void **state)
{
    set(*state, POLICY(ORDERED, KEY(UNIQUE) = TEXT("1")));
    jsm_script_run(*state,
        PUT("[1,7] => INSERTED 1") PUT("[1,8] => INSERTED 2") PUT("[1,7] => INSERTED 3")
        PUT("[1,7] => INSERTED 3") PUT("[2,7] => INSERTED 4") PUT("[null,7] => INSERTED 5")
        "d1> put 0 9 60 [1,9] => INSERTED 6; d1> put 0 9 60 [1,9] => INSERTED 6\n"
        PUT("[1,9] => INSERTED 7"));
    set(*state, POLICY(ORDERED, KEY(UNIQUE) = TEXT("1"), KEY(ON_DUPLICATE) = N(1)));
    jsm_script_run(*state,
        PUT("[1,7] => INSERTED 8") PUT("[1,7,0] => INSERTED 8") "tube default ready=7");
}

static void an_update_replaces_a_job_that_is_not_due(void **state)
{
    set(*state, POLICY(ORDERED, KEY(UNIQUE) = TEXT("1"), KEY(ON_DUPLICATE) = N(1)));
    jsm_script_run(*state,
        "d1> put 5 9 60 [1,7,1]\n" PUT("[1,8]") PUT("[1,7,2] => INSERTED 1")
        GETS("2 [1,8]") "c1> delete 2\n" GETS("1 [1,7,2]"));
}

static void memory_is_reserved_for_groups_that_split(void **state)
{
    enum { GROUPS = 200 };
    set(*state, POLICY(GROUPED, KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("failed")));
    struct jsm_memory full = {0};
    for (int i = 0; i < 3 * GROUPS; i++) {
        char line[80];
        if (i < 2 * GROUPS) {
            (void)snprintf(line, sizeof(line), "d1> put 5 0 60 [%d]", i % GROUPS);
            full = jsm_read_memory(jsm_script_machine(*state));
        } else {
            (void)snprintf(line, sizeof(line), "c1> reserve; c1> release %d 0 0", i % GROUPS + 1);
        }
        jsm_script_run(*state, line);
    }
    const struct jsm_memory split = jsm_read_memory(jsm_script_machine(*state));
    assert_in_range(split.jobs, full.jobs / 4 * 5, (full.jobs + full.split_groups) / 6 * 7);
    assert_int_equal(split.split_groups, 0);
}

static void an_update_can_move_a_key_to_another_group(void **state)
{
    set(*state, POLICY(GROUPED, KEY(GROUP_CONCURRENCY) = N(1), KEY(UNIQUE) = TEXT("1"),
                       KEY(ON_DUPLICATE) = N(1)));
    jsm_script_run(*state,
        PUT("[1,6]") GETS("1 [1,6]") PUT("[2,7]") PUT("[1,7]") GETS_NONE "tube default ready=1");
}

static void bulk_operations_keep_the_order(void **state)
{
    set(*state, POLICY(ORDERED));
    jsm_script_run(*state,
        "d1> put 5 7 60 [1]; d1> put 0 8 60 [1]; d1> put 5 9 60 [2]; d1> put 5 9 60 [3]\n"
        "steps 2; d1> kick 9; tube default ready=4\n"
        "tick\n" GETS("1 [1]") GETS("3 [2]") GETS("4 [3]") GETS_NONE
        "c2> reserve; c1> close\ntick\ntick\ntick\ntick\n"
        "c2< RESERVED 1 [1]; tube default ready=3");
}

static void new_rules_apply_to_existing_groups(void **state)
{
    set(*state, POLICY(GROUPED));
    jsm_script_run(*state,
        PUT("[1]") PUT("[2]") PUT("[3]") PUT("[1]") PUT("[2]") PUT("[3]")
        GETS("1 [1]") GETS("2 [2]") GETS("3 [3]") "steps 1");
    set(*state, POLICY(ORDERED));
    jsm_script_run(*state, "c2> reserve\ntick\ntick\ntick; c2< -");
    set(*state, POLICY(KEY(MAX_JOBS) = N(9)));
    jsm_script_run(*state, "due 0\ntick\ntick\ntick; c2< RESERVED 4 [1]");
}

static void a_bulk_kick_does_not_count_the_wait_toward_expire(void **state)
{
    set(*state, POLICY(ORDERED, KEY(EXPIRE) = N(10)));
    for (unsigned id = 1; id <= 9; id++) {
        char lines[128];
        snprintf(lines, sizeof(lines), "d1> put 5 0 60 [%d]; c1> reserve-job %u; c1> bury %u 5",
                 id == 1 || id == 9, id, id);
        jsm_script_run(*state, lines);
    }
    jsm_script_run(*state, "steps 1; d1> kick 9\n" GETS("1 [1]") "+20; c1> delete 1; steps 99\n"
        "tick\n");
    (void)expire(*state);
    jsm_script_run(*state, "job 9 kicks=1");
}

static void ordered_does_not_change_unique_for_jobs_without_a_group(void **state)
{
    set(*state, POLICY(KEY(GROUP) = TEXT("5"), KEY(ORDERED) = N(1), KEY(UNIQUE) = TEXT("0"),
                       KEY(ON_DUPLICATE) = N(1)));
    jsm_script_run(*state,
        PUT("[7,1]") GETS("1 [7,1]") PUT("[7,2]") "c1> release 1 5 0\n" PUT("[7,3]")
        "tube default ready=1");
}

static void a_new_job_does_not_put_its_tube_behind_other_tubes(void **state)
{
    set(*state, POLICY(GROUPED));
    jsm_script_run(*state,
        PUT("[1]") PUT("[1]") "d1> use other\n" PUT("x") PUT("x") "d1> use default\n"
        PUT("[2]") PUT("[2]") "c1> watch other\n"
        GETS("1 [1]") GETS("5 [2]") GETS("2 [1]") GETS("3 x") GETS("4 x") GETS("6 [2]"));
}

static bool count_job(void *count, const struct jsm_job_view *job)
{
    (void)job;
    ++*(unsigned *)count;
    return true;
}

static void blocking_jobs_do_not_use_up_a_listing(void **state)
{
    set(*state, POLICY(ORDERED));
    jsm_script_run(*state,
        PUT("[1]") PUT("[2]") PUT("[3]") PUT("[4]") PUT("[1]") PUT("[2]") PUT("[3]") PUT("[4]")
        GETS("1 [1]") GETS("2 [2]") GETS("3 [3]") GETS("4 [4]") "c1> bury 1 0; c1> release 2 0 9");
    unsigned count = 0;
    const struct jsm_listing l = {.tube = cb_span_str("default"), .order = JSM_ORDER_PRIORITY,
        .states = JSM_STATE_BIT(CB_STATE_READY), .steps = 4, .visit = count_job, .data = &count};
    assert_int_not_equal(jsm_list(jsm_script_machine(*state), &l), 0);
    assert_int_equal(count, 2);
}

/* clang-format on */

int main(void)
{
#define TEST(name)                                                                                 \
    cmocka_unit_test_setup_teardown(name, setup, teardown),                                        \
        cmocka_unit_test_setup_teardown(name, setup_with_reload, teardown)
    const struct CMUnitTest tests[] = {
        TEST(groups_and_the_jobs_without_one_take_turns),
        TEST(a_limit_holds_back_only_its_group),
        TEST(a_failed_job_blocks_its_group_until_it_leaves),
        TEST(a_delayed_put_joins_the_order_when_it_is_due),
        TEST(below_level_7_waiting_for_the_group_does_not_count_toward_expire),
        TEST(only_the_last_job_absorbs_a_put),
        TEST(an_update_replaces_a_job_that_is_not_due),
        cmocka_unit_test_setup_teardown(memory_is_reserved_for_groups_that_split, setup, teardown),
        TEST(an_update_can_move_a_key_to_another_group),
        TEST(bulk_operations_keep_the_order),
        TEST(new_rules_apply_to_existing_groups),
        TEST(a_new_job_does_not_put_its_tube_behind_other_tubes),
        TEST(blocking_jobs_do_not_use_up_a_listing),
        TEST(a_bulk_kick_does_not_count_the_wait_toward_expire),
        TEST(ordered_does_not_change_unique_for_jobs_without_a_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
