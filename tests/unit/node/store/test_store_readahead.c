/* Scattered reads and changes request only their own pages, while walks and sequences read ahead.
 * It watches the advice to the kernel, because the page cache is not the test's own. */
#include "unit/node/store/store_rig.h"

#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/syscall.h>

enum { RECORDS = 2048, VALUE_BYTES = 3000, FAR = 61 };

static struct rig rig;
static _Atomic uintptr_t map;                 /* which has the advice MADV_RANDOM */
static atomic_bool is_requested[4 * RECORDS]; /* by page */

int madvise(void *start, size_t len, int advice)
{
    if (advice == MADV_RANDOM) {
        map = (uintptr_t)start;
    }
    for (size_t at = 0; advice == MADV_WILLNEED && at < len; at += 4096) {
        uintptr_t page = ((uintptr_t)start + at - map) / 4096;
        if (page < 4 * RECORDS) {
            is_requested[page] = true;
        }
    }
    return (int)syscall(SYS_madvise, start, len, advice);
}

/* Returns the pages that were requested since the last call, and forgets all accesses. */
static unsigned take_requested(void)
{
    unsigned n = 0;
    rig_reopen(&rig);
    for (size_t i = 0; i < 4 * RECORDS; i++) {
        n += atomic_exchange(&is_requested[i], false);
    }
    return n;
}

static struct cb_span key_of(uint32_t number)
{
    static uint32_t key;
    key = __builtin_bswap32(number);
    return cb_span(&key, sizeof(key));
}

static void write_each(uint32_t step, size_t len)
{
    static uint8_t value[CB_MIB];
    static uint64_t index;
    struct store_batch *b = store_batch_create();
    for (uint32_t i = 0; i < RECORDS; i += step) {
        store_batch_put(b, key_of(i), cb_span(value, len));
    }
    store_commit(rig.store, b, &(struct store_meta){.index = ++index, .term = 1});
    rig_wait(&rig, index);
}

static void read_each(uint32_t step)
{
    for (uint32_t i = 0; i < RECORDS; i += step) {
        struct cb_buf value = CB_BUF_NULL;
        assert_int_equal(store_read(rig.store, key_of(i), &value, &rig.err), STORE_OK);
        cb_buf_fini(&value);
    }
}

static bool stop(CB_UNUSED void *data, CB_UNUSED struct cb_span key, CB_UNUSED struct cb_span value)
{
    return false;
}

static void only_dense_accesses_read_ahead(CB_UNUSED void **state)
{
    struct store_meta meta;
    rig_init(&rig, false);
    rig_open(&rig);
    assert_true(map != 0);
    write_each(1, VALUE_BYTES);
    (void)take_requested();
    read_each(FAR);
    write_each(FAR, VALUE_BYTES);
    assert_int_equal(take_requested(), 0);

    assert_int_equal(store_load(rig.store, stop, NULL, &meta, &rig.err), STORE_STOPPED);
    assert_true(take_requested() > 0);
    read_each(1);
    assert_true(take_requested() > RECORDS / 2);

    write_each(RECORDS, CB_MIB);
    read_each(RECORDS);
    assert_in_range(take_requested(), 192, 512);
    write_each(RECORDS, 0);
    assert_in_range(take_requested(), 192, 512);
    rig_fini(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_dense_accesses_read_ahead)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
