/* The journal of `migrate finish` keeps its stored format, and names only jobs that were loaded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ctl/cmd/migrate/journal.h"

/* Format 1: instance 9, first position 5, written at 1000 s, jobs 7 and 300. */
static const uint8_t stored[] = {
    1, 9, 0, 0, 0, 0,    0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 0xe8, 3, 0, 0, 0, 0, 0, 0, /* the head */
    7, 1, 0, 0, 0, 0xac, 2, 2, 0, 0, 0,
};

static struct ctl_source record_at(uint64_t position, uint64_t last_id)
{
    struct ctl_source record = {
        .position = position, .last_id = last_id, .note_len = sizeof(stored)};
    memcpy(record.note, stored, sizeof(stored));
    return record;
}

static uint32_t pending_at(uint64_t position, uint64_t last_id)
{
    struct journal j;
    struct ctl_source record = record_at(position, last_id);
    assert_true(journal_read_pending(&j, &record));
    return j.n;
}

static void the_format_is_stable(CB_UNUSED void **state)
{
    struct journal j;
    struct cb_buf bytes = CB_BUF_NULL;
    struct ctl_source record = record_at(6, 300);
    assert_true(journal_read_pending(&j, &record));
    assert_true(j.instance == 9 && j.written_s == 1000 && j.ids[1] == 300 && j.digests[1] == 2);
    journal_encode(&j, &bytes);
    assert_true(cb_span_eq(cb_buf_span(&bytes), cb_span(stored, sizeof(stored))));
    cb_buf_fini(&bytes);
    record.note[0] = 2;
    assert_false(journal_read_pending(&j, &record));
    record = record_at(6, 300);
    record.note_len--;
    assert_false(journal_read_pending(&j, &record));
}

static void only_loaded_jobs_are_pending(CB_UNUSED void **state)
{
    assert_int_equal(pending_at(5, 7), 1);
    assert_int_equal(pending_at(6, 300), 2);
    assert_int_equal(pending_at(6, 0), 0); /* a pause took the position of job 300 */
    assert_int_equal(pending_at(7, 0), 0);
}

static void a_reused_id_is_another_job(CB_UNUSED void **state)
{
    static struct batch b = {.n = 1};
    struct journal j = {.written_s = 1000};
    struct archive_job *job = &b.jobs[0];
    *job = (struct archive_job){
        .id = 7, .tube = cb_span_str("t"), .body = cb_span_str("a"), .created_ns = CB_NS_PER_S};
    journal_list(&j, &b);
    assert_true(journal_is_same_job(&j, 0, job));
    job->created_ns = 1002 * CB_NS_PER_S;
    assert_false(journal_is_same_job(&j, 0, job));
    job->created_ns = CB_NS_PER_S;
    job->body = cb_span_str("b");
    assert_false(journal_is_same_job(&j, 0, job));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_format_is_stable),
        cmocka_unit_test(only_loaded_jobs_are_pending),
        cmocka_unit_test(a_reused_id_is_another_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
