/* A proxy reports acknowledged replies, and does not replay the past after a
 * stall, a reconnect or a restart. */
#include "proxy/engine/engine_handover.h"
#include "unit/proxy/engine/engine_rig.h"

#define PUT "put 0 0 1 1\r\nx\r\n"
#define JOB "RESERVED 77 3\r\njob\r\n"

static uint64_t n_results;

/* Time passes while the proxy runs, and the leader confirms its messages. */
static void idle(struct rig *r, uint64_t ms, uint64_t applied)
{
    for (; ms > 0; ms -= 100) {
        rig_sleep(r, 100);
        rig_writable(r);
        rig_deliver(r, r->last_seq, applied);
    }
}

static void stall(struct rig *r)
{
    r->now_ns += 3 * CB_NS_PER_S;
}

static int setup(void **state)
{
    static struct rig r;
    n_results = 0;
    rig_start(&r);
    rig_connect(&r, 0);
    idle(&r, 6000, 0); /* the start was a gap too */
    rig_forget_trace(&r);
    *state = &r;
    return 0;
}

static int teardown(void **state)
{
    rig_fini(*state);
    return 0;
}

static void reply(struct rig *r, uint64_t request, enum wire_outcome outcome)
{
    rig_result(r, ++n_results, request, 1, outcome);
    r->reply.results[0].count = outcome == WIRE_INSERTED;
    rig_deliver(r, r->last_seq, request);
}

/* The leader has made one more result meanwhile. */
static void attach(struct rig *r, uint64_t last_request)
{
    rig_flush(r);
    rig_attached(r, 9, last_request, n_results + 1);
    rig_deliver(r, 1, last_request);
    rig_sends(r, "resent", "#");
}

/* ---- replies that have arrived ---- */

static void an_acknowledged_reply_is_reported_once(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, PUT);
    rig_sends(r, "#2 c1 PUT_TRACKED", "LATE");
    reply(r, 2, WIRE_INSERTED);
    r->clients[0].delivery.unacknowledged = 1;
    idle(r, 2000, 2);
    rig_sends(r, "send", "ARRIVED");
    r->clients[0].delivery.unacknowledged = 0;
    idle(r, 600, 2);
    rig_sends(r, "#3 c1 CONN_ARRIVED below=3", "DOUBT");
    idle(r, 2000, 3);
    r->clients[0].delivery.was_reset = true;
    rig_gone(r, 0);
    rig_sends(r, "#4 c1 CONN_DOUBT;", "ARRIVED");
}

static void a_busy_producer_needs_no_such_report(void **state)
{
    struct rig *r = *state;
    for (uint64_t request = 2; request < 12; request++) {
        rig_write(r, 0, PUT);
        rig_sends(r, "PUT_TRACKED", "ARRIVED");
        reply(r, request, WIRE_INSERTED);
        idle(r, 400, request);
    }
}

/* ---- late puts ---- */

static void after_a_stall_only_the_puts_of_ended_connections_are_late(void **state)
{
    struct rig *r = *state;
    rig_connect(r, 1);
    stall(r);
    rig_write(r, 0, PUT);
    rig_write(r, 1, PUT);
    r->clients[1].has_ended = true;
    rig_sends(r, "#4 c2 PUT_LATE", "c1 PUT_LATE");
}

static void without_a_gap_no_put_is_late(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, PUT);
    rig_eof(r, 0);
    rig_sends(r, "PUT_TRACKED", "LATE");
}

/* The leader confirms messages while its disk hangs, so the lease shows no gap. */
static void a_put_that_waited_behind_a_slow_reply_is_late(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "use mail\r\n" PUT);
    rig_sends(r, "?1 c1", "PUT");
    idle(r, 10000, 0);
    r->clients[0].has_ended = true;
    (void)rig_read_result(r, 1, true);
    rig_deliver(r, r->last_seq, 0);
    rig_sends(r, "PUT_LATE", "TRACKED");
}

static void a_put_is_judged_again_when_it_is_resent(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, PUT);
    rig_sends(r, "PUT_TRACKED", "LATE");
    rig_sleep(r, 2000);
    rig_eof(r, 0);
    r->reply.expect = 1;
    rig_deliver(r, r->last_seq, 0);
    rig_sends(r, "#2 c1 PUT_LATE", "TRACKED");
}

static void a_late_put_whose_reply_arrived_before_a_reset_is_reported(void **state)
{
    struct rig *r = *state;
    stall(r);
    rig_write(r, 0, PUT);
    r->clients[0].has_ended = true;
    rig_sends(r, "PUT_LATE", "CONN_DOUBT");
    reply(r, 2, WIRE_INSERTED);
    rig_got(r, 0, "INSERTED 77\r\n");
    r->clients[0].delivery.was_reset = true;
    rig_gone(r, 0);
    rig_sends(r, "CONN_ARRIVED below=3; #4 c1 CONN_DOUBT", "RECEIVED");
}

/* ---- reservations ---- */

