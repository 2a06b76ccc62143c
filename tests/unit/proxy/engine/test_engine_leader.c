/* Proves how a proxy finds the leader: by hints, by the nodes' reports, and by retries. */
#include <stdio.h>

#include "unit/proxy/engine/engine_rig.h"

static void the_leader_is_followed(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    rig_flush(&r);
    rig_traced(&r, "open 0\nsend 1 attach=1 session=0 seen=0 random=5; \n");
    rig_closed(&r, "not leader", "n3:1"); /* at once */
    rig_flush(&r);
    rig_traced(&r, "open 2\nsend 1 attach=2 session=0 seen=0 random=5; \n");
    rig_closed(&r, "not leader", "elsewhere:1"); /* unknown: the next one */
    rig_flush(&r);
    rig_traced(&r, "open 0\nsend 1 attach=3 session=0 seen=0 random=5; \n");
    rig_closed(&r, "not leader", NULL); /* all were tried: a pause first */
    rig_flush(&r);
    rig_traced(&r, "");
    rig_sleep(&r, 49);
    rig_traced(&r, "");
    rig_sleep(&r, 152);
    rig_traced(&r, "open 1\nsend 1 attach=4 session=0 seen=0 random=5; \n");
    rig_fini(&r);
}

/* No node is asked after another: the first word of it is enough. */
static void a_new_leader_is_heard_of(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r); /* at n1 */
    rig_told(&r, 0, 4, "n1:1");
    rig_traced(&r, "");
    rig_closed(&r, "gone", NULL);
    rig_flush(&r);
    rig_traced(&r, "open 1\nsend 1 attach=2 session=9 seen=0 random=5; \n");
    rig_told(&r, 2, 5, "n3:1");
    rig_flush(&r);
    rig_traced(&r, "note 3 node=1 number=5\nclose 1\nopen 2\n"
                   "send 1 attach=3 session=9 seen=0 random=5; \n");
    rig_told(&r, 1, 5, "n3:1"); /* known already */
    rig_attached(&r, 9, 0, 0);
    rig_deliver(&r, 1, 0);
    rig_forget_trace(&r);
    rig_told(&r, 1, 6, "n2:1"); /* cut off from a majority it would not know yet */
    rig_flush(&r);
    rig_traced(&r, "note 3 node=2 number=6\nclose 2\nopen 1\n"
                   "send 1 attach=4 session=9 seen=0 random=5; \n");
    rig_fini(&r);
}

static void what_is_old_or_foreign_is_not_believed(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_told(&r, 0, 4, "n1:1");
    rig_told(&r, 1, 3, "n2:1");
    rig_told(&r, 1, 4, "n2:1");
    rig_told(&r, 2, 9, "elsewhere:1");
    rig_flush(&r);
    rig_traced(&r, "");
    rig_fini(&r);
}

/* A leader that was cut off answers while it does not know that another one leads, and what the
 * cluster has done since then is not in its state: no reason to take the session for lost. */
static void a_leader_of_old_is_left(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r); /* at n1 */
    rig_told(&r, 2, 5, "n3:1");
    rig_flush(&r);
    rig_attached(&r, 9, 0, 0);
    rig_deliver(&r, 1, 0);
    rig_writable(&r);
    rig_deliver(&r, 2, 0);
    rig_writable(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "delete 1\r\n");
    rig_flush(&r);
    rig_result(&r, 1, 2, 1, WIRE_DELETED);
    rig_deliver(&r, 3, 2);
    rig_got(&r, 0, "DELETED\r\n");
    rig_closed(&r, "gone", NULL);
    rig_flush(&r);
    assert_int_equal(r.node, 0);
    rig_forget_trace(&r);
    r.term = 4; /* it led before n3 */
    rig_attached(&r, 9, 0, 0);
    rig_deliver(&r, 1, 0);
    rig_flush(&r);
    rig_traced(&r, "note 3 node=0 number=5\nclose 0\nopen 1\n"
                   "send 1 attach=4 session=9 seen=1 random=5; \n");
    r.term = 5;
    rig_attached(&r, 9, 2, 1);
    rig_deliver(&r, 1, 2);
    rig_writable(&r);
    rig_traced(&r, "send 2 conns=0/0/0 after=2; resent\n");
    assert_false(r.clients[0].close_asked);
    rig_fini(&r);
}

static struct wire_leadership list(uint64_t index, const char *const *members)
{
    struct wire_leadership m = {.term = 5, .leader = "n1:1", .members_index = index};
    for (; members[m.n_members] != NULL; m.n_members++) {
        snprintf(m.members[m.n_members], CB_ADDRESS_MAX, "%s", members[m.n_members]);
    }
    return m;
}

