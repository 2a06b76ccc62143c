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

static void they_are_replaced_even_if_they_go_as_far_as_the_leaders(void **state)
{
    struct core_pair *t = *state;
    struct core_rig *f = &t->follower;
    core_pair_fill(t);
    while (f->index < t->leader.index) {
        core_rig_put(f, 1);
    }
    core_pair_store(f);
    f->replica.may_have_forked = true;
    core_pair_install(t);
    assert_int_equal(f->kept_index, t->leader.index);
    core_rig_crash(f);
    core_rig_boot(f);
    assert_int_equal(jsm_log_digest(core_machine(f->core)),
                     jsm_log_digest(core_machine(t->leader.core)));
}

static void the_last_entry_is_known_after_a_transfer_and_a_restart(void **state)
{
    struct core_pair *t = *state;
    struct core_rig *l = &t->leader, *f = &t->follower;
    core_pair_fill(t);
    l->checksum = 0xc0ffee;
    core_rig_put(l, 1);
    core_pair_store(l);
    core_pair_install(t);
    assert_int_equal(f->replica.install_applied.checksum, l->checksum);
    core_rig_crash(f);
    core_rig_boot(f);
    assert_int_equal(core_stored_applied(f->core).checksum, l->checksum);
}

#define T(f) cmocka_unit_test_setup_teardown(f, core_pair_init, core_pair_fini)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(jobs_that_may_have_forked_are_stored_and_kept),
        T(a_state_without_jobs_is_not_kept),
        T(they_are_replaced_even_if_they_go_as_far_as_the_leaders),
        T(the_last_entry_is_known_after_a_transfer_and_a_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
