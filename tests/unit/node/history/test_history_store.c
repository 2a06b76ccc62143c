/* The history's tasks on a real file: replays, gaps, other logs, limits and corruption. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sqlite3.h>

#include "common/base/cb_math.h"
#include "common/base/cb_rng.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_log.h"
#include "unit/node/history/store_rig.h"

static void a_job_is_recorded_across_batches(CB_UNUSED void **state)
{
    step(1, CB_STEP_PUT);
    assert_int_equal(look_up(1, true), 1);
    step(1, CB_STEP_RESERVED);
    assert_int_equal(list(), 0);
    step(1, CB_STEP_DELETED);
    assert_int_equal(list(), 1);
    assert_int_equal(r->page.records[0].n_steps, 3);
    assert_int_equal(r->page.records[0].steps[2].at_ms, 3000);
    assert_true(cb_span_eq(r->page.records[0].body, cb_span_str("body")));
    assert_int_equal(r->page.complete_since_ms, 0);
    assert_int_equal(look_up(1, true), 0);
}

static void a_replay_doubles_nothing(CB_UNUSED void **state)
{
    step(1, CB_STEP_PUT);
    step(1, CB_STEP_RESERVED);
    step(1, CB_STEP_RELEASED);
    run();
    restart_at(1);
    step(1, CB_STEP_RESERVED);
    assert_false(ask(&(struct history_question){0}));
    step(1, CB_STEP_RELEASED);
    step(1, CB_STEP_EXPIRED);
    assert_int_equal(look_up(1, false), 4);
    assert_int_equal(r->page.complete_since_ms, 0);
}

static void a_gap_ends_its_completeness(CB_UNUSED void **state)
{
    finish_job(1, "a");
    step(2, CB_STEP_PUT);
    run();
    restart_at(10);
    r->task.ids[r->task.n_ids++] = 2;
    assert_int_equal(list(), 2);
    assert_int_equal(r->page.records[0].steps[1].kind, CB_STEP_MISSED_END);
    assert_int_equal(r->page.complete_since_ms, 10001);
    r->task.from = r->last = mark_at(20); /* as after dropped events */
    (void)list();
    assert_int_equal(r->page.complete_since_ms, 20001);
}

static void another_log_or_cluster_starts_empty(CB_UNUSED void **state)
{
    finish_job(1, "a");
    run();
    r->salt = 1;
    restart_at(1);
    end_entry();
    assert_int_equal(list(), 0);
    finish_job(2, "b");
    assert_int_equal(list(), 1);
    r->task.cluster++;
    restart_at(r->last.index);
    assert_int_equal(list(), 0);
}

static void a_new_job_does_not_get_the_record_of_its_id(CB_UNUSED void **state)
{
    struct jsm_event other = event(1, CB_STEP_RESERVED, "other");
    other.created_ns = CB_NS_PER_S;
    step(1, CB_STEP_PUT);
    run();
    assert_true(ask(&(struct history_question){
        .query = {.ids = {1}, .n_ids = 1}, .exists = {true}, .created_ms = {1000}}));
    assert_int_equal(r->page.n_records, 0);
    add(other);
    other.step = CB_STEP_DELETED;
    add(other);
    assert_int_equal(look_up(1, false), 2);
}

static bool file_has(const char *text)
{
    struct cb_buf bytes = CB_BUF_NULL;
    char log[sizeof(r->file) + sizeof("-wal")];
    (void)snprintf(log, sizeof(log), "%s-wal", r->file);
    (void)!cb_file_read(r->file, CB_MIB, &bytes);
    (void)!cb_file_read(log, 4 * CB_MIB, &bytes);
    bool has_text = cb_buf_len(&bytes) > 0 &&
                    memmem(bytes.base, cb_buf_len(&bytes), text, strlen(text)) != NULL;
    cb_buf_fini(&bytes);
    return has_text;
}

