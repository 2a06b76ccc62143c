/* Members with slow disks elect a leader and keep it, and nobody relies on a term or a vote that a
 * crash could still erase. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/replica/replica_harness.h"

#define SEEDS 20

static struct cluster c;
static struct cb_rng rng;
static struct member *leader, *one, *other;

/* A message can wait for a second write, which stores a later term. */
static void check_vote_is_stored(const struct fake_disk *disk, uint64_t term, raft_id candidate)
{
    assert_true(disk->term >= term);
    assert_true(disk->term > term || disk->vote == candidate);
}

static void check_is_stored(void *ctx, raft_id from, const struct raft_message *m)
{
    (void)ctx;
    const struct fake_disk *disk = &c.m[from - 1].node->disk;
    if (m->type == RAFT_REQUEST_VOTE && m->request_vote.disrupt_leader) {
        check_vote_is_stored(disk, m->request_vote.term, from);
    } else if (m->type == RAFT_APPEND_ENTRIES) {
        assert_int_equal(disk->term, m->append_entries.term);
        assert_int_equal(disk->vote, from);
    } else if (m->type == RAFT_REQUEST_VOTE_RESULT && !m->request_vote_result.pre_vote &&
               m->request_vote_result.vote_granted) {
        check_vote_is_stored(disk, m->request_vote_result.term, m->server_id);
    } else if (m->type == RAFT_APPEND_ENTRIES_RESULT) {
        assert_true(disk->term >= m->append_entries_result.term);
    }
}

static void start(uint64_t seed)
{
    cluster_init(&c, seed);
    fake_world_on_send(c.world, check_is_stored, NULL);
    leader = cluster_elect(&c);
    one = cluster_other(&c, leader);
    other = cluster_other(&c, one);
    cluster_write(&c, leader, 5);
    cluster_run_until(&c, 20000, cluster_converged);
}

static bool has_new_leader(struct cluster *cluster)
{
    (void)cluster;
    return one->view.role == REPLICA_LEADER || other->view.role == REPLICA_LEADER;
}

static void fail_over(uint64_t seed, unsigned one_ms, unsigned other_ms, bool is_noticed)
{
    start(seed);
    one->node->disk_ms = one_ms;
    other->node->disk_ms = other_ms;
    member_crash(leader);
    for (struct member *m = one; is_noticed && m != leader; m = cluster_other(&c, m)) {
        fake_node_enter(m->node);
        replica_link_ended(m->r, leader->node->id);
        fake_node_leave(m->node);
    }
    cluster_run_until(&c, 3000 + 7 * (uint64_t)one_ms, has_new_leader);
    const struct member *next = one->view.role == REPLICA_LEADER ? one : other;
    uint64_t term = next->view.term;
    fake_world_run(c.world, 30000);
    assert_int_equal(next->view.role, REPLICA_LEADER);
    assert_int_equal(next->view.term, term);
    cluster_fini(&c);
}

static void slow_disks_elect_a_leader_and_keep_it(void **state)
{
    (void)state;
    static const unsigned syncs_ms[] = {400, 1000, 2500};
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        for (size_t i = 0; i < sizeof syncs_ms / sizeof syncs_ms[0]; i++) {
            fail_over(seed, syncs_ms[i], 1, seed % 2 == 0);
            fail_over(seed, syncs_ms[i], syncs_ms[i], seed % 2 == 0);
        }
    }
}

static const struct member *any_leader(const struct cluster *cluster)
{
    for (const struct member *m = cluster->m; m < cluster->m + cluster->count; m++) {
        if (m->r != nullptr && m->view.role == REPLICA_LEADER) {
            return m;
        }
    }
    return nullptr;
}

static bool has_any_leader(struct cluster *cluster)
{
    return any_leader(cluster) != nullptr;
}

/* Two of them can become candidates, and each must then wait for the third. */
static void three_slow_members_elect_a_leader(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10 * (uint64_t)SEEDS; seed++) {
        unsigned sync_ms = seed % 2 == 0 ? 1000 : 2500;
        start(seed);
        leader->node->disk_ms = one->node->disk_ms = other->node->disk_ms = sync_ms;
        member_crash(leader);
        assert_int_equal(member_boot(leader), REPLICA_STARTED);
        cluster_run_until(&c, 3000 + 5 * (uint64_t)sync_ms, has_any_leader);
        cluster_fini(&c);
    }
}

