/* Proves that the store works with the page size of this run, on the records that LMDB before
 * 0.9.30 cannot split. It refuses large pages with such an LMDB, and any with LMDB 1.0. */
#include "unit/node/store/store_rig.h"

#include <lmdb.h>
#include <stdio.h>
#include <string.h>

#define SMALL_PAGE 4096
#define LMDB_PAGE_MAX 32768

static bool is_old, is_new;

char *__real_mdb_version(int *major, int *minor, int *patch); /* NOLINT: the linker's names */
char *__wrap_mdb_version(int *major, int *minor, int *patch); /* NOLINT */

char *__wrap_mdb_version(int *major, int *minor, int *patch) /* NOLINT */
{
    char *text = __real_mdb_version(major, minor, patch);
    *patch = is_old ? 29 : *patch;
    *major += is_new;
    return text;
}

static void put(struct store_batch *b, const char *prefix, unsigned number, size_t len)
{
    static const uint8_t value[LMDB_PAGE_MAX];
    char key[32];
    (void)snprintf(key, sizeof(key), "%s%04u", prefix, number);
    store_batch_put(b, cb_span_str(key), cb_span(value, len));
}

/* The 18th large record splits the page. In the middle of the keys, all 18 would be on one side. */
static void test_a_page_of_large_and_small_records_is_split(void **state)
{
    (void)state;
    struct rig r;
    struct store_meta meta;
    struct cb_buf ignored = CB_BUF_NULL;
    rig_init(&r, false);
    rig_open(&r);
    struct store_batch *b = store_batch_create();
    for (unsigned i = 0; i < 19; i++) {
        put(b, "small", i, 1);
    }
    store_commit(r.store, b, &(struct store_meta){.index = 1});
    for (unsigned i = 1; i <= 40; i++) {
        rig_wait(&r, i);
        b = store_batch_create();
        put(b, "large", i, rig_page_size() / 18 - 16);
        store_commit(r.store, b, &(struct store_meta){.index = i + 1});
    }
    rig_wait(&r, 41);
    assert_int_equal(store_load(r.store, rig_append_record, &ignored, &meta, &r.err), STORE_OK);
    assert_int_equal(meta.record_count, 59);
    cb_buf_fini(&ignored);
    rig_fini(&r);
}

static void assert_old_lmdb_opens_only_small_pages(struct rig *r)
{
    is_old = true;
    enum store_result result = rig_try_open(r);
    is_old = false;
    if (rig_page_size() == SMALL_PAGE) {
        assert_int_equal(result, STORE_OK);
        rig_close(r);
    } else {
        assert_int_equal(result, STORE_NEWER_FORMAT);
        assert_non_null(strstr(r->err.text, "0.9.30"));
    }
}

static void test_an_old_lmdb_refuses_large_pages(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r, false);
    assert_old_lmdb_opens_only_small_pages(&r);
    rig_open(&r);
    rig_put(&r, 1, "a", "1");
    rig_wait(&r, 1);
    rig_close(&r);
    assert_old_lmdb_opens_only_small_pages(&r);
    rig_open(&r);
    rig_assert_contents(&r, "a=1;");
    rig_fini(&r);
}

static void test_lmdb_1_is_refused_and_the_data_is_kept(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r, false);
    for (uint64_t index = 1; index <= 2; index++) { /* a new directory, then a used one */
        is_new = true;
        enum store_result result = rig_try_open(&r);
        is_new = false;
        assert_int_equal(result, STORE_NEWER_FORMAT);
        rig_open(&r);
        rig_assert_contents(&r, index == 1 ? "" : "a=1;");
        rig_put(&r, index, "a", "1");
        rig_wait(&r, index);
        rig_close(&r);
    }
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_page_of_large_and_small_records_is_split),
        cmocka_unit_test(test_an_old_lmdb_refuses_large_pages),
        cmocka_unit_test(test_lmdb_1_is_refused_and_the_data_is_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