static void a_node_that_was_added_is_found(void **state)
{
    (void)state;
    static const char *const four[] = {"n1:1", "n2:1", "n3:1", "n4:1", NULL};
    static const char *const other[] = {"n1:1", "n2:1", "!", "n5:1", NULL};
    static const char *const last[] = {"n1:1", "n5:1", "n6:1", NULL};
    struct rig r;
    rig_start(&r);
    struct wire_leadership m = list(10, four);
    rig_told_members(&r, 0, &m);
    rig_told_members(&r, 1, &m);
    rig_flush(&r);
    rig_traced(&r, "found 3 n4:1\n");
    assert_true(r.is_watched[3]);
    assert_string_equal(engine_node_address(r.engine, 3), "n4:1");
    snprintf(m.leader, sizeof m.leader, "n4:1");
    m.term = 6;
    rig_told_members(&r, 3, &m); /* it leads */
    rig_flush(&r);
    rig_traced(&r, "note 3 node=0 number=6\nclose 0\nopen 3\n"
                   "send 1 attach=2 session=9 seen=0 random=5; \n");
    m = list(9, other); /* of a node that is behind */
    rig_told_members(&r, 2, &m);
    rig_traced(&r, "");

    /* It has left; its number is another's once nothing is open to it. */
    m = list(12, other);
    rig_told_members(&r, 2, &m);
    rig_traced(&r, "found 4 !\nfound 4 n5:1\n");
    rig_unwatched(&r, 3);
    rig_unwatched(&r, 1); /* or a majority would still report the earlier list */
    rig_closed(&r, "gone", NULL);
    rig_sleep(&r, 1000);
    assert_false(r.is_watched[3]);
    assert_true(r.is_watched[4]);
    for (int i = 0; i < 10; i++) {
        assert_int_not_equal(r.node, 3);
        rig_closed(&r, "not leader", NULL);
        rig_sleep(&r, 1000);
    }
    rig_forget_trace(&r);
    m = list(13, last);
    rig_told_members(&r, 2, &m);
    rig_traced(&r, "found 3 n6:1\n");
    assert_string_equal(engine_node_address(r.engine, 3), "n6:1");
    rig_fini(&r);
}

/* All were tried, and the next attempt has to wait; a word of a leader ends that. */
static void a_pause_ends_when_there_is_a_leader(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    rig_flush(&r);
    rig_told(&r, 2, 4, "n1:1");
    for (int i = 0; i < 10 && r.is_open; i++) {
        rig_closed(&r, "not leader", NULL);
        rig_flush(&r);
    }
    assert_false(r.is_open);
    rig_forget_trace(&r);
    rig_told(&r, 1, 4, "n1:1");
    rig_flush(&r);
    assert_true(r.is_open);
    assert_int_equal(r.node, 0);
    rig_fini(&r);
}

static void a_watch_that_ended_is_asked_for_again(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    assert_true(r.is_watched[0] && r.is_watched[1] && r.is_watched[2]);
    rig_unwatched(&r, 1);
    rig_sleep(&r, 199);
    assert_false(r.is_watched[1]);
    rig_sleep(&r, 102);
    assert_true(r.is_watched[1]);
    rig_fini(&r);
}

/* Fails every session and every watch of node 0 for this long, and counts the tries of each. */
static void fail_for(struct rig *r, unsigned seconds, unsigned *sessions, unsigned *watches)
{
    *sessions = *watches = 0;
    for (unsigned i = 0; i < seconds * 100; i++) {
        if (r->is_open) {
            rig_closed(r, "not leader", NULL);
            ++*sessions;
        }
        if (r->is_watched[0]) {
            rig_unwatched(r, 0);
            ++*watches;
        }
        rig_sleep(r, 10);
    }
}

static void retries_become_rare_in_a_long_outage(void **state)
{
    (void)state;
    struct rig r;
    unsigned sessions;
    unsigned watches;
    rig_start(&r);
    fail_for(&r, 20, &sessions, &watches);
    fail_for(&r, 100, &sessions, &watches);
    assert_in_range(sessions, 70, 130);
    assert_in_range(watches, 60, 120);
    /* The next outage starts with short pauses again. */
    while (!r.is_open || !r.is_watched[0]) {
        rig_sleep(&r, 10);
    }
    rig_attached(&r, 9, 0, 0);
    rig_deliver(&r, 1, 0);
    rig_told(&r, 0, r.term, "");
    fail_for(&r, 1, &sessions, &watches);
    assert_in_range(sessions, 7, 25);
    assert_in_range(watches, 4, 5);
    rig_fini(&r);
}

static void hints_in_a_circle_do_not_spin(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    rig_flush(&r);
    for (int i = 0; i < 20 && r.is_open; i++) {
        rig_closed(&r, "not leader", r.node == 0 ? "n2:1" : "n1:1");
        rig_flush(&r);
    }
    assert_false(r.is_open);
    rig_sleep(&r, 200);
    assert_true(r.is_open);
    rig_fini(&r);
}

static void nothing_is_invented_without_a_leader(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    rig_connect(&r, 0);
    rig_connect(&r, 1);
    rig_connect(&r, 2);
    rig_write(&r, 0, "foo\r\nreserve-with-timeout 0\r\nfoo\r\n");
    rig_write(&r, 1, "quit\r\n");
    rig_write(&r, 2, "put 0 0 1 3\r\nabcdef\r\n");
    rig_sleep(&r, 60000);
    rig_got(&r, 0, "UNKNOWN_COMMAND\r\n");
    assert_true(r.clients[1].close_asked);
    rig_got(&r, 2, "EXPECTED_CRLF\r\nUNKNOWN_COMMAND\r\n");
    assert_false(r.clients[0].close_asked);
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_leader_is_followed),
        cmocka_unit_test(a_new_leader_is_heard_of),
        cmocka_unit_test(what_is_old_or_foreign_is_not_believed),
        cmocka_unit_test(a_leader_of_old_is_left),
        cmocka_unit_test(a_node_that_was_added_is_found),
        cmocka_unit_test(a_pause_ends_when_there_is_a_leader),
        cmocka_unit_test(a_watch_that_ended_is_asked_for_again),
        cmocka_unit_test(retries_become_rare_in_a_long_outage),
        cmocka_unit_test(hints_in_a_circle_do_not_spin),
        cmocka_unit_test(nothing_is_invented_without_a_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
