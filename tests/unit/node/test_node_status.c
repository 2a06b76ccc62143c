/* Proves what a node says of itself over HTTP while it only asks at --join which cluster there is:
 * no store and no core exist yet. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/node_internal.h"
#include "node/options/node_options.h"

static const struct node_options options = {.name = "new", .data_dir = "/nowhere/coolbeans"};

/* Ended by a zero byte; the caller frees it. */
static struct http_reply ask(const char *path)
{
    struct node n = {.options = &options, .clock = cb_clock_system()};
    struct http_reply reply = {.status = 404, .body = CB_BUF_NULL};
    node_http_answer(&n, path, &reply);
    cb_buf_append(&reply.body, "", 1);
    return reply;
}

static void is_not_healthy_and_says_why(void **state)
{
    (void)state;
    struct http_reply r = ask("/healthz");
    assert_int_equal(r.status, 503);
    assert_string_equal((const char *)cb_buf_span(&r.body).ptr,
                        "waiting for an answer at --join\n");
    cb_buf_fini(&r.body);
}

static void has_a_status(void **state)
{
    static const char *const parts[] = {
        "\"name\": \"new\"",  "\"role\": \"starting\"",  "\"serving\": false", "\"applied\": 0",
        "\"free\": null",     "\"puts_refused\": false", "\"waits\": null",    "\"counters\": {}",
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
        cmocka_unit_test(has_a_status),
        cmocka_unit_test(has_metrics),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
