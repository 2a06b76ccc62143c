/* Large values are split into pages: every size reads back, scattered free pages take any size, the
 * memory of a burst is freed, and stored examples of both formats open. */
#include "unit/node/store/store_rig.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <sys/sendfile.h>

static struct rig rig;
static uint8_t pattern[CB_STORE_VALUE_MAX];

#define DELETE SIZE_MAX

/* One commit for the keys first, first + step, ... below `end`. */
static void commit(uint64_t first, uint64_t end, uint64_t step, size_t len)
{
    static uint64_t index = 1;
    struct store_batch *b = store_batch_create();
    for (uint64_t i = first; i < end; i += step) {
        uint64_t key = __builtin_bswap64(i);
        if (len == DELETE) {
            store_batch_del(b, cb_span(&key, sizeof(key)));
        } else {
            store_batch_put(b, cb_span(&key, sizeof(key)), cb_span(pattern, len));
        }
    }
    store_commit(rig.store, b, &(struct store_meta){.index = ++index});
    rig_wait(&rig, index);
}

/* Key 0 is the only record, and its sum is the same as in every release. */
static void check_only_value(size_t len)
{
    static const uint8_t zero[8];
    struct cb_span key = cb_span(zero, sizeof(zero));
    struct cb_buf found = CB_BUF_NULL;
    struct store_meta meta;
    assert_true(rig_read(rig.store, key, &found));
    assert_true(cb_span_eq(cb_buf_span(&found), cb_span(pattern, len)));
    assert_int_equal(store_load(rig.store, rig_append_record, &found, &meta, &rig.err), STORE_OK);
    assert_int_equal(meta.record_count, 1);
    assert_int_equal(meta.record_sum, store_record_checksum(key, cb_span(pattern, len)));
    cb_buf_fini(&found);
}

static void test_every_size_replaces_another(void **state)
{
    (void)state;
    const size_t sizes[] = {4072, 4073, 20, 8144, 8145, CB_STORE_VALUE_MAX, 0};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        commit(0, 1, 1, sizes[i]);
        check_only_value(sizes[i]);
    }
    rig_reopen(&rig);
    assert_int_equal(rig_usage(&rig).live_bytes, 2 * rig_page_size()); /* no chunk is left */
}

static void test_scattered_free_pages_take_large_values(void **state)
{
    (void)state;
    commit(0, 2000, 1, 12000);
    commit(0, 2000, 2, DELETE);
    commit(0, 0, 1, 0); /* LMDB reuses pages from the second commit after it freed them */
    rig_reopen(&rig);
    struct store_usage before = rig_usage(&rig);
    assert_true(before.reusable_bytes > 10 * CB_MIB);
    commit(2000, 2010, 1, CB_MIB);
    rig_reopen(&rig);
    assert_true(rig_usage(&rig).file_bytes < before.file_bytes + CB_MIB);
}

/* Sanitizers replace the allocator, so only the other builds measure anything here. */
static void test_the_memory_of_a_burst_is_freed(void **state)
{
    (void)state;
    commit(0, 32, 1, CB_MIB);
    RIG_UNTIL(mallinfo2().uordblks < 8 * CB_MIB);
    commit(1, 32, 1, DELETE);
    check_only_value(CB_MIB);
}

static void test_stored_examples(void **state)
{
    (void)state;
    const char *const examples[] = {STORED "/format-2.mdb", STORED "/format-3.mdb"};
    char path[RIG_PATH_MAX + 16];
    (void)snprintf(path, sizeof(path), "%s/db/data.mdb", rig.dir);
    for (size_t i = 0; i < 2; i++) {
        rig_close(&rig);
        int from = open(examples[i], O_RDONLY);
        int to = open(path, O_WRONLY | O_TRUNC);
        assert_true(sendfile(to, from, NULL, CB_MIB) > 0);
        assert_int_equal(close(from) | close(to), 0);
        rig_open(&rig);
        check_only_value(9000);
        store_compact(rig.store);
        RIG_UNTIL(rig_usage(&rig).compactions == 1);
        check_only_value(9000);
    }
}

static int set_up(void **state)
{
    (void)state;
    rig_init(&rig, false);
    rig_open(&rig);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    rig_fini(&rig);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_every_size_replaces_another),
        TEST(test_scattered_free_pages_take_large_values),
        TEST(test_the_memory_of_a_burst_is_freed),
        TEST(test_stored_examples),
    };
    for (size_t i = 0; i < sizeof(pattern); i++) {
        pattern[i] = (uint8_t)(i % 251);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