static void a_slow_leader_withholds_nothing(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve\r\n");
    idle(r, 5000, 0);
    rig_sleep(r, 2500);
    reply(r, 2, WIRE_RESERVED);
    rig_got(r, 0, JOB);
}

static void grant_late(struct rig *r, uint64_t request)
{
    rig_result(r, ++n_results, request, 1, WIRE_RESERVED);
    r->reply.results[0].is_late = true;
    rig_deliver(r, r->last_seq, request);
}

static void each_late_job_is_confirmed_once(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve\r\n");
    rig_sends(r, "#2 c1 RESERVE", "AGAIN");
    grant_late(r, 2);
    rig_got(r, 0, "");
    rig_sends(r, "#3 c1 RESERVE_AGAIN id=77 below=2", "CLOSE");
    reply(r, 3, WIRE_NO_JOB);
    rig_sends(r, "#4 c1 RESERVE", "AGAIN");
    grant_late(r, 4);
    rig_got(r, 0, "");
    rig_sends(r, "#5 c1 RESERVE_AGAIN id=77 below=4", "CLOSE");
    grant_late(r, 5);
    rig_got(r, 0, JOB);
}

static void after_a_stall_a_job_is_delivered_once_it_is_confirmed(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve\r\n");
    rig_sends(r, "#2 c1 RESERVE", "AGAIN");
    stall(r);
    reply(r, 2, WIRE_RESERVED);
    rig_got(r, 0, "");
    rig_sends(r, "#3 c1 RESERVE_AGAIN id=77 below=2", "CLOSE");
    reply(r, 3, WIRE_RESERVED);
    rig_got(r, 0, JOB);
}

static void a_reserve_whose_job_is_gone_waits_for_the_rest_of_its_time(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve-with-timeout 10\r\nkick 1\r\n");
    rig_sends(r, "#2 c1 RESERVE_WITH_TIMEOUT count=10", "KICK");
    rig_closed(r, "gone", NULL);
    stall(r);
    attach(r, 2);
    reply(r, 2, WIRE_RESERVED);
    rig_sends(r, "#3 c1 RESERVE_AGAIN", "KICK");
    reply(r, 3, WIRE_NO_JOB);
    rig_sends(r, "#4 c1 RESERVE_WITH_TIMEOUT count=7", "KICK");
    rig_got(r, 0, "");
    reply(r, 4, WIRE_RESERVED);
    rig_got(r, 0, JOB);
    rig_sends(r, "KICK", "RESERVE");
}

static void it_gets_a_reply_also_after_a_half_close(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve\r\n");
    rig_eof(r, 0);
    rig_sends(r, "#3 c1 CONN_HALF_CLOSE", "AGAIN");
    stall(r);
    reply(r, 2, WIRE_RESERVED);
    rig_sends(r, "#4 c1 RESERVE_AGAIN", "#5");
    reply(r, 4, WIRE_NO_JOB);
    rig_sends(r, "#5 c1 RESERVE;", "#6");
    reply(r, 5, WIRE_TIMED_OUT);
    rig_got(r, 0, "TIMED_OUT\r\n");
    assert_true(r->clients[0].close_asked);
}

static void a_pipelined_reserve_passes_its_job_to_one_that_lost_its_own(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve\r\nreserve\r\n");
    rig_sends(r, "#3 c1 RESERVE_AHEAD", "AGAIN");
    stall(r);
    reply(r, 2, WIRE_RESERVED);
    reply(r, 3, WIRE_RESERVED);
    rig_sends(r, "#5 c1 RESERVE_AGAIN id=77 below=3", "CLOSE");
    reply(r, 4, WIRE_NO_JOB);
    reply(r, 5, WIRE_RESERVED);
    rig_got(r, 0, JOB);
    rig_sends(r, "#6 c1 RESERVE;", "#7");
}

static void a_close_reports_every_job_that_was_held_back(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve\r\nreserve\r\n");
    rig_sends(r, "RESERVE_AHEAD", "AGAIN");
    stall(r);
    reply(r, 2, WIRE_RESERVED);
    rig_gone(r, 0);
    rig_sends(r, "CONN_ABORT", "CONN_CLOSE");
    assert_int_equal(r->last_position, 3);
}

static void a_close_does_not_report_a_job_that_was_confirmed_and_delivered(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve\r\nreserve\r\n");
    rig_sends(r, "#3 c1 RESERVE_AHEAD", "AGAIN");
    stall(r);
    reply(r, 2, WIRE_RESERVED);
    reply(r, 3, WIRE_RESERVED);
    rig_sends(r, "#5 c1 RESERVE_AGAIN", "CLOSE");
    reply(r, 4, WIRE_RESERVED);
    rig_got(r, 0, JOB);
    rig_gone(r, 0);
    rig_sends(r, "CONN_ABORT", "CONN_CLOSE");
    assert_int_equal(r->last_position, 5);
}

/* ---- handover ---- */

