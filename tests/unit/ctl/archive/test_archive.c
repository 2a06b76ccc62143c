/* Both formats give back what they were given. A backup with any bit flipped or any end missing is
 * refused with the place; a failed file replaces nothing. */
#include "unit/ctl/archive/sample.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_extras.h"
#include "common/base/cb_policy.h"
#include "ctl/archive/archive_file.h"
#include "ctl/archive/binlog.h"
#include "ctl/archive/draft.h"

static struct cb_buf error;

static bool is_read(char *bytes, size_t len)
{
    FILE *in = fmemopen(bytes, len, "r");
    bool ok = archive_file_read(in, "f", SAMPLE_EXPECT, &error);
    fclose(in);
    if (!ok) {
        sample_assert_says(&error, " bytes ");
    }
    return ok;
}

static void a_backup_is_whole_or_refused(void **state)
{
    (void)state;
    char *bytes;
    size_t len;
    FILE *out = open_memstream(&bytes, &len);
    sample_pour(archive_file_sink(out, "f", &error));
    fclose(out);
    assert_true(is_read(bytes, len));
    assert_int_equal(sample_seen, SAMPLE_JOBS);
    assert_false(is_read(bytes, len + 1));
    for (size_t at = 0; at < len; at++) {
        const char good = bytes[at];
        assert_false(is_read(bytes, at));
        for (int bit = 0; bit < 8; bit++) {
            bytes[at] = (char)(good ^ 1 << bit);
            assert_false(is_read(bytes, len));
        }
        bytes[at] = good;
    }
    free(bytes);
}

static void a_backup_of_format_1_is_read(void **state)
{
    (void)state;
    char bytes[] =
        "\x43\x42\x42\x41\x43\x4b\x55\x50\x01\x00\x00\x00\x17\x00\x00\x00\x20\x00\x00\x00\x78\x9c"
        "\x63\x60\x40\x07\x29\xcb\x37\x6f\x7b\xc0\x0b\x66\x32\x32\x30\x00\x00\x27\x81\x03\x63\x7f"
        "\x18\xf4\x7f\xcd\x00\x00\x00\xbb\x01\x00\x00\x78\x9c\x63\x65\x80\x81\x94\xe5\x9b\xb7\x3d"
        "\xe0\x85\xf1\x98\xa0\xf4\x7f\x20\x00\xd1\x36\x40\xcc\x08\x15\x67\x06\x62\x16\x20\x66\x05"
        "\xd1\x20\x06\x43\x6e\x62\x66\x0e\x2b\x54\xf6\xff\xff\x64\x14\x93\x60\xe0\x1f\xd0\x24\x90"
        "\x09\xb6\x58\x4c\x62\x03\x89\xb1\x4b\x80\x5c\x91\x9a\x96\x58\x9a\x53\xc2\xc0\xcb\xa5\x90"
        "\x59\xac\x90\x99\xa7\x90\xa8\x90\x94\x9f\x52\xa9\x50\x92\x91\x58\x02\x14\x61\x85\x6a\xf8"
        "\x07\xb7\x64\xc2\xdc\x73\xb7\x9a\xcc\x61\x96\xfc\x05\x5a\x02\x32\xd8\x0e\x8b\x25\xec\x20"
        "\x3e\x8b\x01\xd4\xb9\xb8\x6c\x50\xc8\xc9\xcf\x4b\x57\x48\xcd\xcb\x2f\x4d\xcf\x50\x28\xc9"
        "\x57\xc8\x49\x4d\x2c\x4b\x05\x4a\xb2\x42\x9d\xf9\x17\xcd\x7b\x8c\x50\xfa\x0f\xd0\x66\x90"
        "\x4d\xf6\x58\x6c\xe6\x00\x07\x94\x07\x99\x36\xa7\x2a\xe4\xa6\xe6\xe6\x17\x55\x2a\xe4\xa7"
        "\x01\x75\x64\xe5\x27\x29\xe4\x26\x26\x67\x64\xe6\x01\x00\x99\x20\x60\x03\xba\x35\x9c\x37"
        "\x08\x00\x00\x00\x00\x00\x00\x00\x78\x9c\x03\x00\x00\x00\x00\x01\xfa\xa4\xae\x2a";
    assert_true(is_read(bytes, sizeof(bytes) - 1));
    assert_int_equal(sample_seen, SAMPLE_JOBS);
}

