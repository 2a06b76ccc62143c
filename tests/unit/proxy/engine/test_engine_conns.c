/* Proves that what changes nothing makes no request: connections that come and go or only read, and
 * reserve-with-timeout 0 where there is no job; and that the leader is told of them for stats. */
#include "unit/proxy/engine/engine_rig.h"

static void one_that_comes_and_goes_makes_no_request(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_flush(&r);
    rig_sleep(&r, 100);
    rig_traced(&r, "send 3 conns=1/0/0 after=0; \n");
    rig_gone(&r, 0);
    rig_writable(&r);
    rig_sleep(&r, 100);
    rig_traced(&r, "send 4 conns=0/1/0 after=0; \n");
    /* It is told for good beside the next request, in front of it. */
    rig_connect(&r, 1);
    rig_write(&r, 1, "delete 5\r\n");
    rig_deliver(&r, 4, 0);
    rig_writable(&r);
    rig_traced(&r, "send 5 #1 c2 CONN_SET body=default default; #2 c1 CONN_OPEN; #3 c1 CONN_CLOSE; "
                   "#4 c2 DELETE id=5; "
                   "conns=0/0/0 after=4; \n");
    rig_fini(&r);
}

static void one_that_only_reads_makes_no_request(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "peek 7\r\nquit\r\n");
    rig_flush(&r);
    rig_traced(&r, "send 3 ?1 c1 kind=4 after=0; conns=1/0/0 after=0; \n");
    (void)rig_read_result(&r, 1, false);
    rig_deliver(&r, 3, 0);
    rig_got(&r, 0, "NOT_FOUND\r\n");
    rig_writable(&r);
    rig_sleep(&r, 100);
    rig_traced(&r, "client 0 close flush\nsend 4 conns=0/1/0 after=0; \n");
    rig_fini(&r);
}

static void answer_reserve(struct rig *r, uint64_t read, uint32_t outcome)
{
    rig_read_result(r, read, true)->outcome = outcome;
}

static void a_worker_asks_whether_there_is_a_job(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "reserve-with-timeout 0\r\ndelete 1\r\n");
    rig_flush(&r);
    rig_traced(&r, "send 3 ?1 c1 kind=11 after=0; conns=1/0/0 after=0; \n");
    answer_reserve(&r, 1, WIRE_TIMED_OUT);
    rig_deliver(&r, 3, 0);
    rig_got(&r, 0, "TIMED_OUT\r\n");
    rig_writable(&r); /* what stood behind it goes now; it is a worker that has made no reserve */
    rig_traced(
        &r,
        "send 4 #1 c1 CONN_SET body=default default; #2 c1 DELETE id=1; conns=0/0/1 after=2; \n");
    rig_result(&r, 1, 2, 1, WIRE_NOT_FOUND);
    rig_deliver(&r, 4, 2);
    rig_write(&r, 0, "reserve-with-timeout 0\r\n");
    rig_writable(&r);
    rig_traced(&r, "send 5 ?2 c1 kind=11 after=2; ack=1; \n");
    /* There may be one: then it takes a request, which makes it a worker for good... */
    answer_reserve(&r, 2, 0);
    rig_deliver(&r, 5, 2);
    rig_writable(&r);
    rig_traced(&r, "send 6 #3 c1 RESERVE_WITH_TIMEOUT; conns=0/0/0 after=3; \n");
    rig_result(&r, 2, 3, 1, WIRE_RESERVED);
    rig_deliver(&r, 6, 3);
    rig_got(&r, 0, "NOT_FOUND\r\nRESERVED 77 3\r\njob\r\n");
    /* ...and as long as there are jobs it does not ask first. */
    rig_write(&r, 0, "reserve-with-timeout 0\r\n");
    rig_writable(&r);
    rig_traced(&r, "send 7 #4 c1 RESERVE_WITH_TIMEOUT; ack=2; \n");
    rig_result(&r, 3, 4, 1, WIRE_DEADLINE_SOON);
    rig_deliver(&r, 7, 4);
    rig_write(&r, 0, "reserve-with-timeout 0\r\n");
    rig_writable(&r);
    rig_traced(&r, "send 8 ?3 c1 kind=11 after=4; ack=3; \n");
    answer_reserve(&r, 3, WIRE_DEADLINE_SOON);
    rig_deliver(&r, 8, 4);
    rig_got(&r, 0, "DEADLINE_SOON\r\nDEADLINE_SOON\r\n");
    rig_fini(&r);
}

/* With a timeout it waits in the machine, as ever. */
static void who_waits_makes_a_request(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "reserve-with-timeout 1\r\n");
    rig_flush(&r);
    rig_traced(&r, "send 3 #1 c1 CONN_SET body=default default; #2 c1 RESERVE_WITH_TIMEOUT "
                   "count=1; conns=0/0/0 after=2; "
                   "\n");
    rig_fini(&r);
}

static void the_end_of_input_does_not_end_what_only_looks(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "reserve-with-timeout 0\r\n");
    rig_eof(&r, 0);
    rig_flush(&r);
    rig_traced(&r, "client 0 reading off\nsend 3 ?1 c1 kind=11 after=0; conns=1/0/0 after=0; \n");
    answer_reserve(&r, 1, 0);
    rig_deliver(&r, 3, 0);
    rig_writable(&r);
    rig_traced(&r, "send 4 #1 c1 CONN_SET body=default default; #2 c1 RESERVE_WITH_TIMEOUT; #3 c1 "
                   "CONN_HALF_CLOSE; "
                   "conns=0/0/0 after=3; \n");
    rig_result(&r, 1, 2, 1, WIRE_TIMED_OUT);
    rig_deliver(&r, 4, 3);
    rig_got(&r, 0, "TIMED_OUT\r\n");
    assert_true(r.clients[0].close_asked);
    rig_fini(&r);
}

/* Otherwise stats would lack the connection until its unsent request is applied. */
static void a_connection_is_reported_until_its_request_is_sent(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    r.reply.allowed_bytes = 1;
    rig_deliver(&r, r.last_seq, 0);
    rig_connect(&r, 0);
    rig_write(&r, 0, "delete 1\r\n");
    rig_connect(&r, 1);
    rig_write(&r, 1, "stats\r\n");
    rig_sends(&r, "conns=2/0/0 after=0", "#");
    rig_deliver(&r, r.last_seq, 0);
    rig_sends(&r, "conns=1/0/0 after=2", "close");
    rig_fini(&r);
}

static void a_worker_that_connects_before_the_leader_is_found_is_named(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "reserve\r\n");
    rig_flush(&r);
    rig_attached(&r, 9, 0, 0);
    rig_deliver(&r, 1, 0);
    rig_sends(&r, "#1 c1 CONN_SET", "CONN_OPEN");
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_that_comes_and_goes_makes_no_request),
        cmocka_unit_test(one_that_only_reads_makes_no_request),
        cmocka_unit_test(a_worker_asks_whether_there_is_a_job),
        cmocka_unit_test(who_waits_makes_a_request),
        cmocka_unit_test(the_end_of_input_does_not_end_what_only_looks),
        cmocka_unit_test(a_connection_is_reported_until_its_request_is_sent),
        cmocka_unit_test(a_worker_that_connects_before_the_leader_is_found_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
