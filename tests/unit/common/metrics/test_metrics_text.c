/* Proves the text of labels and histograms, and that a process sees what it uses. */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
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
    process_write_metrics(&b, 0, 0, 0);
    assert_null(strstr(text_of(&b), "certificate"));
    cb_buf_clear(&b);
    process_write_metrics(&b, 77, 55, 3);
    assert_has(text_of(&b), "coolbeans_log_lines_dropped_total 3");
    assert_has(text_of(&b), "coolbeans_certificate_expiry_timestamp_seconds 77");
    cb_buf_fini(&b);
}

static void write_below(const char *root, const char *name, const char *text)
{
    char path[256];
    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')) != NULL;) {
        *slash = '\0';
        (void)mkdir(path, 0700); /* it may exist */
        *slash = '/';
    }
    FILE *f = fopen(path, "w");
    assert_true(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0);
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *walk)
{
    (void)st;
    (void)kind;
    (void)walk;
    return remove(path);
}

static void the_memory_limit_is_found_in_each_cgroup_layout(void **state)
{
    (void)state;
    static const char *const layouts[][3] = {
        {"0::/a/b\n", "sys/fs/cgroup/a/memory.max", "4096\n"},
        {"0::/a/b\n", "sys/fs/cgroup/a/b/memory.high", "4096\n"},
        {"0::/\n", "proc/meminfo", "MemTotal:        4 kB\nMemFree:         1 kB\n"},
        {"0::/\n", "sys/fs/cgroup/memory.max", "4096\n"},
        {"4:cpu,memory:/a\n0::/\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes", "4096\n"},
        {"4:memory:/docker/1/a\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes", "4096\n"},
        {"4:memory:/pod/1\n", "sys/fs/cgroup/memory/memory.stat",
         "rss 1\nhierarchical_memory_limit 4096\n"},
    };
    for (size_t i = 0; i < sizeof layouts / sizeof layouts[0]; i++) {
        char root[] = "/tmp/cgroups-XXXXXX";
        assert_non_null(mkdtemp(root));
        write_below(root, "proc/self/cgroup", layouts[i][0]);
        write_below(root, "sys/fs/cgroup/a/b/memory.max", "max\n");
        assert_int_equal(process_memory_limit(root),
                         sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE));
        write_below(root, layouts[i][1], layouts[i][2]);
        assert_int_equal(process_memory_limit(root), 4096);
        assert_int_equal(nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(labels_are_escaped),
        cmocka_unit_test(a_histogram_is_cumulative_and_exact),
        cmocka_unit_test(a_process_sees_what_it_uses),
        cmocka_unit_test(the_memory_limit_is_found_in_each_cgroup_layout),
        cmocka_unit_test(an_expiry_is_told_only_of_a_certificate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
