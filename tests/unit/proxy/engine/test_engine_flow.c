/* Proves that a proxy sends only the requests that the leader has memory for, and that it keeps its
 * session while it waits. Clients that pipeline yield to the others, and take turns. A full
 * session serves its clients in the order of their arrival. */
#include "unit/proxy/engine/engine_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A put of "hello", as queue.proto counts it. */
#define PUT_BYTES (64 + 5)

static struct rig r;

static void allow(uint64_t bytes)
{
    r.reply.allowed_bytes = bytes;
    rig_deliver(&r, r.last_seq, 0);
}

static bool sends_a_message(void)
{
    uint64_t before = r.last_seq;
    rig_writable(&r);
    rig_flush(&r);
    return r.last_seq != before;
}

/* Leaves three puts waiting for an allowance. */
static int setup(void **state)
{
    (void)state;
    rig_start(&r);
    allow(1);
    rig_connect(&r, 0);
    for (int i = 0; i < 3; i++) {
        rig_write(&r, 0, "put 0 0 60 5\r\nhello\r\n");
    }
    rig_sends(&r, "send", "PUT");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    rig_fini(&r);
    return 0;
}

static void requests_wait_for_the_allowance(void **state)
{
    (void)state;
    uint64_t total = r.backlog.blocked;
    assert_true(total >= 3 * (uint64_t)PUT_BYTES);
    assert_false(sends_a_message());
    allow(total - 1);
    rig_sends(&r, "PUT", "none");
    assert_int_equal(r.backlog.sent, total - PUT_BYTES);
    assert_int_equal(r.backlog.next, PUT_BYTES);
    assert_int_equal(r.backlog.blocked, PUT_BYTES);
    allow(total);
    rig_sends(&r, "PUT", "none");
    assert_int_equal(r.backlog.sent, total);
    assert_int_equal(r.backlog.next, 0);
}

static void heartbeats_continue(void **state)
{
    (void)state;
    for (int second = 0; second < 2 * RIG_TIMEOUT_MS / 1000; second++) {
        allow(1);
        rig_writable(&r);
        rig_sleep(&r, 1000);
        rig_sends(&r, "send", "PUT");
    }
    assert_false(r.clients[0].close_asked);
}

static void a_report_of_moving_bytes_keeps_the_limit(void **state)
{
    (void)state;
    engine_stream_progress(r.engine, r.node, r.now_ns);
    assert_false(sends_a_message());
}

static void attach_again(uint64_t allowed_bytes)
{
    rig_closed(&r, "gone", NULL);
    rig_flush(&r);
    rig_attached(&r, 9, 0, 0);
    allow(allowed_bytes);
}

static void a_blocked_resend_is_reported_once(void **state)
{
    (void)state;
    attach_again(1);
    rig_sends(&r, "send", "resent");
    assert_false(sends_a_message());
    allow(r.backlog.blocked);
    rig_sends(&r, "resent", "none");
}

static void an_allowance_of_0_sets_no_limit(void **state)
{
    (void)state;
    attach_again(0);
    rig_sends(&r, "PUT", "none");
    assert_int_equal(r.backlog.next, 0);
}

/* Sends all requests, and counts them by connection. Returns the number of the last. */
static uint64_t send_all(unsigned *sent)
{
    uint64_t last = 0;
    do {
        rig_deliver(&r, r.last_seq, 0);
    } while (sends_a_message());
    cb_buf_append(&r.trace, "", 1);
    for (char *at = strchr((const char *)cb_buf_span(&r.trace).ptr, '#'); at != NULL;
         at = strchr(at, '#')) {
        last = strtoull(at + 1, &at, 10);
        sent[strtoul(at + strlen(" c"), NULL, 10)]++;
    }
    rig_forget_trace(&r);
    return last;
}

static void pipelines_yield_and_take_turns(void **state)
{
    (void)state;
    char put[1100];
    unsigned first[4] = {0};
    unsigned later[4] = {0};
    (void)snprintf(put, sizeof(put), "put 0 0 60 1000\r\n%01000d\r\n", 0);
    rig_start(&r);
    for (int client = 0; client < 3; client++) {
        rig_connect(&r, client);
        for (int i = 0; i < (client < 2 ? 1000 : 1); i++) {
            rig_write(&r, client, put);
        }
    }
    rig_deliver(&r, r.last_seq, 0);
    uint64_t last = send_all(first);
    assert_true(first[3] > 0);
    assert_in_range(last, 100, 400);
    for (int round = 0; round < 3; round++) {
        rig_deliver(&r, r.last_seq, last);
        last = send_all(later);
    }
    assert_true(later[1] > 200);
    assert_in_range(later[2], later[1] - 60, later[1] + 60);
}

