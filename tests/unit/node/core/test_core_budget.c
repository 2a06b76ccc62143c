/* Proves that the memory budget follows a changed limit, and which members the state fits. */
#include "unit/node/core/core_rig.h"

#include "common/base/cb_math.h"

static struct core_rig rig;

static void the_budget_follows_the_limit(void **state)
{
    (void)state;
    core_rig_init(&rig);
    core_set_memory_limit(rig.core, 1024 * CB_MIB);
    uint64_t large = core_rig_word(&rig).report.job_memory;
    core_set_memory_limit(rig.core, 192 * CB_MIB);
    assert_in_range(core_rig_word(&rig).report.job_memory, 1, large / 5);
    core_set_memory_limit(rig.core, 1024 * CB_MIB);
    assert_int_equal(core_rig_word(&rig).report.job_memory, large);
    core_rig_fini(&rig);
}

static void a_full_state_fits_an_equal_member_but_not_a_smaller_one(void **state)
{
    (void)state;
    core_rig_init(&rig);
    core_rig_open_session(&rig);
    core_rig_put(&rig, 10);
    core_set_memory_limit(rig.core, 1024 * CB_MIB);
    uint64_t used = core_memory_budget(rig.core)->jobs - core_memory_free(rig.core);
    assert_true(core_state_fits(rig.core, (struct budget_member){.limit = used / 10 * 9}));
    assert_false(core_state_fits(rig.core, (struct budget_member){.limit = used / 2}));
    assert_true(core_state_fits(rig.core, (struct budget_member){0})); /* an older release */
    core_set_memory_limit(rig.core, 1);
    const struct budget_member equal = {.limit = cb_max(core_memory_budget(rig.core)->jobs, 1)};
    assert_true(equal.limit < used / 2 && core_state_fits(rig.core, equal));
    core_rig_fini(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_budget_follows_the_limit),
        cmocka_unit_test(a_full_state_fits_an_equal_member_but_not_a_smaller_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
