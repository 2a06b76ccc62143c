/* Proves that a leader finds out that it leads without a write to any disk, and that one which was
 * replaced never does. */
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "unit/node/replica/replica_harness.h"

static struct cluster c;
static struct member *leader;

static int set_up(void **state)
{
    (void)state;
    cluster_init(&c, 71);
    leader = cluster_elect(&c);
    cluster_write(&c, leader, 5);
    cluster_run_until(&c, 5000, cluster_converged);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    cluster_fini(&c);
    return 0;
}

static uint64_t confirm(struct member *m)
{
    fake_node_enter(m->node);
    uint64_t round = replica_confirm(m->r);
    fake_node_leave(m->node);
    return round;
}

/* Runs on, with the turns that a daemon has. */
static void run(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        fake_world_run(c.world, 1);
        for (size_t at = 0; at < c.count; at++) {
            if (c.m[at].r != NULL) {
                fake_node_enter(c.m[at].node);
                replica_turn(c.m[at].r);
                fake_node_leave(c.m[at].node);
            }
        }
    }
}

static void a_leader_is_told_that_it_leads(void **state)
{
    (void)state;
    struct replica_status before, after;
    replica_status(leader->r, &before);
    uint64_t first = confirm(leader);
    uint64_t second = confirm(leader);
    assert_in_range(first, 1, second - 1);
    assert_int_equal(leader->confirmed, 0); /* not from within the call */
    run(10);
    assert_int_equal(leader->confirmed, second);
    replica_status(leader->r, &after);
    assert_int_equal(after.last_index, before.last_index);
}

/* Each question is followed by another before its answer can be there. */
static void questions_in_a_row_are_answered(void **state)
{
    (void)state;
    for (int i = 0; i < 50; i++) {
        assert_int_not_equal(confirm(leader), 0);
        run(1);
    }
    assert_true(leader->confirmed >= 40);
}

static void one_of_two_others_is_enough(void **state)
{
    (void)state;
    member_crash(cluster_other(&c, leader));
    uint64_t round = confirm(leader);
    run(10);
    assert_int_equal(leader->confirmed, round);
}

static void one_that_was_replaced_is_not(void **state)
{
    (void)state;
    struct member *old = leader;
    fake_cut_off(old->node, true);
    uint64_t round = confirm(old);
    assert_int_not_equal(round, 0);
    leader = cluster_elect(&c);
    assert_ptr_not_equal(leader, old);
    fake_cut_off(old->node, false);
    run(3000);
    assert_true(old->confirmed < round);
    assert_int_equal(confirm(old), 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_leader_is_told_that_it_leads),
        TEST(questions_in_a_row_are_answered),
        TEST(one_of_two_others_is_enough),
        TEST(one_that_was_replaced_is_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
