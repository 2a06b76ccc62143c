/* Records in old job bodies neither add entries nor block a start, while the log's own records
 * still prove corruption. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/log/log.h"
#include "support/fake_log_disk.h"

enum { FORMAT_2, OURS, FOREIGN };

static uint8_t file[8][LOG_BLOCK];

static void put(size_t block, uint64_t salt, uint64_t seq)
{
    const struct log_entry entry = {7, 1, cb_span_str("job")};
    const struct log_record r = {.salt = salt,
                                 .seq = seq,
                                 .after = seq - 1,
                                 .durable = seq - 1,
                                 .first = seq,
                                 .has_base = block == 0,
                                 .entries = &entry,
                                 .count = 1};
    if (block == 0) {
        memset(file, 0, sizeof file);
    }
    log_record_write(file[block], &r);
}

/* Opens the log twice: the first start converts format 2. */
static void expect(enum log_result result, size_t count)
{
    struct fake_log_disk disk;
    fake_log_disk_init(&disk, 1, &(struct fake_log_clock){0});
    fake_log_disk_put(&disk, "open-1", cb_span(file, sizeof file));
    for (int i = 0; i < 2; i++) {
        char sentence[LOG_SENTENCE_MAX];
        struct log_loaded loaded;
        struct log *l;
        assert_int_equal(log_open(&disk.base, &(struct log_config){0}, &l, &loaded, sentence),
                         result);
        assert_int_equal(loaded.count, count);
        if (result == LOG_OK) {
            assert_true(cb_span_eq(loaded.entries[0].bytes, cb_span_str("job")));
            log_destroy(l);
        }
        log_loaded_fini(&loaded);
    }
    fake_log_disk_fini(&disk);
}

static void records_without_our_salt_are_ignored(void **state)
{
    (void)state;
    put(0, OURS, 1);
    put(1, FOREIGN, 2);
    put(3, FOREIGN, 4);
    put(4, FORMAT_2, 5);
    expect(LOG_OK, 1);
}

static void own_records_prove_corruption(void **state)
{
    (void)state;
    for (uint64_t salt = FORMAT_2; salt <= OURS; salt++) {
        put(0, salt, 1);
        put(2, salt, 3);
        expect(LOG_DAMAGED, 1);
        memset(file[0], 0, LOG_BLOCK);
        expect(LOG_DAMAGED, 0);
    }
}

static void impossible_records_of_format_2_are_ignored(void **state)
{
    (void)state;
    put(0, FORMAT_2, 1);
    put(2, FORMAT_2, 4); /* records 2 and 3 do not fit into one block */
    put(4, FORMAT_2, 3);
    file[4][200] = 'x'; /* the body continues where padding would be */
    expect(LOG_OK, 1);
}

static void a_stored_example_of_format_3_opens(void **state)
{
    (void)state;
    static const char stored[] =
        "coollog\63\35\231\46\16\307\237\136\111\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1"
        "\0\0\0\0\0\0\0s\0\0\0\1\0\0\0\30\0\0\0\0\0\0\0saltsalt\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
        "\0\0\0\0\0\0\7\0\0\0\0\0\0\0\3\0\0\0\1\0\0\0job";
    memset(file, 0, sizeof file);
    memcpy(file, stored, sizeof stored);
    expect(LOG_OK, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_without_our_salt_are_ignored),
        cmocka_unit_test(own_records_prove_corruption),
        cmocka_unit_test(impossible_records_of_format_2_are_ignored),
        cmocka_unit_test(a_stored_example_of_format_3_opens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
