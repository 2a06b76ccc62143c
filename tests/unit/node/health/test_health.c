/* Proves the verdict for each way in which a member can fail, and the choice of a successor. */
#include "node/health/handover.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct health_table t;
static struct health_row *const b = &t.rows[1], *const c = &t.rows[2];
static uint64_t successor;

bool replica_transfer(struct replica *r, uint64_t id)
{
    (void)r;
    successor = id;
    return true;
}

/* Member 1 leads `n` healthy voters. */
static void lead(size_t n)
{
    struct replica_status s = {.view = {.role = REPLICA_LEADER, .term = 1}, .peer_count = n};
    t = (struct health_table){.self = 1, .election_ms = 500};
    for (size_t i = 0; i < n; i++) {
        s.peers[i].id = i + 1;
    }
    health_update(&t, &s, CB_NS_PER_S);
    for (size_t i = 0; i < n; i++) {
        health_record_report(&t, i + 1, &(struct health_report){0}, 0);
    }
}

/* An empty `cause` means healthy. */
static void check(const char *cause, bool can_lead)
{
    struct cb_buf text = CB_BUF_NULL;
    health_describe(&t, b, "b:1", "b:2", &text);
    cb_buf_append(&text, "", 1);
    assert_non_null(strstr((const char *)cb_buf_span(&text).ptr, cause));
    assert_int_equal(health_verdict(&t, b).can_lead, can_lead);
    assert_int_equal(health_fault_tolerance(&t), cause[0] == '\0');
    cb_buf_fini(&text);
}

/* Changes the row of one of three healthy members, and checks its verdict. */
#define EXPECT(change, cause, can_lead) (lead(3), (void)(change), check(cause, can_lead))

static void miss(unsigned times, enum health_reply reply, const char *error)
{
    while (times-- > 0) {
        health_record_failure(&t, 2, reply, error);
    }
}

/* Member 2 reports that it cannot reach member 3, after both have replied for `ns`. */
static void apart(uint64_t ns, uint64_t incarnation)
{
    t.now_ns += ns;
    health_record_report(&t, 2, &(struct health_report){.unreached = {3}, .n_unreached = 1}, 0);
    health_record_report(&t, 3, &(struct health_report){.incarnation = incarnation}, 0);
}

static void each_failure_has_its_verdict(void **state)
{
    (void)state;
    EXPECT((b->progress.silent_ms = 1499, b->progress.late_ms = 2999), "", true);
    EXPECT(b->progress.role = REPLICA_STANDBY, "voter", false);
    EXPECT(b->progress.silent_ms = 1500, "Raft", false);
    EXPECT((b->progress.silent_ms = 1500, b->space.wanted = 1), "full", false);
    EXPECT((b->progress.silent_ms = 1500, miss(1, HEALTH_REPLY_NONE, "")), "down", false);
    EXPECT((b->progress.silent_ms = 1500, miss(1, HEALTH_REPLY_OTHER, NULL)), "lost", false);
    EXPECT(b->progress.late_ms = 3000, "behind", false);
    EXPECT((b->progress.late_ms = 3000, b->space.wanted = 1), "full", false);
    EXPECT((b->progress.late_ms = 3000, b->progress.is_fetching = true), "fetching", false);
    EXPECT(b->progress.backlog_ms = 2999, "", true);
    EXPECT(b->progress.backlog_ms = 3000, "database", false);
    EXPECT(b->progress.is_log_full = true, "full", false);
    EXPECT(b->progress.has_other_history = true, "history", false);
    EXPECT(b->report.disk_delay_ms = 3000, "stalled", false);
    EXPECT(b->report.is_certificate_expired = true, "expired", false);
    EXPECT(miss(1, HEALTH_REPLY_NONE, "TLS handshake failed: unknown CA"), "CA", false);
    EXPECT(miss(2, HEALTH_REPLY_NONE, ""), "", true);
    EXPECT(miss(3, HEALTH_REPLY_NONE, ""), "gRPC", false);
    EXPECT(b->space.wanted = 1, "--reserve-space", true);
    EXPECT(b->report.has_deleted_files = true, "backup", true);
    EXPECT(apart(HEALTH_SURE_NS, 0), "elect", true);
    EXPECT(apart(HEALTH_SURE_NS - 1, 0), "", true);
    EXPECT(apart(HEALTH_SURE_NS, 7), "", true); /* member 3 has just restarted */
}

static void the_quorum_is_that_of_all_voters(void **state)
{
    (void)state;
    static const unsigned rows[][3] = {{1, 0, 0}, {2, 0, 0}, {3, 2, 0}, {4, 0, 1},
                                       {4, 1, 0}, {5, 0, 2}, {5, 1, 1}, {7, 1, 2}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        lead(rows[i][0]);
        for (unsigned down = 1; down <= rows[i][1]; down++) {
            t.rows[down].progress.silent_ms = UINT64_MAX;
        }
        assert_int_equal(health_fault_tolerance(&t), rows[i][2]);
    }
}

static uint64_t hand_over(enum handover_reason reason, uint64_t target)
{
    struct handover h = {0};
    successor = 0;
    if (handover_begin(&h, &t, reason, target)) {
        handover_continue(&h, &t, NULL);
    }
    return successor;
}

