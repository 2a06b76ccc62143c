/* Proves what a node says of itself over HTTP while it only asks at --join which cluster there
 * is, and that each row of the table of counters is shown. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/report/report.h"

static char path_of_dir[] = "/tmp/cb-report-XXXXXX";
static struct datadir dir;
static struct members *members;
static struct report report;

static uint64_t free_space(void *data)
{
    (void)data;
    return CORE_SPACE_UNKNOWN;
}

static int start(void **state)
{
    (void)state;
    const struct cb_clock *clock = cb_clock_system();
    datadir_open(&dir, mkdtemp(path_of_dir), "new", NULL, NULL);
    const struct members_config who = {
        .identity = {.name = "new", .store = dir.store, .drawn_id = 9}};
    const struct core_config config = {
        .version = "1", .body_cache = 4321, .session_timeout_ns = CB_NS_PER_S};
    const struct core_env env = {.clock = clock, .free_space = free_space};
    members =
        members_create(&who, &(struct members_events){0}, &(struct peers_net){.clock = clock});
    report = (struct report){.clock = clock,
                             .dir = &dir,
                             .members = members,
                             .core = members_create_core(members, &config, &env)};
    return 0;
}

static int end(void **state)
{
    char command[64];
    (void)state;
    core_destroy(report.core);
    members_destroy(members);
    datadir_close(&dir);
    (void)snprintf(command, sizeof(command), "rm -r %s", path_of_dir);
    return system(command);
}

/* Ended by a zero byte; the caller frees it. */
static struct http_reply ask(const char *path)
{
    struct http_reply reply = {.status = 404, .body = CB_BUF_NULL};
    report_http(&report, path, &reply);
    cb_buf_append(&reply.body, "", 1);
    return reply;
}

static void is_not_healthy_and_says_why(void **state)
{
    (void)state;
    struct http_reply r = ask("/healthz");
    assert_int_equal(r.status, 503);
    assert_string_equal((const char *)cb_buf_span(&r.body).ptr,
                        "waiting for a reply from a --join address\n");
    cb_buf_fini(&r.body);
}

static void is_alive_but_not_ready(void **state)
{
    (void)state;
    struct http_reply live = ask("/livez");
    struct http_reply ready = ask("/readyz");
    assert_int_equal(live.status, 200);
    assert_int_equal(ready.status, 503);
    cb_buf_fini(&live.body);
    cb_buf_fini(&ready.body);
}

static void the_status_is_json_while_the_node_loads(void **state)
{
    (void)state;
    struct http_reply r = {.body = CB_BUF_NULL};
    report_http(&(struct report){0}, "/status", &r);
    assert_int_equal(r.status, 503);
    assert_string_equal(r.content_type, "application/json");
    cb_buf_fini(&r.body);
}

static void has_a_status(void **state)
{
    static const char *const parts[] = {
        "\"name\": \"new\"",  "\"role\": \"starting\"",  "\"serving\": false", "\"applied\": 0",
        "\"free\": null",     "\"puts_refused\": false", "\"waits\": null",    "\"cluster\": null",
        "\"survives\": null", "\"members\": []"};
    (void)state;
    struct http_reply r = ask("/status");
    assert_int_equal(r.status, 200);
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (strstr((const char *)cb_buf_span(&r.body).ptr, parts[i]) == NULL) {
            fail_msg("no %s in %s", parts[i], (const char *)cb_buf_span(&r.body).ptr);
        }
    }
    cb_buf_fini(&r.body);
}

static void shows_the_table_of_counters(void **state)
{
    (void)state;
    struct http_reply reply = ask("/status");
    const char *text = (const char *)cb_buf_span(&reply.body).ptr;
#define COUNTER(name, when, value)                                                                 \
    assert_int_equal(strstr(text, "\"" #name "\": ") != NULL, strcmp(#when, "true") == 0);
#include "node/report/report_counters.def"
#undef COUNTER
    assert_non_null(strstr(text, "\"body_cache\": 4321"));
    cb_buf_fini(&reply.body);
}

static void has_metrics(void **state)
{
    (void)state;
    struct http_reply r = ask("/metrics");
    assert_int_equal(r.status, 200);
    assert_non_null(strstr((const char *)cb_buf_span(&r.body).ptr,
                           "coolbeans_node_info{name=\"new\",role=\"starting\""));
    cb_buf_fini(&r.body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(is_not_healthy_and_says_why),
        cmocka_unit_test(is_alive_but_not_ready),
        cmocka_unit_test(has_a_status),
        cmocka_unit_test(the_status_is_json_while_the_node_loads),
        cmocka_unit_test(shows_the_table_of_counters),
        cmocka_unit_test(has_metrics),
    };
    return cmocka_run_group_tests(tests, start, end);
}
