/* Proves that members with reset disks neither mix their logs nor disturb a majority. */
#include "unit/node/replica/reset_rig.h"

static void check_outvoted(struct member *leader)
{
    const struct toy_state kept = third->stored;
    const struct replica_view view = leader->view;
    boot(third);
    fake_world_run(c.world, 5000);
    assert_true(third->outvoted > 0 && replica_is_disputed(third->r));
    assert_true(third->state.digest == kept.digest && third->installed == 0);
    assert_true(leader->view.role == REPLICA_LEADER && leader->view.term == view.term);
    assert_true(first->outvoted == 0 && second->outvoted == 0);
    assert_false(replica_is_disputed(first->r) || replica_is_disputed(second->r));
    assert_int_equal(replica_agreement_with(leader->r, third->node->id), REPLICA_DIFFERS);
    cluster_write(&c, leader, 1);
}

static void a_member_with_another_log_is_outvoted(void **state)
{
    (void)state;
    check_outvoted(fork_logs(5, 20));
}

static void also_if_its_log_no_longer_has_the_fork(void **state)
{
    (void)state;
    check_outvoted(fork_logs(1000, 5));
}

static void also_if_the_majority_no_longer_has_the_fork(void **state)
{
    (void)state;
    (void)fork_logs(5, 1000);
    crash_all(); /* only the stored timelines remember it */
    boot(first);
    boot(second);
    check_outvoted(cluster_elect(&c));
}

static void without_a_majority_both_wait(void **state)
{
    (void)state;
    (void)fork_logs(5, 20);
    member_crash(second);
    boot(third);
    fake_world_run(c.world, 10000);
    assert_true(first->view.role != REPLICA_LEADER && third->view.role != REPLICA_LEADER);
    assert_true(first->outvoted == 0 && third->outvoted == 0);
    assert_true(replica_is_disputed(first->r) && replica_is_disputed(third->r));
    boot(second);
    fake_world_run(c.world, 5000);
    assert_true(third->outvoted > 0);
    member_crash(third);
    cluster_write(&c, cluster_elect(&c), 1);
}

/* The two that were reset could elect one of themselves, and here their timers run out first. */
static void members_that_start_together_keep_the_newest_disk(void **state)
{
    (void)state;
    struct copy copies[] = {copy_of(first), copy_of(second)};
    write_in_new_term(20);
    const struct toy_state newest = third->stored;
    crash_all();
    reset(first, copies[0]);
    reset(second, copies[1]);
    boot(first);
    boot(second);
    c.config.election_ms *= 4;
    boot(third);
    assert_ptr_equal(cluster_elect(&c), third);
    cluster_run_until(&c, 5000, cluster_converged);
    assert_int_equal(first->state.digest, newest.digest);
}

static void a_candidate_that_knows_of_later_entries_does_not_win(void **state)
{
    (void)state;
    struct copy copies[] = {copy_of(first), copy_of(second)};
    write_in_new_term(20);
    crash_all();
    reset(first, copies[0]);
    reset(second, copies[1]);
    second->node->cut_to[third->node->id] = third->node->cut_to[second->node->id] = true;
    boot(first);
    c.config.election_ms *= 4;
    boot(second);
    boot(third);
    fake_world_run(c.world, 10000);
    assert_int_equal(third->view.role, REPLICA_LEADER);
}

static void change_members(struct member *leader, const struct member *m)
{
    cluster_write(&c, leader, 1);
    fake_node_enter(leader->node);
    assert_int_equal(replica_is_member(leader->r, m->node->id)
                         ? replica_remove(leader->r, m->node->id)
                         : replica_add(leader->r, &c.members[m->at]),
                     REPLICA_CHANGE_BEGUN);
    fake_node_leave(leader->node);
    fake_world_run(c.world, 3000);
}

/* Five members shrink to three. The two removed ones and one other are then a majority of the old
 * list, while a crash has left the remaining two unaware that their entries were committed. */