static void the_healthiest_member_succeeds(void **state)
{
    (void)state;
    lead(3);
    b->progress.silent_ms = 200;
    assert_int_equal(hand_over(HANDOVER_STOP, 0), 3);
    c->space.wanted = 1;
    assert_int_equal(hand_over(HANDOVER_OPERATOR, 0), 2);
    miss(3, HEALTH_REPLY_NONE, "");
    assert_int_equal(hand_over(HANDOVER_OPERATOR, 0), 3);
    assert_int_equal(hand_over(HANDOVER_OPERATOR, 2), 2);
    c->progress.silent_ms = UINT64_MAX;
    assert_int_equal(hand_over(HANDOVER_OPERATOR, 0), 0);
    assert_int_equal(hand_over(HANDOVER_STOP, 0), 2);
    c->progress.silent_ms = 60000;
    b->progress.silent_ms = UINT64_MAX;
    assert_int_equal(hand_over(HANDOVER_OPERATOR, 0), 0);
    assert_int_equal(hand_over(HANDOVER_STOP, 0), 3);
}

static bool slow_leader_hands_over(uint64_t delay_ms, uint64_t write_ms)
{
    struct handover h = {0};
    lead(3);
    b->contact.asked_ns = c->contact.asked_ns = t.now_ns;
    b->progress.write_ms = c->progress.write_ms = write_ms;
    handover_check(&h, &t, (struct handover_disk){.delay_ms = delay_ms});
    return h.reason == HANDOVER_DISK;
}

static void an_idle_disk_is_not_taken_for_a_fast_one(void **state)
{
    (void)state;
    assert_true(slow_leader_hands_over(1500, 5));
    assert_false(slow_leader_hands_over(1500, 1200));
}

/* A blocked leader proposes nothing, so the time of the followers' last write never changes. */
static void a_hung_leader_leaves_however_slow_the_last_write_of_the_others_was(void **state)
{
    (void)state;
    assert_true(slow_leader_hands_over(5000, 1200));
    assert_false(slow_leader_hands_over(11000, 60000));
    assert_true(slow_leader_hands_over(13000, 60000));
}

/* Returns the successor, or 0, after the leader's disk has been full for another `ms`. */
static uint64_t stay_full(struct handover *h, uint64_t ms)
{
    t.now_ns += ms * CB_NS_PER_MS;
    b->contact.asked_ns = c->contact.asked_ns = t.now_ns;
    successor = 0;
    const struct handover_disk disk = {
        .delay_ms = h->disk.delay_ms + ms, .is_full = true, .clients_wait = true};
    handover_check(h, &t, disk);
    if (h->reason != HANDOVER_NONE) {
        handover_continue(h, &t, nullptr);
    }
    return successor;
}

static void a_full_leader_stays_while_it_commits_through_slow_followers(void **state)
{
    (void)state;
    struct handover h = {0};
    lead(3);
    b->progress.write_ms = c->progress.write_ms = 2500;
    for (int i = 0; i < 5; i++) {
        b->progress.match_index = c->progress.match_index = ++t.last_index;
        assert_int_equal(stay_full(&h, 1000), 0);
    }
}

static void a_full_leader_leaves_after_12_s_if_all_disks_have_paused(void **state)
{
    (void)state;
    struct handover h = {0};
    lead(3);
    b->progress.write_ms = c->progress.write_ms = 60000;
    assert_int_equal(stay_full(&h, 11000), 0);
    assert_int_not_equal(stay_full(&h, 1100), 0);
}

static void a_leader_with_a_backlog_hands_over_only_to_a_member_without_one(void **state)
{
    (void)state;
    const struct handover_disk disk = {.has_backlog = true, .clients_wait = true};
    struct handover h = {0};
    lead(3);
    handover_check(&h, &t, disk);
    assert_int_equal(h.reason, HANDOVER_NONE); /* the followers may not have reported theirs */
    b->progress.backlog_ms = c->progress.backlog_ms = 1;
    t.now_ns += CB_NS_PER_S;
    handover_check(&h, &t, disk);
    assert_int_equal(h.reason, HANDOVER_NONE);
    c->progress.backlog_ms = 0;
    handover_check(&h, &t, disk);
    handover_continue(&h, &t, NULL);
    assert_int_equal(successor, 3);
}

static bool is_paused_after(struct handover *h, uint64_t ms)
{
    t.now_ns += ms * CB_NS_PER_MS;
    handover_continue(h, &t, NULL);
    return h->reason != HANDOVER_NONE;
}

static void the_leader_waits_for_a_slow_successors_log_and_vote(void **state)
{
    (void)state;
    struct handover h = {0};
    lead(3);
    successor = 0;
    t.last_index = 1;
    b->progress.write_ms = 1000;
    assert_true(handover_begin(&h, &t, HANDOVER_OPERATOR, 2));
    assert_true(is_paused_after(&h, 1900));
    assert_int_equal(successor, 0);
    b->progress.match_index = 1;
    assert_true(is_paused_after(&h, 0));
    assert_int_equal(successor, 2);
    assert_true(is_paused_after(&h, 1900));
    assert_false(is_paused_after(&h, 100));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_failure_has_its_verdict),
        cmocka_unit_test(the_quorum_is_that_of_all_voters),
        cmocka_unit_test(the_healthiest_member_succeeds),
        cmocka_unit_test(an_idle_disk_is_not_taken_for_a_fast_one),
        cmocka_unit_test(a_hung_leader_leaves_however_slow_the_last_write_of_the_others_was),
        cmocka_unit_test(a_full_leader_stays_while_it_commits_through_slow_followers),
        cmocka_unit_test(a_full_leader_leaves_after_12_s_if_all_disks_have_paused),
        cmocka_unit_test(a_leader_with_a_backlog_hands_over_only_to_a_member_without_one),
        cmocka_unit_test(the_leader_waits_for_a_slow_successors_log_and_vote),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
