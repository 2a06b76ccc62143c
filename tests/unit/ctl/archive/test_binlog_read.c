/* What a killed beanstalkd leaves in a binlog costs at most the job that it was writing. Corrupt,
 * emptied and missing files make the binlog partial. An export carries its next id. */
#include "unit/ctl/archive/sample.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/sys/cb_file.h"
#include "ctl/archive/binlog.h"
#include "ctl/archive/binlog_record.h"

#define FILES 3
#define OPEN_TAIL 400 /* zeros at the end of a file that beanstalkd had not closed */

static struct cb_buf files[FILES], damage, error;
static uint64_t next_id;

static size_t add_job(int file, uint64_t id)
{
    const struct archive_job job = {.id = id,
                                    .state = CB_STATE_READY,
                                    .ttr_s = 60,
                                    .tube = cb_span_str("mail"),
                                    .body = cb_span_str("body")};
    size_t at = cb_buf_len(&files[file]);
    binlog_record_encode(&job, &files[file]);
    return at;
}

static void add_zeros(int file, size_t n)
{
    memset(cb_buf_reserve(&files[file], n), 0, n);
    cb_buf_commit(&files[file], n);
}

static void zero_from(int file, size_t at)
{
    memset(files[file].base + at, 0, cb_buf_len(&files[file]) - at);
}

/* Jobs 1 to 6, two in each file. */
static void reset(void)
{
    cb_buf_fini(&damage);
    cb_buf_init(&damage);
    for (int i = 0; i < FILES; i++) {
        cb_buf_clear(&files[i]);
        cb_put_u32(&files[i], BINLOG_VERSION);
        add_job(i, 2 * (uint64_t)i + 1);
        add_job(i, 2 * (uint64_t)i + 2);
    }
}

static char ids[16];

static bool on_begin(struct archive_sink *s, const struct archive_head *head)
{
    (void)s;
    next_id = head->next_id;
    memset(ids, 0, sizeof(ids));
    return true;
}

static bool on_job(struct archive_sink *s, const struct archive_job *job)
{
    (void)s;
    assert_true(cb_span_eq(job->body, cb_span_str("body")));
    ids[strlen(ids)] = (char)('0' + job->id);
    return true;
}

/* Reads all files but `missing`, which may be -1. Returns whether the binlog is partial. */
static bool read_without(int missing)
{
    char dir[] = "binlog-XXXXXX";
    char path[PATH_MAX];
    assert_non_null(mkdtemp(dir));
    add_zeros(FILES - 1, cb_buf_len(&files[FILES - 1]) > 0 ? OPEN_TAIL : 0);
    for (int i = 0; i < FILES; i++) {
        archive_path(path, "%s/binlog.%d", dir, i + 9);
        FILE *f = fopen(path, "w");
        assert_int_equal(fwrite(files[i].base, 1, cb_buf_len(&files[i]), f), cb_buf_len(&files[i]));
        assert_true(fclose(f) == 0 && (i != missing || unlink(path) == 0));
    }
    struct binlog *b = binlog_open(dir, &damage, &error);
    assert_true(
        binlog_read(b, SAMPLE_NS, &(struct archive_sink){.begin = on_begin, .job = on_job}));
    bool is_partial = binlog_is_partial(b);
    binlog_close(b);
    for (int i = 0; i < FILES; i++) {
        archive_path(path, "%s/binlog.%d", dir, i + 9);
        assert_true(i == missing || unlink(path) == 0);
    }
    assert_int_equal(rmdir(dir), 0);
    return is_partial;
}

static void a_write_can_stop_after_any_byte(void **state)
{
    (void)state;
    for (size_t written = 1; written < 4 + 4 + 80 + 6; written++) {
        reset();
        zero_from(2, add_job(2, 7) + written);
        assert_false(read_without(-1));
        assert_string_equal(ids, "123456");
        sample_assert_says(&damage, written > 4 + 4 + 76 ? "job 7 of tube mail" : "unfinished");

        reset(); /* the same for a copy that compaction was writing */
        zero_from(2, add_job(2, 1) + written);
        assert_false(read_without(-1));
        assert_string_equal(ids, "123456");
    }
}

