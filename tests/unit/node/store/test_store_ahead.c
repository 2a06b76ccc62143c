/* The store requests the pages that it needs and few others, and no corrupt page harms that.
 * The test watches the advice to the kernel, because the page cache is not its own. */
#include "unit/node/store/store_rig.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "node/store/store_env_internal.h"
#include "node/store/store_page.h"

enum { RECORDS = 3000, FAR = 61, PAGES_MAX = 1 << 16 };

static struct rig rig;
static atomic_bool is_requested[PAGES_MAX];

int posix_fadvise(int fd, off_t at, off_t len, int advice)
{
    for (off_t n = 0; advice == POSIX_FADV_WILLNEED && n < len; n += (off_t)rig_page_size()) {
        is_requested[(size_t)(at + n) / rig_page_size() % PAGES_MAX] = true;
    }
    return (int)syscall(SYS_fadvise64, fd, at, len, advice);
}

/* Returns the number of pages that were requested since the last call. */
static size_t take_requested(void)
{
    size_t n = 0;
    for (size_t i = 0; i < PAGES_MAX; i++) {
        n += atomic_exchange(&is_requested[i], false);
    }
    return n;
}

static struct cb_span key_at(CB_UNUSED const void *data, size_t number)
{
    static uint32_t keys[RECORDS];
    keys[number] = __builtin_bswap32((uint32_t)number);
    return cb_span(&keys[number], sizeof(keys[0]));
}

static void write_each(size_t step, size_t len)
{
    static uint8_t value[CB_MIB];
    static uint64_t index;
    struct store_batch *b = store_batch_create();
    for (size_t i = 0; i < RECORDS; i += step) {
        store_batch_put(b, key_at(NULL, i), cb_span(value, len));
    }
    store_commit(rig.store, b, &(struct store_meta){.index = ++index, .term = 1});
    rig_wait(&rig, index);
}

static void expect_found(CB_UNUSED void *data,
                         CB_UNUSED size_t i,
                         bool is_found,
                         CB_UNUSED struct cb_span value)
{
    assert_true(is_found);
}

static void read_each(size_t step)
{
    struct cb_span keys[RECORDS];
    size_t n = 0;
    for (size_t i = 0; i < RECORDS; i += step) {
        keys[n++] = key_at(NULL, i);
    }
    assert_int_equal(store_read_many(rig.store, keys, n, expect_found, NULL, &rig.err), STORE_OK);
}

static bool go_on(void *data, CB_UNUSED struct cb_span key, CB_UNUSED struct cb_span value)
{
    return data != NULL;
}

static size_t live_pages(void)
{
    rig_reopen(&rig);
    (void)take_requested();
    return rig_usage(&rig).live_bytes / rig_page_size();
}

static int set_up(CB_UNUSED void **state)
{
    rig_init(&rig, false);
    rig_open(&rig);
    write_each(1, rig_page_size() / 4);
    write_each(7, rig_page_size() / 4); /* which scatters the leaves */
    (void)take_requested();
    return 0;
}

static int tear_down(CB_UNUSED void **state)
{
    rig_fini(&rig);
    return 0;
}

static void scattered_keys_get_their_leaves(CB_UNUSED void **state)
{
    const size_t keys = RECORDS / FAR + 1;
    read_each(FAR);
    assert_in_range(take_requested(), keys, keys + 10);
    write_each(FAR, 1);
    assert_in_range(take_requested(), keys, keys + 10);
}

static void large_values_get_their_pages(CB_UNUSED void **state)
{
    const size_t keys = RECORDS / FAR + 1;
    for (size_t pages = 1; pages <= 21; pages += 20) {
        write_each(FAR, pages * (rig_page_size() - 100));
        (void)take_requested();
        read_each(FAR);
        assert_in_range(take_requested(), keys * (pages + 1), keys * (pages + 1) + 30);
        write_each(FAR, 1);
        assert_in_range(take_requested(), keys * (pages + 1), keys * (pages + 1) + 30);
    }
}

static void a_walk_gets_every_page_but_not_at_once(CB_UNUSED void **state)
{
    write_each(FAR, 21 * rig_page_size());
    write_each(FAR + 1, rig_page_size() - 100);
    size_t live = live_pages();
    assert_int_equal(store_load(rig.store, go_on, &rig, NULL, &rig.err), STORE_OK);
    assert_in_range(take_requested(), live - 20, live);
    assert_int_equal(store_load(rig.store, go_on, NULL, NULL, &rig.err), STORE_STOPPED);
    assert_in_range(take_requested(), 1, 3 * CB_MIB / rig_page_size());
}

static void the_check_at_a_start_gets_the_leaves(CB_UNUSED void **state)
{
    size_t live = live_pages();
    rig_reopen(&rig);
    assert_in_range(take_requested(), live - 20, live + 20);
}

static void use_everything(struct store_ahead *a)
{
    const struct store_ahead_keys keys = {NULL, RECORDS, key_at};
    for (size_t i = 0; i < RECORDS;) {
        size_t next = store_ahead_request(a, keys, i);
        assert_in_range(next, i + 1, RECORDS);
        i = next;
    }
    for (size_t i = 0; i < RECORDS; i++) {
        store_ahead_walk(a, key_at(NULL, i));
    }
    store_ahead_destroy(a);
}

/* LMDB itself could fault on these pages, so only the requests run. The sanitizers judge them. */
static void corrupt_pages_only_end_the_requests(CB_UNUSED void **state)
{
    enum { ROUNDS = 30 };
    char path[RIG_PATH_MAX + 8];
    struct store_ahead *aheads[ROUNDS];
    struct store_env *e;
    struct cb_rng rng;
    struct stat st;
    MDB_txn *txn;
    int fd;
    cb_rng_init(&rng, rig_seed("corrupt_pages"));
    write_each(FAR, 3 * rig_page_size());
    rig_close(&rig);
    (void)snprintf(path, sizeof path, "%s/db", rig.dir);
    assert_int_equal(store_env_open(path, 256 * CB_MIB, STORE_ENV_UNLOCKED, &e, &rig.err),
                     STORE_OK);
    assert_int_equal(store_env_begin_read(e, &txn, &rig.err), STORE_OK);
    assert_true(mdb_env_get_fd(e->env, &fd) == 0 && fstat(fd, &st) == 0);
    for (size_t i = 0; i < ROUNDS; i++) {
        aheads[i] = store_ahead_create(e, txn);
    }
    for (size_t i = 0; i < ROUNDS; i++) {
        for (off_t at = 2 * (off_t)e->page_size; at < st.st_size; at += (off_t)e->page_size) {
            uint16_t kind = 0;
            uint8_t byte = (uint8_t)cb_rng_u64(&rng);
            assert_int_equal(pread(fd, &kind, sizeof kind, at + PAGE_FLAGS_AT), sizeof kind);
            if (kind == PAGE_BRANCH || (kind == PAGE_LEAF && cb_rng_chance(&rng, 1, 20))) {
                size_t within = kind == PAGE_BRANCH ? e->page_size : 2 * PAGE_HEAD;
                assert_int_equal(pwrite(fd, &byte, 1, at + (off_t)cb_rng_below(&rng, within)), 1);
            }
        }
        use_everything(aheads[i]);
    }
    store_env_end_read(e, txn);
    store_env_unref(e);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(scattered_keys_get_their_leaves),        TEST(large_values_get_their_pages),
        TEST(a_walk_gets_every_page_but_not_at_once), TEST(the_check_at_a_start_gets_the_leaves),
        TEST(corrupt_pages_only_end_the_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
