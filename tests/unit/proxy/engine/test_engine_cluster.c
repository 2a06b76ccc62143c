/* Proves which cluster a proxy belongs to: it never follows another one, whatever the term there;
 * one that does not know takes that of most of its nodes; and it leaves a cluster that is no more
 * when its clients hold nothing. */
#include <stdio.h>

#include "unit/proxy/engine/engine_rig.h"

#define OTHER 8

static void told(struct rig *r, uint32_t node, uint64_t cluster, uint64_t term, const char *leader)
{
    struct wire_leadership m = {.term = term, .cluster = cluster};
    snprintf(m.leader, sizeof m.leader, "%s", leader);
    rig_told_members(r, node, &m);
}

static void told_with_members(struct rig *r, uint32_t node, uint64_t cluster, const char *second)
{
    struct wire_leadership m = {
        .term = 2, .cluster = cluster, .members_index = 1, .n_members = 2, .members = {"n1:1"}};
    snprintf(m.leader, sizeof m.leader, "n1:1");
    snprintf(m.members[1], sizeof m.members[1], "%s", second);
    rig_told_members(r, node, &m);
}

static void another_cluster_is_not_followed(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    told(&r, 1, OTHER, 90, "n2:1");
    told(&r, 1, OTHER, 91, "n2:1");
    rig_traced(&r, "other 1 cluster=8 own=7\n"); /* once */
    told(&r, 2, RIG_CLUSTER, 5, "n3:1");
    rig_flush(&r);
    rig_traced(&r, "note 3 node=0 number=5\nclose 0\nopen 2\n"
                   "send 1 attach=2 session=9 seen=0 random=5; \n");
    rig_fini(&r);
}

static void the_clients_wait_for_their_own_cluster(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "reserve\r\n");
    rig_flush(&r);
    rig_closed(&r, "gone", NULL);
    rig_flush(&r);
    rig_forget_trace(&r);
    r.node = 1;
    r.term = 90;
    rig_attached(&r, 9, 0, 0);
    r.reply.attached.cluster = OTHER;
    rig_deliver(&r, 1, 0);
    assert_false(r.clients[0].close_asked);
    rig_traced(&r, "note 3 node=1 number=0\nclose 1\n");
    rig_fini(&r);
}

/* --- one that does not know --- */

static void most_of_the_nodes_say_which_it_is(void **state)
{
    (void)state;
    struct rig r;
    rig_init_of(&r, 0);
    rig_flush(&r);
    told(&r, 0, OTHER, 90, "n1:1");
    rig_flush(&r);
    told(&r, 2, RIG_CLUSTER, 3, "n2:1");
    rig_flush(&r);
    rig_traced(&r, "");
    told(&r, 1, RIG_CLUSTER, 3, "n2:1");
    rig_flush(&r);
    rig_traced(&r, "other 0 cluster=8 own=7\nopen 1\n"
                   "send 1 attach=1 session=0 seen=0 random=5; \n");
    assert_int_equal(engine_cluster(r.engine), RIG_CLUSTER);
    rig_fini(&r);
}

static void one_word_is_enough_for_its_fellow_members(void **state)
{
    (void)state;
    struct rig r;
    rig_init_of(&r, 0);
    rig_flush(&r);
    told_with_members(&r, 0, RIG_CLUSTER, "n3:1");
    rig_flush(&r);
    rig_traced(&r, "open 0\nsend 1 attach=1 session=0 seen=0 random=5; \n");
    rig_fini(&r);
}

static void a_node_that_says_nothing_is_waited_for_a_while(void **state)
{
    (void)state;
    struct rig r;
    rig_init_of(&r, 0);
    rig_sleep(&r, 60000); /* nobody leads */
    told(&r, 1, RIG_CLUSTER, 3, "n2:1");
    rig_sleep(&r, 2900);
    rig_traced(&r, "");
    rig_sleep(&r, 200);
    rig_traced(&r, "open 1\nsend 1 attach=1 session=0 seen=0 random=5; \n");
    rig_fini(&r);
}