static void records_go_with_their_time_or_their_key(CB_UNUSED void **state)
{
    set_keep(3);
    finish_job(1, "first-secret");
    assert_int_equal(list(), 1);
    assert_true(file_has("first-secret"));
    finish_job(2, "second-secret");
    add(event(3, CB_STEP_PUT, "third-secret"));
    end_entry();
    assert_int_equal(list(), 1);
    assert_false(file_has("first-secret"));
    set_keep(0);
    run();
    assert_int_not_equal(access(r->file, F_OK), 0);
}

static void a_longer_keep_is_not_complete_at_once(CB_UNUSED void **state)
{
    set_keep(2);
    for (uint64_t id = 1; id <= 5; id++) {
        finish_job(id, "a");
        run();
    }
    set_keep(KEEP_S);
    (void)list();
    assert_int_equal(r->page.complete_since_ms, 8000);
}

static void without_keep_only_errors_stay_while_the_job_exists(CB_UNUSED void **state)
{
    struct jsm_event error = event(1, CB_STEP_ERROR, "boom");
    error.kept_in = CB_SPAN_NULL;
    add(error);
    assert_int_equal(look_up(1, true), 1);
    assert_int_equal(r->page.records[0].body.len, 0);
    assert_int_equal(look_up(1, false), 0);
    r->task.ids[r->task.n_ids++] = 1;
    run();
    assert_false(file_has("boom"));
}

static void an_error_after_the_end_needs_the_last_attempt(CB_UNUSED void **state)
{
    finish_job(1, "a");
    run();
    add((struct jsm_event){.step = CB_STEP_ERROR, .id = 1, .attempt = 2, .text = cb_span_str("x")});
    assert_int_equal(look_up(1, false), 2);
    add((struct jsm_event){.step = CB_STEP_ERROR, .id = 1, .attempt = 1, .text = cb_span_str("x")});
    add((struct jsm_event){.step = CB_STEP_ERROR, .id = 2, .attempt = 1, .text = cb_span_str("x")});
    assert_int_equal(look_up(1, false), 3);
    assert_int_equal(list(), 1);
}

static void a_long_life_keeps_its_first_and_last_steps(CB_UNUSED void **state)
{
    step(1, CB_STEP_PUT);
    for (unsigned i = 0; i < 100; i++) {
        add(event(1, CB_STEP_ERROR, "boom"));
    }
    step(1, CB_STEP_DELETED);
    assert_int_equal(look_up(1, false), WIRE_RECORD_STEPS_MAX);
    const struct wire_record *record = &r->page.records[0];
    assert_int_equal(record->steps_dropped, 102 - WIRE_RECORD_STEPS_MAX);
    assert_int_equal(record->steps[0].kind, CB_STEP_PUT);
    assert_int_equal(record->steps[WIRE_RECORD_STEPS_MAX - 1].kind, CB_STEP_DELETED);
}

static void at_its_size_the_oldest_finished_jobs_go(CB_UNUSED void **state)
{
    static char body[CB_HISTORY_TEXT_MAX];
    memset(body, 'x', sizeof(body) - 1);
    r->task.bytes_max = HISTORY_BYTES_MIN;
    set_keep(100000);
    step(1, CB_STEP_PUT);
    for (uint64_t id = 2; id <= 3000; id++) {
        finish_job(id, body);
        if (id % 50 == 0) {
            run();
            assert_true(r->task.counters.file_bytes <= HISTORY_BYTES_MIN);
        }
    }
    assert_int_equal(look_up(1, true), 1);
    assert_int_equal(look_up(2, false), 0);
    assert_int_equal(look_up(3000, false), 2);
    uint64_t first_id = (r->page.complete_since_ms + 999) / 1000 / 2;
    assert_true(first_id > 2 && r->task.counters.restarts == 0);
    assert_int_equal(look_up(first_id + 1, false), 2);
    r->task.mode = HISTORY_YIELD;
    run();
    assert_int_not_equal(access(r->file, F_OK), 0);
}