/* Otherwise the proxy would not see the client leave, and its abandoned puts would run. */
static void an_outage_ends_the_yielding(void **state)
{
    (void)state;
    char put[4100];
    (void)snprintf(put, sizeof(put), "put 0 0 60 4000\r\n%04000d\r\n", 0);
    rig_start(&r);
    rig_connect(&r, 0);
    while (r.clients[0].reading) {
        rig_write(&r, 0, put);
    }
    rig_closed(&r, "", "");
    rig_sleep(&r, 500); /* in simulated time, until the next sweep is due */
    rig_flush(&r);
    assert_true(r.clients[0].reading);
}

enum { SESSION_MIB = CB_PROXY_IN_FLIGHT_BYTES_MAX / CB_MIB };

/* Connects `n` producers from client `first` on. Each sends one put of 1 MiB. */
static void put_large(int first, int n)
{
    static char put[2 * CB_MIB];
    (void)snprintf(put, sizeof(put), "put 0 0 60 %d\r\n%0*d\r\n", (int)CB_MIB, (int)CB_MIB, 0);
    engine_set_job_size_max(r.engine, CB_MIB);
    for (int client = first; client < first + n; client++) {
        rig_connect(&r, client);
        rig_write(&r, client, put);
    }
}

/* The session is full. Checks that `conn` is served after `conn_before` and before `conn_after`,
 * while the cluster applies one request at a time. */
static void check_order(uint64_t applied, unsigned conn_before, unsigned conn, unsigned conn_after)
{
    unsigned sent[RIG_CLIENTS_MAX + 1] = {0};
    (void)send_all(sent);
    while (sent[conn] == 0) {
        assert_int_equal(sent[conn_after], 0);
        rig_deliver(&r, r.last_seq, ++applied);
        (void)send_all(sent);
    }
    assert_true(sent[conn_before] > 0);
}

static void a_client_that_has_yielded_gets_its_turn_in_a_full_session(void **state)
{
    (void)state;
    unsigned sent[RIG_CLIENTS_MAX + 1] = {0};
    rig_start(&r);
    rig_connect(&r, 0);
    put_large(1, SESSION_MIB - 1);
    rig_write(&r, 0, "put 0 0 60 5\r\nhello\r\n");
    uint64_t request = send_all(sent);
    put_large(SESSION_MIB, SESSION_MIB + 2);
    (void)send_all(sent);
    rig_result(&r, 1, request, 1, WIRE_INSERTED);
    rig_deliver(&r, r.last_seq, request);
    rig_got(&r, 0, "INSERTED 77\r\n");
    rig_write(&r, 0, "put 0 0 60 5\r\nhello\r\n");
    put_large(2 * SESSION_MIB + 2, 3);
    check_order(request, 2 * SESSION_MIB + 2, 1, 2 * SESSION_MIB + 4);
}

static void a_client_enters_its_namespace_in_turn_in_a_full_session(void **state)
{
    (void)state;
    rig_start(&r);
    put_large(0, SESSION_MIB + 2);
    rig_connect(&r, SESSION_MIB + 2);
    engine_client_confine(r.clients[SESSION_MIB + 2].engine_client,
                          &(struct bs_scope){.name = "shop"});
    put_large(SESSION_MIB + 3, 3);
    check_order(0, SESSION_MIB + 2, SESSION_MIB + 3, SESSION_MIB + 5);
}

static void a_full_session_takes_one_command_without_a_body_from_a_job_holder(void **state)
{
    (void)state;
    const char *const commands[] = {"touch 77\r\ndelete 77\r\n", "put 0 0 60 5\r\nhello\r\n"};
    unsigned sent[RIG_CLIENTS_MAX + 1] = {0};
    rig_start(&r);
    for (unsigned worker = 0; worker < 2; worker++) {
        rig_connect(&r, (int)worker);
        rig_write(&r, (int)worker, "reserve\r\n");
        uint64_t request = send_all(sent);
        rig_result(&r, worker + 1, request, worker + 1, WIRE_RESERVED);
        rig_deliver(&r, r.last_seq, request);
    }
    put_large(2, SESSION_MIB + 1);
    (void)send_all(sent);
    memset(sent, 0, sizeof(sent));
    for (int worker = 0; worker < 2; worker++) {
        rig_write(&r, worker, commands[worker]);
    }
    (void)send_all(sent);
    assert_int_equal(sent[1], 1);
    assert_int_equal(sent[2], 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(requests_wait_for_the_allowance),
        TEST(heartbeats_continue),
        TEST(a_report_of_moving_bytes_keeps_the_limit),
        TEST(a_blocked_resend_is_reported_once),
        TEST(an_allowance_of_0_sets_no_limit),
        cmocka_unit_test_teardown(pipelines_yield_and_take_turns, teardown),
        cmocka_unit_test_teardown(an_outage_ends_the_yielding, teardown),
        cmocka_unit_test_teardown(a_client_that_has_yielded_gets_its_turn_in_a_full_session,
                                  teardown),
        cmocka_unit_test_teardown(a_client_enters_its_namespace_in_turn_in_a_full_session,
                                  teardown),
        cmocka_unit_test_teardown(a_full_session_takes_one_command_without_a_body_from_a_job_holder,
                                  teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
