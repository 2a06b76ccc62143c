/* Proves when a state transfer keeps the old database, and that it has all applied jobs. */
#include "unit/node/core/core_pair.h"

static void jobs_that_may_have_forked_are_stored_and_kept(void **state)
{
    struct core_pair *t = *state;
    struct core_rig *f = &t->follower;
    core_pair_fill(t);
    core_rig_put(f, JOB_SIZE);
    f->replica.may_have_forked = true;
    core_pair_start(t);
    assert_false(f->asks_state);
    core_turn(f->core);
    assert_int_equal(core_rig_store(f), 1);
    core_rig_advance(f, CB_NS_PER_S);
    core_pair_carry(t);
    assert_int_equal(f->replica.installs, 1);
    assert_int_equal(f->kept_index, f->index);
}

static void a_state_without_jobs_is_not_kept(void **state)
{
    struct core_pair *t = *state;
    core_pair_fill(t);
    core_pair_store(&t->follower);
    t->follower.replica.may_have_forked = true;
    core_pair_install(t);
    assert_int_equal(t->follower.kept_index, 0);
}

#define T(f) cmocka_unit_test_setup_teardown(f, core_pair_init, core_pair_fini)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(jobs_that_may_have_forked_are_stored_and_kept),
        T(a_state_without_jobs_is_not_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