static bool expect_head(struct archive_sink *s, const struct archive_head *head)
{
    (void)s;
    assert_int_equal(head->next_id, 2);
    sample_seen = 0;
    return true;
}

static bool expect_dead_letter(struct archive_sink *s, const struct archive_job *job)
{
    (void)s;
    struct cb_extras x;
    assert_true(cb_extras_decode(job->extras, &x));
    assert_true(x.attempts == 1 && x.failure == CB_FAILURE_RELEASE && x.unique_key.len == 0);
    assert_true(cb_span_eq(x.origin, cb_span_str("mail")));
    assert_true(cb_span_eq(job->body, cb_span_str("hello")));
    sample_seen++;
    return true;
}

static bool expect_policy(struct archive_sink *s, struct cb_span bytes)
{
    (void)s;
    struct cb_policies set = {0};
    assert_int_equal(cb_policies_decode(&set, bytes), CB_POLICIES_OK);
    const struct cb_policy *p = cb_policies_match(&set, cb_span_str("mail-eu"));
    assert_int_equal(cb_policy_get(p, CB_POLICY_MAX_ATTEMPTS)->n, 1);
    assert_true(cb_span_eq(cb_policy_get(p, CB_POLICY_DEAD_LETTER)->text, cb_span_str("failed")));
    cb_policies_fini(&set);
    sample_seen++;
    return true;
}

/* It has the policy "mail* max-attempts=1 dead-letter=failed unique=body", and one failed job. */
static void a_backup_of_format_2_is_read(void **state)
{
    (void)state;
    char bytes[] =
        "\x43\x42\x42\x41\x43\x4b\x55\x50\x02\x00\x00\x00\x1f\x00\x00\x00\x20\x00\x00\x00\x78\x01"
        "\x0b\x34\x5b\x7a\x5e\x61\xb2\xfe\x74\x76\x06\x08\x30\xb3\xaf\x2b\x2d\x5e\xf0\x45\x82\x09"
        "\xca\x07\x00\x8d\x5b\x07\x05\xf7\xca\x38\xfc\x5c\x00\x00\x00\x93\x00\x00\x00\x78\x01\x63"
        "\x60\x80\x00\x46\x21\x20\xcd\xc8\xc8\xc4\xcc\xcc\x92\x9b\x98\x99\xc3\xc2\xc8\x3a\xe3\xf2"
        "\x1f\x1e\x06\x46\xa8\xf4\xe1\x2d\xfb\xd2\x8b\x17\x7c\x91\x80\x72\x31\xa8\x0a\x90\x6e\xa8"
        "\x28\x8c\x06\x71\x19\xd9\x58\x81\x64\x1a\xd0\xc4\xd4\x94\x8c\xd4\x9c\x9c\x7c\xa8\x1a\x06"
        "\x26\x31\x20\x8b\x15\x64\x95\x96\x28\x50\x03\x23\x03\x1b\x44\x11\x90\x0d\x00\x10\x88\x12"
        "\x6a\x15\x4d\x53\x1c\x08\x00\x00\x00\x00\x00\x00\x00\x78\x01\x03\x00\x00\x00\x00\x01\x2d"
        "\x0c\xa5\x68";
    struct archive_sink sink = {
        .begin = expect_head, .job = expect_dead_letter, .policies = expect_policy};
    FILE *in = fmemopen(bytes, sizeof(bytes) - 1, "r");
    assert_true(archive_file_read(in, "f", &sink, &error));
    assert_int_equal(sample_seen, 2);
    fclose(in);
}

static bool expect_newer_policy(struct archive_sink *s, struct cb_span bytes)
{
    (void)s;
    struct cb_policies set = {0};
    assert_int_equal(cb_policies_decode(&set, bytes), CB_POLICIES_OK);
    const struct cb_policy *p = cb_policies_match(&set, cb_span_str("mail-eu"));
    assert_int_equal(cb_policy_get(p, CB_POLICY_RESEND_WINDOW)->n, 300);
    assert_int_equal(cb_policy_get(p, CB_POLICY_RATE)->second, 86400);
    assert_non_null(cb_policy_get(p, CB_POLICY_ON_DUPLICATE));
    cb_policies_fini(&set);
    sample_seen++;
    return true;
}

