/* The leader logs quotas, tells proxies to refuse clients, and ends an entry at its steps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/budget/budget.h"
#include "unit/node/proposer/desk.h"

static struct desk d;
static struct desk_stream a;
static uint64_t n_requests;

static void start(void)
{
    desk_init(&d);
    desk_serve(&d, 3);
    desk_join(&d, &a, "p1");
    desk_request(&d, &a, n_requests = 1, NULL);
    desk_apply_all(&d);
}

static void finish(void)
{
    desk_close(&a);
    desk_fini(&d);
}

/* Returns the quota that applies after the next put. */
static uint64_t want_quota(uint64_t watches)
{
    unsigned entries = d.n_log;
    proposer_limit_kept(d.p, &(struct budget_kept){.quotas.watches = watches});
    proposer_turn(d.p);
    assert_int_equal(d.n_log, entries);
    desk_request(&d, &a, ++n_requests, "x");
    desk_apply_all(&d);
    return jsm_lowered_limits_now(d.machine).watches;
}

static void a_quota_is_logged_with_the_next_request_if_it_has_changed_enough(void **state)
{
    (void)state;
    start();
    assert_int_equal(want_quota(1000), 1000);
    assert_int_equal(want_quota(1001), 1000);
    assert_int_equal(want_quota(900), 900);
    assert_int_equal(want_quota(0), 0);
    finish();
}

static void proxies_learn_that_clients_are_refused(void **state)
{
    (void)state;
    start();
    for (int refuses = 1; refuses >= 0; refuses--) {
        proposer_limit_kept(d.p, &(struct budget_kept){.refuses_clients = refuses});
        desk_send(&d, &a, &(struct wire_to_node){0});
        assert_int_equal(desk_last(&a)->refuses_clients, refuses);
    }
    finish();
}

static void expect_refused(uint64_t connections, const char *names)
{
    proposer_limit_kept(d.p, &(struct budget_kept){.clients.connections = connections,
                                                   .clients_max = {CB_MIB << 10, 128, 100000}});
    desk_send(&d, &a, &(struct wire_to_node){0});
    assert_true(cb_span_eq(desk_last(&a)->refused_namespaces, cb_span_str(names)));
}

/* Of 128 connections, the last 16 are for namespaces with fewer than 2. */
static void proxies_learn_which_namespaces_must_yield(void **state)
{
    (void)state;
    const struct cb_command commands[] = {
        {.op = CB_OP_NAMESPACE_OPEN, .conn = 1, .tube = cb_span_str("blog")},
        {.op = CB_OP_NAMESPACE_OPEN, .conn = 1, .tube = cb_span_str("shop")},
        {.op = CB_OP_CONN_SET, .conn = 2, .body = cb_span_str("shop/a shop/a")},
        {.op = CB_OP_CONN_SET, .conn = 3, .body = cb_span_str("shop/a shop/a")},
        {.op = CB_OP_CONN_SET, .conn = 4, .body = cb_span_str("blog/a blog/a")},
        {.op = CB_OP_CONN_OPEN, .conn = 5},
    };
    start();
    for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
        struct wire_request request = {++n_requests, commands[i]};
        desk_send(&d, &a, &(struct wire_to_node){.requests = &request, .n_requests = 1});
        desk_apply_all(&d);
    }
    expect_refused(111, "");
    expect_refused(112, "/shop/");
    expect_refused(111, "");
    finish();
}

static void a_close_is_logged_at_once_while_clients_are_refused(void **state)
{
    (void)state;
    uint64_t conn = 1;
    start();
    desk_send(&d, &a, &(struct wire_to_node){.closed = &conn, .n_closed = 1});
    for (int refuses = 0; refuses <= 1; refuses++) {
        proposer_limit_kept(d.p, &(struct budget_kept){.refuses_clients = refuses});
        proposer_turn(d.p);
        desk_apply_all(&d);
        assert_int_equal(jsm_read_memory(d.machine).n_connections, !refuses);
    }
    finish();
}

static void an_entry_ends_when_its_requests_need_all_steps(void **state)
{
    (void)state;
    enum { JOBS = 500, KICKS = 40 };
    static struct wire_request requests[JOBS];
    start();
    for (unsigned i = 0; i < JOBS; i++) {
        requests[i] = (struct wire_request){++n_requests,
                                            {.op = CB_OP_PUT, .conn = 1, .ttr = 1, .delay = 100}};
    }
    desk_send(&d, &a, &(struct wire_to_node){.requests = requests, .n_requests = JOBS});
    desk_apply_all(&d);
    for (unsigned i = 0; i < KICKS; i++) {
        requests[i] =
            (struct wire_request){++n_requests, {.op = CB_OP_KICK, .conn = 1, .count = JOBS}};
    }
    unsigned first = d.n_log;
    desk_send(&d, &a, &(struct wire_to_node){.requests = requests, .n_requests = KICKS});
    struct entry_header header;
    assert_int_equal(desk_entry(&d, first, &header).n_items, CB_DUE_PER_ENTRY_MAX / JOBS + 1);
    desk_apply_all(&d);
    assert_int_equal(desk_count_results(&a), JOBS + KICKS);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quota_is_logged_with_the_next_request_if_it_has_changed_enough),
        cmocka_unit_test(proxies_learn_that_clients_are_refused),
        cmocka_unit_test(proxies_learn_which_namespaces_must_yield),
        cmocka_unit_test(a_close_is_logged_at_once_while_clients_are_refused),
        cmocka_unit_test(an_entry_ends_when_its_requests_need_all_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