static void an_old_majority_does_not_overwrite_a_shrunken_one(void **state)
{
    (void)state;
    struct member *leader = cluster_elect(&c);
    struct member *old[] = {cluster_other(&c, leader), cluster_add_machine(&c),
                            cluster_add_machine(&c)};
    for (size_t i = 1; i < 3; i++) {
        boot(old[i]);
        change_members(leader, old[i]);
    }
    const struct copy copies[] = {copy_of(old[0]), copy_of(old[1]), copy_of(old[2])};
    leader->hold_store = true;
    change_members(leader, old[1]);
    change_members(leader, old[2]);
    cluster_write(&c, leader, 5);
    const struct timeline_entry last = leader->state.applied;
    crash_all();
    for (size_t i = 0; i < 3; i++) {
        reset(old[i], copies[i]);
        boot(old[i]);
        c.config.election_ms *= 2; /* so the one that is still a member leads */
    }
    cluster_write(&c, cluster_elect(&c), 1);
    boot(leader);
    fake_world_run(c.world, 5000);
    assert_true(fake_disk_has(&leader->node->disk, last.index, last.term));
}

/* Three members shrink to one. The removed two are reset, and get a new member. */
static void check_removed_members_return(uint64_t written)
{
    struct member *left = cluster_elect(&c);
    struct member *old[] = {&c.m[(left->at + 1) % 3], &c.m[(left->at + 2) % 3],
                            cluster_add_machine(&c)};
    const struct copy copies[] = {copy_of(old[0]), copy_of(old[1])};
    change_members(left, old[0]);
    change_members(left, old[1]);
    cluster_write(&c, left, written);
    fake_world_run(c.world, 500);
    crash_all();
    reset(old[0], copies[0]);
    reset(old[1], copies[1]);
    boot(old[0]);
    boot(old[1]);
    struct member *revived = cluster_elect(&c);
    boot(old[2]);
    change_members(revived, old[2]);
    boot(left);
    for (size_t i = 0; i < 3; i++) {
        replica_know(left->r, &c.members[old[i]->at]);
    }
    fake_world_run(c.world, 5000);
    assert_int_equal(replica_agreement_with(left->r, old[2]->node->id), REPLICA_DIFFERS);
    assert_false(left->outvoted > 0 || replica_is_disputed(left->r));
    cluster_write(&c, left, 1);
}

static void removed_members_do_not_outvote_with_a_new_one(void **state)
{
    (void)state;
    check_removed_members_return(5);
}

static void nor_after_the_removals_were_compacted(void **state)
{
    (void)state;
    check_removed_members_return(1000);
}

/* Returns true if `m` has to keep the state that its transfer replaces. */
static bool returns_unproven(struct member *m)
{
    boot(m);
    fake_world_run(c.world, 5000);
    assert_true(m->installed > 0);
    return replica_may_have_forked(m->r);
}

static void a_member_that_was_only_down_needs_no_copy(void **state)
{
    (void)state;
    struct member *leader = cluster_elect(&c);
    struct member *down = cluster_other(&c, leader);
    cluster_write(&c, leader, 5000);
    member_crash(down);
    cluster_write(&c, leader, 10000);
    assert_false(returns_unproven(down));
}

static void a_fork_before_all_listed_terms_leaves_a_copy(void **state)
{
    (void)state;
    (void)fork_logs(5, 20);
    for (unsigned i = 0; i < 300; i++) {
        crash_all();
        boot(first);
        boot(second);
        cluster_write(&c, cluster_elect(&c), 1);
    }
    assert_true(returns_unproven(third));
}

/* Leaves the leader as a snapshot with memory does: the others have `count` entries from it that it
 * has forgotten, and its connections have ended. It stays cut off. */
static struct member *rewind_leader(uint64_t count)
{
    struct member *leader = cluster_elect(&c);
    fake_cut_off(leader->node, true);
    fake_world_run(c.world, 5);
    for (struct member *m = first; m <= third; m++) {
        if (m == leader) {
            continue;
        }
        deliver_forgotten(leader, m, count, false);
        replica_link_ended(m->r, leader->node->id);
        replica_link_ended(leader->r, m->node->id);
    }
    return leader;
}

