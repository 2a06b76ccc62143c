/* The order and the size of entries where turns and bytes alone do not decide them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

static struct desk d;
static struct desk_stream a, b;
static uint64_t session_a, session_b;

static void use_resend_window(void)
{
    const struct cb_policy policy = {
        .pattern = cb_span_str("*"),
        .values = {[CB_POLICY_RESEND_WINDOW] = {.is_set = true, .n = 60}}};
    struct cb_buf set = CB_BUF_NULL;
    cb_policy_encode(&set, &policy);
    const struct jsm_item item = {.kind = JSM_ITEM_OPERATION,
                                  .command = {.op = CB_OP_POLICIES_SET, .body = cb_buf_span(&set)}};
    jsm_apply(d.machine, ++d.index, &(struct jsm_entry){.items = &item, .n_items = 1});
    cb_buf_fini(&set);
}

static void send(struct desk_stream *s, uint64_t number, struct cb_command command)
{
    struct wire_request r = {.number = number, .command = command};
    r.command.conn = 1;
    desk_send(&d, s, &(struct wire_to_node){.requests = &r, .n_requests = 1, .resent = true});
}

static void put(struct desk_stream *s, uint64_t number, const char *body)
{
    send(s, number,
         (struct cb_command){.op = CB_OP_PUT_TRACKED, .ttr = 60, .body = cb_span_str(body)});
}

static void put_and_close(struct desk_stream *s, uint64_t number, const char *body)
{
    put(s, number, body);
    send(s, number + 1, (struct cb_command){.op = CB_OP_CONN_HALF_CLOSE});
}

static int setup(void **state)
{
    (void)state;
    desk_init(&d);
    use_resend_window();
    desk_serve(&d, 3);
    session_a = desk_join(&d, &a, "p1");
    session_b = desk_join(&d, &b, "p2");
    send(&a, 1, (struct cb_command){.op = CB_OP_CONN_OPEN});
    send(&b, 1, (struct cb_command){.op = CB_OP_CONN_OPEN});
    desk_apply_all(&d);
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

static void a_resend_through_a_busy_proxy_stays_behind_the_close(void **state)
{
    (void)state;
    put(&b, 2, "1");
    put(&b, 3, "2");
    put(&b, 4, "3"); /* waits, so it is this proxy's turn next */
    put_and_close(&a, 2, "order");
    put(&b, 5, "order");
    desk_apply_all(&d);
    assert_int_equal(jsm_job_count(d.machine), 4);
}

static void fail_over(void)
{
    desk_close(&a);
    desk_close(&b);
    desk_restart(&d);
    desk_serve(&d, 4);
    desk_attach(&d, &b, "p2", 1, session_b, 0);
    put(&b, 2, "order");
    desk_apply_all(&d);
}

static void a_resend_waits_for_the_first_proxy_after_a_failover(void **state)
{
    (void)state;
    fail_over();
    struct wire_request first[] = {
        {.number = 2,
         .command = {.op = CB_OP_PUT_TRACKED, .conn = 1, .ttr = 60, .body = cb_span_str("order")}},
        {.number = 3, .command = {.op = CB_OP_CONN_HALF_CLOSE, .conn = 1}}};
    desk_attach(&d, &a, "p1", 1, session_a, 0);
    desk_send(&d, &a, &(struct wire_to_node){.requests = first, .n_requests = 2, .resent = true});
    desk_apply_all(&d);
    assert_int_equal(desk_count_results(&a) + desk_count_results(&b), 2);
    assert_int_equal(jsm_job_count(d.machine), 1);
}

static void a_dead_proxy_delays_the_others_only_briefly(void **state)
{
    (void)state;
    fail_over();
    assert_int_equal(jsm_job_count(d.machine), 0);
    assert_in_range(d.timer_ns, d.boot_ns + 1, d.boot_ns + CB_NS_PER_S / 2);
    desk_advance(&d, d.timer_ns - d.boot_ns);
    desk_apply_all(&d);
    assert_int_equal(jsm_job_count(d.machine), 1);
}

static void a_put_that_was_delayed_on_its_way_is_requested_again_once(void **state)
{
    (void)state;
    desk_advance(&d, 2 * CB_NS_PER_S);
    put(&a, 2, "order");
    desk_apply_all(&d);
    assert_int_equal(jsm_job_count(d.machine), 0);
    assert_int_equal(a.got[a.n_got - 1].m.expect, 2);
    desk_advance(&d, 2 * CB_NS_PER_S);
    put(&a, 2, "order");
    desk_apply_all(&d);
    assert_int_equal(jsm_job_count(d.machine), 1);
}

static void so_is_one_that_waited_behind_a_heartbeat(void **state)
{
    (void)state;
    desk_advance(&d, 2 * CB_NS_PER_S);
    desk_send(&d, &a, &(struct wire_to_node){0});
    put(&a, 2, "order");
    desk_apply_all(&d);
    assert_int_equal(jsm_job_count(d.machine), 0);
    assert_int_equal(a.got[a.n_got - 1].m.expect, 2);
}

static void reserves_over_many_tubes_are_spread_over_entries(void **state)
{
    enum { TUBES = 4096, RESERVES = 100 };
    static char names[TUBES][8];
    static struct wire_request requests[TUBES];
    (void)state;
    for (unsigned i = 0; i < TUBES; i++) {
        snprintf(names[i], sizeof(names[i]), "t%u", i);
        requests[i] = (struct wire_request){
            .number = 2 + i,
            .command = {.op = CB_OP_WATCH, .conn = 1, .tube = cb_span_str(names[i])}};
    }
    desk_send(&d, &a, &(struct wire_to_node){.requests = requests, .n_requests = TUBES});
    desk_apply_all(&d);
    for (unsigned i = 0; i < RESERVES; i++) {
        requests[i] = (struct wire_request){
            .number = 2 + TUBES + i, .command = {.op = CB_OP_RESERVE_WITH_TIMEOUT, .conn = 1}};
    }
    unsigned before = d.n_log;
    desk_send(&d, &a, &(struct wire_to_node){.requests = requests, .n_requests = RESERVES});
    desk_apply_all(&d);
    assert_int_equal(desk_count_results(&a), TUBES + RESERVES);
    assert_true(d.n_log - before >= 3);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_resend_through_a_busy_proxy_stays_behind_the_close),
        TEST(a_resend_waits_for_the_first_proxy_after_a_failover),
        TEST(a_dead_proxy_delays_the_others_only_briefly),
        TEST(a_put_that_was_delayed_on_its_way_is_requested_again_once),
        TEST(so_is_one_that_waited_behind_a_heartbeat),
        TEST(reserves_over_many_tubes_are_spread_over_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