/* A handover of layout 5, whose gap began at 100 s. Its client has waited in
 * `reserve-with-timeout 10`, as request 2, since 106 s. */
static const char stored[] =
    "\x05\x00\x00\x00\x05\x70\x72\x6f\x78\x79\x02\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x05"
    "\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
    "\x09\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
    "\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
    "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x85\x0d\xb4\x18"
    "\x00\x00\x00\x00\xe4\x0b\x54\x02\x00\x00\x00\x00\xe8\x76\x48\x17\x00\x00\x00\x01\x00\x00\x00"
    "\x00\x00\x01\x01\x00\x00\x00\x00\x02\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
    "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x0f\x64\x65\x66\x61"
    "\x75\x6c\x74\x20\x64\x65\x66\x61\x75\x6c\x74\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80"
    "\x90\x8e\x91\xb0\x03\x00";

static void restore_at(struct rig *r, uint64_t now_ns, struct cb_buf *saved)
{
    struct cb_reader in;
    rig_fini(r);
    rig_init(r);
    r->now_ns = now_ns;
    cb_reader_init(&in, cb_buf_span(saved));
    assert_true(engine_restore(r->engine, &in));
    r->clients[0].engine_client = engine_client_restore(r->engine, &r->clients[0], &in);
    assert_true(r->clients[0].engine_client != NULL && cb_reader_done(&in));
    cb_buf_fini(saved);
}

static void restore_stored(struct rig *r)
{
    struct cb_buf saved = CB_BUF_NULL;
    cb_buf_append(&saved, stored, sizeof stored - 1);
    restore_at(r, 110 * CB_NS_PER_S, &saved);
}

static void a_stored_handover_keeps_the_timeout_of_a_reserve(void **state)
{
    struct rig *r = *state;
    restore_stored(r);
    attach(r, 2);
    reply(r, 2, WIRE_RESERVED);
    rig_sends(r, "#4 c1 RESERVE_AGAIN", "CLOSE");
    reply(r, 4, WIRE_NO_JOB);
    rig_sends(r, "RESERVE_WITH_TIMEOUT count=6", "CLOSE");
}

static void attach_without_results(struct rig *r, uint64_t last_request)
{
    rig_flush(r);
    rig_attached(r, 9, last_request, 0);
    rig_deliver(r, 1, last_request);
}

/* The leader renews the lease meanwhile, so only the handover can tell the put's age. */
static void a_put_that_waited_for_a_handover_keeps_its_age(void **state)
{
    struct rig *r = *state;
    struct cb_buf saved = CB_BUF_NULL;
    idle(r, 6000, 0);
    engine_quiesce(r->engine, r->now_ns);
    idle(r, 4000, 0);
    engine_save(r->engine, &saved);
    engine_client_save(r->clients[0].engine_client, CB_SPAN_NULL, &saved);
    restore_at(r, r->now_ns, &saved);
    attach_without_results(r, 0);
    r->clients[0].has_ended = true;
    rig_write(r, 0, PUT); /* it was in the socket */
    rig_sends(r, "PUT_LATE", "TRACKED");
    assert_in_range(r->last_left_ns, 5 * CB_NS_PER_S, 7 * CB_NS_PER_S);
}

static void a_stored_handover_keeps_the_start_of_its_gap(void **state)
{
    struct rig *r = *state;
    restore_stored(r);
    attach_without_results(r, 2);
    rig_connect(r, 1);
    r->clients[1].has_ended = true;
    rig_write(r, 1, PUT);
    rig_sends(r, "PUT_LATE", "TRACKED");
    assert_in_range(r->last_left_ns, 11 * CB_NS_PER_S, 12 * CB_NS_PER_S);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_acknowledged_reply_is_reported_once),
        TEST(a_busy_producer_needs_no_such_report),
        TEST(after_a_stall_only_the_puts_of_ended_connections_are_late),
        TEST(without_a_gap_no_put_is_late),
        TEST(a_put_that_waited_behind_a_slow_reply_is_late),
        TEST(a_put_is_judged_again_when_it_is_resent),
        TEST(a_late_put_whose_reply_arrived_before_a_reset_is_reported),
        TEST(a_slow_leader_withholds_nothing),
        TEST(each_late_job_is_confirmed_once),
        TEST(after_a_stall_a_job_is_delivered_once_it_is_confirmed),
        TEST(a_reserve_whose_job_is_gone_waits_for_the_rest_of_its_time),
        TEST(it_gets_a_reply_also_after_a_half_close),
        TEST(a_pipelined_reserve_passes_its_job_to_one_that_lost_its_own),
        TEST(a_close_reports_every_job_that_was_held_back),
        TEST(a_close_does_not_report_a_job_that_was_confirmed_and_delivered),
        TEST(a_stored_handover_keeps_the_timeout_of_a_reserve),
        TEST(a_put_that_waited_for_a_handover_keeps_its_age),
        TEST(a_stored_handover_keeps_the_start_of_its_gap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