static void nodes_of_the_first_release_do_not_say(void **state)
{
    (void)state;
    struct rig r;
    rig_init_of(&r, 0);
    rig_flush(&r);
    told(&r, 0, 0, 3, "n1:1");
    told(&r, 1, 0, 3, "n1:1");
    rig_flush(&r);
    assert_int_equal(engine_cluster(r.engine), 0);
    rig_attached(&r, 9, 0, 0);
    r.reply.attached.cluster = RIG_CLUSTER; /* it was upgraded */
    rig_deliver(&r, 1, 0);
    assert_int_equal(engine_cluster(r.engine), RIG_CLUSTER);
    rig_fini(&r);
}

/* --- one whose cluster is no more --- */

static void all_tell_of_another(struct rig *r)
{
    for (uint32_t i = 0; i < RIG_NODES; i++) {
        told(r, i, OTHER, 2, "n1:1");
    }
}

static void a_cluster_that_is_no_more_is_left(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "reserve\r\n");
    rig_flush(&r);
    rig_deliver(&r, 3, 2);
    rig_closed(&r, "gone", NULL);
    all_tell_of_another(&r);
    rig_sleep(&r, 7900); /* the lease runs: the old cluster may come back */
    assert_int_equal(engine_cluster(r.engine), RIG_CLUSTER);
    assert_false(r.clients[0].close_asked);
    while (engine_cluster(r.engine) != OTHER) {
        rig_closed(&r, "another cluster", NULL);
        rig_sleep(&r, 100);
    }
    assert_true(r.clients[0].close_asked);
    rig_fini(&r);
}

static void one_that_is_remembered_and_no_more_is_left_at_once(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    rig_flush(&r);
    rig_closed(&r, "another cluster", NULL);
    told(&r, 1, OTHER, 2, "n2:1");
    rig_flush(&r);
    assert_int_equal(engine_cluster(r.engine), RIG_CLUSTER);
    told(&r, 2, OTHER, 2, "n2:1"); /* the third is down */
    rig_flush(&r);
    assert_int_equal(engine_cluster(r.engine), OTHER);
    assert_true(r.is_open && r.node == 1);
    rig_fini(&r);
}

static void a_fixed_cluster_is_kept_against_all_nodes(void **state)
{
    (void)state;
    struct rig r;
    rig_init_with(&r, (struct engine_config){.cluster = RIG_CLUSTER, .is_cluster_fixed = true});
    rig_flush(&r);
    all_tell_of_another(&r);
    rig_sleep(&r, 60000);
    rig_sleep(&r, 60000);
    assert_int_equal(engine_cluster(r.engine), RIG_CLUSTER);
    told(&r, 2, RIG_CLUSTER, 3, "n3:1");
    rig_flush(&r);
    assert_true(r.is_open && r.node == 2);
    rig_connect(&r, 0);
    rig_write(&r, 0, "coolbeans-cluster\r\n");
    rig_flush(&r);
    rig_got(&r, 0, "OK 46\r\n---\ncluster: \"0000000000000007\"\nnodes: \"n3:1\"\n\r\n");
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(another_cluster_is_not_followed),
        cmocka_unit_test(the_clients_wait_for_their_own_cluster),
        cmocka_unit_test(most_of_the_nodes_say_which_it_is),
        cmocka_unit_test(one_word_is_enough_for_its_fellow_members),
        cmocka_unit_test(a_node_that_says_nothing_is_waited_for_a_while),
        cmocka_unit_test(nodes_of_the_first_release_do_not_say),
        cmocka_unit_test(a_cluster_that_is_no_more_is_left),
        cmocka_unit_test(one_that_is_remembered_and_no_more_is_left_at_once),
        cmocka_unit_test(a_fixed_cluster_is_kept_against_all_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
