/* What the proxy reports about the fate of its replies, and which commands
 * overtake a waiting reserve. */
#include "unit/proxy/engine/engine_rig.h"

#include <string.h>

#include "proxy/engine/engine_handover.h"

#define PUT "put 0 0 1 1\r\nx\r\n"
#define JOB "RESERVED 77 3\r\njob\r\n"

static uint64_t n_results;

static void attach(struct rig *r, uint64_t last_request)
{
    rig_attached(r, 9, last_request, n_results);
    rig_deliver(r, 1, last_request);
}

static int setup(void **state)
{
    static struct rig r;
    n_results = 0;
    rig_start(&r);
    rig_connect(&r, 0);
    *state = &r;
    return 0;
}

static int teardown(void **state)
{
    rig_fini(*state);
    return 0;
}

/* Confirms all messages, and applies the requests up to `applied`. */
static void confirm(struct rig *r, uint64_t applied)
{
    rig_deliver(r, r->last_seq, applied);
}

static void reply(struct rig *r, uint64_t request, uint64_t conn, enum wire_outcome o, bool flag)
{
    rig_result(r, ++n_results, request, conn, o);
    r->reply.results[0].count = flag;
    confirm(r, request);
}

/* Request 2 is a put whose reply resend-window waits for. */
static void put(struct rig *r)
{
    rig_write(r, 0, PUT);
    rig_sends(r, "#2 c1 PUT_TRACKED body", "below");
    reply(r, 2, 1, WIRE_INSERTED, true);
    rig_got(r, 0, "INSERTED 77\r\n");
}

/* Request 2 has reserved job 77. */
static void reserve(struct rig *r, bool has_concurrency)
{
    rig_write(r, 0, "reserve\r\n");
    rig_sends(r, "#2 c1 RESERVE", "CLOSE");
    reply(r, 2, 1, WIRE_RESERVED, has_concurrency);
    rig_got(r, 0, JOB);
}

/* ---- puts ---- */

static void the_next_put_carries_the_receipt(void **state)
{
    struct rig *r = *state;
    put(r);
    rig_write(r, 0, PUT);
    rig_sends(r, "#3 c1 PUT_TRACKED below=3", "CONN_");
}

static void another_command_reports_the_receipt_once(void **state)
{
    struct rig *r = *state;
    put(r);
    rig_write(r, 0, "kick 1\r\n");
    rig_sends(r, "CONN_RECEIVED below=3", "DOUBT");
    confirm(r, 4);
    rig_write(r, 0, "kick 1\r\n");
    rig_sends(r, "KICK", "CONN_");
}

static void a_tube_without_the_policy_needs_no_receipt(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, PUT);
    rig_sends(r, "PUT_TRACKED", "below");
    reply(r, 2, 1, WIRE_INSERTED, false);
    rig_got(r, 0, "INSERTED 77\r\n");
    rig_write(r, 0, "kick 1\r\n");
    rig_sends(r, "KICK", "CONN_");
}

static void the_rest_of_a_write_is_no_receipt(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, PUT "put 0 0");
    rig_sends(r, "PUT_TRACKED", "below");
    reply(r, 2, 1, WIRE_INSERTED, true);
    rig_got(r, 0, "INSERTED 77\r\n");
    rig_write(r, 0, " 1 1\r\ny\r\n");
    rig_sends(r, "PUT_TRACKED", "below");
}

static void a_clean_close_is_a_receipt_without_a_request(void **state)
{
    struct rig *r = *state;
    put(r);
    rig_eof(r, 0);
    assert_true(r->clients[0].close_asked);
    rig_writable(r);
    rig_sleep(r, 2);
    rig_sends(r, "closed c1", "#");
}

static void a_reset_leaves_the_put_in_doubt(void **state)
{
    struct rig *r = *state;
    put(r);
    r->clients[0].delivery.was_reset = true;
    rig_gone(r, 0);
    rig_sends(r, "#3 c1 CONN_DOUBT; #4 c1 CONN_CLOSE", "closed");
}

static void a_stopping_proxy_doubts_only_unwritten_replies(void **state)
{
    struct rig *r = *state;
    put(r);
    r->clients[0].delivery.unacknowledged = 13;
    rig_connect(r, 1);
    rig_write(r, 1, PUT);
    engine_stop(r->engine, r->now_ns);
    rig_sends(r, "c2 CONN_DOUBT", "c1 CONN_DOUBT");
}

/* The client's input has ended before the reply, and the socket has not responded to it yet. */
static void put_at_end_of_input(struct rig *r)
{
    rig_write(r, 0, PUT);
    rig_eof(r, 0);
    rig_sends(r, "#3 c1 CONN_HALF_CLOSE", "DOUBT");
    r->clients[0].delivery.unacknowledged = 13;
    reply(r, 2, 1, WIRE_INSERTED, true);
    confirm(r, 3);
    rig_got(r, 0, "INSERTED 77\r\n");
    rig_sleep(r, 50);
    assert_false(r->clients[0].close_asked);
}