static void a_lower_limit_trims_in_small_steps(CB_UNUSED void **state)
{
    static char body[CB_HISTORY_TEXT_MAX];
    memset(body, 'x', sizeof(body) - 1);
    set_keep(100000);
    for (uint64_t id = 1; id <= 6000; id++) {
        finish_job(id, body);
        if (id % 200 == 0) {
            run();
        }
    }
    uint64_t before = r->task.counters.file_bytes;
    r->task.bytes_max = 0;
    r->task.mode = HISTORY_OFF;
    do {
        run();
        assert_true(r->task.counters.file_bytes < before + 8 * CB_MIB);
    } while (r->task.is_behind);
    assert_int_equal(look_up(6000, false), 2);
    assert_true(r->page.trouble[0] != '\0');
    assert_true(r->page.complete_since_ms > r->task.now_ms);
    for (int seconds = 0; seconds < 10; seconds++) { /* until the checkpoint that shortens it */
        end_entry();
    }
    run();
    assert_true(before > 3 * HISTORY_BYTES_MIN && r->task.counters.file_bytes <= HISTORY_BYTES_MIN);
}

static void a_reader_or_a_later_version_deletes_nothing(CB_UNUSED void **state)
{
    sqlite3 *reader;
    finish_job(1, "a");
    run();
    restart_at(r->last.index);
    assert_int_equal(sqlite3_open(r->file, &reader), SQLITE_OK);
    assert_int_equal(sqlite3_exec(reader, "PRAGMA user_version = 2", NULL, NULL, NULL), SQLITE_OK);
    finish_job(2, "b");
    assert_false(ask(&(struct history_question){0}));
    assert_int_equal(sqlite3_close(reader), SQLITE_OK);
    assert_false(ask(&(struct history_question){0}));
    assert_int_equal(sqlite3_open(r->file, &reader), SQLITE_OK);
    assert_int_equal(sqlite3_exec(reader, "PRAGMA user_version = 1", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_close(reader), SQLITE_OK);
    for (unsigned i = 0; i < 6; i++) { /* it retries after five seconds */
        end_entry();
    }
    run();
    finish_job(3, "c");
    assert_int_equal(list(), 2);
    assert_in_range(r->page.complete_since_ms, 4001, 10001);
}

static void a_step_of_the_clock_moves_no_record(CB_UNUSED void **state)
{
    r->task.is_wall_agreed = true;
    r->task.to_wall_ms = 500000;
    finish_job(1, "a");
    run();
    r->task.to_wall_ms = 100000;
    finish_job(2, "b");
    run();
    restart_at(r->last.index);
    r->task.is_wall_agreed = false;
    r->task.to_wall_ms = 0;
    finish_job(3, "c");
    assert_int_equal(list(), 3);
    assert_int_equal(r->page.records[2].steps[1].at_ms, 502000);
    assert_int_equal(r->page.records[1].steps[1].at_ms, 104000);
    assert_int_equal(r->page.records[0].steps[1].at_ms, 106000);
    assert_true(ask(
        &(struct history_question){.query = {.until_ms = 104000, .since_ms = 104000, .limit = 9}}));
    assert_int_equal(r->page.records[0].id, 2);
}

static void steps_keep_their_order_when_the_clock_is_set_back(CB_UNUSED void **state)
{
    r->task.is_wall_agreed = true;
    r->task.to_wall_ms = 500000;
    step(1, CB_STEP_PUT);
    run();
    r->task.to_wall_ms = 100000;
    step(1, CB_STEP_RESERVED);
    step(1, CB_STEP_DELETED);
    assert_int_equal(list(), 1);
    assert_int_equal(r->page.records[0].steps[0].at_ms, 501000);
    assert_int_equal(r->page.records[0].steps[2].at_ms, 501000);
}

static void a_team_reads_only_its_own_records(CB_UNUSED void **state)
{
    struct jsm_event e = event(1, CB_STEP_DELETED, "older than its namespace");
    e.tube = e.kept_in = cb_span_str("team/a");
    set_keep(1000000);
    add(e);
    for (uint64_t id = 2; id <= 40000; id++) { /* more than one page searches */
        step(id, CB_STEP_DELETED);
    }
    assert_true(ask(&(struct history_question){.ns = "team", .query.limit = 9}));
    assert_int_equal(r->page.n_records, 1);
    assert_int_equal(r->page.next, 0);
}

static void at_its_size_waiting_jobs_go_before_errors(CB_UNUSED void **state)
{
    static char body[CB_HISTORY_TEXT_MAX];
    memset(body, 'x', sizeof(body) - 1);
    r->task.bytes_max = HISTORY_BYTES_MIN;
    add(event(1, CB_STEP_ERROR, "boom"));
    for (uint64_t id = 2; id <= 3000; id++) {
        add(event(id, CB_STEP_PUT, body));
        if (id % 50 == 0) {
            run();
        }
    }
    assert_int_equal(look_up(1, true), 1);
    assert_int_equal(look_up(2, true), 0);
}

/* It may lose any record, but must not show a wrong one, and must work again afterwards. */
static void a_corrupt_file_is_replaced(CB_UNUSED void **state)
{
    struct cb_rng rng;
    uint64_t restarts = 0;
    cb_rng_init(&rng, 1);
    for (uint64_t id = 1; id <= 40; id++) {
        struct stat st;
        finish_job(id, "body");
        run();
        restart_at(r->last.index);
        FILE *file = fopen(r->file, "r+");
        if (file == NULL) {
            continue; /* the last write has found the previous damage */
        }
        assert_int_equal(stat(r->file, &st), 0);
        for (unsigned i = 0; i < 8; i++) { /* the ends of a page hold its data */
            long page = (long)cb_rng_below(&rng, (uint64_t)st.st_size / 8192);
            long at = (long)cb_rng_below(&rng, 64);
            assert_int_equal(fseek(file, page * 8192 + (i % 2 == 0 ? at : 8191 - at), SEEK_SET), 0);
            assert_int_not_equal(fputc((int)cb_rng_below(&rng, 256), file), EOF);
        }
        assert_int_equal(fclose(file), 0);
        (void)ask(&(struct history_question){.query.limit = WIRE_RECORDS_MAX});
        for (uint32_t i = 0; i < r->page.n_records; i++) {
            assert_true(cb_span_eq(r->page.records[i].body, cb_span_str("body")));
        }
        restarts += r->task.counters.restarts;
        run();
    }
    assert_true(restarts > 0);
    (void)unlink(r->file);
    r->task.from = r->last = mark_at(r->last.index + 10);
    run();
    r->task.from = r->last = mark_at(r->last.index + 10);
    finish_job(100, "body");
    assert_int_equal(list(), 1);
}

static bool do_reads_fail;

static ssize_t read_or_fail(int fd, void *bytes, size_t len, off_t offset)
{
    errno = EIO;
    return do_reads_fail ? -1 : pread(fd, bytes, len, offset);
}

/* Restarts with one record in the file, and with reads that fail while `do_reads_fail` is set. */
static void restart_on_a_bad_disk(void)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    (void)vfs->xSetSystemCall(vfs, "pread", (sqlite3_syscall_ptr)read_or_fail);
    (void)vfs->xSetSystemCall(vfs, "pread64", (sqlite3_syscall_ptr)read_or_fail);
    finish_job(1, "body");
    run();
    restart_at(r->last.index);
    assert_int_equal(list(), 1);
    restart_at(r->last.index);
}