static void records_after_a_torn_job_are_read(void **state)
{
    (void)state;
    for (int is_deleted = 0; is_deleted <= 1; is_deleted++) {
        reset();
        add_job(1, 7);
        zero_from(1, cb_buf_len(&files[1]) - 6);
        binlog_record_encode_delete(is_deleted ? 7 : 2, &files[1]);
        add_job(1, 8);
        assert_false(read_without(-1));
        assert_string_equal(ids, is_deleted ? "1234568" : "134568");
        assert_int_equal(cb_buf_len(&damage) == 0, is_deleted);
    }
}

static void corruption_is_partial(void **state)
{
    (void)state;
    reset();
    files[1].base[cb_buf_len(&files[1]) - 1] = 'x';
    assert_true(read_without(-1));
    assert_string_equal(ids, "12356");
    sample_assert_says(&damage, "job 4 of tube mail is left out: its body is corrupt");

    for (size_t at = 0; at <= 4; at += 4) { /* the version, then the first name's length */
        reset();
        files[1].base[at + 1] = 0xff;
        assert_true(read_without(-1));
        assert_string_equal(ids, "1256");
        sample_assert_says(&damage, "binlog.10 is corrupt at byte");
    }
    for (size_t cut = 1; cut < 4 + 4 + 80 + 6; cut++) {
        reset();
        files[1].end -= cut;
        assert_true(read_without(-1));
        assert_string_equal(ids, "12356");
    }
}

static void a_lost_file_is_partial(void **state)
{
    (void)state;
    reset();
    assert_true(read_without(1));
    sample_assert_says(&damage, "binlog.10 is missing");
    reset();
    assert_true(read_without(2));
    sample_assert_says(&damage, "binlog.11 is missing");
    for (int i = 0; i < FILES; i++) {
        reset();
        cb_buf_clear(&files[i]);
        assert_true(read_without(-1));
        sample_assert_says(&damage, "is empty: its records are lost");
    }
}

static void a_kill_while_a_file_is_created_loses_nothing(void **state)
{
    (void)state;
    reset();
    add_zeros(0, OPEN_TAIL);
    cb_buf_clear(&files[1]);
    assert_false(read_without(-1));
    assert_string_equal(ids, "1256");
}

static void an_export_continues_above_the_ids_of_its_source(void **state)
{
    (void)state;
    char dir[] = "binlog-XXXXXX";
    char path[PATH_MAX];
    archive_path(path, "%s/binlog.1", mkdtemp(dir));
    struct archive_sink *sink = binlog_sink(dir, &error);
    assert_true(sink->end(sink, sink->begin(sink, &(struct archive_head){.next_id = 102})));
    struct binlog *b = binlog_open(dir, &damage, &error);
    assert_true(
        binlog_read(b, SAMPLE_NS, &(struct archive_sink){.begin = on_begin, .job = on_job}));
    assert_false(binlog_is_partial(b));
    assert_string_equal(ids, "");
    assert_int_equal(next_id, 102 + ARCHIVE_ID_GAP);
    binlog_close(b);
    assert_true(unlink(path) == 0 && rmdir(dir) == 0);
}

/* A file that shrinks fails the read of its mapping, as a bad sector does. */
static void a_failed_read_exits_with_1(void **state)
{
    (void)state;
    char dir[] = "binlog-XXXXXX";
    char path[PATH_MAX];
    int status;
    reset();
    assert_non_null(mkdtemp(dir));
    archive_path(path, "%s/binlog.1", dir);
    assert_int_equal(cb_file_replace(path, cb_buf_span(&files[0])), 0);
    pid_t child = fork();
    if (child == 0) {
        (void)signal(SIGBUS, SIG_DFL); /* instead of cmocka's handler */
        struct archive_sink sink = {.begin = on_begin, .job = on_job};
        const struct binlog *b = binlog_open(dir, &damage, &error);
        _exit(b != NULL && truncate(path, 0) == 0 && binlog_read(b, 0, &sink) ? 0 : 2);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(unlink(path) == 0 && rmdir(dir) == 0);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_write_can_stop_after_any_byte),
        cmocka_unit_test(records_after_a_torn_job_are_read),
        cmocka_unit_test(corruption_is_partial),
        cmocka_unit_test(a_lost_file_is_partial),
        cmocka_unit_test(a_failed_read_exits_with_1),
        cmocka_unit_test(a_kill_while_a_file_is_created_loses_nothing),
        cmocka_unit_test(an_export_continues_above_the_ids_of_its_source),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