/* Each disk syncs in `min_ms` to `max_ms`. */
static void start_five(uint64_t seed, unsigned min_ms, unsigned max_ms)
{
    cb_rng_init(&rng, seed);
    cluster_init_with(&c, seed, 5);
    fake_world_on_send(c.world, check_is_stored, nullptr);
    leader = cluster_elect(&c);
    cluster_run_until(&c, 20000, cluster_converged);
    for (struct member *m = c.m; m < c.m + c.count; m++) {
        m->node->disk_ms = min_ms + (unsigned)cb_rng_below(&rng, max_ms - min_ms);
    }
}

static struct fake_node *nth_follower(size_t n)
{
    return c.m[((size_t)(leader - c.m) + n) % c.count].node;
}

static bool keeps_a_leader_for(uint64_t ms)
{
    const struct member *before = any_leader(&c);
    uint64_t term = before != nullptr ? before->view.term : 0;
    fake_world_run(c.world, ms);
    return before != nullptr && any_leader(&c) == before && before->view.term == term;
}

/* Returns how long it took until a leader had stayed for 5 s. */
static uint64_t settle_within(uint64_t ms)
{
    uint64_t began_ms = fake_now_ms(c.world);
    while (!keeps_a_leader_for(5000)) {
        assert_true(fake_now_ms(c.world) < began_ms + ms);
    }
    return fake_now_ms(c.world) - began_ms;
}

/* A candidate needs two voters here. The first can stand itself while the second still writes. */
static void five_slow_members_keep_their_first_leader(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10 * (uint64_t)SEEDS; seed++) {
        start_five(seed, 1000, 2500);
        member_crash(leader);
        cluster_run_until(&c, 60000, has_any_leader);
        assert_true(keeps_a_leader_for(10000));
        cluster_fini(&c);
    }
}

static bool is_one_a_candidate(struct cluster *cluster)
{
    (void)cluster;
    return one->view.role == REPLICA_CANDIDATE;
}

static void a_voter_writes_while_the_candidate_does_which_counts_no_vote_before(void **state)
{
    (void)state;
    start(1);
    uint64_t term = leader->view.term;
    one->node->disk_ms = 2500;
    member_crash(leader);
    replica_link_ended(other->r, leader->node->id);
    fake_node_enter(one->node);
    replica_member_gone(one->r, leader->node->id);
    fake_node_leave(one->node);
    cluster_run_until(&c, 1000, is_one_a_candidate);
    fake_world_run(c.world, 300);
    assert_int_equal(other->node->disk.term, term + 1);
    assert_int_equal(other->node->disk.vote, one->node->id);
    assert_int_equal(one->node->disk.term, term);
    assert_int_equal(one->view.role, REPLICA_CANDIDATE);
    cluster_fini(&c);
}

static void a_successor_whose_disk_hangs_does_not_depose_the_leader(void **state)
{
    (void)state;
    start(1);
    one->node->files.is_stalled = true;
    fake_node_enter(leader->node);
    assert_true(replica_transfer(leader->r, one->node->id));
    fake_node_leave(leader->node);
    cluster_run_until(&c, 1000, is_one_a_candidate);
    assert_true(keeps_a_leader_for(10000));
    cluster_fini(&c);
}

/* Only the candidate's own voter can win here, so the candidate must let it try. */
static void a_hung_voter_and_a_cut_link_cost_only_one_more_election(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        start_five(seed, 1, 2);
        nth_follower(1)->files.is_stalled = true;
        nth_follower(2)->cut_to[nth_follower(3)->id] = true;
        nth_follower(3)->cut_to[nth_follower(2)->id] = true;
        member_crash(leader);
        cluster_run_until(&c, 2000, has_any_leader);
        cluster_fini(&c);
    }
}

static struct member *await_candidate(uint64_t term)
{
    uint64_t until_ms = fake_now_ms(c.world) + 5000;
    for (;;) {
        for (struct member *m = c.m; m < c.m + c.count; m++) {
            if (m->node->disk.term == term && m->node->disk.vote == m->node->id) {
                return m;
            }
        }
        assert_true(fake_now_ms(c.world) < until_ms);
        assert_true(fake_world_step(c.world));
    }
}

