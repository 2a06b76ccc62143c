/* Full files of the log on a real folder: each changed bit of a record is found, each cut, a name
 * that is not theirs; nothing else in the folder is looked at, and a file that goes meanwhile is
 * no damage. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "node/log/log_record.h"
#include "node/log/log_scrub.h"

#define NAME "0000000000000007-0000000000000009"
#define BODY 5000 /* more than a block */

static char dir[64], raft[80];
static uint8_t *bytes; /* records 7 to 9, then a block that was never written */
static size_t len;

struct found {
    unsigned damaged;
    size_t bytes, bytes_max; /* then it is enough */
    const char *goes;        /* this file, while it is read */
    char sentence[512];
};

static void path_of(const char *name, char out[static 160])
{
    (void)snprintf(out, 160, "%s/%s", raft, name);
}

static bool pace(void *data, size_t n)
{
    struct found *f = data;
    f->bytes += n;
    if (f->goes != NULL) {
        char path[160];
        path_of(f->goes, path);
        (void)unlink(path);
    }
    return f->bytes < f->bytes_max;
}

static void damaged(void *data, const char *sentence)
{
    struct found *f = data;
    f->damaged++;
    (void)snprintf(f->sentence, sizeof f->sentence, "%s", sentence);
}

static struct found scrub(void)
{
    struct found f = {.bytes_max = SIZE_MAX};
    const struct log_scrub_env env = {&f, pace, damaged};
    assert_true(log_scrub(dir, &env));
    return f;
}

static void write_file(const char *name, const uint8_t *p, size_t n)
{
    char path[160];
    path_of(name, path);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, p, n), n);
    assert_int_equal(close(fd), 0);
}

static void remove_file(const char *name)
{
    char path[160];
    path_of(name, path);
    assert_int_equal(unlink(path), 0);
}

static int set_up(void **state)
{
    (void)state;
    static const uint8_t body[BODY] = {1, 2, 3};
    const struct log_entry entries[] = {{1, 1, cb_span(body, 30)}, {1, 1, cb_span(body, BODY)}};
    (void)snprintf(dir, sizeof dir, "/dev/shm/log-scrub-XXXXXX");
    assert_non_null(mkdtemp(dir));
    (void)snprintf(raft, sizeof raft, "%s/raft", dir);
    assert_int_equal(mkdir(raft, 0700), 0);
    bytes = cb_calloc(5, LOG_BLOCK);
    len = 0;
    for (uint32_t i = 0; i < 3; i++) {
        const struct log_record r = {.seq = 7 + i,
                                     .after = 6 + i,
                                     .first = 1,
                                     .has_base = i == 0,
                                     .entries = entries,
                                     .count = 1 + i % 2};
        log_record_write(bytes + len, &r);
        len += log_record_size(&r);
    }
    len += LOG_BLOCK;
    assert_int_equal(len, 5 * LOG_BLOCK);
    write_file(NAME, bytes, len);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    cb_free(bytes);
    remove_file(NAME);
    assert_int_equal(rmdir(raft), 0);
    return rmdir(dir);
}

static void what_was_written_is_sound(void **state)
{
    (void)state;
    struct found f = scrub();
    assert_int_equal(f.damaged, 0);
    assert_int_equal(f.bytes, len);
}

static void assert_found(size_t at)
{
    char where[64];
    struct found f = scrub();
    (void)snprintf(where, sizeof where, "/raft/" NAME ", at byte %zu: ", at);
    if (f.damaged != 1 || strstr(f.sentence, where) == NULL) {
        fail_msg("%u found, not at %zu: %s", f.damaged, at, f.sentence);
    }
}

static void each_bit_of_a_record_counts(void **state)
{
    (void)state;
    static const size_t at[] = {0, LOG_BLOCK, 3 * LOG_BLOCK};
    static const size_t exact[] = {64 + 24 + 16 + 30, 64 + 32 + 30 + BODY, 64 + 16 + 30};
    for (size_t i = 0; i < 3; i++) {
        for (size_t bit = 0; bit < 8 * exact[i]; bit += bit < 8UL * 128 ? 1 : 61) {
            uint8_t *p = bytes + at[i] + bit / 8;
            *p ^= (uint8_t)(1u << bit % 8);
            write_file(NAME, bytes, len);
            assert_found(at[i]);
            *p ^= (uint8_t)(1u << bit % 8);
        }
        bytes[at[i] + exact[i]] = 1; /* nobody reads that */
    }
    write_file(NAME, bytes, len);
    assert_int_equal(scrub().damaged, 0);
}