/* Each second has an entry of the log, and a query. */
static void pass_seconds(unsigned seconds, bool is_failing)
{
    do_reads_fail = is_failing;
    for (unsigned i = 0; i < seconds; i++) {
        end_entry();
        (void)ask(&(struct history_question){.query.limit = 1});
    }
    do_reads_fail = false;
}

static void failed_reads_delete_nothing(CB_UNUSED void **state)
{
    restart_on_a_bad_disk();
    pass_seconds(590, true);
    pass_seconds(70, false);
    pass_seconds(20, true);
    assert_int_equal(r->task.counters.restarts, 0);
    assert_int_equal(list(), 1);
}

static void a_file_is_replaced_after_ten_minutes_of_failed_reads(CB_UNUSED void **state)
{
    restart_on_a_bad_disk();
    pass_seconds(601, true);
    assert_int_equal(r->task.counters.restarts, 1);
    pass_seconds(10, false);
    finish_job(2, "body");
    assert_int_equal(list(), 1);
}

static void failed_reads_beside_a_stalled_log_delete_nothing(CB_UNUSED void **state)
{
    restart_on_a_bad_disk();
    do_reads_fail = true;
    for (unsigned i = 0; i < 200; i++) {
        r->task.now_ms += 5000;
        history_store_run(r->store, &r->task);
    }
    do_reads_fail = false;
    assert_int_equal(r->task.counters.restarts, 0);
    assert_int_equal(list(), 1);
}

