/* Proves that reads cost no entry when there is none to ride on (design D5): they are answered once
 * the other members have said, to a question that was asked after they came, that this node leads;
 * as of that moment, by the cluster's clock; and what is due comes first. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

static struct desk d;
static struct desk_stream a, b;
static unsigned logged; /* entries so far */

static int setup(void **state)
{
    static const uint64_t others[] = {1, 3};
    (void)state;
    desk_init(&d);
    desk_serve(&d, 3);
    proposer_members(d.p, others, 2);
    desk_join(&d, &a, "p1");
    desk_join(&d, &b, "p2");
    desk_request(&d, &a, 1, NULL);
    desk_request(&d, &b, 1, NULL);
    desk_apply_all(&d);
    d.can_confirm = true;
    logged = d.n_log;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    desk_close(&a);
    desk_close(&b);
    desk_fini(&d);
    return 0;
}

/* So long that the sessions' leases would end if their proxies said nothing. */
static void wait_s(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        desk_advance(&d, CB_NS_PER_S);
        struct wire_to_node m = {0};
        desk_send(&d, &a, &m);
        desk_send(&d, &b, &m);
    }
}

static void a_ticket_waits_for_a_later_round_and_ends_with_the_term(void **state)
{
    (void)state;
    struct proposer_reading r;
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    const struct proposer_ticket t = proposer_ticket_take(d.p);
    desk_confirm(&d, 1);
    assert_int_equal(proposer_ticket_check(d.p, &t, &r), PROPOSER_TICKET_WAITS);
    desk_confirm(&d, 2);
    assert_int_equal(proposer_ticket_check(d.p, &t, &r), PROPOSER_TICKET_VALID);
    assert_int_equal(d.n_log, logged);
    proposer_role(d.p, false, 4, "");
    assert_int_equal(proposer_ticket_check(d.p, &t, &r), PROPOSER_TICKET_VOID);
}

static void a_read_makes_no_entry(void **state)
{
    (void)state;
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    assert_int_equal(d.round, 1);
    assert_null(desk_find_read(&a, 1));
    desk_confirm(&d, 1);
    assert_true(desk_find_read(&a, 1)->found);
    wait_s(60);
    assert_int_equal(d.n_log, logged);
    assert_int_equal(d.round, 1); /* and no question without a read */
    assert_int_equal(proposer_counters_get(d.p)->reads_unlogged, 1);
}

static void one_question_at_a_time_serves_all_that_came_before_it(void **state)
{
    (void)state;
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    desk_read(&d, &a, 2, WIRE_READ_STATS, 1);
    desk_read(&d, &b, 1, WIRE_READ_STATS, 1);
    assert_int_equal(d.round, 1);
    desk_confirm(&d, 1);
    assert_non_null(desk_find_read(&a, 1));
    assert_null(desk_find_read(&a, 2)); /* they came after it was asked */
    assert_null(desk_find_read(&b, 1));
    assert_int_equal(d.round, 2);
    desk_confirm(&d, 2);
    assert_non_null(desk_find_read(&a, 2));
    assert_non_null(desk_find_read(&b, 1));
    assert_int_equal(d.round, 2);
    assert_int_equal(d.n_log, logged);
}

static void a_question_without_an_answer_is_asked_again(void **state)
{
    (void)state;
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    desk_advance(&d, 100 * CB_NS_PER_MS - 1);
    proposer_turn(d.p);
    assert_int_equal(d.round, 1);
    desk_advance(&d, 1); /* the timer */
    assert_int_equal(d.round, 2);
    desk_confirm(&d, 2);
    assert_non_null(desk_find_read(&a, 1));
    assert_int_equal(d.n_log, logged);
}

static void when_nobody_can_be_asked_an_entry_tells(void **state)
{
    (void)state;
    d.can_confirm = false;
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    assert_int_equal(d.n_log, logged + 1);
    desk_apply_all(&d);
    assert_non_null(desk_find_read(&a, 1));
    d.can_confirm = true;
    desk_read(&d, &a, 2, WIRE_READ_STATS, 1);
    desk_confirm(&d, 1);
    assert_non_null(desk_find_read(&a, 2));
    assert_int_equal(d.n_log, logged + 1);
}

static void who_is_alone_asks_nobody(void **state)
{
    (void)state;
    proposer_members(d.p, NULL, 0);
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    assert_non_null(desk_find_read(&a, 1));
    assert_int_equal(d.n_log, logged);
}

static void a_read_does_not_wait_for_the_sync_of_another_clients_put(void **state)
{
    (void)state;
    desk_request(&d, &a, 2, "x");
    desk_read(&d, &b, 1, WIRE_READ_STATS, 1);
    assert_int_equal(d.round, 1);
    desk_confirm(&d, 1);
    assert_int_equal(desk_find_read(&b, 1)->stats.all.ready, 0);
}

