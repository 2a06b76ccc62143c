/* Proves that sessions share one budget for their messages, in both directions, and that a session
 * that waits for memory is still heard and confirmed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

/* The budget has 13 parts. Four are for large loans in each direction: enough for one JOB. */
enum { PART = 3000, SHARE = PART / 3, JOB = 10000 };

static struct desk d;
static struct desk_stream a, b, c;
static const uint8_t body[JOB];

static int setup(void **state)
{
    (void)state;
    desk_init(&d);
    proposer_set_session_memory(d.p, 13 * (uint64_t)PART);
    desk_serve(&d, 3);
    desk_join(&d, &a, "a");
    desk_join(&d, &b, "b");
    desk_join(&d, &c, "c");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    desk_close(&a);
    desk_close(&b);
    desk_close(&c);
    desk_fini(&d);
    return 0;
}

/* Reports a blocked request of JOB bytes, and returns true if the proxy may now send it. */
static bool offer(struct desk_stream *s)
{
    desk_send(&d, s, &(struct wire_to_node){.backlog = {.next = JOB, .blocked = JOB}});
    assert_true(s->is_reading);
    assert_int_equal(desk_last(s)->confirmed_seq, s->seq);
    return desk_last(s)->allowed_bytes >= JOB;
}

static void put(struct desk_stream *s, uint64_t number)
{
    struct wire_request q = {
        .number = number,
        .command = {.conn = 1, .op = CB_OP_PUT, .ttr = 60, .body = cb_span(body, JOB - 100)}};
    desk_send(&d, s, &(struct wire_to_node){.requests = &q, .n_requests = 1});
}

static void heartbeat(struct desk_stream *s)
{
    desk_send(&d, s, &(struct wire_to_node){0});
}

static void propose_again(void)
{
    d.store_is_behind = false;
    proposer_turn(d.p);
    desk_apply_all(&d);
}

static void the_share_falls_with_more_sessions(void **state)
{
    (void)state;
    assert_int_equal(desk_last(&a)->allowed_bytes, PART);
    heartbeat(&a);
    assert_int_equal(desk_last(&a)->allowed_bytes, SHARE);
}

static void a_large_put_waits_until_the_previous_one_is_proposed(void **state)
{
    (void)state;
    d.store_is_behind = true;
    assert_true(offer(&a));
    assert_false(offer(&b));
    assert_false(offer(&c));
    put(&a, 1);
    assert_true(a.is_reading);
    assert_false(offer(&b));
    propose_again();
    assert_int_equal(desk_last(&b)->allowed_bytes, JOB);
    assert_false(offer(&c));
}

static void an_unused_allowance_passes_to_the_next_session(void **state)
{
    (void)state;
    assert_true(offer(&a));
    assert_false(offer(&b));
    assert_false(offer(&c));
    heartbeat(&a); /* its put was cancelled */
    assert_int_equal(desk_last(&a)->allowed_bytes, SHARE);
    assert_int_equal(desk_last(&b)->allowed_bytes, JOB);
    desk_close(&b);
    proposer_turn(d.p);
    assert_int_equal(desk_last(&c)->allowed_bytes, JOB);
}

static void a_silent_proxy_loses_its_turn(void **state)
{
    (void)state;
    assert_true(offer(&a));
    assert_false(offer(&b));
    desk_advance(&d, 4 * CB_NS_PER_S);
    assert_false(offer(&c));
    heartbeat(&a);
    assert_int_equal(desk_last(&c)->allowed_bytes, JOB);
}

static void reserve(struct desk_stream *s)
{
    struct wire_request q = {.number = 2, .command = {.conn = 1, .op = CB_OP_RESERVE}};
    desk_request(&d, s, 1, NULL);
    desk_send(&d, s, &(struct wire_to_node){.requests = &q, .n_requests = 1});
    desk_apply_all(&d);
}

/* Leaves a large job in flight to `a`. */
static void block_replies(void)
{
    reserve(&a);
    a.is_slow = true;
    desk_request(&d, &c, 1, NULL);
    put(&c, 2);
    put(&c, 3);
    desk_apply_all(&d);
    assert_int_equal(desk_count_results(&a), 1);
}

