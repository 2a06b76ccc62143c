/* Proves when a proxy reports which members it can use, and to whom. Node i has the id i + 1. */
#include "unit/proxy/engine/engine_rig.h"

static struct rig r;
static bool drops_padding;
static uint64_t attach_ms, allowed_bytes, last_result;

static void watch_replies(uint32_t node)
{
    const struct wire_leadership m = {.term = 1,
                                      .leader = "n1:1",
                                      .members_index = 1,
                                      .n_members = 3,
                                      .members = {"n1:1", "n2:1", "n3:1"},
                                      .sender_id = node + 1,
                                      .leader_id = 1};
    rig_told_members(&r, node, &m);
}

static int set_up(void **state)
{
    (void)state;
    drops_padding = false;
    attach_ms = allowed_bytes = last_result = 0;
    rig_start(&r);
    for (uint32_t node = 0; node < RIG_NODES; node++) {
        watch_replies(node);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    rig_fini(&r);
    return 0;
}

/* Each second, calls `step` if there is one, and replies to the new reports. */
static void run(unsigned seconds, void (*step)(void))
{
    while (seconds-- > 0) {
        if (step != NULL) {
            step();
        }
        rig_sleep(&r, 1000);
        for (uint32_t node = 0; node < RIG_NODES; node++) {
            struct rig_reach *reach = &r.reach[node];
            if (reach->is_awaited) {
                reach->is_awaited = false;
                engine_reach_done(r.engine, node, !drops_padding || reach->last.padding.len == 0);
            }
        }
    }
}

static void confirm(void)
{
    rig_writable(&r);
    r.reply.allowed_bytes = allowed_bytes;
    rig_deliver(&r, r.last_seq, 0);
}

static void move_bytes(void)
{
    engine_stream_progress(r.engine, 0, r.now_ns);
}

/* The connection to the leader fails, and a new one attaches. */
static void reconnect(void)
{
    rig_unwatched(&r, 0);
    rig_closed(&r, "silent", NULL);
    rig_closed(&r, "not the leader", "n1:1");
    rig_sleep(&r, 400);
    watch_replies(0);
    r.now_ns += attach_ms * CB_NS_PER_MS;
    rig_attached(&r, 9, 0, last_result);
    r.reply.allowed_bytes = allowed_bytes;
    rig_deliver(&r, 1, 0);
}

static unsigned reports(void)
{
    return r.reach[0].count + r.reach[1].count + r.reach[2].count;
}

static void a_served_proxy_tells_only_the_leader_what_it_lacks(void **state)
{
    (void)state;
    run(10, confirm);
    assert_int_equal(reports(), 0);
    rig_unwatched(&r, 2);
    run(9, confirm);
    assert_true(r.reach[0].count == 3 && reports() == 3);
    const struct wire_reach *m = &r.reach[0].last;
    assert_true(m->stalled_on == 0 && m->padding.len == 0);
    assert_true(wire_reach_has(m, 1) && wire_reach_has(m, 2) && !wire_reach_has(m, 3));
}

static void a_stalled_proxy_tells_the_followers_until_it_is_served(void **state)
{
    (void)state;
    run(7, reconnect);
    const struct wire_reach *m = &r.reach[1].last;
    assert_true(m->stalled_on == 1 && m->padding.len == 0 && r.reach[0].count == 0);
    assert_true(!wire_reach_has(m, 1) && wire_reach_has(m, 2) && wire_reach_has(m, 3));
    run(2, confirm);
    unsigned before = reports();
    run(10, confirm);
    assert_int_equal(reports(), before);
}

/* The first message after an attach can be confirmed before a large result is sent. */
static void a_slow_attach_does_not_end_a_stall(void **state)
{
    (void)state;
    attach_ms = 1200;
    for (unsigned i = 0; i < 5; i++) {
        reconnect();
        rig_writable(&r);
        rig_flush(&r);
        run(1, confirm);
    }
    assert_true(r.reach[1].last.stalled_on == 1 && wire_reach_has(&r.reach[1].last, 2));
}

/* Stranded proxies take turns at the leader's memory, and their heartbeats pass meanwhile. */
static void stalls_despite_heartbeats(void)
{
    for (unsigned i = 0; i < 2; i++) {
        reconnect();
        run(8, confirm);
    }
    assert_true(r.reach[1].last.stalled_on == 1 && wire_reach_has(&r.reach[1].last, 2));
}

static void a_request_that_waits_for_memory_does_not_end_a_stall(void **state)
{
    (void)state;
    rig_connect(&r, 0);
    rig_write(&r, 0, "put 0 0 60 1\r\nx\r\n");
    allowed_bytes = 1;
    stalls_despite_heartbeats();
}

static void a_result_that_waits_for_memory_does_not_end_a_stall(void **state)
{
    (void)state;
    last_result = 1;
    stalls_despite_heartbeats();
}

static void a_proxy_that_loses_large_packets_can_use_nobody(void **state)
{
    (void)state;
    drops_padding = true;
    for (unsigned i = 0; i < 10; i++) {
        run(1, reconnect);
        assert_int_equal(r.reach[1].last.n_usable, 0);
    }
    assert_int_equal(r.reach[1].last.stalled_on, 1);
}

static void a_leader_that_is_connected_but_slow_is_not_reported(void **state)
{
    (void)state;
    run(30, NULL);
    assert_int_equal(reports(), 0);
}

static void a_slow_link_that_moves_is_not_reported(void **state)
{
    (void)state;
    run(5, confirm);
    run(1, reconnect);
    run(30, move_bytes);
    run(1, reconnect);
    run(30, move_bytes);
    assert_int_equal(reports(), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_served_proxy_tells_only_the_leader_what_it_lacks),
        TEST(a_stalled_proxy_tells_the_followers_until_it_is_served),
        TEST(a_slow_attach_does_not_end_a_stall),
        TEST(a_request_that_waits_for_memory_does_not_end_a_stall),
        TEST(a_result_that_waits_for_memory_does_not_end_a_stall),
        TEST(a_proxy_that_loses_large_packets_can_use_nobody),
        TEST(a_leader_that_is_connected_but_slow_is_not_reported),
        TEST(a_slow_link_that_moves_is_not_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
