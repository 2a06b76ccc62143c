/* An import keeps a small index of the binlog and one batch of jobs in memory, and the directory
 * that it writes has every job. A backup of that directory holds no jobs. A listing of a
 * backup keeps no bodies. The address sanitizer hides the allocator's figures. */
#include "unit/ctl/archive/sample.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cb_math.h"
#include "common/base/cb_policy.h"
#include "common/wire/wire_jobs.h"
#include "ctl/archive/archive_file.h"
#include "ctl/archive/binlog.h"
#include "ctl/offline/pages.h"
#include "ctl/offline/seed.h"
#include "ctl/offline/survivor.h"

#define JOBS 90000
#define EARLY_JOBS 100               /* the only ones of their tube, all in the first batch */
#define INDEX_BYTES_PER_JOB 160      /* a node needs over 200 */
#define SEED_BYTES_MAX (20 * CB_MIB) /* one batch, and the previous one until it is freed */

static struct cb_buf damage, error;
static char dir[] = "import-XXXXXX";

static size_t heap_bytes(void)
{
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

static struct archive_job job_of(uint64_t id)
{
    struct archive_job job = sample_job((uint32_t)(id % SAMPLE_JOBS));
    job.id = id;
    job.rank = job.state == CB_STATE_BURIED ? JOBS + 1 - id : 0;
    job.tube = id <= EARLY_JOBS ? cb_span_str("early") : job.tube;
    return job;
}

static int make_dir(void **state)
{
    (void)state;
    return mkdtemp(dir) == NULL;
}

static int remove_dir(void **state)
{
    (void)state;
    char command[PATH_MAX];
    archive_path(command, "rm -r %s", dir);
    return system(command);
}

static void a_binlog_has_a_small_index(void **state)
{
    (void)state;
    char path[PATH_MAX];
    archive_path(path, "%s/binlog", dir);
    struct archive_sink *sink = binlog_sink(path, &error);
    assert_true(sink->begin(sink, &(struct archive_head){.next_id = JOBS + 1}));
    for (uint64_t id = 1; id <= JOBS; id++) {
        const struct archive_job job = job_of(id);
        assert_true(sink->job(sink, &job));
    }
    assert_true(sink->end(sink, true));

    size_t before = heap_bytes();
    struct binlog *b = binlog_open(path, &damage, &error);
    assert_non_null(b);
    assert_in_range(cb_excess(heap_bytes(), before) / JOBS, 0, INDEX_BYTES_PER_JOB);
    binlog_close(b);
}

static uint64_t n_seen;

static bool expect_pause(struct archive_sink *s, const struct archive_head *head)
{
    (void)s;
    struct cb_span rest = head->pauses;
    struct archive_pause pause;
    return archive_pause_next(&rest, &pause) && cb_span_eq(pause.tube, cb_span_str("early"));
}

static bool expect_job(struct archive_sink *s, const struct archive_job *job)
{
    (void)s;
    const struct archive_job wanted = job_of(++n_seen);
    return job->id == wanted.id && job->state == wanted.state && job->rank == wanted.rank &&
           cb_span_eq(job->tube, wanted.tube) && cb_span_eq(job->body, wanted.body);
}

/* Returns the highest growth of the heap. */
static size_t pour(struct archive_sink *sink)
{
    size_t before = heap_bytes();
    size_t peak = before;
    for (uint64_t id = 1; id <= JOBS; id++) {
        const struct archive_job job = job_of(id);
        assert_true(sink->job(sink, &job));
        peak = id % 500 == 0 ? cb_max(peak, heap_bytes()) : peak;
    }
    return peak - before;
}

static void seeding_frees_stored_jobs(void **state)
{
    (void)state;
    char path[PATH_MAX];
    struct cb_buf set = CB_BUF_NULL;
    struct cb_buf pauses = CB_BUF_NULL;
    struct cb_policy policy = {.pattern = cb_span_str("*")};
    policy.values[CB_POLICY_UNIQUE] = (struct cb_policy_value){.is_set = true};
    policy.values[CB_POLICY_EXPIRE] = (struct cb_policy_value){.is_set = true, .n = 60};
    cb_policy_encode(&set, &policy);
    archive_pause_add(
        &pauses, &(struct archive_pause){.tube = cb_span_str("early"), .until_ns = 4 * SAMPLE_NS});
    archive_path(path, "%s/node", dir);
    struct archive_sink *sink = seed_sink(
        &(struct seed_config){.dir = path, .member = "a=host-a:7", .policies = cb_buf_span(&set)},
        &error);
    assert_true(sink->begin(
        sink, &(struct archive_head){.next_id = JOBS + 1, .pauses = cb_buf_span(&pauses)}));
    size_t growth = pour(sink);
    assert_true(sink->end(sink, true));
    assert_in_range(growth, 0, SEED_BYTES_MAX);

    struct survivor s;
    struct archive_sink expect = {.begin = expect_pause, .job = expect_job};
    size_t heap = heap_bytes();
    assert_true(survivor_open(&s, path, &error)); /* it verifies the digest */
    assert_true(survivor_read(&s, 0, &expect, &error));
    assert_int_equal(n_seen, JOBS);
    size_t loaded = cb_excess(heap_bytes(), heap);
    survivor_close(&s);

    n_seen = 0;
    heap = heap_bytes();
    assert_true(survivor_open_to_read(&s, path, &error) && survivor_read(&s, 0, &expect, &error));
    assert_int_equal(n_seen, JOBS);
    assert_in_range(cb_excess(heap_bytes(), heap), 0, loaded / 4);
    survivor_close(&s);
    cb_buf_fini(&set);
    cb_buf_fini(&pauses);
}

enum { LARGE_JOBS = 1000, LARGE_BODY = 8000 };

static struct cb_span large_body(uint64_t id)
{
    static char body[LARGE_BODY];
    return cb_span(memcpy(body, &id, sizeof(id)), sizeof(body) - id);
}

static bool lists_body(struct pages *p, uint64_t id)
{
    struct cb_buf request = CB_BUF_NULL;
    struct wire_job_page page = {0};
    struct cb_span reply;
    wire_job_query_encode(&(struct wire_job_query){.id = id, .body_bytes = LARGE_BODY}, &request);
    bool ok = pages_call(p, WIRE_JOBS_LIST_JOBS, cb_buf_span(&request), &reply);
    assert_true(!ok || (wire_job_page_decode(&page, reply) == WIRE_OK && page.n_jobs == 1 &&
                        cb_span_eq(page.jobs[0].body, large_body(id))));
    wire_job_page_fini(&page);
    cb_buf_fini(&request);
    return ok;
}

static void a_listing_reads_bodies_from_the_backup(CB_UNUSED void **state)
{
    char path[PATH_MAX], other[PATH_MAX];
    archive_path(path, "%s/backup", dir);
    FILE *file = fopen(path, "we");
    struct archive_sink *sink = archive_file_sink(file, path, &error);
    assert_true(sink->begin(sink, &(struct archive_head){.taken_ns = SAMPLE_NS, .next_id = JOBS}));
    for (uint64_t id = 1; id <= LARGE_JOBS; id++) {
        struct archive_job job = job_of(id);
        job.body = large_body(id);
        assert_true(sink->job(sink, &job));
    }
    assert_true(sink->end(sink, true) && fclose(file) == 0);

    archive_path(other, "cat %s", path);
    file = popen(other, "re");
    archive_path(other, "/proc/self/fd/%d", fileno(file));
    struct pages *p = pages_open(other, NULL, &error);
    assert_true(p != NULL && pclose(file) == 0 && lists_body(p, 1));
    pages_close(p);

    size_t before = heap_bytes();
    p = pages_open(path, NULL, &error);
    assert_in_range(cb_excess(heap_bytes(), before), 0, LARGE_JOBS * LARGE_BODY / 4);
    for (uint64_t id = 2; id <= LARGE_JOBS; id++) {
        assert_true(lists_body(p, id) && lists_body(p, id) && lists_body(p, id - 1));
    }
    assert_int_equal(truncate(path, 0), 0);
    assert_false(lists_body(p, 1));
    sample_assert_says(&error, path);
    pages_close(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_binlog_has_a_small_index),
        cmocka_unit_test(seeding_frees_stored_jobs),
        cmocka_unit_test(a_listing_reads_bodies_from_the_backup),
    };
    return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