static void a_large_result_waits_until_the_previous_one_is_sent(void **state)
{
    (void)state;
    block_replies();
    reserve(&b);
    heartbeat(&b);
    assert_int_equal(desk_count_results(&b), 0);
    assert_int_equal(desk_last(&b)->confirmed_seq, b.seq);
    a.is_busy = false;
    proposer_stream_writable(a.st);
    proposer_turn(d.p);
    assert_int_equal(desk_count_results(&b), 1);
}

static void a_large_peek_waits_until_a_frozen_stream_closes(void **state)
{
    (void)state;
    block_replies();
    struct wire_read r = {.read = 1, .conn = 1, .kind = WIRE_READ_PEEK, .id = 2};
    desk_send(&d, &b, &(struct wire_to_node){.reads = &r, .n_reads = 1});
    desk_apply_all(&d);
    assert_null(desk_find_read(&b, 1));
    desk_close(&a);
    proposer_turn(d.p);
    assert_int_equal(desk_find_read(&b, 1)->body.len, JOB - 100);
}

/* Lets time pass in steps, as in a process that runs. Only `a` may be silent. */
static void wait_ms(unsigned ms, bool is_a_silent)
{
    for (unsigned i = 0; i < ms / 50; i++) {
        a.silent_ns = is_a_silent ? a.silent_ns + 50 * CB_NS_PER_MS : 0;
        desk_advance(&d, 50 * CB_NS_PER_MS);
        desk_apply_all(&d);
    }
}

static void a_silent_borrower_loses_its_stream_but_not_its_session(void **state)
{
    (void)state;
    uint64_t session = a.got[0].m.attached.session;
    assert_true(offer(&a));
    wait_ms(2000, true);
    assert_false(offer(&b));
    wait_ms(900, true);
    assert_false(a.has_ended);
    wait_ms(400, true);
    assert_true(a.has_ended);
    assert_int_equal(a.why, PROPOSER_END_STALLED);
    assert_int_equal(desk_last(&b)->allowed_bytes, JOB);
    desk_close(&a);
    desk_attach(&d, &a, "a", 1, session, 0);
    desk_apply_all(&d);
    assert_int_equal(a.got[0].m.attached.session, session);
}

static void a_silent_reader_of_a_large_result_loses_its_stream(void **state)
{
    (void)state;
    block_replies();
    wait_ms(4000, true);
    assert_false(a.has_ended); /* nobody waits yet */
    reserve(&b);
    wait_ms(300, true);
    assert_true(a.has_ended);
    assert_int_equal(desk_count_results(&b), 1);
}

static void a_slow_borrower_keeps_its_stream(void **state)
{
    (void)state;
    assert_true(offer(&a));
    for (int i = 0; i < 10; i++) {
        assert_false(offer(&b));
        wait_ms(1000, false);
    }
    assert_false(a.has_ended);
}

static void a_stall_of_the_leader_is_not_held_against_a_borrower(void **state)
{
    (void)state;
    assert_true(offer(&a));
    assert_false(offer(&b));
    a.silent_ns = 5 * CB_NS_PER_S;
    desk_advance(&d, a.silent_ns);
    assert_false(a.has_ended);
}

static void waiting_reads_pause_the_stream_that_has_them(void **state)
{
    (void)state;
    d.store_is_behind = true;
    for (uint64_t read = 1; a.is_reading; read++) {
        assert_true(read < 20);
        desk_read(&d, &a, read, WIRE_READ_STATS, 0);
    }
    desk_read(&d, &b, 1, WIRE_READ_STATS, 0);
    assert_true(b.is_reading);
    propose_again();
    assert_true(a.is_reading);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_share_falls_with_more_sessions),
        TEST(a_large_put_waits_until_the_previous_one_is_proposed),
        TEST(an_unused_allowance_passes_to_the_next_session),
        TEST(a_silent_proxy_loses_its_turn),
        TEST(a_large_result_waits_until_the_previous_one_is_sent),
        TEST(a_large_peek_waits_until_a_frozen_stream_closes),
        TEST(a_silent_borrower_loses_its_stream_but_not_its_session),
        TEST(a_silent_reader_of_a_large_result_loses_its_stream),
        TEST(a_slow_borrower_keeps_its_stream),
        TEST(a_stall_of_the_leader_is_not_held_against_a_borrower),
        TEST(waiting_reads_pause_the_stream_that_has_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
