/* Proves which reports of proxies count, and when a leader hands over because of them. */
#include "node/health/reach.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/health/handover.h"

static struct health_table t;
static struct handover h;
static struct reach_list list;
static struct health_report reports[4]; /* by id */
static unsigned signals[4];             /* by id */
static uint64_t silent_ms;              /* of member 3 */
static bool has_exchange;
static uint64_t successor;

bool replica_transfer(struct replica *r, uint64_t id)
{
    (void)r;
    successor = id;
    return true;
}

/* Runs member 1. Returns its successor as soon as it has one, or else 0. */
static uint64_t run_as(enum replica_role role, unsigned seconds)
{
    const struct replica_status s = {
        .view = {.role = role, .term = 1},
        .peers = {{.id = 1},
                  {.id = 2, .signals = signals[2]},
                  {.id = 3, .signals = signals[3], .silent_ms = silent_ms}},
        .peer_count = 3};
    for (successor = 0; seconds > 0 && successor == 0; seconds--) {
        health_update(&t, &s, t.now_ns + CB_NS_PER_S);
        for (uint64_t id = 1; id <= 3; id++) {
            if (id == 1 || has_exchange) {
                health_record_report(&t, id, &reports[id], 0);
            } else {
                health_record_failure(&t, id, HEALTH_REPLY_NONE, "");
            }
        }
        reach_update(&list, &t);
        handover_check(&h, &t, (struct handover_disk){0});
        if (h.reason != HANDOVER_NONE) {
            handover_continue(&h, &t, NULL);
        }
    }
    return successor;
}

static uint64_t lead(unsigned seconds)
{
    return run_as(REPLICA_LEADER, seconds);
}

static int set_up(void **state)
{
    (void)state;
    reach_fini(&list);
    list = (struct reach_list){0};
    t = (struct health_table){.self = 1, .election_ms = 500};
    h = (struct handover){0};
    memset(reports, 0, sizeof reports);
    silent_ms = 0;
    signals[2] = signals[3] = HEALTH_HAS_SPACE;
    has_exchange = t.hears_proxy = true;
    return (int)lead(1);
}

/* `usable` has a digit for each member. */
static void report(unsigned proxy, uint64_t stalled_on, const char *usable, bool is_local)
{
    struct wire_reach m = {.stalled_on = stalled_on};
    (void)snprintf(m.proxy.name, sizeof m.proxy.name, "p%u", proxy);
    for (; *usable != '\0'; usable++) {
        m.usable[m.n_usable++] = (uint64_t)(*usable - '0');
    }
    reach_record(&list, &m, is_local, t.now_ns);
}

static void a_follower_counts_remote_proxies_that_it_could_serve(void **state)
{
    (void)state;
    report(1, 2, "1", false);
    report(1, 2, "13", false); /* the same proxy */
    report(2, 2, "13", true);
    report(3, 2, "3", false);
    report(4, 0, "13", false); /* from the time when this member led */
    run_as(REPLICA_FOLLOWER, 2);
    assert_int_equal(reach_signals(&list, &t, 2), HEALTH_LOCAL_GAIN | 1);
    assert_int_equal(reach_signals(&list, &t, 3), 0);
    run_as(REPLICA_FOLLOWER, 1);
    assert_int_equal(reach_signals(&list, &t, 2), 0);
}

static void the_count_does_not_overflow_into_the_flags(void **state)
{
    (void)state;
    for (unsigned i = 0; i <= HEALTH_GAIN; i++) {
        report(i, 2, "1", false);
    }
    run_as(REPLICA_FOLLOWER, 1);
    assert_int_equal(reach_signals(&list, &t, 2), HEALTH_GAIN);
}

static void a_follower_that_could_not_lead_signals_no_gain(void **state)
{
    (void)state;
    const struct health_report faults[] = {{.is_certificate_expired = true},
                                           {.disk_delay_ms = CB_DISK_STALLED_MS}};
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        reports[1] = faults[i];
        report(1, 2, "1", false);
        report(2, 2, "1", true);
        run_as(REPLICA_FOLLOWER, 1);
        assert_int_equal(reach_signals(&list, &t, 2), 0);
    }
}

static void the_number_of_reports_is_limited(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * CB_SESSIONS_MAX; i++) {
        report(i, 0, "1", false);
    }
    assert_int_equal(list.n, CB_SESSIONS_MAX);
    lead(9);
    assert_int_equal(list.n, 0);
}

static void the_member_that_serves_most_succeeds(void **state)
{
    (void)state;
    has_exchange = false;
    signals[2] |= 3;
    signals[3] |= 2;
    report(1, 0, "13", false);
    report(2, 0, "13", false);
    assert_int_equal(lead(5), 0);
    assert_int_equal(lead(1), 3);
}

static void without_a_report_there_is_no_gain(void **state)
{
    (void)state;
    has_exchange = t.hears_proxy = false;
    assert_int_equal(lead(700), 0);
}

