/* Proves that a state which is ahead of its log is never continued with another history. */
#include "unit/node/replica/reset_rig.h"

/* After a state transfer, the third member's state is ahead of its log. The others are reset, go
 * through `terms` more elections, and write `written` entries. */
static struct member *fork_after_its_log(unsigned terms, uint64_t written)
{
    struct copy before = copy_of(third);
    struct member *leader = fork_logs(5, 1);
    before.stored = third->stored;
    reset(third, before);
    for (unsigned i = 0; i < terms; i++) {
        crash_all();
        boot(first);
        boot(second);
        leader = cluster_elect(&c);
    }
    cluster_write(&c, leader, written);
    fake_world_run(c.world, 500);
    return leader;
}

static void check_state_is_kept(struct member *leader, uint64_t written)
{
    const struct toy_state kept = third->stored;
    uint64_t last = fake_disk_last(&third->node->disk);
    boot(third);
    fake_world_run(c.world, 2000);
    cluster_write(&c, leader, written);
    fake_world_run(c.world, 5000);
    assert_true(third->outvoted > 0 && first->outvoted == 0 && second->outvoted == 0);
    assert_int_equal(third->state.digest, kept.digest);
    /* `backup --data-dir` would apply the others' entries to this state. */
    assert_int_equal(fake_disk_last(&third->node->disk), last);
}

static void a_member_with_another_state_is_outvoted(void **state)
{
    (void)state;
    check_state_is_kept(fork_after_its_log(4, 20), 1);
}

static void also_before_the_majority_reaches_that_state(void **state)
{
    (void)state;
    check_state_is_kept(fork_after_its_log(4, 1), 1);
}

static void also_if_the_majority_is_in_an_earlier_term(void **state)
{
    (void)state;
    check_state_is_kept(fork_after_its_log(0, 1), 20);
}

/* The third member's state ends in a term that its log lacks, `ahead` entries after that log. The
 * others are reset, use that term a second time, and write `written` entries. */
static struct member *reuse_term_of_its_state(uint64_t ahead, uint64_t written)
{
    struct copy copies[] = {copy_of(first), copy_of(second), copy_of(third)};
    write_in_new_term(ahead);
    copies[2].stored = third->stored;
    crash_all();
    for (size_t i = 0; i < 3; i++) {
        reset(&c.m[i], copies[i]);
    }
    boot(first);
    boot(second);
    struct member *leader = cluster_elect(&c);
    assert_int_equal(leader->view.term, third->stored.applied.term);
    cluster_write(&c, leader, written);
    fake_world_run(c.world, 500);
    return leader;
}

static void also_if_the_majority_reuses_the_term_of_that_state(void **state)
{
    (void)state;
    check_state_is_kept(reuse_term_of_its_state(10, 20), 1);
}

static void also_if_the_majority_has_a_snapshot_before_that_state(void **state)
{
    (void)state;
    check_state_is_kept(reuse_term_of_its_state(1000, 1001), 1);
}

static void also_if_its_log_lacks_only_the_end_of_that_term(void **state)
{
    (void)state;
    struct member *leader = cluster_elect(&c);
    struct member *down = cluster_other(&c, leader);
    member_crash(down);
    cluster_write(&c, leader, 5);
    down->stored = leader->stored;
    /* As if the others had been reset, with their memory, and had written other entries. */
    down->stored.applied.checksum++;
    cluster_write(&c, leader, 5);
    boot(down);
    fake_world_run(c.world, 5000);
    assert_true(down->outvoted > 0);
    assert_int_equal(down->state.applied.index, leader->state.applied.index - 5);
}

/* The others are reset while the third member loads their state, and then write `written` entries.
 * Their claims are from before the third member had that state. */
static void reset_during_transfer(uint64_t written)
{
    member_crash(third);
    cluster_write(&c, cluster_elect(&c), 1000);
    third->hold_install = true;
    boot(third);
    fake_world_run(c.world, 2000);
    assert_true(third->install_pending);
    struct copy copies[] = {copy_of(first), copy_of(second)};
    fake_cut_off(third->node, true);
    for (unsigned history = 0; history < 2; history++) {
        for (size_t i = 0; i < 2; i++) {
            member_crash(&c.m[i]);
            replica_link_ended(third->r, c.m[i].node->id);
        }
        for (size_t i = 0; i < 2; i++) {
            if (history == 1) {
                reset(&c.m[i], copies[i]);
            }
            boot(&c.m[i]);
        }
        cluster_write(&c, cluster_elect(&c), history == 0 ? 10 : written);
        assert_true(history == 1 || member_fetch(third));
    }
    assert_int_equal(first->view.term, third->arriving.applied.term);
    fake_cut_off(third->node, false);
    fake_world_run(c.world, 1050);
    member_install_fetched(third);
    fake_world_run(c.world, 5000);
}

static void also_if_the_majority_is_reset_while_it_loads_that_state(void **state)
{
    (void)state;
    reset_during_transfer(20);
    assert_true(third->outvoted > 0);
    assert_int_equal(third->state.digest, third->arriving.digest);
    assert_true(fake_disk_last(&third->node->disk) < third->state.applied.index);
}