static void a_closed_socket_responds_with_a_reset(void **state)
{
    struct rig *r = *state;
    put_at_end_of_input(r);
    r->clients[0].delivery.was_reset = true;
    rig_sleep(r, 5);
    rig_sends(r, "CONN_DOUBT", "below");
}

/* Otherwise a put that its client has given up would count as received. */
static void a_drain_waits_for_the_fate_of_a_reply(void **state)
{
    struct rig *r = *state;
    put_at_end_of_input(r);
    assert_false(engine_client_is_idle(r->clients[0].engine_client));
}

static void a_half_closed_socket_acknowledges(void **state)
{
    struct rig *r = *state;
    put_at_end_of_input(r);
    r->clients[0].delivery.unacknowledged = 0;
    rig_sleep(r, 5);
    rig_sends(r, "close flush", "DOUBT");
}

static void a_silent_socket_is_closed_without_a_doubt(void **state)
{
    struct rig *r = *state;
    put_at_end_of_input(r);
    rig_sleep(r, 1000);
    rig_sends(r, "close flush", "DOUBT");
}

static void a_new_session_repeats_the_receipts_of_the_lost_one(void **state)
{
    struct rig *r = *state;
    put(r);
    rig_closed(r, "gone", NULL);
    rig_flush(r);
    rig_attached(r, 10, 0, 0);
    rig_deliver(r, 1, 0);
    rig_sends(r, "PUT_RECEIVED", "DOUBT");
}

static void a_close_is_not_held_back_while_the_leader_is_slow(void **state)
{
    struct rig *r = *state;
    for (int i = 1; i <= 2; i++) {
        rig_connect(r, i);
        rig_write(r, i, PUT);
        rig_sends(r, "PUT_TRACKED", "CLOSE");
    }
    rig_write(r, 0, PUT);
    rig_eof(r, 0);
    rig_sends(r, "c1 CONN_HALF_CLOSE", "DOUBT");
}

static void a_handover_keeps_the_open_puts(void **state)
{
    struct rig *r = *state;
    put(r);
    rig_hand_over(r);
    rig_flush(r);
    attach(r, 2);
    r->clients[0].delivery.was_reset = true;
    rig_gone(r, 0);
    rig_sends(r, "CONN_DOUBT", "below");
}

/* ---- jobs ---- */

static void a_job_that_the_host_rejected_is_not_counted(void **state)
{
    struct rig *r = *state;
    reserve(r, false);
    r->clients[0].delivery = (struct engine_delivery){strlen(JOB), true};
    rig_eof(r, 0);
    rig_sends(r, "CONN_ABORT", "CONN_CLOSE");
}

static void a_reset_alone_does_not_excuse_a_worker(void **state)
{
    struct rig *r = *state;
    reserve(r, false);
    r->clients[0].delivery.was_reset = true;
    rig_gone(r, 0);
    rig_sends(r, "CONN_CLOSE", "CONN_ABORT");
}

/* A client ends with `commands` unanswered, while its proxy has no leader. */
static void end_in_an_outage(struct rig *r, const char *commands)
{
    rig_write(r, 0, commands);
    rig_sends(r, "#2 c1", "#3");
    rig_closed(r, "gone", NULL);
    rig_gone(r, 0);
    rig_sends(r, "attach", "#");
    attach(r, 0);
}

static void an_end_in_an_outage_excuses_an_undelivered_job(void **state)
{
    end_in_an_outage(*state, "reserve\r\n");
    rig_sends(*state, "CONN_ABORT", "CONN_CLOSE");
}

static void an_end_in_an_outage_leaves_a_put_in_doubt(void **state)
{
    end_in_an_outage(*state, PUT);
    rig_sends(*state, "#3 c1 CONN_DOUBT", "PUT body");
}

/* Client 1 waits while client 0 dies, gets its job, and is reset after `ms`. The proxy then stalls
 * before it reads the reset. */
static void crash_with_a_sibling(struct rig *r, uint64_t ms, uint64_t stall_ms)
{
    reserve(r, false);
    rig_connect(r, 1);
    rig_write(r, 1, "reserve\r\n");
    rig_eof(r, 0);
    rig_sends(r, "#5 c1 CONN_CLOSE", "ABORT");
    reply(r, 4, 2, WIRE_RESERVED, false);
    confirm(r, 5);
    rig_got(r, 1, JOB);
    rig_sleep(r, ms);
    r->now_ns += stall_ms * CB_NS_PER_MS;
    rig_flush(r);
    r->clients[1].delivery.was_reset = true;
    rig_gone(r, 1);
}

static void the_other_connections_of_a_dying_process_are_not_counted(void **state)
{
    crash_with_a_sibling(*state, 100, 0);
    rig_sends(*state, "c2 CONN_ABORT", "c2 CONN_CLOSE");
}

