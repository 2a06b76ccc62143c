/* Tubes that only a rate keeps, and the limits that the leader's quotas lower. */
#include "unit/node/jsm/policy_rig.h"

static int setup(void **state)
{
    *state = jsm_script_create(true);
    return 0;
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

static void set_quotas(struct jsm_script *s, struct jsm_lowered_limits quotas)
{
    jsm_script_apply(s, &(struct jsm_item){.kind = JSM_ITEM_LOWER_LIMITS, .lowered = quotas}, 1);
}

static void the_idle_tube_with_the_fewest_grants_is_forgotten(void **state)
{
    struct jsm_script *s = *state;
    set(s, POLICY_OF("*", KEY(RATE) = PAIR(2, 60)));
    set_quotas(s, (struct jsm_lowered_limits){.idle_tubes = 2});
    jsm_script_run(s, "c1> use busy; c1> put 0 0 9 a; c1> put 0 0 9 b; c1> reserve-job 1\n"
                      "c1> reserve-job 2; c1> delete 1; c1> delete 2; +1\n"
                      "c1> use old; c1> put 0 0 9 c; c1> reserve-job 3; c1> delete 3; +1\n"
                      "c1> use new; c1> put 0 0 9 d; c1> reserve-job 4; c1> delete 4\n"
                      "tubes default busy old new; c1> use default; tubes default busy new\n"
                      "c1> use busy; c1> watch busy; c1> put 0 0 9 e\n"
                      "c1> reserve-with-timeout 0 => TIMED_OUT");
    assert_int_equal(counted(s, 0, CB_ACTION_RATE_FORGOTTEN), 1);
}

static void a_tube_with_a_job_or_a_client_keeps_its_rate(void **state)
{
    struct jsm_script *s = *state;
    set(s, POLICY_OF("*", KEY(RATE) = PAIR(1, 60)));
    jsm_script_run(s,
                   "c1> use a; c1> put 0 0 9 x; c1> put 0 0 9 x; c1> reserve-job 1; c1> delete 1\n"
                   "c1> use b; c1> put 0 0 9 x; c1> reserve-job 3; c1> delete 3; c2> watch b\n"
                   "c1> use c; c1> put 0 0 9 x; c1> reserve-job 4; c1> delete 4\n"
                   "c1> use d; c1> put 0 0 9 x; c1> reserve-job 5; c1> delete 5; c1> close");
    set_quotas(s, (struct jsm_lowered_limits){.idle_tubes = 1});
    jsm_script_run(s, "tubes default a b d; c2> watch a; c2> reserve-with-timeout 0 => TIMED_OUT");
}

static void a_lower_quota_forgets_the_oldest_puts(void **state)
{
    struct jsm_script *s = *state;
    set(s, POLICY(KEY(DEDUP_WINDOW) = N(60)));
    jsm_script_run(s, "c1> put 0 0 9 a; c1> put 0 0 9 b; c1> put 0 0 9 c");
    set_quotas(s, (struct jsm_lowered_limits){.remembered = 1});
    jsm_script_run(s, "c1> put 0 0 9 c => INSERTED 3; c1> put 0 0 9 a => INSERTED 4");
    assert_int_equal(counted(s, 0, CB_ACTION_FORGOTTEN), 3);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_idle_tube_with_the_fewest_grants_is_forgotten),
        TEST(a_tube_with_a_job_or_a_client_keeps_its_rate),
        TEST(a_lower_quota_forgets_the_oldest_puts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