static void copy_file(const char *from, const char *to)
{
    struct cb_buf bytes = CB_BUF_NULL;
    assert_int_equal(cb_file_read(from, CB_MIB, &bytes), 0);
    FILE *file = fopen(to, "w");
    assert_true(file != NULL && fwrite(bytes.base, cb_buf_len(&bytes), 1, file) == 1 &&
                fclose(file) == 0);
    cb_buf_fini(&bytes);
}

static void check_example(const char *path, bool makes, uint64_t end_ms)
{
    r->task.is_wall_agreed = makes;
    r->task.to_wall_ms = makes ? 500000 : 0;
    finish_job(1, makes ? "stored" : "overwritten");
    step(2, CB_STEP_PUT);
    add(event(2, CB_STEP_ERROR, "boom"));
    run();
    restart_at(r->last.index);
    copy_file(makes ? r->file : path, makes ? path : r->file);
    assert_int_equal(list(), 1);
    assert_true(cb_span_eq(r->page.records[0].body, cb_span_str("stored")));
    assert_int_equal(r->page.records[0].steps[1].at_ms, end_ms);
    assert_int_equal(r->page.complete_since_ms, 0);
    assert_int_equal(look_up(2, true), 2);
    assert_true(cb_span_eq(r->page.records[0].steps[1].text, cb_span_str("boom")));
}

static void a_file_of_0_5_opens(CB_UNUSED void **state)
{
    check_example(STORED "/version-1.db", false, 2000);
}

static void a_file_of_0_6_opens(CB_UNUSED void **state)
{
    check_example(STORED "/version-1-with-clock.db", false, 502000);
}

/* To make the example again, run this with CB_STORE_EXAMPLE=1. */
static void a_file_with_tubes_opens(CB_UNUSED void **state)
{
    check_example(STORED "/version-1-with-tubes.db", getenv("CB_STORE_EXAMPLE") != NULL, 502000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_job_is_recorded_across_batches),
        TEST(a_replay_doubles_nothing),
        TEST(a_gap_ends_its_completeness),
        TEST(another_log_or_cluster_starts_empty),
        TEST(a_new_job_does_not_get_the_record_of_its_id),
        TEST(records_go_with_their_time_or_their_key),
        TEST(a_longer_keep_is_not_complete_at_once),
        TEST(without_keep_only_errors_stay_while_the_job_exists),
        TEST(an_error_after_the_end_needs_the_last_attempt),
        TEST(a_long_life_keeps_its_first_and_last_steps),
        TEST(at_its_size_the_oldest_finished_jobs_go),
        TEST(at_its_size_waiting_jobs_go_before_errors),
        TEST(a_corrupt_file_is_replaced),
        TEST(failed_reads_delete_nothing),
        TEST(a_file_is_replaced_after_ten_minutes_of_failed_reads),
        TEST(failed_reads_beside_a_stalled_log_delete_nothing),
        TEST(a_lower_limit_trims_in_small_steps),
        TEST(a_reader_or_a_later_version_deletes_nothing),
        TEST(a_step_of_the_clock_moves_no_record),
        TEST(steps_keep_their_order_when_the_clock_is_set_back),
        TEST(a_team_reads_only_its_own_records),
        TEST(a_file_of_0_5_opens),
        TEST(a_file_of_0_6_opens),
        TEST(a_file_with_tubes_opens),
    };
    cb_log_set_level(CB_LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
