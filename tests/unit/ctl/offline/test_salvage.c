/* Whatever is corrupt in a database, salvage returns no wrong job, reports every loss, and loses no
 * more than the corrupt page held. */
#include "unit/ctl/archive/sample.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "ctl/offline/salvage.h"
#include "ctl/offline/seed.h"
#include "support/seed.h"

#define JOBS 300
#define PAGE 4096
#define JOBS_PER_PAGE 40 /* at most */
#define FLIPS 600

static struct cb_buf error;
static char dir[] = "salvage-XXXXXX";
static int fd;
static uint8_t file[256 * PAGE];
static size_t n_pages;

struct outcome {
    unsigned exact;  /* jobs as they were given */
    unsigned buried; /* others, with the right body */
    bool has_losses, has_report;
};

static struct outcome seen;

/* Every 50th body is stored in chunks. */
static struct archive_job job_of(uint64_t id)
{
    static uint8_t body[3 * PAGE];
    struct archive_job job = sample_job((uint32_t)(id % SAMPLE_JOBS));
    job.id = id;
    job.rank = job.state == CB_STATE_BURIED ? JOBS - id + 1 : 0;
    job.body = cb_span(body, id % 50 == 0 ? sizeof(body) : 8 + id % 100);
    for (size_t i = 0; i < job.body.len; i++) {
        body[i] = (uint8_t)(id >> i % 2 * 8) + (uint8_t)(i / 2);
    }
    return job;
}

static bool on_begin(struct archive_sink *s, const struct archive_head *head)
{
    (void)s;
    assert_true(head->next_id > JOBS);
    return true;
}

static bool on_job(struct archive_sink *s, const struct archive_job *got)
{
    (void)s;
    const struct archive_job job = job_of(got->id);
    assert_true(got->id <= JOBS && cb_span_eq(got->body, job.body));
    /* Without the stored time, the times are estimates; a job is then never due early. */
    bool is_exact = got->state == job.state && got->pri == job.pri && got->ttr_s == job.ttr_s &&
                    got->delay_s == job.delay_s && got->rank == job.rank &&
                    got->due_ns >= job.due_ns && cb_span_eq(got->tube, job.tube) &&
                    memcmp(got->counts, job.counts, sizeof(job.counts)) == 0;
    assert_true(is_exact || got->state == CB_STATE_BURIED);
    seen.exact += is_exact;
    seen.buried += !is_exact;
    return true;
}

/* Salvages with those bytes in the file, and then restores it. */
static struct outcome salvage_with(size_t at, const void *bytes, size_t len)
{
    struct survivor s;
    assert_int_equal(pwrite(fd, bytes, len, (off_t)at), len);
    struct salvage *v = salvage_open(&s, dir, "", 2 * SAMPLE_NS, &error);
    assert_non_null(v);
    seen = (struct outcome){.has_losses = s.has_losses,
                            .has_report = cb_buf_len(&salvage_report(v)->text) > 0};
    assert_true(salvage_read(v, &(struct archive_sink){.begin = on_begin, .job = on_job}));
    assert_string_equal(roster_grpc_of(&s.roster, s.id), "host-a:7");
    assert_true(seen.exact == JOBS || (seen.has_losses && seen.has_report));
    salvage_close(v);
    survivor_close(&s);
    assert_int_equal(pwrite(fd, file + at, len, (off_t)at), len);
    return seen;
}

static int seed(void **state)
{
    (void)state;
    char path[PATH_MAX];
    struct archive_sink *sink =
        seed_sink(&(struct seed_config){.dir = mkdtemp(dir), .member = "a=host-a:7"}, &error);
    assert_true(
        sink->begin(sink, &(struct archive_head){.taken_ns = SAMPLE_NS, .next_id = JOBS + 1}));
    for (uint64_t id = 1; id <= JOBS; id++) {
        const struct archive_job job = job_of(id);
        assert_true(sink->job(sink, &job));
    }
    assert_true(sink->end(sink, true));
    archive_path(path, "%s/state/db/data.mdb", dir);
    fd = open(path, O_RDWR | O_CLOEXEC);
    assert_int_equal(pread(fd, file, sizeof(file), 0), sizeof(file));
    for (size_t i = 0; i < sizeof(file); i++) {
        n_pages = file[i] != 0 ? i / PAGE + 1 : n_pages;
    }
    return n_pages == sizeof(file) / PAGE;
}

static int clean_up(void **state)
{
    (void)state;
    char command[PATH_MAX];
    archive_path(command, "rm -r %s", dir);
    return close(fd) | system(command);
}

static void an_intact_directory_has_no_report(void **state)
{
    (void)state;
    struct outcome o = salvage_with(0, file, 1);
    assert_true(o.exact == JOBS && !o.has_losses && !o.has_report);
}

static void a_corrupt_body_costs_one_job(void **state)
{
    (void)state;
    for (uint64_t id = 99; id <= 100; id++) {
        const uint8_t *at = memmem(file, sizeof(file), job_of(id).body.ptr, 100);
        assert_non_null(at);
        struct outcome o = salvage_with((size_t)(at - file), "?", 1);
        assert_true(o.exact == JOBS - 1 && o.buried == 0);
    }
}

static bool is_meta_page(size_t at)
{
    return at < 2 * PAGE;
}

/* A lost meta page takes the state back by one commit, which here is the only one with jobs. */
static void a_lost_page_costs_only_its_own_jobs(void **state)
{
    (void)state;
    static const uint8_t zeros[PAGE];
    unsigned branches = 0;
    for (size_t at = 0; at < n_pages * PAGE; at += PAGE) {
        struct outcome o = salvage_with(at, zeros, PAGE);
        assert_true(is_meta_page(at) || o.exact + o.buried >= JOBS - JOBS_PER_PAGE);
        if (file[at + 10] == 1) { /* LMDB's P_BRANCH */
            assert_true(o.exact == JOBS && !o.has_losses);
            branches++;
        }
    }
    assert_true(branches > 0);
}

static void without_meta_pages_all_jobs_are_buried(void **state)
{
    (void)state;
    static const uint8_t zeros[2 * PAGE];
    struct outcome o = salvage_with(0, zeros, sizeof(zeros));
    assert_true(o.buried == JOBS && o.has_losses);
}

/* Half of the flips hit a page's header and table of offsets. */
static void a_flipped_bit_costs_at_most_a_page(void **state)
{
    unsigned random = *(unsigned *)*state;
    for (unsigned i = 0; i < FLIPS; i++) {
        size_t at = (size_t)rand_r(&random) % n_pages * PAGE +
                    (size_t)rand_r(&random) % (i % 2 == 0 ? PAGE : 160);
        uint8_t byte = file[at] ^ (uint8_t)(1 << rand_r(&random) % 8);
        struct outcome o = salvage_with(at, &byte, 1);
        assert_true(is_meta_page(at) || o.exact + o.buried >= JOBS - JOBS_PER_PAGE);
    }
}

int main(int argc, char **argv)
{
    unsigned random = (unsigned)seed_of_test(argc, argv);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_intact_directory_has_no_report),
        cmocka_unit_test(a_corrupt_body_costs_one_job),
        cmocka_unit_test(a_lost_page_costs_only_its_own_jobs),
        cmocka_unit_test(without_meta_pages_all_jobs_are_buried),
        cmocka_unit_test_prestate(a_flipped_bit_costs_at_most_a_page, &random),
    };
    return cmocka_run_group_tests(tests, seed, clean_up);
}