static void a_later_entry_confirms_a_read_too(void **state)
{
    (void)state;
    desk_read(&d, &b, 1, WIRE_READ_STATS, 1);
    desk_request(&d, &a, 2, "x");
    desk_apply_all(&d);
    assert_int_equal(desk_find_read(&b, 1)->stats.all.ready, 1);
}

static void a_poll_that_finds_a_job_needs_no_confirmation(void **state)
{
    (void)state;
    desk_read(&d, &b, 1, WIRE_READ_RESERVE, 1);
    assert_null(desk_find_read(&b, 1));
    desk_confirm(&d, 1);
    assert_int_equal(desk_find_read(&b, 1)->outcome, WIRE_TIMED_OUT);
    desk_request(&d, &a, 2, "x");
    desk_apply_all(&d);
    desk_read(&d, &b, 2, WIRE_READ_RESERVE, 1);
    assert_int_equal(desk_find_read(&b, 2)->outcome, 0);
}

static void what_came_before_it_must_be_applied(void **state)
{
    (void)state;
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    desk_request(&d, &a, 2, "x");
    desk_read(&d, &a, 2, WIRE_READ_PEEK_READY, 2);
    desk_confirm(&d, 1); /* while the put is on its way */
    assert_non_null(desk_find_read(&a, 1));
    assert_null(desk_find_read(&a, 2));
    desk_apply_all(&d);
    desk_confirm(&d, 2);
    assert_true(desk_find_read(&a, 2)->found);
}

static void delayed_put(uint64_t number, uint32_t delay)
{
    struct wire_request r = {.number = number,
                             .command.conn = 1,
                             .command.op = CB_OP_PUT,
                             .command.delay = delay,
                             .command.ttr = 60,
                             .command.body = cb_span_str("x")};
    struct wire_to_node m = {.requests = &r, .n_requests = 1};
    desk_send(&d, &a, &m);
    desk_apply_all(&d);
}

/* No timer has come yet: the loop was busy. */
static void what_is_due_comes_first(void **state)
{
    (void)state;
    delayed_put(2, 5);
    d.boot_ns += 5 * CB_NS_PER_S + PROPOSER_GRACE_NS;
    desk_read(&d, &b, 1, WIRE_READ_STATS, 1);
    assert_int_equal(d.n_log, logged + 2);
    desk_confirm(&d, d.round);
    assert_null(desk_find_read(&b, 1));
    desk_apply_all(&d);
    assert_int_equal(desk_find_read(&b, 1)->stats.all.ready, 1);
}

static void a_grant_has_the_time_that_is_left_after_a_slow_commit(void **state)
{
    (void)state;
    delayed_put(2, 0);
    delayed_put(3, 1); /* the state cannot move past its due time */
    struct wire_request r = {.number = 2, .command = {.conn = 1, .op = CB_OP_RESERVE}};
    desk_send(&d, &b, &(struct wire_to_node){.requests = &r, .n_requests = 1});
    d.boot_ns += 3 * CB_NS_PER_S;
    desk_apply(&d);
    const struct wire_result *grant = &desk_last(&b)->results[0];
    assert_int_equal(grant->stats.id, 1);
    assert_in_range(grant->stats.left_ns, 56 * CB_NS_PER_S, 57 * CB_NS_PER_S + PROPOSER_GRACE_NS);
}

static void times_are_those_of_the_moment(void **state)
{
    (void)state;
    delayed_put(2, 100);
    wait_s(30);
    struct wire_read r = {.read = 1, .conn = 1, .kind = WIRE_READ_STATS_JOB, .id = 1, .after = 2};
    struct wire_to_node m = {.reads = &r, .n_reads = 1};
    desk_send(&d, &a, &m);
    desk_confirm(&d, 1);
    const struct cb_job_stats *s = &desk_find_read(&a, 1)->stats.job;
    assert_int_equal(s->age_ns, 30 * CB_NS_PER_S);
    assert_int_equal(s->left_ns, 70 * CB_NS_PER_S);
    assert_int_equal(d.n_log, logged + 1);
}

static void an_earlier_leadership_counts_for_nothing(void **state)
{
    (void)state;
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    proposer_role(d.p, false, 4, "127.0.0.1:1");
    desk_serve(&d, 5);
    struct desk_stream c;
    desk_join(&d, &c, "p1");
    desk_read(&d, &c, 1, WIRE_READ_STATS, 1);
    assert_int_equal(d.round, 2);
    desk_confirm(&d, 1);
    assert_null(desk_find_read(&c, 1));
    desk_confirm(&d, 2);
    assert_non_null(desk_find_read(&c, 1));
    desk_close(&c);
}

