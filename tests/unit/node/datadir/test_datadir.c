/* Proves what a node says of the room that it has: that on the disk, or in the map of its database
 * when there is less; and that a full map is not called a full disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/cb_mem.h"
#include "node/datadir/datadir.h"
#include "node/datadir/replaced.h"

#define MAP_SIZE (16 * CB_MIB)

static uint64_t on_disk = 1 << 30;

/* Before libc's. */
int statvfs(const char *path, struct statvfs *s)
{
    (void)path;
    *s = (struct statvfs){.f_frsize = 4096, .f_bavail = on_disk / 4096};
    return 0;
}

struct rig {
    char dir[32];
    struct datadir n;
};

static void open_rig(struct rig *r, size_t map_size)
{
    char state[64];
    struct store_error err;
    *r = (struct rig){.dir = "/tmp/cb-space-XXXXXX"};
    assert_non_null(mkdtemp(r->dir));
    (void)snprintf(state, sizeof(state), "%s/state", r->dir);
    r->n.path = r->dir;
    const struct store_lmdb_options options = {
        .dir = state, .node = "n1", .cluster = "c1", .map_size = map_size};
    assert_int_equal(store_lmdb_open(&options, &r->n.store, &err), STORE_OK);
}

static void close_rig(struct rig *r)
{
    char command[64];
    store_close(r->n.store);
    (void)snprintf(command, sizeof(command), "rm -r %s", r->dir);
    assert_int_equal(system(command), 0);
}

static void put_mib(struct store *s, uint64_t index, unsigned count)
{
    uint8_t *value = cb_calloc(1, CB_MIB);
    struct store_batch *b = store_batch_create();
    for (unsigned i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "%u", i);
        store_batch_put(b, cb_span_str(key), cb_span(value, CB_MIB));
    }
    store_commit(s, b, &(struct store_meta){.index = index});
    cb_free(value);
}

static void wait_for_no_room(const struct rig *r, bool is_full)
{
    struct datadir n = r->n;
    for (int i = 0; i < 10000; i++) {
        if (datadir_map_free(&n) == 0 && store_is_full(n.store) == is_full) {
            return;
        }
        (void)usleep(1000);
    }
    fail_msg("there is still room");
}

static void the_smaller_room_counts(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, MAP_SIZE);
    uint64_t in_map = datadir_map_free(&r.n);
    assert_true(in_map > MAP_SIZE / 2 && in_map < MAP_SIZE);
    on_disk = CB_MIB;
    assert_int_equal(datadir_free(&r.n), CB_MIB);
    on_disk = 1 << 30;
    put_mib(r.n.store, 1, 13);
    wait_for_no_room(&r, false); /* what is left is for deletes */
    assert_false(datadir_is_map_full(&r.n));
    close_rig(&r);
}

static void a_full_map_is_no_full_disk(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, MAP_SIZE);
    put_mib(r.n.store, 1, 17);
    wait_for_no_room(&r, true);
    assert_true(datadir_is_map_full(&r.n));
    close_rig(&r);
}

static void the_owner_stays_until_it_is_set(void **state)
{
    (void)state;
    struct rig r = {.dir = "/tmp/cb-space-XXXXXX"};
    assert_non_null(mkdtemp(r.dir));
    datadir_open(&r.n, r.dir, "typo", NULL, NULL);
    assert_int_equal(r.n.cluster, 0);
    datadir_set_owner(&r.n, "n1", 0xabc);
    datadir_close(&r.n);
    datadir_open(&r.n, r.dir, "other", NULL, NULL);
    assert_string_equal(r.n.owner.node, "n1");
    assert_int_equal(r.n.cluster, 0xabc);
    close_rig(&r);
}

/* Replaces the database with a new file that is at `index`, as a state transfer does. */
static void replace_database(struct rig *r, uint64_t index)
{
    struct store_usage usage;
    store_compact(r->n.store);
    do {
        (void)usleep(1000);
        store_usage(r->n.store, &usage);
    } while (usage.is_compacting);
    put_mib(r->n.store, index, 1);
    datadir_close(&r->n);
    datadir_open(&r->n, r->dir, "n1", NULL, NULL);
}

static uint64_t index_kept_in(const char *folder)
{
    struct datadir kept;
    struct store_meta meta;
    assert_int_equal(replaced_kind_of(folder), REPLACED_YES);
    datadir_open(&kept, folder, "", NULL, NULL);
    store_durable(kept.store, &meta);
    datadir_close(&kept);
    return meta.index;
}

static void the_first_and_the_newest_replaced_database_are_kept(void **state)
{
    (void)state;
    struct rig r = {.dir = "/tmp/cb-space-XXXXXX"};
    struct store_error err;
    char first[PATH_MAX];
    char newest[PATH_MAX];
    assert_non_null(mkdtemp(r.dir));
    datadir_open(&r.n, r.dir, "n1", NULL, NULL);
    datadir_path(r.dir, "state/replaced.1", first);
    datadir_path(r.dir, "state/replaced.2", newest);
    replace_database(&r, 1);
    assert_int_equal(replaced_keep(r.dir, &err), STORE_OK); /* this transfer is interrupted */
    assert_int_equal(replaced_kind_of(first), REPLACED_NOT_YET);
    assert_int_equal(replaced_bytes(r.dir), 0);
    for (uint64_t index = 2; index <= 4; index++) {
        assert_int_equal(replaced_keep(r.dir, &err), STORE_OK);
        replace_database(&r, index);
        assert_int_equal(replaced_kind_of(newest), index == 2 ? REPLACED_NO : REPLACED_YES);
    }
    assert_int_equal(index_kept_in(first), 1);
    assert_int_equal(index_kept_in(newest), 3);
    assert_true(replaced_bytes(r.dir) > 2 * CB_MIB);
    close_rig(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_owner_stays_until_it_is_set),
        cmocka_unit_test(the_smaller_room_counts),
        cmocka_unit_test(a_full_map_is_no_full_disk),
        cmocka_unit_test(the_first_and_the_newest_replaced_database_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