/* It has no job, and "mail* unique=body rate=1000/d resend-window=5m on-duplicate=update". */
static void a_backup_of_format_3_is_read(void **state)
{
    (void)state;
    char bytes[] =
        "\x43\x42\x42\x41\x43\x4b\x55\x50\x03\x00\x00\x00\x1f\x00\x00\x00\x20\x00\x00\x00\x78\x01"
        "\x2b\xd5\x2e\xba\x9b\xf6\x74\x09\x33\x3b\x03\x04\xe8\x6f\x35\xb2\x5d\x71\xff\x8b\x04\x13"
        "\x94\x0f\x00\x9e\x89\x07\xd1\xc7\x48\x23\x2a\x26\x00\x00\x00\x25\x00\x00\x00\x78\x01\x63"
        "\x60\x80\x00\x26\x09\x20\xcd\x9a\x9b\x98\x99\xa3\x35\xc1\x82\x91\x81\xe1\x05\x7b\xc3\x62"
        "\x56\x86\x35\x4c\x0c\x0c\x40\x0e\x00\x54\x95\x05\x7c\x2b\x77\x7b\x1d\x08\x00\x00\x00\x00"
        "\x00\x00\x00\x78\x01\x03\x00\x00\x00\x00\x01\xc9\xdc\x3c\x31";
    struct archive_sink sink = {.begin = expect_head, .policies = expect_newer_policy};
    FILE *in = fmemopen(bytes, sizeof(bytes) - 1, "r");
    assert_true(archive_file_read(in, "f", &sink, &error));
    assert_int_equal(sample_seen, 1);
    fclose(in);
}

static void invalid_notes_are_refused(void **state)
{
    (void)state;
    for (int in_job = 0; in_job < 2; in_job++) {
        FILE *file = tmpfile();
        struct archive_sink *sink = archive_file_sink(file, "f", &error);
        struct archive_job job = sample_job(0);
        job.extras = in_job ? cb_span("\x7f\1\0", 3) : CB_SPAN_NULL; /* an unknown tag */
        assert_true(sink->begin(sink, &(struct archive_head){.next_id = UINT64_C(1) << 40}));
        assert_true(sink->job(sink, &job) && archive_give_policies(sink, cb_span_str("junk")));
        assert_true(sink->end(sink, true));
        rewind(file);
        assert_false(archive_file_read(file, "f", SAMPLE_EXPECT, &error));
        sample_assert_says(&error, in_job ? "has job fields that" : "has policies that");
        fclose(file);
    }
}

static void a_binlog_outlives_a_failed_draft_and_a_damaged_tail(void **state)
{
    (void)state;
    char dir[] = "binlog-XXXXXX";
    char path[PATH_MAX];
    struct draft draft;
    struct cb_buf damage = CB_BUF_NULL;
    archive_path(path, "%s/binlog.1", mkdtemp(dir));
    assert_null(binlog_open(dir, &damage, &error));
    sample_assert_says(&error, "has no files");
    sample_pour(binlog_sink(dir, &error));
    assert_true(draft_open(&draft, path, &error));
    assert_false(draft_close(&draft, false, &error));
    FILE *file = fopen(path, "a");
    fputs("junk", file);
    fclose(file);

    struct binlog *b = binlog_open(dir, &damage, &error);
    sample_assert_says(&damage, "the remaining 4 bytes");
    assert_true(binlog_read(b, SAMPLE_NS, SAMPLE_EXPECT));
    assert_int_equal(sample_seen, SAMPLE_JOBS);
    binlog_close(b);
    assert_true(unlink(path) == 0 && rmdir(dir) == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backup_is_whole_or_refused),
        cmocka_unit_test(a_backup_of_format_1_is_read),
        cmocka_unit_test(a_backup_of_format_2_is_read),
        cmocka_unit_test(a_backup_of_format_3_is_read),
        cmocka_unit_test(invalid_notes_are_refused),
        cmocka_unit_test(a_binlog_outlives_a_failed_draft_and_a_damaged_tail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
