/* A client of a namespace enters it before its first command, and stays in it. */
#include "unit/proxy/engine/engine_rig.h"

#include <stdio.h>

#include "proxy/engine/engine_handover.h"

static struct rig rig, *const r = &rig;

static int setup(CB_UNUSED void **state)
{
    rig_start(r);
    return 0;
}

static int teardown(CB_UNUSED void **state)
{
    rig_fini(r);
    return 0;
}

static void connect_to_shop(int i)
{
    rig_connect(r, i);
    engine_client_confine(
        r->clients[i].engine_client,
        &(struct bs_scope){.name = "shop", .may = BS_MAY_WORK | BS_MAY_PUT, .put_rate = 1});
}

static void open_shop(void)
{
    connect_to_shop(0);
    rig_sends(r, "#1 c1 CONN_SET body=shop/default shop/default; #2 c1 NAMESPACE_OPEN", "kind=");
    rig_deliver(r, r->last_seq, 2);
}

/* The ordinary `default` must not stay in its tubes. */
static void a_client_that_connects_before_the_leader_gets_its_own_tubes(CB_UNUSED void **state)
{
    rig_fini(r);
    rig_init(r);
    connect_to_shop(0);
    rig_write(r, 0, "delete 7\r\n");
    rig_flush(r);
    rig_attached(r, 9, 0, 0);
    rig_deliver(r, r->last_seq, 0);
    rig_writable(r);
    const char *trace = rig_trace(r);
    const char *tubes = strstr(trace, "c1 CONN_SET body=shop/default shop/default; ");
    assert_non_null(tubes);
    const char *opened = strstr(tubes, "c1 NAMESPACE_OPEN");
    assert_non_null(opened);
    assert_non_null(strstr(opened, "c1 DELETE_IN id=7"));
    assert_null(strstr(trace, "kind="));
}

static void a_later_connection_needs_no_log_entry(CB_UNUSED void **state)
{
    open_shop();
    connect_to_shop(1);
    rig_write(r, 1, "reserve-with-timeout 0\r\n");
    rig_sends(r, "?1 c2 kind=13 after=0; ?2 c2 kind=11", "#");
    rig_got(r, 1, "");
}

static void a_reserve_counts_as_waiting_once_it_is_applied(CB_UNUSED void **state)
{
    open_shop();
    rig_write(r, 0, "reserve\r\n");
    rig_connect(r, 1);
    engine_client_confine(r->clients[1].engine_client,
                          &(struct bs_scope){.name = "shop", .may = BS_MAY_ALL});
    for (uint64_t applied = 2; applied <= 3; applied++) {
        rig_write(r, 1, "stats\r\n");
        rig_sends(r, "kind=1 ", "attach");
        rig_read_result(r, applied, true)->stats_kind = WIRE_STATS_ALL;
        rig_deliver(r, r->last_seq, applied);
        const char *text = rig_take(r, 1);
        assert_non_null(strstr(text, applied == 2 ? "waiting: 0" : "waiting: 1"));
        assert_non_null(strstr(text, "current-connections: 2"));
    }
}

static void a_port_check_closes_without_a_leader(CB_UNUSED void **state)
{
    open_shop();
    rig_closed(r, "gone", NULL);
    connect_to_shop(1);
    rig_eof(r, 1);
    assert_true(r->clients[1].close_asked);
}

static void a_refused_connection_cannot_continue_outside(CB_UNUSED void **state)
{
    r->reply.refuses_clients = true;
    rig_deliver(r, r->last_seq, 0);
    connect_to_shop(0);
    r->reply.refuses_clients = false;
    rig_deliver(r, r->last_seq, 0);
    rig_write(r, 0, "reserve\r\nreserve\r\n");
    rig_got(r, 0, "OUT_OF_MEMORY\r\n");
    assert_true(r->clients[0].close_asked);
    rig_sends(r, "", "RESERVE");
}

static void only_the_listed_namespaces_are_refused(CB_UNUSED void **state)
{
    open_shop();
    r->reply.refused_namespaces = cb_span_str("/sho/shops/");
    rig_deliver(r, r->last_seq, 0);
    rig_write(r, 0, "watch a\r\n");
    rig_got(r, 0, "");
    rig_connect(r, 1);
    rig_write(r, 1, "put 0 0 1 1\r\na\r\n");
    rig_got(r, 1, "OUT_OF_MEMORY\r\n");
    r->reply.refused_namespaces = cb_span_str("blog/shop/");
    rig_deliver(r, r->last_seq, 0);
    connect_to_shop(2);
    rig_write(r, 2, "reserve\r\n");
    rig_got(r, 2, "OUT_OF_MEMORY\r\n");
    rig_connect(r, 3);
    rig_write(r, 3, "put 0 0 1 1\r\na\r\n");
    rig_sends(r, "PUT", "RESERVE");
}

static struct bs_scope scope_of(int i)
{
    struct bs_scope scope = {.may = BS_MAY_ALL};
    (void)snprintf(scope.name, sizeof scope.name, "n%d", i);
    return scope;
}

static void only_namespaces_with_clients_count_for_the_limit(CB_UNUSED void **state)
{
    enum { MAX = CB_PROXY_NAMESPACES_MAX };
    static struct engine_client *clients[MAX];
    for (int i = 0; i < 2 * MAX; i++) {
        const struct bs_scope scope = scope_of(i);
        assert_true(engine_admits(r->engine, &scope));
        if (i >= MAX) {
            clients[i - MAX] = engine_client_connected(r->engine, &r->clients[0], r->now_ns);
            engine_client_confine(clients[i - MAX], &scope);
        }
    }
    const struct bs_scope retired = scope_of(0), in_use = scope_of(MAX);
    assert_true(engine_admits(r->engine, &in_use));
    assert_false(engine_admits(r->engine, &retired));
    engine_add_namespace(r->engine, &retired);
    assert_true(engine_admits(r->engine, &retired));
    for (int i = 0; i < MAX; i++) {
        engine_client_gone(clients[i], r->now_ns);
    }
}