static void each_cut_counts(void **state)
{
    (void)state;
    for (size_t n = 0; n < 4 * LOG_BLOCK; n += 31) {
        write_file(NAME, bytes, n);
        assert_int_equal(scrub().damaged, 1);
    }
    write_file(NAME, bytes, 4 * LOG_BLOCK);
    assert_int_equal(scrub().damaged, 0);
}

static void a_file_has_the_records_of_its_name(void **state)
{
    (void)state;
    static const char *const others[] = {"0000000000000007-0000000000000010",
                                         "0000000000000006-0000000000000009"};
    for (size_t i = 0; i < 2; i++) {
        write_file(others[i], bytes, len);
        assert_int_equal(scrub().damaged, 1);
        remove_file(others[i]);
    }
}

/* 200 records: more than is read at a time. */
static void a_large_one_is_read_in_pieces(void **state)
{
    (void)state;
    static const char name[] = "0000000000000100-0000000000000299";
    size_t size = 200UL * LOG_BLOCK;
    uint8_t *large = cb_calloc(1, size);
    for (uint32_t i = 0; i < 200; i++) {
        const struct log_record r = {.seq = 100 + i, .first = 1, .has_base = i == 0};
        log_record_write(large + (size_t)i * LOG_BLOCK, &r);
    }
    write_file(name, large, size);
    struct found f = scrub();
    assert_int_equal(f.damaged, 0);
    assert_int_equal(f.bytes, size + len);
    large[150UL * LOG_BLOCK + 20] ^= 1;
    write_file(name, large, size);
    f = scrub();
    assert_int_equal(f.damaged, 1);
    assert_non_null(strstr(f.sentence, "-0000000000000299, at byte 614400: "));
    f = (struct found){.bytes_max = 300000};
    const struct log_scrub_env env = {&f, pace, damaged};
    assert_false(log_scrub(dir, &env));
    assert_int_equal(f.damaged, 0);
    f = (struct found){.bytes_max = SIZE_MAX, .goes = name}; /* the log uses it again */
    assert_true(log_scrub(dir, &env));
    assert_int_equal(f.damaged, 0);
    cb_free(large);
}

static void other_files_are_left_alone(void **state)
{
    (void)state;
    static const uint8_t text[] = "something else", old[] = {1, 0, 0, 0, 0, 0, 0, 0, 9};
    static const char *const names[] = {"open-7", "term-vote", "000000000000000x-0000000000000004",
                                        "tmp-0000000000000005-0000000000000004"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        write_file(names[i], text, sizeof text);
    }
    write_file("0000000000000001-0000000000000004", old, sizeof old); /* of the first release */
    assert_int_equal(scrub().damaged, 0);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        remove_file(names[i]);
    }
    remove_file("0000000000000001-0000000000000004");
}

static void a_lack_of_descriptors_is_not_damage(void **state)
{
    (void)state;
    static const char name[] = "0000000000000001-0000000000000004";
    struct rlimit before;
    write_file(name, (const uint8_t *)"x", 1);
    int next = dup(STDERR_FILENO);
    assert_int_equal(close(next), 0);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    const struct rlimit only_the_directory = {(rlim_t)next + 1, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &only_the_directory), 0);
    struct found f = scrub();
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(f.bytes, 0);
    assert_int_equal(f.damaged, 0);
    remove_file(name);
}

static void there_may_be_no_log(void **state)
{
    (void)state;
    struct found f = {.bytes_max = SIZE_MAX};
    const struct log_scrub_env env = {&f, pace, damaged};
    assert_true(log_scrub("/nowhere", &env));
    assert_int_equal(f.damaged, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(what_was_written_is_sound),
        TEST(each_bit_of_a_record_counts),
        TEST(each_cut_counts),
        TEST(a_file_has_the_records_of_its_name),
        TEST(a_large_one_is_read_in_pieces),
        TEST(other_files_are_left_alone),
        TEST(a_lack_of_descriptors_is_not_damage),
        TEST(there_may_be_no_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
