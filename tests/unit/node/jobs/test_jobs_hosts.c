/* Proves which runs count for a host, which host comes first, and that the table has a limit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/jobs/jobs_hosts.h"
#include "node/jsm/jsm_workers.h"
#include "support/jsm_driver.h"

#define MEMORY_MAX (4 * CB_MIB)

enum ending { SUCCEEDS, FAILS, CRASHES, PUTS_RETRY };

static struct jsm_driver driver;
static uint64_t last_conn, last_job;
static struct wire_worker_page page;

static int start(void **state)
{
    (void)state;
    jsm_driver_init(&driver, 0);
    last_conn = 1;
    last_job = 0;
    return 0;
}

static int finish(void **state)
{
    (void)state;
    jsm_driver_fini(&driver);
    return 0;
}

static void send(struct cb_command command)
{
    command.conn = last_conn;
    command.ttr = 60;
    jsm_driver_request(&driver, 0, command);
}

/* Runs one job on a new connection, and leaves neither. */
static void run(const char *peer, const char *tube, enum ending ending)
{
    last_conn++;
    struct cb_buf tubes = CB_BUF_NULL;
    cb_buf_printf(&tubes, "%s default", tube);
    send((struct cb_command){
        .op = CB_OP_CONN_SET, .note = cb_span_str(peer), .body = cb_buf_span(&tubes)});
    send((struct cb_command){.op = CB_OP_PUT, .body = cb_span_str("x")});
    uint64_t id = ++last_job;
    send((struct cb_command){.op = CB_OP_RESERVE_JOB, .id = id});
    if (ending == FAILS) {
        send((struct cb_command){.op = CB_OP_RELEASE, .id = id});
    } else if (ending == CRASHES) {
        send((struct cb_command){.op = CB_OP_CONN_CLOSE});
        last_conn++;
        send((struct cb_command){.op = CB_OP_CONN_OPEN});
    } else if (ending == PUTS_RETRY) {
        send((struct cb_command){.op = CB_OP_PUT,
                                 .body = cb_span_str("{\"body\":\"Stamp\\\\RedeliveryStamp")});
        last_job++;
    }
    send((struct cb_command){.op = CB_OP_DELETE, .id = id});
    send((struct cb_command){.op = CB_OP_CONN_CLOSE});
    jsm_driver_flush(&driver);
    cb_buf_fini(&tubes);
}

/* Returns "NAME FAILURES/RUNS" of each host, in their order. */
static const char *hosts(const char *ns, const char *tube, uint64_t later_s)
{
    static char text[WIRE_HOST_ROWS_MAX * 100];
    jobs_hosts_add(&page, driver.machine, cb_span_str(ns), cb_span_str(tube),
                   later_s * CB_NS_PER_S);
    size_t len = 0;
    text[0] = '\0';
    for (const struct wire_host_row *h = page.hosts; h < page.hosts + page.n_hosts; h++) {
        len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%.*s %u/%u", len > 0 ? ", " : "",
                                (int)h->name.len, h->name.ptr, (unsigned)h->failures,
                                (unsigned)h->runs);
    }
    return text;
}

static void closed_connections_count_for_five_minutes(void **state)
{
    (void)state;
    run("10.0.0.1:1", "t", SUCCEEDS);
    run("10.0.0.1:2", "u", FAILS);
    run("pid 7@web", "t", CRASHES);
    run("127.0.0.1:9@web", "t", CRASHES);
    run("[fd00::1]:5", "t", PUTS_RETRY);
    run("", "t", SUCCEEDS);
    const char *all = "web 2/2, [fd00::1] 1/1, 10.0.0.1 1/2,  0/1";
    assert_string_equal(hosts("", "", 0), all);
    assert_int_equal(page.hosts[0].minute_failures, 2);
    (void)hosts("", "", 60);
    assert_int_equal(page.hosts[0].minute_runs, 0);
    (void)hosts("", "", JSM_HOST_WINDOW_S - 20);
    assert_int_equal(page.hosts[0].runs, 2);
    assert_string_equal(hosts("", "", JSM_HOST_WINDOW_S), "");
    for (int i = 0; i < 20; i++) {
        jsm_driver_wait(&driver, 100);
        run("10.0.0.1:1", "t", SUCCEEDS);
    }
    assert_string_equal(hosts("", "", 0), "10.0.0.1 0/3");
}

