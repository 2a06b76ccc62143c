/* Over a long round trip a request does not wait for the commit of others. Nearby nodes, a slow
 * disk and a nearly full cluster get no further entries, and a busy leader gets fewer messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/proposer/pipeline/pipeline_pace.h"
#include "unit/node/proposer/desk.h"

#define FAR_NS (40 * CB_NS_PER_MS)
#define NEAR_NS (CB_NS_PER_MS / 2)

static struct desk d;
static struct desk_stream a;
static uint64_t n_requests;

static void start(uint64_t latency_ns)
{
    desk_init(&d);
    desk_serve(&d, 3);
    desk_join(&d, &a, "p1");
    proposer_set_headroom(d.p, UINT64_MAX);
    desk_request(&d, &a, n_requests = 1, NULL);
    desk_advance(&d, latency_ns);
    desk_apply_all(&d);
}

static int finish(void **state)
{
    (void)state;
    desk_apply_all(&d);
    assert_int_equal(desk_count_results(&a), n_requests - 1);
    desk_close(&a);
    desk_fini(&d);
    return 0;
}

/* Returns the number of entries in flight afterwards. */
static unsigned put(unsigned count, size_t body_len, uint64_t gap_ns)
{
    static char body[64 * CB_KIB];
    memset(body, 'x', body_len);
    body[body_len] = '\0';
    for (unsigned i = 0; i < count; i++) {
        desk_request(&d, &a, ++n_requests, body);
        desk_advance(&d, gap_ns);
    }
    return d.n_log - d.n_applied;
}

static void a_request_waits_for_a_fraction_of_the_round_trip(void **state)
{
    (void)state;
    start(FAR_NS);
    assert_int_equal(put(10, 1, 0), 2);
    desk_advance(&d, FAR_NS / 8);
    assert_int_equal(d.n_log - d.n_applied, 3);
    assert_int_equal(desk_last_items(&d), 8);
    assert_int_equal(put(35, 1, CB_NS_PER_MS), 10);
    assert_true(desk_last(&a)->window >= 8);
}

static void nearby_nodes_get_few_entries(void **state)
{
    (void)state;
    start(NEAR_NS);
    assert_int_equal(put(10, 1, NEAR_NS), CB_ENTRIES_IN_FLIGHT_PARTIAL);
    assert_int_equal(put(10, 20000, 0), CB_ENTRIES_IN_FLIGHT_FULL);
    assert_int_equal(desk_last(&a)->window, 2);
}

static void a_slow_disk_gets_no_further_writes(void **state)
{
    (void)state;
    start(FAR_NS);
    d.n_unstored = 2;
    assert_int_equal(put(40, 1, CB_NS_PER_MS), 2);
}

static void a_stalled_quorum_gets_no_further_entries(void **state)
{
    (void)state;
    start(FAR_NS);
    assert_int_equal(put(10, 1, 4 * FAR_NS), 2);
}

static void full_entries_fill_the_round_trip(void **state)
{
    (void)state;
    start(FAR_NS);
    assert_int_equal(put(60, 20000, 0), CB_ENTRIES_IN_FLIGHT_MAX);
}

static void the_bytes_in_flight_are_limited(void **state)
{
    (void)state;
    start(FAR_NS);
    assert_int_equal(put(40, 60000, 0), 2 * CB_MIB / 60000 + 1);
}

static void a_nearly_full_cluster_has_little_in_flight(void **state)
{
    (void)state;
    start(FAR_NS);
    proposer_set_headroom(d.p, CB_MIB);
    assert_int_equal(put(40, 20000, 0), CB_ENTRIES_IN_FLIGHT_FULL);
}

static void queueing_is_not_taken_for_distance(void **state)
{
    (void)state;
    struct pipeline_pace pace = {.latency_ns = NEAR_NS};
    for (int i = 0; i < 1000; i++) {
        pipeline_pace_committed(&pace, FAR_NS, 100, 3);
        pipeline_pace_committed(&pace, FAR_NS, CB_MIB, 0);
    }
    assert_int_equal(pace.latency_ns, NEAR_NS);
    for (int i = 0; i < 1000; i++) {
        pipeline_pace_committed(&pace, i % 100 == 0 ? NEAR_NS : FAR_NS, 100, 0);
    }
    assert_int_equal(pace.latency_ns, NEAR_NS);
    for (int i = 0; i < 1000; i++) {
        pipeline_pace_committed(&pace, FAR_NS, 100, 1);
    }
    assert_int_equal(pace.latency_ns, FAR_NS);
}

static void a_busy_leader_wants_fewer_messages(void **state)
{
    (void)state;
    struct pipeline_pace pace = {.latency_ns = NEAR_NS};
    for (int i = 0; i < 20; i++) {
        pipeline_pace_heard(&pace, 20);
        pipeline_pace_heard(&pace, 0);
    }
    assert_int_equal(pipeline_pace_messages(&pace), 1);
    for (int i = 0; i < 20; i++) {
        pipeline_pace_heard(&pace, 1);
    }
    assert_int_equal(pipeline_pace_messages(&pace), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_request_waits_for_a_fraction_of_the_round_trip, finish),
        cmocka_unit_test_teardown(nearby_nodes_get_few_entries, finish),
        cmocka_unit_test_teardown(a_slow_disk_gets_no_further_writes, finish),
        cmocka_unit_test_teardown(a_stalled_quorum_gets_no_further_entries, finish),
        cmocka_unit_test_teardown(full_entries_fill_the_round_trip, finish),
        cmocka_unit_test_teardown(the_bytes_in_flight_are_limited, finish),
        cmocka_unit_test_teardown(a_nearly_full_cluster_has_little_in_flight, finish),
        cmocka_unit_test(queueing_is_not_taken_for_distance),
        cmocka_unit_test(a_busy_leader_wants_fewer_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