static void check_term_written_twice(uint64_t forgotten, uint64_t written, uint64_t apart_ms)
{
    struct member *rewound = rewind_leader(forgotten);
    uint64_t before = rewound->state.count;
    for (uint64_t i = 0; i < written; i++) {
        assert_int_equal(member_propose(rewound, "instead"), REPLICA_PROPOSED);
    }
    fake_world_run(c.world, apart_ms);
    fake_cut_off(rewound->node, false);
    fake_world_run(c.world, 5000);
    assert_int_equal(rewound->state.count, before);
    for (struct member *m = first; m <= third; m++) {
        assert_int_equal(m->outvoted > 0, m == rewound);
    }
    member_crash(rewound);
    struct member *leader = cluster_elect(&c);
    cluster_write(&c, leader, 1);
    assert_int_equal(leader->state.count, before + forgotten + 1);
}

static void a_leader_that_writes_its_term_twice_is_outvoted(void **state)
{
    (void)state;
    check_term_written_twice(5, 2, 3000);
}

static void also_if_it_still_leads_and_has_the_longest_log(void **state)
{
    (void)state;
    check_term_written_twice(2, 5, 0);
}

/* Only the returned member has the last entries from before a reset of the others, with memory. */
static struct member *fork_within_term(uint64_t forgotten)
{
    struct member *leader = cluster_elect(&c);
    struct member *down = cluster_other(&c, leader);
    fake_cut_off(down->node, true);
    fake_world_run(c.world, 5);
    deliver_forgotten(leader, down, forgotten, true);
    fake_world_run(c.world, 500);
    member_crash(down);
    fake_cut_off(down->node, false);
    cluster_write(&c, leader, 10000);
    return down;
}

static void an_old_fork_within_a_term_is_found(void **state)
{
    (void)state;
    struct member *down = fork_within_term(5);
    boot(down);
    fake_world_run(c.world, 5000);
    assert_true(down->outvoted > 0 && down->installed == 0);
}

static void also_if_the_member_could_catch_up_from_a_long_log(void **state)
{
    (void)state;
    replica_limit_extended_log(cluster_elect(&c)->r, 64 * CB_MIB, 256 * CB_MIB);
    struct member *down = fork_within_term(5000);
    const struct toy_state kept = down->stored;
    boot(down);
    fake_world_run(c.world, 5000);
    assert_int_equal(down->state.digest, kept.digest);
    assert_true(replica_is_disputed(down->r));
}

static void or_leaves_a_copy_if_the_others_have_restarted(void **state)
{
    (void)state;
    struct member *down = fork_within_term(5);
    crash_all();
    boot(&c.m[(down->at + 1) % 3]);
    boot(&c.m[(down->at + 2) % 3]);
    cluster_write(&c, cluster_elect(&c), 1);
    assert_true(returns_unproven(down));
}

static void a_leader_exits_before_it_writes_its_term_twice(void **state)
{
    (void)state;
    fake_cut_off(rewind_leader(1)->node, false);
    check_a_member_exits();
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_member_with_another_log_is_outvoted),
        TEST(also_if_its_log_no_longer_has_the_fork),
        TEST(also_if_the_majority_no_longer_has_the_fork),
        TEST(without_a_majority_both_wait),
        TEST(members_that_start_together_keep_the_newest_disk),
        TEST(a_candidate_that_knows_of_later_entries_does_not_win),
        TEST(an_old_majority_does_not_overwrite_a_shrunken_one),
        TEST(removed_members_do_not_outvote_with_a_new_one),
        TEST(nor_after_the_removals_were_compacted),
        TEST(a_member_that_was_only_down_needs_no_copy),
        TEST(a_fork_before_all_listed_terms_leaves_a_copy),
        TEST(a_leader_that_writes_its_term_twice_is_outvoted),
        TEST(also_if_it_still_leads_and_has_the_longest_log),
        TEST(an_old_fork_within_a_term_is_found),
        TEST(also_if_the_member_could_catch_up_from_a_long_log),
        TEST(or_leaves_a_copy_if_the_others_have_restarted),
        TEST(a_leader_exits_before_it_writes_its_term_twice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