static void a_host_that_has_begun_to_fail_comes_first(void **state)
{
    (void)state;
    for (int i = 0; i < 600; i++) {
        run("busy:1", "t", i % 20 == 0 ? FAILS : SUCCEEDS);
        run("new:1", "t", i % 20 == 0 ? FAILS : SUCCEEDS);
        run("repaired:1", "t", FAILS);
    }
    run("once:1", "t", FAILS);
    for (int i = 0; i < 30; i++) {
        jsm_driver_wait(&driver, 2);
        run("new:1", "t", FAILS);
        run("repaired:1", "t", SUCCEEDS);
        for (int k = 0; k < 40; k++) {
            run("busy:1", "t", k % 20 == 0 ? FAILS : SUCCEEDS);
        }
    }
    assert_string_equal(hosts("", "", 0), "new 60/630, repaired 600/630, once 1/1, busy 90/1800");
}

static void a_namespace_and_a_tube_have_their_own_runs(void **state)
{
    (void)state;
    run("both:1", "shop/a", SUCCEEDS);
    run("both:1", "shop/b", SUCCEEDS);
    run("both:1", "blog/a", FAILS);
    run("other:1", "shop", FAILS);
    assert_string_equal(hosts("shop", "", 0), "both 0/2");
    assert_string_equal(hosts("shop", "shop/a", 0), "both 0/1");
    assert_string_equal(hosts("", "blog/a", 0), "both 1/1");
    assert_string_equal(hosts("", "", 0), "other 1/1, both 1/3");
}

static void many_tubes_leave_the_totals_exact(void **state)
{
    (void)state;
    enum { N = 3 * JSM_HOST_ROWS_MAX };
    char tube[32], expected[32];
    for (int i = 0; i < N; i++) {
        (void)snprintf(tube, sizeof(tube), "shop/%d", i);
        run("web:1", tube, FAILS);
    }
    (void)snprintf(expected, sizeof(expected), "web %d/%d", N, N);
    assert_string_equal(hosts("shop", "", 0), expected);
    assert_false(page.hosts_incomplete);
    assert_string_equal(hosts("", "shop/0", 0), "");
    assert_true(page.hosts_incomplete);
    for (int i = 0; i < N; i++) {
        (void)snprintf(tube, sizeof(tube), "%d/mail", i);
        run("web:1", tube, SUCCEEDS);
    }
    (void)snprintf(expected, sizeof(expected), "web %d/%d", N, 2 * N);
    assert_string_equal(hosts("", "", 0), expected);
    assert_false(page.hosts_incomplete);
    assert_string_equal(hosts("7", "", 0), "");
    assert_true(page.hosts_incomplete);
    (void)hosts("", "shop/0", JSM_HOST_WINDOW_S);
    assert_false(page.hosts_incomplete);
}

static void many_hosts_take_limited_memory(void **state)
{
    (void)state;
    uint64_t before = jsm_read_memory(driver.machine).jobs;
    for (int i = 0; i < 100000; i++) {
        char peer[32];
        (void)snprintf(peer, sizeof(peer), "pod-%d:1", i);
        run(i % 1000 == 0 ? "broken:1" : peer, "t", i % 1000 == 0 ? CRASHES : SUCCEEDS);
    }
    uint64_t used = jsm_read_memory(driver.machine).jobs - before;
    print_message("%zu KiB\n", (size_t)used / 1024);
    assert_true(used < MEMORY_MAX);
    assert_memory_equal(hosts("", "", 0), "broken ", strlen("broken "));
    assert_true(page.hosts_incomplete && page.n_hosts == WIRE_HOST_ROWS_MAX);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, finish)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(closed_connections_count_for_five_minutes),
        TEST(a_host_that_has_begun_to_fail_comes_first),
        TEST(a_namespace_and_a_tube_have_their_own_runs),
        TEST(many_tubes_leave_the_totals_exact),
        TEST(many_hosts_take_limited_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