static void nor_if_the_proxy_stalls_meanwhile(void **state)
{
    crash_with_a_sibling(*state, 100, 1500);
    rig_sends(*state, "c2 CONN_ABORT", "c2 CONN_CLOSE");
}

static void a_later_crash_is_counted(void **state)
{
    crash_with_a_sibling(*state, 1500, 0);
    rig_sends(*state, "c2 CONN_CLOSE", "ABORT");
}

/* ---- overtaking ---- */

static void a_delete_overtakes_reserves_and_replies_stay_in_order(void **state)
{
    struct rig *r = *state;
    reserve(r, true);
    rig_write(r, 0, "reserve\r\nreserve-with-timeout 9\r\ndelete 77\r\n");
    rig_sends(r, "#3 c1 RESERVE; #4 c1 DELETE id=77", "TIMEOUT");
    reply(r, 4, 1, WIRE_DELETED, false);
    rig_got(r, 0, "");
    rig_hand_over(r);
    rig_flush(r);
    attach(r, 4);
    rig_writable(r);
    rig_result(r, ++n_results, 3, 1, WIRE_RESERVED);
    confirm(r, 4);
    rig_got(r, 0, JOB);
    rig_sends(r, "#6 c1 RESERVE_WITH_TIMEOUT count=9", "DELETE");
    reply(r, 6, 1, WIRE_TIMED_OUT, false);
    rig_got(r, 0, "TIMED_OUT\r\nDELETED\r\n");
}

static void overtaken_reserves_do_not_hold_a_reply_for_ever(void **state)
{
    struct rig *r = *state;
    reserve(r, true);
    rig_write(r, 0, "reserve\r\n");
    rig_write(r, 0, "reserve\r\ndelete 77\r\n");
    rig_sends(r, "#4 c1 DELETE", "AHEAD");
    reply(r, 4, 1, WIRE_DELETED, false);
    rig_result(r, ++n_results, 3, 1, WIRE_DEADLINE_SOON);
    confirm(r, 4);
    rig_sends(r, "#5 c1 RESERVE_WITH_TIMEOUT;", "count");
    reply(r, 5, 1, WIRE_TIMED_OUT, false);
    rig_got(r, 0, "DEADLINE_SOON\r\nDEADLINE_SOON\r\nDELETED\r\n");
}

static void a_delete_never_overtakes_a_put(void **state)
{
    reserve(*state, true);
    rig_write(*state, 0, "reserve\r\n" PUT "delete 77\r\n");
    rig_sends(*state, "RESERVE", "DELETE");
}

static void only_a_held_job_overtakes(void **state)
{
    reserve(*state, true);
    rig_write(*state, 0, "reserve\r\ndelete 78\r\n");
    rig_sends(*state, "RESERVE", "DELETE");
}

static void nothing_overtakes_without_concurrency(void **state)
{
    reserve(*state, false);
    rig_write(*state, 0, "reserve\r\nrelease 77 0 0\r\n");
    rig_sends(*state, "RESERVE", "RELEASE");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_next_put_carries_the_receipt, setup, teardown),
        cmocka_unit_test_setup_teardown(another_command_reports_the_receipt_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_tube_without_the_policy_needs_no_receipt, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_rest_of_a_write_is_no_receipt, setup, teardown),
        cmocka_unit_test_setup_teardown(a_clean_close_is_a_receipt_without_a_request, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_reset_leaves_the_put_in_doubt, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stopping_proxy_doubts_only_unwritten_replies, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_closed_socket_responds_with_a_reset, setup, teardown),
        cmocka_unit_test_setup_teardown(a_half_closed_socket_acknowledges, setup, teardown),
        cmocka_unit_test_setup_teardown(a_drain_waits_for_the_fate_of_a_reply, setup, teardown),
        cmocka_unit_test_setup_teardown(a_silent_socket_is_closed_without_a_doubt, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_session_repeats_the_receipts_of_the_lost_one, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_close_is_not_held_back_while_the_leader_is_slow, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_handover_keeps_the_open_puts, setup, teardown),
        cmocka_unit_test_setup_teardown(a_job_that_the_host_rejected_is_not_counted, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_reset_alone_does_not_excuse_a_worker, setup, teardown),
        cmocka_unit_test_setup_teardown(the_other_connections_of_a_dying_process_are_not_counted,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(nor_if_the_proxy_stalls_meanwhile, setup, teardown),
        cmocka_unit_test_setup_teardown(an_end_in_an_outage_excuses_an_undelivered_job, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_end_in_an_outage_leaves_a_put_in_doubt, setup, teardown),
        cmocka_unit_test_setup_teardown(a_later_crash_is_counted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_delete_overtakes_reserves_and_replies_stay_in_order,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(overtaken_reserves_do_not_hold_a_reply_for_ever, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_delete_never_overtakes_a_put, setup, teardown),
        cmocka_unit_test_setup_teardown(only_a_held_job_overtakes, setup, teardown),
        cmocka_unit_test_setup_teardown(nothing_overtakes_without_concurrency, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
