/* Proves what a leader can say of each follower: that it is silent, or that it answers and does not
 * get along; and that neither is said of one that does, under load or without. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/replica/replica_harness.h"

static struct cluster c;
static struct member *leader;
static struct member *follower;

static int set_up(void **state)
{
    (void)state;
    cluster_init(&c, 17);
    leader = cluster_elect(&c);
    follower = cluster_other(&c, leader);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    cluster_fini(&c);
    return 0;
}

static struct replica_peer_status status_of(const struct member *m)
{
    struct replica_status s;
    replica_status(leader->r, &s);
    return s.peers[m->at];
}

static void hold(bool on)
{
    follower->holds_acks = on;
    fake_node_enter(follower->node);
    replica_acknowledge(follower->r);
    fake_node_leave(follower->node);
}

static void expect_well(void)
{
    struct replica_peer_status p = status_of(follower);
    assert_in_range(p.silent_ms, 0, 500);
    assert_in_range(p.late_ms, 0, 1000);
    assert_false(p.is_fetching || p.is_log_full);
}

static void one_that_follows_is_neither(void **state)
{
    (void)state;
    fake_world_run(c.world, 3000);
    expect_well();
    for (int i = 0; i < 30; i++) {
        cluster_write(&c, leader, 20);
        expect_well();
    }
    assert_int_equal(status_of(leader).late_ms, 0);
}

static void signals_reach_the_leader_until_the_follower_is_silent(void **state)
{
    (void)state;
    replica_set_signals(follower->r, REPLICA_SIGNALS_MAX);
    fake_world_run(c.world, 1000);
    assert_int_equal(status_of(follower).signals, REPLICA_SIGNALS_MAX);
    assert_int_equal(status_of(follower).backlog_ms, 0);
    fake_cut_off(follower->node, true);
    fake_world_run(c.world, 3000);
    assert_int_equal(status_of(follower).signals, 0);
}

static void one_that_is_cut_off_is_silent(void **state)
{
    (void)state;
    fake_world_run(c.world, 1000);
    fake_cut_off(follower->node, true);
    fake_world_run(c.world, 3000);
    assert_true(status_of(follower).silent_ms >= 2500);
    fake_cut_off(follower->node, false);
    fake_world_run(c.world, 3000);
    leader = cluster_elect(&c);
    fake_world_run(c.world, 1000);
    follower = cluster_other(&c, leader);
    expect_well();
}

/* Its disk takes nothing: it goes on answering. */
static void one_that_stores_nothing_is_late(void **state)
{
    (void)state;
    fake_world_run(c.world, 1000);
    hold(true);
    cluster_write(&c, leader, 5);
    fake_world_run(c.world, 4000);
    struct replica_peer_status p = status_of(follower);
    assert_in_range(p.silent_ms, 0, 500);
    assert_true(p.late_ms >= 3000);
    hold(false);
    fake_world_run(c.world, 1000);
    expect_well();
}

/* It answers at once, and has little of the log. */
static void one_that_comes_back_is_late_until_it_has_the_log(void **state)
{
    (void)state;
    fake_world_run(c.world, 1000);
    member_crash(follower);
    cluster_write(&c, leader, 900);
    fake_world_run(c.world, 2000);
    assert_int_equal(member_boot(follower), REPLICA_STARTED);
    unsigned late = 0;
    for (int i = 0; i < 10000 && status_of(follower).late_ms > 1000; i++) {
        late += status_of(follower).silent_ms < 500;
        fake_world_run(c.world, 1);
    }
    assert_true(late > 0);
    assert_true(status_of(follower).match_index >= 900);
    expect_well();
}

static void a_quick_restart_is_noticed(void **state)
{
    (void)state;
    fake_world_run(c.world, 1000);
    expect_well();
    replica_link_ended(leader->r, status_of(follower).id);
    assert_int_equal(status_of(follower).late_ms, UINT64_MAX);
    fake_world_run(c.world, 1000);
    expect_well();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(one_that_follows_is_neither),
        TEST(signals_reach_the_leader_until_the_follower_is_silent),
        TEST(one_that_is_cut_off_is_silent),
        TEST(one_that_stores_nothing_is_late),
        TEST(a_quick_restart_is_noticed),
        TEST(one_that_comes_back_is_late_until_it_has_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