static void put_many(int client, int n)
{
    for (int i = 0; i < n; i++) {
        rig_write(r, client, "put 0 0 1 1\r\na\r\n");
    }
}

static void a_burst_passes_and_then_the_rate_applies(CB_UNUSED void **state)
{
    open_shop();
    put_many(0, 9);
    rig_write(r, 0, "put 0 0 1 1\r\nb\r\nput 0 0 1 1\r\nc\r\n");
    rig_sends(r, "body=b", "body=c");
    r->now_ns += CB_NS_PER_S;
    rig_write(r, 0, "put 0 0 1 1\r\nd\r\nput 0 0 1 1\r\ne\r\n");
    rig_sends(r, "body=d", "body=e");
}

static void max_clients_counts_open_connections_of_limited_listeners(CB_UNUSED void **state)
{
    const struct bs_scope limited = {.name = "shop", .may = BS_MAY_ALL, .clients_max = 1};
    open_shop();
    assert_true(engine_admits(r->engine, &limited));
    rig_connect(r, 1);
    engine_client_confine(r->clients[1].engine_client, &limited);
    put_many(1, 1);
    assert_false(engine_admits(r->engine, &limited));
    rig_eof(r, 1);
    assert_false(r->clients[1].close_asked);
    assert_true(engine_admits(r->engine, &limited));
}

static void a_handover_keeps_the_scope(CB_UNUSED void **state)
{
    static const uint8_t stored[] = {3, 0, 1, 4, 's', 'h', 'o', 'p'};
    struct cb_buf saved = CB_BUF_NULL;
    open_shop();
    engine_client_save(r->clients[0].engine_client, CB_SPAN_NULL, &saved);
    assert_memory_equal(saved.base + saved.end - sizeof stored, stored, sizeof stored);
    cb_buf_fini(&saved);
    rig_hand_over(r);
    rig_write(r, 0, "list-tube-used\r\npeek 1\r\n");
    rig_got(r, 0, "USING default\r\nUNKNOWN_COMMAND\r\n");
}

static void a_client_can_request_its_namespace(CB_UNUSED void **state)
{
    open_shop();
    rig_connect(r, 1);
    rig_write(r, 0, "coolbeans-namespace\r\n");
    rig_write(r, 1, "coolbeans-namespace\r\n");
    rig_got(r, 0, "OK 50\r\n---\ncluster: \"0000000000000007\"\nnamespace: \"shop\"\n\r\n");
    rig_got(r, 1, "OK 46\r\n---\ncluster: \"0000000000000007\"\nnamespace: \"\"\n\r\n");
}

static bool change(int i, struct bs_scope scope)
{
    return engine_client_change_scope(r->clients[i].engine_client, &scope);
}

static void new_permissions_and_limits_apply_to_an_open_connection(CB_UNUSED void **state)
{
    struct bs_scope scope = {.name = "shop", .may = BS_MAY_PUT, .clients_max = 1};
    open_shop();
    assert_false(change(0, (struct bs_scope){.name = "blog", .may = BS_MAY_ALL}));
    assert_true(change(0, scope));
    rig_write(r, 0, "reserve\r\n");
    rig_got(r, 0, "UNKNOWN_COMMAND\r\n");
    put_many(0, 10);
    rig_write(r, 0, "put 0 0 1 1\r\nb\r\n");
    rig_sends(r, "body=b", "RESERVE");
    assert_false(engine_admits(r->engine, &scope));
    assert_true(change(0, scope));
    scope.clients_max = 2;
    assert_true(engine_admits(r->engine, &scope));
}

static void a_waiting_worker_cannot_lose_its_permission_to_work(CB_UNUSED void **state)
{
    open_shop();
    rig_write(r, 0, "reserve\r\n");
    assert_true(change(0, (struct bs_scope){.name = "shop", .may = BS_MAY_WORK}));
    assert_false(change(0, (struct bs_scope){.name = "shop", .may = BS_MAY_PUT}));
}

static void draining_one_worker_leaves_the_others(CB_UNUSED void **state)
{
    open_shop();
    rig_connect(r, 1);
    rig_write(r, 0, "reserve\r\n");
    engine_client_drain(r->clients[0].engine_client, r->now_ns);
    assert_true(r->clients[0].close_asked);
    rig_write(r, 1, "reserve\r\n");
    rig_sends(r, "c2 RESERVE", "c2 CONN_DROP");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_client_that_connects_before_the_leader_gets_its_own_tubes),
        TEST(a_later_connection_needs_no_log_entry),
        TEST(a_reserve_counts_as_waiting_once_it_is_applied),
        TEST(a_port_check_closes_without_a_leader),
        TEST(a_refused_connection_cannot_continue_outside),
        TEST(only_the_listed_namespaces_are_refused),
        TEST(only_namespaces_with_clients_count_for_the_limit),
        TEST(a_burst_passes_and_then_the_rate_applies),
        TEST(max_clients_counts_open_connections_of_limited_listeners),
        TEST(a_handover_keeps_the_scope),
        TEST(a_client_can_request_its_namespace),
        TEST(new_permissions_and_limits_apply_to_an_open_connection),
        TEST(a_waiting_worker_cannot_lose_its_permission_to_work),
        TEST(draining_one_worker_leaves_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