/* A leader that dies loses little of what it has counted. */
static void counts_wait_for_ten_minutes_at_most(void **state)
{
    (void)state;
    desk_read(&d, &a, 1, WIRE_READ_STATS, 1);
    desk_confirm(&d, 1);
    wait_s(599);
    assert_int_equal(d.n_log, logged);
    desk_advance(&d, CB_NS_PER_S);
    assert_int_equal(d.n_log, logged + 1);
    assert_int_equal(desk_last_items(&d), 1);
    desk_apply_all(&d);
    struct jsm_view v;
    jsm_read_stats(d.machine, &v);
    assert_int_equal(v.counters[JSM_CMD_STATS], 1);
    assert_int_equal(d.n_log, logged + 1);
}

/* ---- reserve with the timeout 0 ---- */

static uint32_t reserve(uint64_t read)
{
    desk_read(&d, &a, read, WIRE_READ_RESERVE, 0);
    desk_confirm(&d, d.round);
    assert_non_null(desk_find_read(&a, read));
    return desk_find_read(&a, read)->outcome;
}

static uint64_t reserves_counted(void)
{
    static uint64_t read = 1000;
    desk_read(&d, &b, ++read, WIRE_READ_STATS, 1);
    desk_confirm(&d, d.round);
    return desk_find_read(&b, read)->stats.all.counters[WIRE_CMD_RESERVE_WITH_TIMEOUT];
}

static void a_reserve_that_changes_nothing_makes_no_entry(void **state)
{
    (void)state;
    assert_int_equal(reserve(1), WIRE_TIMED_OUT);
    assert_int_equal(reserve(2), WIRE_TIMED_OUT);
    assert_int_equal(reserves_counted(), 2);
    assert_int_equal(d.n_log, logged);
    desk_request(&d, &a, 2, "x");
    desk_apply_all(&d);
    assert_int_equal(reserve(3), 0); /* to be asked as a request, which counts */
    assert_int_equal(reserves_counted(), 2);
}

/* Connections are numbered within a session: the same number in another one watches other tubes. */
static void a_reserve_is_answered_for_the_session_of_its_stream(void **state)
{
    (void)state;
    desk_request(&d, &a, 2, "x");
    struct wire_request r[] = {
        {.number = 3,
         .command.conn = 1,
         .command.op = CB_OP_WATCH,
         .command.tube = cb_span_str("other")},
        {.number = 4,
         .command.conn = 1,
         .command.op = CB_OP_IGNORE,
         .command.tube = cb_span_str("default")},
    };
    desk_send(&d, &a, &(struct wire_to_node){.requests = r, .n_requests = 2});
    desk_apply_all(&d);
    assert_int_equal(reserve(1), WIRE_TIMED_OUT);
    desk_read(&d, &b, 1, WIRE_READ_RESERVE, 0);
    desk_confirm(&d, d.round);
    assert_non_null(desk_find_read(&b, 1));
    assert_int_equal(desk_find_read(&b, 1)->outcome, 0);
}

static void the_last_second_of_a_job_is_told(void **state)
{
    (void)state;
    desk_request(&d, &a, 2, "x"); /* for 60 s */
    struct wire_request r = {.number = 3, .command.conn = 1, .command.op = CB_OP_RESERVE};
    struct wire_to_node m = {.requests = &r, .n_requests = 1};
    desk_send(&d, &a, &m);
    desk_apply_all(&d);
    unsigned before = d.n_log;
    wait_s(58);
    d.boot_ns += CB_NS_PER_S - 1;
    assert_int_equal(reserve(1), WIRE_TIMED_OUT);
    d.boot_ns += 1;
    assert_int_equal(reserve(2), WIRE_DEADLINE_SOON);
    assert_int_equal(d.n_log, before);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_read_makes_no_entry),
        T(a_ticket_waits_for_a_later_round_and_ends_with_the_term),
        T(one_question_at_a_time_serves_all_that_came_before_it),
        T(a_question_without_an_answer_is_asked_again),
        T(when_nobody_can_be_asked_an_entry_tells),
        T(who_is_alone_asks_nobody),
        T(a_read_does_not_wait_for_the_sync_of_another_clients_put),
        T(a_later_entry_confirms_a_read_too),
        T(a_poll_that_finds_a_job_needs_no_confirmation),
        T(what_came_before_it_must_be_applied),
        T(what_is_due_comes_first),
        T(a_grant_has_the_time_that_is_left_after_a_slow_commit),
        T(times_are_those_of_the_moment),
        T(an_earlier_leadership_counts_for_nothing),
        T(counts_wait_for_ten_minutes_at_most),
        T(a_reserve_that_changes_nothing_makes_no_entry),
        T(a_reserve_is_answered_for_the_session_of_its_stream),
        T(the_last_second_of_a_job_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
