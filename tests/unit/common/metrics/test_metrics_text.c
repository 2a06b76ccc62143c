/* Proves the text of labels and histograms, and that a process sees what it uses. */
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/metrics/metrics.h"
#include "common/metrics/process.h"
#include "unit/common/metrics/page.h"

static void labels_are_escaped(void **state)
{
    (void)state;
    struct cb_buf b = CB_BUF_NULL;
    const struct metrics_label label = {"tube", cb_span_str("a\"b\\c\nd")};
    metrics_counter(&b, "x_total", "What.");
    metrics_sample(&b, "x_total", &label, 1, UINT64_MAX);
    assert_string_equal(text_of(&b), "# HELP x_total What.\n# TYPE x_total counter\n"
                                     "x_total{tube=\"a\\\"b\\\\c\\nd\"} 18446744073709551615\n");
    cb_buf_fini(&b);
}

static void a_histogram_is_cumulative_and_exact(void **state)
{
    (void)state;
    struct cb_buf b = CB_BUF_NULL;
    struct histogram h = {.sum_s = 0};
    const struct metrics_label label = {"a", cb_span_str("b")};
    histogram_add(&h, 25000);
    histogram_add(&h, 25001);
    for (int i = 0; i < 10; i++) { /* together more than 64 bits of nanoseconds */
        histogram_add(&h, 4000000000 * CB_NS_PER_S);
    }
    metrics_buckets(&b, "x", &label, METRICS_LATENCY, &h);
    const char *text = text_of(&b);
    assert_has(text, "x_bucket{a=\"b\",le=\"0.000025\"} 1");
    assert_has(text, "x_bucket{a=\"b\",le=\"10\"} 2\nx_bucket{a=\"b\",le=\"+Inf\"} 12");
    assert_has(text, "x_sum{a=\"b\"} 40000000000.000050001\nx_count{a=\"b\"} 12");
    cb_buf_fini(&b);
}

static void a_process_sees_what_it_uses(void **state)
{
    (void)state;
    uint64_t descriptors = process_descriptors().used;
    uint64_t memory = process_memory().used;
    int fd = dup(STDOUT_FILENO);
    void *pages = mmap(NULL, 64 * CB_MIB, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    assert_int_equal(process_descriptors().used, descriptors + 1);
    assert_in_range(process_memory().used, memory + 32 * CB_MIB, process_memory().limit);
    assert_int_equal(munmap(pages, 64 * CB_MIB), 0);
    assert_int_equal(close(fd), 0);
}

static void an_expiry_is_told_only_of_a_certificate(void **state)
{
    (void)state;
    struct cb_buf b = CB_BUF_NULL;
    process_write_metrics(&b, 0);
    assert_null(strstr(text_of(&b), "certificate"));
    cb_buf_clear(&b);
    process_write_metrics(&b, 77);
    assert_has(text_of(&b), "coolbeans_certificate_expiry_timestamp_seconds 77");
    cb_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(labels_are_escaped),
        cmocka_unit_test(a_histogram_is_cumulative_and_exact),
        cmocka_unit_test(a_process_sees_what_it_uses),
        cmocka_unit_test(an_expiry_is_told_only_of_a_certificate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
