/* Salvage finds the intact entries on both sides of a corrupt record, and reports where it cannot
 * know that one entry continues another. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/log/log_salvage.h"
#include "node/log/log_uv.h"

#define SALT 77
#define RECORDS_MAX 8

struct row {
    uint64_t first, count, term;
    bool is_corrupt;
    uint64_t salt; /* 0: SALT */
    uint64_t seq;  /* of a record without a salt; 0: it has one, and its place is its number */
};

static void write_log(const char *path, const struct row *rows, size_t n)
{
    static uint8_t file[RECORDS_MAX * LOG_BLOCK];
    for (size_t i = 0; i < n; i++) {
        const struct log_entry e = {.term = rows[i].term, .bytes = cb_span_str("entry")};
        const struct log_entry entries[] = {e, e, e};
        uint64_t salt = rows[i].salt != 0 ? rows[i].salt : SALT;
        uint64_t seq = rows[i].seq != 0 ? rows[i].seq : i + 1;
        const struct log_record r = {.salt = rows[i].seq != 0 ? 0 : salt,
                                     .seq = seq,
                                     .after = seq - 1,
                                     .durable = seq - 1,
                                     .first = rows[i].first,
                                     .count = (uint32_t)rows[i].count,
                                     .entries = entries,
                                     .has_base = i == 0};
        log_record_write(file + i * LOG_BLOCK, &r);
        file[i * LOG_BLOCK + 40] ^= rows[i].is_corrupt;
    }
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    assert_true(fwrite(file, LOG_BLOCK, n, f) == n && fclose(f) == 0);
}

/* `expected` has INDEX/TERM per entry, "|" before one that follows nothing, and "?" if it is
 * cut. */
static void check(const struct row *rows, size_t n, const char *expected)
{
    char dir[] = "log-salvage-XXXXXX";
    char path[64];
    char sentence[LOG_SENTENCE_MAX];
    struct log_remains remains;
    struct cb_buf text = CB_BUF_NULL;
    (void)snprintf(path, sizeof(path), "%s/open-1", mkdtemp(dir));
    write_log(path, rows, n);
    struct log_disk *disk = log_uv_open(NULL, dir);
    assert_int_not_equal(log_salvage(disk, n, &remains, sentence), LOG_OK);
    log_uv_close(disk);
    for (const struct log_found *f = remains.entries; f < remains.entries + remains.count; f++) {
        assert_true(cb_span_eq(f->entry.bytes, cb_span_str("entry")));
        cb_buf_printf(&text, "%c%u/%u", f->follows ? ' ' : '|', (unsigned)f->index,
                      (unsigned)f->entry.term);
    }
    cb_buf_append(&text, remains.is_cut ? "?" : "", 1 + remains.is_cut);
    assert_string_equal((const char *)text.base, expected);
    cb_buf_fini(&text);
    log_remains_fini(&remains);
    assert_true(unlink(path) == 0 && rmdir(dir) == 0);
}

#define ROW(i, n, t)                                                                               \
    {                                                                                              \
        .first = (i), .count = (n), .term = (t)                                                    \
    }
#define BAD(i, n, t)                                                                               \
    {                                                                                              \
        .first = (i), .count = (n), .term = (t), .is_corrupt = true                                \
    }
#define CHECK(expected, ...)                                                                       \
    check((const struct row[]){__VA_ARGS__},                                                       \
          sizeof((const struct row[]){__VA_ARGS__}) / sizeof(struct row), expected)

static void entries_behind_a_corrupt_record_are_found(void **state)
{
    (void)state;
    CHECK("|1/1 2/1|4/1 5/2", ROW(1, 2, 1), BAD(3, 1, 1), ROW(4, 1, 1), ROW(5, 1, 2));
    CHECK("|3/1 4/1", BAD(1, 2, 1), ROW(3, 1, 1), ROW(4, 1, 1));
}

static void a_lost_end_is_reported(void **state)
{
    (void)state;
    CHECK("|1/1 2/1?", ROW(1, 2, 1), BAD(3, 1, 1));
    CHECK("|1/1 2/1?", ROW(1, 2, 1), BAD(3, 1, 1), ROW(4, 0, 1));
}

static void a_lost_record_may_have_replaced_entries(void **state)
{
    (void)state;
    CHECK("|1/1 2/1 3/1|4/2", ROW(1, 3, 1), BAD(2, 2, 2), ROW(4, 1, 2));
    CHECK("|1/1 2/1 3/1 4/1", ROW(1, 3, 1), BAD(4, 0, 1), ROW(4, 1, 1));
    CHECK("|1/1 2/2|4/2", ROW(1, 3, 1), ROW(2, 1, 2), BAD(3, 1, 2), ROW(4, 1, 2));
}

static void a_record_with_another_salt_is_ignored(void **state)
{
    (void)state;
    CHECK("|1/1|3/1", ROW(1, 1, 1), {.first = 2, .count = 1, .term = 9, .salt = 5}, ROW(3, 1, 1));
}

static void a_record_in_a_body_of_format_2_replaces_nothing(void **state)
{
    (void)state;
    CHECK("|1/1|3/1?", {.first = 1, .count = 1, .term = 1, .seq = 1},
          {.first = 2, .count = 1, .term = 1, .seq = 2, .is_corrupt = true},
          {.first = 3, .count = 1, .term = 1, .seq = 3},
          {.first = 1, .count = 1, .term = 9, .seq = 4009});
}

static void records_of_format_2_may_skip_numbers(void **state)
{
    (void)state;
    CHECK("|1/1|3/1 4/1?", {.first = 1, .count = 1, .term = 1, .seq = 1},
          {.first = 2, .count = 1, .term = 1, .seq = 900, .is_corrupt = true},
          {.first = 3, .count = 1, .term = 1, .seq = 901},
          {.first = 4, .count = 1, .term = 1, .seq = 902});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_behind_a_corrupt_record_are_found),
        cmocka_unit_test(a_lost_end_is_reported),
        cmocka_unit_test(a_lost_record_may_have_replaced_entries),
        cmocka_unit_test(a_record_with_another_salt_is_ignored),
        cmocka_unit_test(a_record_in_a_body_of_format_2_replaces_nothing),
        cmocka_unit_test(records_of_format_2_may_skip_numbers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
