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
static struct health_report reports[6]; /* by id */
static bool has_exchange, by_transfer;
static uint64_t silent_ms_of_3;
static uint64_t neighbor; /* keeps its exchange */
static unsigned members;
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
    const struct replica_status s = {.view = {.role = role, .term = 1},
                                     .peers = {{.id = 1},
                                               {.id = 2},
                                               {.id = 3, .silent_ms = silent_ms_of_3},
                                               {.id = 4},
                                               {.id = 5}},
                                     .leads_by_transfer = by_transfer,
                                     .peer_count = members};
    for (successor = 0; seconds > 0 && successor == 0; seconds--) {
        health_update(&t, &s, t.now_ns + CB_NS_PER_S);
        for (uint64_t id = 1; id <= members; id++) {
            if (id == 1 || id == neighbor || has_exchange) {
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
    has_exchange = by_transfer = true;
    silent_ms_of_3 = neighbor = 0;
    members = 3;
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
    assert_int_equal(health_row_of(&t, 2)->proxies_lost, 1);
    run_as(REPLICA_FOLLOWER, 1);
    assert_int_equal(health_row_of(&t, 2)->proxies_lost, 0);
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
    reports[2].proxies_gained = 3;
    reports[3].proxies_gained = 2;
    report(1, 0, "13", false);
    report(2, 0, "13", false);
    assert_int_equal(lead(5), 0);
    assert_int_equal(lead(1), 3);
}

static void a_tie_keeps_the_leader_unless_its_proxy_is_local(void **state)
{
    (void)state;
    reports[2].proxies_gained = 1;
    report(1, 0, "1", false);
    assert_int_equal(lead(8), 0);
    report(1, 0, "1", true);
    assert_int_equal(lead(8), 2);
}

static void any_member_that_can_lead_is_better_than_an_outage(void **state)
{
    (void)state;
    reports[2].proxies_gained = 1;
    reports[2].has_deleted_files = reports[2].is_certificate_expired = true;
    assert_int_equal(lead(30), 0);
    reports[2].is_certificate_expired = false;
    assert_int_equal(lead(30), 2);
}

static void a_leader_that_gets_through_its_proxies_stays(void **state)
{
    (void)state;
    for (reports[2].proxies_gained = 20; reports[2].proxies_gained > 0;
         reports[2].proxies_gained--) {
        assert_int_equal(lead(4), 0);
    }
}

/* Member 2 reports once that it has just given up leadership, and then restarts. */
static void take_over_from_2(void)
{
    reports[2].shunned_ms = HEALTH_SHUNNED_NS / CB_NS_PER_MS;
    lead(1);
    reports[2].shunned_ms = 0;
}

static void leadership_moves_once_a_minute(void **state)
{
    (void)state;
    take_over_from_2();
    reports[3].proxies_gained = 1;
    assert_int_equal(lead(59), 0);
    assert_int_equal(lead(1), 3);
}

static void a_faulty_member_that_wins_an_election_hands_over_again(void **state)
{
    (void)state;
    reports[1].shunned_ms = HEALTH_SHUNNED_NS / CB_NS_PER_MS;
    reports[3].proxies_gained = 1;
    assert_int_equal(lead(6), 3);
}

static void leadership_does_not_return_for_ten_minutes(void **state)
{
    (void)state;
    take_over_from_2();
    reports[2].proxies_gained = 1;
    assert_int_equal(lead(600), 0);
    assert_int_equal(lead(6), 2);
}

static void a_stopping_leader_prefers_a_member_that_proxies_can_use(void **state)
{
    (void)state;
    take_over_from_2();
    assert_true(handover_begin(&h, &t, HANDOVER_STOP, 0));
    assert_int_equal((handover_continue(&h, &t, NULL), successor), 3);
}

static void a_stopping_leader_leaves_unreachable_members_to_an_election(void **state)
{
    (void)state;
    has_exchange = false;
    run_as(REPLICA_FOLLOWER, 60);
    assert_int_equal(lead(1), 0);
    assert_false(handover_begin(&h, &t, HANDOVER_STOP, 0));
}

static void a_failed_transfer_is_repeated(void **state)
{
    (void)state;
    reports[2].proxies_gained = 1;
    assert_int_equal(lead(6), 2);
    assert_int_equal(lead(6), 2);
    assert_int_equal(h.shunned_until_ns, 0);
    run_as(REPLICA_FOLLOWER, 1);
    assert_int_equal(h.shunned_until_ns, t.now_ns + HEALTH_SHUNNED_NS);
}

static void a_leader_that_loses_every_exchange_hands_over(void **state)
{
    (void)state;
    has_exchange = false;
    report(1, 0, "13", false);
    assert_int_equal(lead(8), 3);
}

static void a_leader_that_loses_them_as_it_takes_over_hands_over(void **state)
{
    (void)state;
    run_as(REPLICA_FOLLOWER, 1);
    has_exchange = false;
    assert_int_equal(lead(8), 2);
}

static void the_isolated_successor_of_an_isolated_leader_waits_a_minute(void **state)
{
    (void)state;
    has_exchange = false;
    run_as(REPLICA_FOLLOWER, 8);
    assert_int_equal(lead(60), 0);
    assert_int_equal(lead(6), 2);
}

static void a_member_that_was_isolated_long_before_a_transfer_hands_over(void **state)
{
    (void)state;
    has_exchange = false;
    run_as(REPLICA_FOLLOWER, 70);
    assert_int_equal(lead(6), 2);
}

static void each_return_in_one_isolation_brings_a_longer_wait_and_another_successor(void **state)
{
    (void)state;
    for (unsigned isolation = 0; isolation < 2; isolation++) {
        has_exchange = true;
        run_as(REPLICA_FOLLOWER, 1);
        has_exchange = false;
        assert_int_equal(lead(8), 2);
        for (unsigned minutes = 1; minutes <= 3; minutes++) {
            run_as(REPLICA_FOLLOWER, 12);
            assert_int_equal(lead(60 * minutes), 0);
            assert_int_equal(lead(6), 2 + minutes % 2);
        }
    }
}

static void an_isolated_member_that_wins_an_election_hands_over(void **state)
{
    (void)state;
    has_exchange = by_transfer = false;
    run_as(REPLICA_FOLLOWER, 60);
    silent_ms_of_3 = 60000;
    assert_int_equal(lead(6), 2);
}

static void a_winner_that_had_lost_only_the_other_survivor_stays(void **state)
{
    (void)state;
    has_exchange = by_transfer = false;
    run_as(REPLICA_FOLLOWER, 60);
    health_record_report(&t, 3, &reports[3], 0);
    silent_ms_of_3 = 60000;
    assert_int_equal(lead(700), 0);
}

static void an_isolated_winner_of_two_stays_only_for_a_remote_proxy(void **state)
{
    (void)state;
    members = 2;
    has_exchange = by_transfer = false;
    run_as(REPLICA_FOLLOWER, 60);
    report(1, 0, "1", false);
    assert_int_equal(lead(8), 0);
    assert_int_equal(lead(8), 2);
}

static void two_of_five_behind_one_firewall_yield_to_a_running_majority(void **state)
{
    (void)state;
    members = 5;
    lead(1);
    has_exchange = false;
    neighbor = 2;
    silent_ms_of_3 = 60000;
    for (unsigned i = 0; i < 10; i++) {
        report(2, 0, "12", false);
        assert_int_equal(lead(2), 0);
    }
    silent_ms_of_3 = 0;
    assert_int_equal(lead(6), 3);
}

static void an_isolated_leader_returns_to_a_former_one_if_no_other_runs(void **state)
{
    (void)state;
    take_over_from_2();
    lead(60);
    has_exchange = false;
    silent_ms_of_3 = 60000;
    assert_int_equal(lead(8), 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, set_up)
    const struct CMUnitTest tests[] = {
        TEST(a_follower_counts_remote_proxies_that_it_could_serve),
        TEST(the_number_of_reports_is_limited),
        TEST(the_member_that_serves_most_succeeds),
        TEST(a_tie_keeps_the_leader_unless_its_proxy_is_local),
        TEST(any_member_that_can_lead_is_better_than_an_outage),
        TEST(a_leader_that_gets_through_its_proxies_stays),
        TEST(leadership_moves_once_a_minute),
        TEST(a_faulty_member_that_wins_an_election_hands_over_again),
        TEST(leadership_does_not_return_for_ten_minutes),
        TEST(a_stopping_leader_prefers_a_member_that_proxies_can_use),
        TEST(a_stopping_leader_leaves_unreachable_members_to_an_election),
        TEST(a_failed_transfer_is_repeated),
        TEST(a_leader_that_loses_every_exchange_hands_over),
        TEST(a_leader_that_loses_them_as_it_takes_over_hands_over),
        TEST(the_isolated_successor_of_an_isolated_leader_waits_a_minute),
        TEST(a_member_that_was_isolated_long_before_a_transfer_hands_over),
        TEST(each_return_in_one_isolation_brings_a_longer_wait_and_another_successor),
        TEST(an_isolated_member_that_wins_an_election_hands_over),
        TEST(a_winner_that_had_lost_only_the_other_survivor_stays),
        TEST(an_isolated_winner_of_two_stays_only_for_a_remote_proxy),
        TEST(two_of_five_behind_one_firewall_yield_to_a_running_majority),
        TEST(an_isolated_leader_returns_to_a_former_one_if_no_other_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
