/* Proves the text that Prometheus reads: each family stands once and in one
 * piece, and however many tubes there are, the largest are named and the others summed up. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/metrics/metrics.h"
#include "common/wire/wire_cluster.h"
#include "node/metrics/metrics_jobs.h"
#include "node/metrics/metrics_node.h"
#include "support/jsm_script.h"
#include "unit/common/metrics/page.h"

/* Each name is declared once, and its samples follow at once. */
static void assert_families(char *text)
{
    char *names[100];
    size_t n = 0;
    for (char *line = strtok(text, "\n"); line != NULL; line = strtok(NULL, "\n")) {
        char name[100];
        if (sscanf(line, "# HELP %99s", name) == 1) {
            for (size_t i = 0; i < n; i++) {
                assert_string_not_equal(names[i], name);
            }
            assert_true(n < 100);
            names[n++] = strdup(name);
        } else if (line[0] != '#') {
            assert_int_equal(sscanf(line, "%99[a-z_]", name), 1);
            assert_true(n > 0);
            size_t len = strlen(names[n - 1]);
            assert_int_equal(strncmp(names[n - 1], name, len), 0);
            assert_non_null(strstr("_bucket _sum _count", name + len));
        }
    }
    for (size_t i = 0; i < n; i++) {
        free(names[i]);
    }
}

static void jobs_by_tube_and_state(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct cb_buf b = CB_BUF_NULL;
    jsm_script_run(s, "c1> use mail; c1> put 0 0 60 a; c1> put 0 0 60 b; c1> put 0 9 60 c\n"
                      "c2> watch mail; c2> reserve\n"
                      "d1> reserve\n");
    metrics_jobs(jsm_script_machine(s), 0, &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_jobs{state=\"ready\"} 1");
    assert_has(text, "coolbeans_tube_jobs{state=\"ready\",tube=\"mail\"} 1");
    assert_has(text, "coolbeans_tube_jobs{state=\"reserved\",tube=\"mail\"} 1");
    assert_has(text, "coolbeans_tube_jobs{state=\"delayed\",tube=\"mail\"} 1");
    assert_has(text, "coolbeans_tube_puts_total{tube=\"mail\"} 3");
    assert_has(text, "coolbeans_tube_waiting{tube=\"default\"} 1");
    assert_has(text, "coolbeans_other_tubes 0");
    assert_has(text, "coolbeans_commands_total{command=\"put\"} 3");
    assert_families((char *)b.base);
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

/* A delay is no wait, a touch does not end a run, and only a first reservation has waited. */
static void times_of_a_job(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct cb_buf b = CB_BUF_NULL;
    jsm_script_run(s, "c1> put 0 5 60 a; +7; c2> reserve; +3; c2> touch 1; +4; c2> release 1 0 0\n"
                      "+9; c2> reserve; +0.5; c2> release 1 0 0\n");
    const struct jsm *m = jsm_script_machine(s);
    metrics_jobs(m, jsm_stamp_ns(m) + 100 * CB_NS_PER_S, &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_job_wait_seconds_sum 2\ncoolbeans_job_wait_seconds_count 1");
    assert_has(text, "coolbeans_job_run_seconds_sum 7.5\ncoolbeans_job_run_seconds_count 2");
    assert_has(text, "coolbeans_tube_oldest_ready_job_age_seconds{tube=\"default\"} 123.5");
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

/* 150 tubes: tube n has one job if n is below 50, else two. */
static void many_tubes_are_bounded(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct cb_buf b = CB_BUF_NULL;
    for (int i = 0; i < 150; i++) {
        char line[100];
        (void)snprintf(line, sizeof(line), "c1> use t%03d; c1> put 0 0 60 a%s\n", i,
                       i < 50 ? "" : "; c1> put 0 0 60 a");
        jsm_script_run(s, line);
    }
    metrics_jobs(jsm_script_machine(s), jsm_stamp_ns(jsm_script_machine(s)) + CB_NS_PER_S, &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_tube_jobs{state=\"ready\",tube=\"t050\"} 2");
    assert_has(text, "coolbeans_tube_jobs{state=\"ready\",tube=\"t149\"} 2");
    assert_null(strstr(text, "tube=\"t049\""));
    assert_has(text, "coolbeans_other_tubes_oldest_ready_job_age_seconds 1");
    assert_has(text, "coolbeans_other_tubes 51"); /* and default, without a job */
    assert_has(text, "coolbeans_other_tubes_jobs{state=\"ready\"} 50");
    assert_families((char *)b.base);
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

static void a_leader_tells_who_counts(void **state)
{
    (void)state;
    struct cb_buf b = CB_BUF_NULL;
    struct wire_status m = {.name = cb_span_str("n1"), .is_judged = true, .survives = 1};
    wire_status_add_member(&m)->name = cb_span_str("n1");
    struct wire_member *other = wire_status_add_member(&m);
    other->name = cb_span_str("n2");
    other->trouble = cb_span_str("it is down");
    *wire_status_add_counter(&m) = (struct wire_status_counter){cb_span_str("replica_installs"), 7};
    metrics_node(&m, &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_failures_survived 1");
    assert_has(text, "coolbeans_member_counts{member=\"n1\"} 1");
    assert_has(text, "coolbeans_member_counts{member=\"n2\"} 0");
    assert_has(text, "coolbeans_internal{name=\"replica_installs\"} 7");
    assert_null(strstr(text, "coolbeans_disk_free_bytes"));
    assert_families((char *)b.base);
    cb_buf_fini(&b);
    wire_status_fini(&m);
}

static void a_full_cluster_is_ready_but_blocks_puts(void **state)
{
    (void)state;
    struct cb_buf b = CB_BUF_NULL;
    struct wire_status m = {.problem = cb_span_str("the disks are full")};
    *wire_status_add_counter(&m) = (struct wire_status_counter){cb_span_str("compactions"), 7};
    metrics_node(&m, &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_ready 1");
    assert_has(text, "coolbeans_puts_blocked 1");
    assert_has(text, "coolbeans_compactions_total 7");
    assert_null(strstr(text, "coolbeans_store_file_bytes"));
    cb_buf_clear(&b);
    m.trouble = cb_span_str("the node is behind");
    metrics_node(&m, &b);
    assert_has(text_of(&b), "coolbeans_ready 0");
    cb_buf_fini(&b);
    wire_status_fini(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_cluster_is_ready_but_blocks_puts),
        cmocka_unit_test(times_of_a_job),
        cmocka_unit_test(jobs_by_tube_and_state),
        cmocka_unit_test(many_tubes_are_bounded),
        cmocka_unit_test(a_leader_tells_who_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