static void a_tie_keeps_the_leader_unless_its_proxy_is_local(void **state)
{
    (void)state;
    signals[2] |= 1;
    report(1, 0, "1", false);
    assert_int_equal(lead(8), 0);
    report(1, 0, "1", true);
    assert_int_equal(lead(8), 2);
}

static void a_followers_own_proxy_counts_only_if_the_leader_has_none(void **state)
{
    (void)state;
    signals[3] |= HEALTH_LOCAL_GAIN;
    assert_int_equal(lead(30), 0);
    t.hears_proxy = false;
    assert_int_equal(lead(6), 3);
}

static void any_member_that_can_lead_is_better_than_an_outage(void **state)
{
    (void)state;
    signals[2] |= 1;
    reports[2].has_deleted_files = reports[2].is_certificate_expired = true;
    assert_int_equal(lead(30), 0);
    reports[2].is_certificate_expired = false;
    assert_int_equal(lead(30), 2);
}

static void a_leader_that_gets_through_its_proxies_stays(void **state)
{
    (void)state;
    for (unsigned burst = 0; burst < 3; burst++) {
        for (unsigned gain = 5; gain > 0; gain--) {
            signals[2] = HEALTH_HAS_SPACE | gain;
            assert_int_equal(lead(2), 0);
        }
        signals[2] = HEALTH_HAS_SPACE;
        assert_int_equal(lead(1), 0);
    }
}

static void proxies_that_end_at_most_double_the_wait(void **state)
{
    (void)state;
    for (unsigned gain = 20; gain > 10; gain--) {
        signals[2] = HEALTH_HAS_SPACE | gain;
        assert_int_equal(lead(1), 0);
    }
    signals[2] = HEALTH_HAS_SPACE | 10;
    assert_int_equal(lead(1), 2);
}

static void a_successor_waits_while_the_former_leader_signals_its_transfer(void **state)
{
    (void)state;
    signals[2] |= HEALTH_HANDED_OVER;
    signals[3] |= 1;
    assert_int_equal(lead(59), 0);
    assert_int_equal(h.proxies.state, REACH_WAITING);
    signals[2] = HEALTH_HAS_SPACE;
    assert_int_equal(lead(1), 3);
}

static bool signals_transfer(uint64_t term, uint64_t leader, unsigned after_s)
{
    const struct replica_view view = {.term = term, .leader_id = leader};
    return handover_signals(&h, &view, t.now_ns + after_s * CB_NS_PER_S) != 0;
}

static void only_the_direct_successor_gets_that_signal(void **state)
{
    (void)state;
    assert_false(signals_transfer(1, 2, 0));
    assert_int_equal(handover_shunned_ms(&h, t.now_ns), 0);
    signals[2] |= 1;
    assert_int_equal(lead(6), 2);
    assert_true(signals_transfer(2, 2, 59));
    assert_false(signals_transfer(2, 2, 60) || signals_transfer(2, 3, 0) ||
                 signals_transfer(3, 2, 0));
    assert_true(handover_shunned_ms(&h, t.now_ns) > 0);
}

static void a_former_leader_only_loses_ties(void **state)
{
    (void)state;
    reports[2].shunned_ms = 1;
    signals[2] |= 1;
    signals[3] |= 1;
    assert_int_equal(lead(6), 3);
    signals[3] = HEALTH_HAS_SPACE;
    assert_int_equal(lead(6), 2);
}

static void a_leader_that_no_follower_reaches_stays_for_its_proxies(void **state)
{
    (void)state;
    reports[2] = reports[3] = (struct health_report){.unreached = {1}, .n_unreached = 1};
    report(1, 0, "1", false);
    assert_int_equal(lead(8), 0);
    assert_int_equal(lead(8), 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, set_up)
    const struct CMUnitTest tests[] = {
        TEST(a_follower_counts_remote_proxies_that_it_could_serve),
        TEST(the_count_does_not_overflow_into_the_flags),
        TEST(a_follower_that_could_not_lead_signals_no_gain),
        TEST(the_number_of_reports_is_limited),
        TEST(the_member_that_serves_most_succeeds),
        TEST(without_a_report_there_is_no_gain),
        TEST(a_tie_keeps_the_leader_unless_its_proxy_is_local),
        TEST(a_followers_own_proxy_counts_only_if_the_leader_has_none),
        TEST(any_member_that_can_lead_is_better_than_an_outage),
        TEST(a_leader_that_gets_through_its_proxies_stays),
        TEST(proxies_that_end_at_most_double_the_wait),
        TEST(a_successor_waits_while_the_former_leader_signals_its_transfer),
        TEST(only_the_direct_successor_gets_that_signal),
        TEST(a_former_leader_only_loses_ties),
        TEST(a_leader_that_no_follower_reaches_stays_for_its_proxies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