static void or_leaves_a_copy_if_another_transfer_follows(void **state)
{
    (void)state;
    reset_during_transfer(1000);
    assert_true(third->install_pending && replica_may_have_forked(third->r));
}

/* A leader that has restarted has no checksums of the entries that its log has lost. */
static void a_state_that_cannot_be_compared_leaves_a_copy(void **state)
{
    (void)state;
    (void)reuse_term_of_its_state(10, 1000);
    crash_all();
    boot(first);
    boot(second);
    cluster_write(&c, cluster_elect(&c), 1);
    boot(third);
    fake_world_run(c.world, 5000);
    assert_true(third->installed > 0 && replica_may_have_forked(third->r));
}

static void a_state_ahead_of_its_log_needs_no_copy_without_a_reset(void **state)
{
    (void)state;
    struct member *leader = cluster_elect(&c);
    struct member *down = cluster_other(&c, leader);
    member_crash(down);
    cluster_write(&c, leader, 5);
    down->stored = leader->stored;
    cluster_write(&c, leader, 10000);
    boot(down);
    cluster_run_until(&c, 5000, cluster_converged);
    assert_true(down->installed > 0 && !replica_may_have_forked(down->r));
}

/* The leader's claims do not show the fork, since the leader has not heard of that state. */
static void no_entry_follows_a_state_that_it_contradicts(void **state)
{
    (void)state;
    struct member *leader = cluster_elect(&c);
    struct member *down = cluster_other(&c, leader);
    member_crash(down);
    cluster_write(&c, leader, 5);
    const struct toy_state kept = down->stored = leader->stored;
    for (struct member *m = first; m <= third; m++) {
        down->node->cut_to[m->node->id] = m != down;
    }
    replica_link_ended(leader->r, down->node->id);
    boot(down);
    fake_world_run(c.world, 400);
    deliver_forgotten(leader, down, 10, true);
    fake_world_run(c.world, 50);
    assert_int_equal(fake_disk_last(&down->node->disk), kept.applied.index - 1);
    assert_int_equal(down->state.digest, kept.digest);
}

/* Returns a member that is told to fetch the state. With `is_ahead`, its own state is past the
 * leader's snapshot, and its last entry is not known. */
static struct member *begin_transfer(struct member *leader, bool is_ahead)
{
    struct member *m = cluster_other(&c, leader);
    member_crash(m);
    cluster_write(&c, leader, 1000);
    if (is_ahead) {
        m->stored = leader->stored;
        m->stored.applied.checksum = 0;
    }
    m->hold_install = true;
    boot(m);
    fake_world_run(c.world, 2000);
    assert_true(m->install_pending && !replica_may_have_forked(m->r));
    return m;
}

/* Returns true if `m` has to keep its state when it falls behind while it stays connected. */
static bool falls_behind_unproven(struct member *leader, struct member *m)
{
    fake_cut_off(m->node, true);
    cluster_write(&c, leader, 5000);
    fake_world_run(c.world, CB_RAFT_PIN_MS);
    cluster_write(&c, leader, 5000);
    fake_cut_off(m->node, false);
    fake_world_run(c.world, 40000);
    assert_true(m->install_pending);
    return replica_may_have_forked(m->r);
}

static void a_state_that_outlasts_a_transfer_stays_unproven(void **state)
{
    (void)state;
    struct member *leader = cluster_elect(&c);
    struct member *m = begin_transfer(leader, true);
    m->arriving = m->stored;
    member_install_fetched(m);
    assert_true(falls_behind_unproven(leader, m));
}

static void a_leader_that_reconnects_during_a_transfer_proves_it_later(void **state)
{
    (void)state;
    struct member *leader = cluster_elect(&c);
    struct member *m = begin_transfer(leader, false);
    replica_link_ended(m->r, leader->node->id);
    fake_world_run(c.world, 2000);
    member_install(m);
    fake_world_run(c.world, 3000);
    assert_false(falls_behind_unproven(leader, m));
}

/* Otherwise that member would look healthy until the leader has reached its state. */
static void a_leader_exits_if_a_state_has_more_of_its_term(void **state)
{
    (void)state;
    (void)reuse_term_of_its_state(10, 1);
    boot(third);
    check_a_member_exits();
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_member_with_another_state_is_outvoted),
        TEST(also_before_the_majority_reaches_that_state),
        TEST(also_if_the_majority_is_in_an_earlier_term),
        TEST(also_if_the_majority_reuses_the_term_of_that_state),
        TEST(also_if_the_majority_has_a_snapshot_before_that_state),
        TEST(also_if_its_log_lacks_only_the_end_of_that_term),
        TEST(also_if_the_majority_is_reset_while_it_loads_that_state),
        TEST(or_leaves_a_copy_if_another_transfer_follows),
        TEST(a_state_that_cannot_be_compared_leaves_a_copy),
        TEST(a_state_ahead_of_its_log_needs_no_copy_without_a_reset),
        TEST(no_entry_follows_a_state_that_it_contradicts),
        TEST(a_state_that_outlasts_a_transfer_stays_unproven),
        TEST(a_leader_that_reconnects_during_a_transfer_proves_it_later),
        TEST(a_leader_exits_if_a_state_has_more_of_its_term),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
