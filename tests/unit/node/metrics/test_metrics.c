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
#include "node/metrics/metrics_namespaces.h"
#include "node/metrics/metrics_node.h"
#include "node/metrics/metrics_tubes.h"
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
    metrics_jobs(jsm_script_machine(s), 0, NULL, &b);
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
    metrics_jobs(m, jsm_stamp_ns(m) + 100 * CB_NS_PER_S, NULL, &b);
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
        (void)snprintf(line, sizeof(line), "c1> watch t%03d", i); /* so it does not lack workers */
        jsm_script_run(s, line);
    }
    metrics_jobs(jsm_script_machine(s), jsm_stamp_ns(jsm_script_machine(s)) + 60 * CB_NS_PER_S,
                 NULL, &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_tube_jobs{state=\"ready\",tube=\"t050\"} 2");
    assert_has(text, "coolbeans_tube_jobs{state=\"ready\",tube=\"t149\"} 2");
    assert_null(strstr(text, "tube=\"t049\""));
    assert_has(text, "coolbeans_other_tubes_oldest_ready_job_age_seconds 60");
    assert_has(text, "coolbeans_other_tubes 51"); /* and default, without a job */
    assert_has(text, "coolbeans_other_tubes_jobs{state=\"ready\"} 50");
    assert_families((char *)b.base);
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

static const char *scrape_after(struct jsm_script *s, uint64_t seconds, struct cb_buf *b)
{
    const struct jsm *m = jsm_script_machine(s);
    cb_buf_clear(b);
    metrics_jobs(m, jsm_stamp_ns(m) + seconds * CB_NS_PER_S, NULL, b);
    return text_of(b);
}

static void series_go_to_large_busy_and_troubled_tubes_but_not_to_new_ones(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct cb_buf b = CB_BUF_NULL;
    char line[100];
    jsm_script_run(s, "+1000; c1> use z; c2> watch z");
    for (int i = 1; i <= 20; i++) {
        (void)snprintf(line, sizeof(line), "c1> put 0 0 60 a; c2> reserve; c2> delete %d", i);
        jsm_script_run(s, line);
    }
    for (int i = 0; i < 100; i++) {
        (void)snprintf(line, sizeof(line),
                       "c1> use a%03d; c1> put 0 9999 60 a; c1> put 0 9999 60 a", i);
        jsm_script_run(s, line);
    }
    for (int i = 0; i < 130; i++) {
        (void)snprintf(line, sizeof(line), "c1> use t%03d; c1> put 0 0 60 a", i);
        jsm_script_run(s, line);
    }
    const char *text = scrape_after(s, 10, &b);
    assert_has(text, "coolbeans_tube_puts_total{tube=\"z\"} 20");
    assert_has(text, "coolbeans_other_tubes 231");
    assert_has(text, "coolbeans_other_tubes_in_trouble 0");

    text = scrape_after(s, 60, &b);
    assert_has(text, "coolbeans_tube_puts_total{tube=\"z\"} 20");
    assert_has(text, "coolbeans_tube_puts_total{tube=\"a099\"} 2");
    assert_has(text, "coolbeans_tube_trouble{tube=\"t099\",symptom=\"stalled\"} 1");
    assert_null(strstr(text, "tube=\"t100\""));
    assert_null(strstr(text, "coolbeans_tube_stuck{"));
    assert_has(text, "coolbeans_other_tubes 31");
    assert_has(text, "coolbeans_other_tubes_jobs{state=\"ready\"} 30");
    assert_has(text, "coolbeans_other_tubes_in_trouble 30");
    assert_has(text, "coolbeans_other_tubes_stuck 0");

    text = scrape_after(s, 900, &b);
    assert_has(text, "coolbeans_tube_stuck{tube=\"t099\"} 1");
    assert_has(text, "coolbeans_other_tubes_stuck 30");
    assert_families((char *)b.base);
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

/* Returns a script whose tubes t000 to t149 each have these policy values. */
static struct jsm_script *script_with_policies(struct cb_policy policy)
{
    struct jsm_script *s = jsm_script_create(false);
    struct cb_buf set = CB_BUF_NULL;
    for (int i = 0; i < 150; i++) {
        char pattern[20];
        (void)snprintf(pattern, sizeof(pattern), "t%03d", i);
        policy.pattern = cb_span_str(pattern);
        cb_policy_encode(&set, &policy);
    }
    const struct jsm_item item = {.kind = JSM_ITEM_OPERATION,
                                  .command = {.op = CB_OP_POLICIES_SET, .body = cb_buf_span(&set)}};
    jsm_script_apply(s, &item, 1);
    cb_buf_fini(&set);
    return s;
}

static void a_window_has_its_series_before_it_forgets(void **state)
{
    (void)state;
    struct jsm_script *s = script_with_policies(
        (struct cb_policy){.values = {[CB_POLICY_DEDUP_WINDOW] = {.n = 60, .is_set = true}}});
    struct cb_buf b = CB_BUF_NULL;
    metrics_jobs(jsm_script_machine(s), 0, NULL, &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_policy_actions_total{pattern=\"t000\",action=\"forgotten\"} 0");
    assert_has(text, "coolbeans_other_policies 0");
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

static void a_throttled_tube_gives_the_reason(void **state)
{
    (void)state;
    struct jsm_script *s = script_with_policies(
        (struct cb_policy){.values = {[CB_POLICY_CONCURRENCY] = {.n = 1, .is_set = true},
                                      [CB_POLICY_RATE] = {.n = 2, .second = 60, .is_set = true}}});
    struct cb_buf b = CB_BUF_NULL;
    jsm_script_run(s, "c1> use t000; c1> put 0 0 60 a; c2> watch t000; c2> reserve\n"
                      "c1> use t001; c1> put 0 0 60 b; c3> watch t001; c3> reserve\n"
                      "c3> release 2 0 0; c3> reserve; c3> release 2 0 0\n");
    metrics_jobs(jsm_script_machine(s), 0, NULL, &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_tube_throttled{tube=\"t000\",reason=\"concurrency\"} 1");
    assert_has(text, "coolbeans_tube_throttled{tube=\"t000\",reason=\"rate\"} 0");
    assert_has(text, "coolbeans_tube_throttled{tube=\"t001\",reason=\"concurrency\"} 0");
    assert_has(text, "coolbeans_tube_throttled{tube=\"t001\",reason=\"rate\"} 1");
    assert_null(strstr(text, "reason=\"expire\""));
    assert_null(strstr(text, "coolbeans_tube_throttled{tube=\"default\""));
    assert_has(text, "coolbeans_policy_actions_total{pattern=\"t001\",action=\"throttled\"} 2");
    assert_null(strstr(text, "action=\"refused\""));
    assert_null(strstr(text, "pattern=\"t002\""));
    assert_families((char *)b.base);
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

static void a_blocked_group_shows_although_its_tube_is_small(void **state)
{
    (void)state;
    struct cb_policy p = {.pattern = cb_span_str("z")};
    p.values[CB_POLICY_GROUP] =
        (struct cb_policy_value){.n = 1, .text = cb_span_str("0"), .is_set = true};
    p.values[CB_POLICY_ORDERED] = (struct cb_policy_value){.n = 1, .is_set = true};
    struct jsm_script *s = jsm_script_create(false);
    struct cb_buf b = CB_BUF_NULL;
    cb_policy_encode(&b, &p);
    const struct jsm_item item = {.kind = JSM_ITEM_OPERATION,
                                  .command = {.op = CB_OP_POLICIES_SET, .body = cb_buf_span(&b)}};
    jsm_script_apply(s, &item, 1);
    cb_buf_clear(&b);
    jsm_script_run(s, "c1> use z; c1> put 0 0 600 [7]; c1> put 0 0 60 [7]\n"
                      "c1> reserve-job 1\n");
    for (unsigned i = 0; i < 3 * METRICS_TUBES_MAX; i++) {
        char line[64];
        (void)snprintf(line, sizeof(line), "c1> use t%u; c1> put 0 600 60 x", i / 3);
        jsm_script_run(s, line);
    }
    jsm_script_run(s, "+60; c1> pause-tube t0 8; c1> pause-tube t1 6");
    const struct jsm *m = jsm_script_machine(s);
    metrics_jobs(m, jsm_stamp_ns(m) + 7 * CB_NS_PER_S, NULL, &b);
    const char *text = text_of(&b);
    assert_non_null(strstr(text, "\ncoolbeans_tube_paused{tube=\"t0\"} 1"));
    assert_non_null(strstr(text, "\ncoolbeans_tube_paused{tube=\"t1\"} 0"));
    assert_non_null(strstr(text, "\ncoolbeans_other_tubes_group_blocked_seconds 67"));
    assert_non_null(strstr(text, "\ncoolbeans_other_tubes_oldest_ready_job_age_seconds 0"));
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

/* Every tube is throttled and has one ready job. Tubes from t050 on refuse one more put. */
static void many_policies_are_bounded(void **state)
{
    (void)state;
    struct jsm_script *s = script_with_policies(
        (struct cb_policy){.values = {[CB_POLICY_CONCURRENCY] = {.n = 1, .is_set = true},
                                      [CB_POLICY_MAX_JOBS] = {.n = 2, .is_set = true}}});
    struct cb_buf b = CB_BUF_NULL;
    for (int i = 0; i < 150; i++) {
        char line[200];
        (void)snprintf(line, sizeof(line),
                       "c1> use t%03d; c1> put 0 0 60 a; c1> put 0 0 60 a; c1> put 0 0 60 a%s\n"
                       "c2> watch t%03d; c2> reserve\n",
                       i, i < 50 ? "" : "; c1> put 0 0 60 a", i);
        jsm_script_run(s, line);
    }
    metrics_jobs(jsm_script_machine(s), jsm_stamp_ns(jsm_script_machine(s)) + CB_NS_PER_S, NULL,
                 &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_policy_actions_total{pattern=\"t050\",action=\"refused\"} 2");
    assert_has(text, "coolbeans_policy_actions_total{pattern=\"t149\",action=\"refused\"} 2");
    assert_null(strstr(text, "pattern=\"t049\""));
    assert_has(text, "coolbeans_other_policies 50");
    /* All are new, and the 100 first ones have series because they are full. */
    assert_has(text, "coolbeans_other_tubes_jobs{state=\"ready\"} 50");
    assert_has(text, "coolbeans_other_tubes_oldest_ready_job_age_seconds 0");
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

static void remembered_puts_are_counted(void **state)
{
    (void)state;
    struct jsm_script *s = script_with_policies(
        (struct cb_policy){.values = {[CB_POLICY_DEDUP_WINDOW] = {.n = 60, .is_set = true}}});
    struct cb_buf b = CB_BUF_NULL;
    jsm_script_run(s, "c1> use t000; c1> put 0 0 60 a; c1> put 0 0 60 a; c1> put 0 0 60 b\n");
    metrics_jobs(jsm_script_machine(s), 0, NULL, &b);
    assert_has(text_of(&b), "coolbeans_remembered_puts 2");
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

static void a_limit_shows_its_value_and_how_often_it_was_reached(void **state)
{
    (void)state;
    struct jsm_script *s = script_with_policies(
        (struct cb_policy){.values = {[CB_POLICY_DEDUP_WINDOW] = {.n = 60, .is_set = true}}});
    struct jsm_limits bounds = jsm_default_limits;
    bounds.max[JSM_LIMIT_REMEMBERED] = 2;
    jsm_set_limits(jsm_script_machine(s), &bounds);
    struct cb_buf b = CB_BUF_NULL;
    jsm_script_run(s, "c1> use t000; c1> put 0 0 60 a; c1> put 0 0 60 b; c1> put 0 0 60 c\n");
    metrics_jobs(jsm_script_machine(s), 0, NULL, &b);
    assert_has(text_of(&b), "coolbeans_limit{limit=\"remembered_puts\"} 2");
    assert_has(text_of(&b), "coolbeans_limit_reached_total{limit=\"remembered_puts\"} 1");
    assert_has(text_of(&b), "coolbeans_limit_reached_total{limit=\"tubes\"} 0");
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

static void idle_namespaces_lose_their_series_first(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct cb_buf b = CB_BUF_NULL;
    jsm_script_run(s, "c1> namespace shop; c1> use shop/mail; c1> put 0 0 60 a");
    for (int i = 0; i < METRICS_NAMESPACES_MAX; i++) {
        char line[100];
        (void)snprintf(line, sizeof(line), "c1> namespace pr-%04d", i);
        jsm_script_run(s, line);
    }
    metrics_namespaces(jsm_script_machine(s), &b);
    const char *text = text_of(&b);
    assert_has(text, "coolbeans_namespace_jobs{ns=\"shop\"} 1");
    assert_has(text, "coolbeans_namespace_jobs{ns=\"pr-0001\"} 0");
    assert_null(strstr(text, "pr-0000"));
    cb_buf_fini(&b);
    jsm_script_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_cluster_is_ready_but_blocks_puts),
        cmocka_unit_test(idle_namespaces_lose_their_series_first),
        cmocka_unit_test(times_of_a_job),
        cmocka_unit_test(jobs_by_tube_and_state),
        cmocka_unit_test(many_tubes_are_bounded),
        cmocka_unit_test(series_go_to_large_busy_and_troubled_tubes_but_not_to_new_ones),
        cmocka_unit_test(a_window_has_its_series_before_it_forgets),
        cmocka_unit_test(a_throttled_tube_gives_the_reason),
        cmocka_unit_test(a_blocked_group_shows_although_its_tube_is_small),
        cmocka_unit_test(many_policies_are_bounded),
        cmocka_unit_test(remembered_puts_are_counted),
        cmocka_unit_test(a_limit_shows_its_value_and_how_often_it_was_reached),
        cmocka_unit_test(a_leader_tells_who_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
