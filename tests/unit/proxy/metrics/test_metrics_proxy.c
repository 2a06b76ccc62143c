/* Proves which series a proxy has: those of what has happened, and the one that an alert needs. */
#include "proxy/metrics/metrics_proxy.h"

#include "unit/common/metrics/page.h"

static void a_series_begins_with_its_first_command(void **state)
{
    (void)state;
    static struct engine_tally commands[BS_OP_COUNT];
    struct cb_buf b = CB_BUF_NULL;
    commands[BS_OP_NONE].answers[BS_REPLY_UNKNOWN_COMMAND] = 2;
    commands[BS_OP_KICK_JOB].answers[BS_REPLY_KICKED] = 1;
    histogram_add(&commands[BS_OP_KICK_JOB].times, 1500000);
    metrics_proxy("p", &(struct engine_report){.commands = commands},
                  &(struct server_counters){.refused = 4}, &b);
    const char *text = text_of(&b);
    assert_has(text,
               "coolbeans_proxy_commands_total{command=\"unknown\",answer=\"UNKNOWN_COMMAND\"} 2\n"
               "coolbeans_proxy_commands_total{command=\"put\",answer=\"OUT_OF_MEMORY\"} 0\n"
               "coolbeans_proxy_commands_total{command=\"kick-job\",answer=\"KICKED\"} 1");
    assert_has(text, "coolbeans_proxy_command_duration_seconds_sum{command=\"kick-job\"} 0.0015");
    assert_has(text, "coolbeans_proxy_clients_refused_total 4");
    assert_null(strstr(text, "\"delete\""));
    cb_buf_fini(&b);
}

static void puts_at_a_put_rate_are_not_the_clusters_refusals(void **state)
{
    (void)state;
    static struct engine_tally commands[BS_OP_COUNT];
    const struct engine_namespace shop = {.name = "shop", .puts_refused = 150};
    struct cb_buf b = CB_BUF_NULL;
    commands[BS_OP_PUT].answers[BS_REPLY_OUT_OF_MEMORY] = 152;
    metrics_proxy("p", &(struct engine_report){.commands = commands, .namespaces = &shop},
                  &(struct server_counters){0}, &b);
    assert_has(text_of(&b), "coolbeans_proxy_puts_refused_total 2");
    cb_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_series_begins_with_its_first_command),
        cmocka_unit_test(puts_at_a_put_rate_are_not_the_clusters_refusals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