/* The same, but both faults begin with the second election. */
static void a_repeated_election_does_not_wait_for_a_hung_voter(void **state)
{
    (void)state;
    start_five(1, 1, 2);
    uint64_t term = leader->view.term;
    member_crash(leader);
    struct member *first = await_candidate(term + 1);
    fake_world_run(c.world, 1);
    member_crash(first);
    struct member *second = await_candidate(term + 2);
    assert_int_equal(member_boot(first), REPLICA_STARTED);
    struct member *hung = c.m;
    while (hung == leader || hung == first || hung == second) {
        hung++;
    }
    hung->node->files.is_stalled = true;
    first->node->cut_to[second->node->id] = second->node->cut_to[first->node->id] = true;
    cluster_run_until(&c, 2000, has_any_leader);
    cluster_fini(&c);
}

/* The faster of two rivals gets every vote, but never receives the deciding one. */
static void rivals_do_not_split_the_votes_in_every_term(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 25 * (uint64_t)SEEDS; seed++) {
        start_five(seed, 1000, 2500);
        nth_follower(1)->cut_to[nth_follower(3)->id] = true;
        member_crash(leader);
        settle_within(60000);
        cluster_fini(&c);
    }
}

/* Such disks need the requests that a candidate sends during its own write. */
static void five_stalled_members_elect_a_leader(void **state)
{
    (void)state;
    enum { RUNS = 25 * SEEDS };
    uint64_t total_ms = 0;
    for (uint64_t seed = 1; seed <= RUNS; seed++) {
        start_five(seed, 1, 7000);
        member_crash(leader);
        total_ms += settle_within(60000);
        cluster_fini(&c);
    }
    assert_in_range(total_ms / RUNS, 0, 20000);
}

static void five_slow_members_settle_after_a_crash_during_the_election(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 25 * (uint64_t)SEEDS; seed++) {
        start_five(seed, 1, 2500);
        member_crash(leader);
        assert_int_equal(member_boot(leader), REPLICA_STARTED);
        fake_world_run(c.world, 1000 + cb_rng_below(&rng, 5000));
        member_crash(cluster_other(&c, leader));
        settle_within(30000);
        cluster_fini(&c);
    }
}

static void disks_that_count_as_stalled_elect_a_leader_in_the_end(void **state)
{
    (void)state;
    start(1);
    one->node->disk_ms = other->node->disk_ms = 2 * CB_DISK_STALLED_MS;
    member_crash(leader);
    cluster_run_until(&c, 120000, has_new_leader);
    cluster_fini(&c);
}

static void a_voter_whose_disk_hangs_does_not_delay_the_others(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        start(seed);
        uint64_t term = leader->view.term;
        one->node->files.is_stalled = true;
        member_crash(leader);
        assert_int_equal(member_boot(leader), REPLICA_STARTED);
        fake_world_run(c.world, 5 * (uint64_t)c.config.election_ms);
        assert_true(leader->view.role == REPLICA_LEADER || other->view.role == REPLICA_LEADER);
        assert_int_equal(one->node->disk.term, term);
        cluster_fini(&c);
    }
}

static void a_vote_waits_for_free_disk_space(void **state)
{
    (void)state;
    start(1);
    one->node->files.is_full = one->node->files.is_vote_shared = true;
    member_crash(leader);
    fake_world_run(c.world, 20000);
    assert_false(has_new_leader(&c));
    one->node->files.is_full = false;
    cluster_run_until(&c, 5000, has_new_leader);
    cluster_fini(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slow_disks_elect_a_leader_and_keep_it),
        cmocka_unit_test(three_slow_members_elect_a_leader),
        cmocka_unit_test(five_slow_members_keep_their_first_leader),
        cmocka_unit_test(a_voter_writes_while_the_candidate_does_which_counts_no_vote_before),
        cmocka_unit_test(a_successor_whose_disk_hangs_does_not_depose_the_leader),
        cmocka_unit_test(a_hung_voter_and_a_cut_link_cost_only_one_more_election),
        cmocka_unit_test(a_repeated_election_does_not_wait_for_a_hung_voter),
        cmocka_unit_test(rivals_do_not_split_the_votes_in_every_term),
        cmocka_unit_test(five_stalled_members_elect_a_leader),
        cmocka_unit_test(five_slow_members_settle_after_a_crash_during_the_election),
        cmocka_unit_test(disks_that_count_as_stalled_elect_a_leader_in_the_end),
        cmocka_unit_test(a_voter_whose_disk_hangs_does_not_delay_the_others),
        cmocka_unit_test(a_vote_waits_for_free_disk_space),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
