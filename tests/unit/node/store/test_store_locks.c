/* Where LMDB's table of readers lies on a file system that copies on write: in memory, with a link
 * to it as long as the database is open. Another process finds it, also over a restart of the
 * node; a crash and a copy of the directory leave nothing that matters. What it is for, a disk
 * that gets full, is in tests/system/resources/full_disk_cow.py. */
#include "unit/node/store/store_reader.h"

#include <errno.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/store/store_env.h"

static long magic = BTRFS_SUPER_MAGIC;
static bool has_no_room;

int fstatfs(int fd, struct statfs *s)
{
    (void)fd;
    *s = (struct statfs){.f_type = magic};
    return 0;
}

int fstatvfs(int fd, struct statvfs *s)
{
    (void)fd;
    *s = (struct statvfs){.f_frsize = 4096, .f_bavail = has_no_room ? 0 : 1 << 20};
    return 0;
}

int ftruncate(int fd, off_t length)
{
    errno = ENOSPC;
    return has_no_room ? -1 : (int)syscall(SYS_ftruncate, fd, length);
}

/* Of `dir`, a database of the rig; "": it is no link. */
static void read_link(const struct rig *r, const char *dir, char out[static RIG_PATH_MAX])
{
    char path[RIG_PATH_MAX + 32];
    (void)snprintf(path, sizeof(path), "%s/%s/lock.mdb", r->dir, dir);
    ssize_t len = readlink(path, out, RIG_PATH_MAX - 1);
    out[len < 0 ? 0 : len] = '\0';
}

static void start(struct rig *r, char table[static RIG_PATH_MAX])
{
    rig_init(r, false);
    rig_open(r);
    rig_put(r, 1, "a", "1");
    rig_wait(r, 1);
    read_link(r, "db", table);
}

static void test_table_is_in_memory_while_the_store_is_open(void **state)
{
    (void)state;
    struct rig r;
    struct stat st;
    char table[RIG_PATH_MAX];
    start(&r, table);
    assert_memory_equal(table, "/dev/shm/", 9);
    assert_int_equal(stat(table, &st), 0);
    assert_int_equal(st.st_blocks * 512, 8192); /* it needs no more later */
    rig_close(&r);
    assert_int_equal(access(table, F_OK), -1);
    read_link(&r, "db", table);
    assert_string_equal(table, "");
    rig_open(&r);
    rig_assert_contents(&r, "a=1;");
    rig_fini(&r);
}

/* A new link takes room, which the next start may not find. */
static void test_link_stays_on_a_full_disk(void **state)
{
    (void)state;
    struct rig r;
    char table[RIG_PATH_MAX];
    char left[RIG_PATH_MAX];
    start(&r, table);
    has_no_room = true;
    rig_close(&r);
    has_no_room = false;
    read_link(&r, "db", left);
    assert_string_equal(left, table);
    assert_int_equal(access(table, F_OK), -1);
    rig_open(&r);
    assert_int_equal(access(table, F_OK), 0);
    rig_assert_contents(&r, "a=1;");
    rig_fini(&r);
}

static void test_table_is_beside_the_database_where_blocks_stay(void **state)
{
    (void)state;
    struct rig r;
    struct stat st;
    char table[RIG_PATH_MAX];
    char path[RIG_PATH_MAX + 32];
    start(&r, table);
    magic = EXT4_SUPER_MAGIC; /* a directory that was moved after a crash: the link goes */
    rig_close(&r);
    (void)snprintf(path, sizeof(path), "%s/db/lock.mdb", r.dir);
    assert_int_equal(symlink("/dev/shm/coolbeans.nowhere/table", path), 0);
    rig_open(&r);
    assert_int_equal(lstat(path, &st), 0);
    assert_true(S_ISREG(st.st_mode));
    assert_true(st.st_blocks * 512 >= 8192);
    rig_assert_contents(&r, "a=1;");
    rig_fini(&r);
    magic = BTRFS_SUPER_MAGIC;
}

static void test_other_process_finds_it_over_a_restart(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r, false);
    struct reader reader = reader_start(&r);
    rig_open(&r);
    uint64_t index = reader_put(&r, 1, 'a');
    assert_int_equal(reader_sees(&reader), 'a');
    rig_reopen(&r);
    for (int i = 0; i < 10; i++) {
        index = reader_put(&r, index, 'b');
    }
    assert_int_equal(reader_sees(&reader), 'a');
    reader_kill(&reader);
    rig_fini(&r);
}

/* After a swap it is that of the database which came in. */
static void test_swap(void **state)
{
    (void)state;
    struct rig r;
    struct cb_buf dump = CB_BUF_NULL;
    char table[RIG_PATH_MAX];
    char incoming[RIG_PATH_MAX];
    start(&r, table);
    assert_int_equal(rig_dump(r.store, &dump, NULL), STORE_OK);
    assert_int_equal(rig_load_dump(r.store, cb_buf_span(&dump), 0, NULL), STORE_OK);
    read_link(&r, "db.new", incoming);
    assert_int_equal(store_swap(r.store, NULL), STORE_OK);
    rig_put(&r, 2, "b", "2");
    rig_wait(&r, 2);
    rig_close(&r);
    assert_string_not_equal(table, incoming);
    assert_int_equal(access(table, F_OK), -1);
    assert_int_equal(access(incoming, F_OK), -1);
    rig_open(&r);
    rig_assert_contents(&r, "a=1;b=2;");
    rig_fini(&r);
    cb_buf_fini(&dump);
}

static void test_crash_and_copy(void **state)
{
    (void)state;
    struct rig r;
    struct rig copy;
    char table[RIG_PATH_MAX];
    char other[RIG_PATH_MAX];
    char command[3 * RIG_PATH_MAX];
    rig_init(&r, false);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        rig_open(&r);
        rig_put(&r, 1, "a", "1");
        rig_wait(&r, 1);
        _exit(0);
    }
    assert_int_equal(waitpid(child, NULL, 0), child);
    rig_open(&r);
    rig_assert_contents(&r, "a=1;");
    read_link(&r, "db", table);

    rig_init(&copy, false);
    (void)snprintf(command, sizeof(command), "cp -a %s %s", r.dir, copy.dir);
    assert_int_equal(system(command), 0);
    read_link(&copy, "db", other);
    assert_string_equal(table, other);
    rig_open(&copy);
    read_link(&copy, "db", other);
    assert_string_not_equal(table, other);
    for (uint64_t i = 2; i < 5; i++) { /* each has its own transactions */
        rig_put(&copy, i, "b", "copy");
        rig_wait(&copy, i);
    }
    rig_put(&r, 2, "b", "2");
    rig_wait(&r, 2);
    rig_reopen(&r);
    rig_assert_contents(&r, "a=1;b=2;");
    rig_reopen(&copy);
    rig_assert_contents(&copy, "a=1;b=copy;");
    rig_fini(&copy);
    rig_fini(&r);
}

/* Opens the database of a new store by itself, so that the test decides when it is trimmed. */
static struct store_env *start_env(struct rig *r, char table[static RIG_PATH_MAX])
{
    struct store_env *e;
    char path[RIG_PATH_MAX + 32];
    start(r, table);
    rig_close(r);
    (void)snprintf(path, sizeof(path), "%s/db", r->dir);
    assert_int_equal(store_env_open(path, 64 * CB_MIB, STORE_ENV_EXISTING, &e, &r->err), STORE_OK);
    return e;
}

static void write_and_finish(struct rig *r, struct store_env *e)
{
    assert_int_equal(store_env_set_local(e, "note", cb_span_str("x"), &r->err), STORE_OK);
    store_env_unref(e);
    rig_open(r);
    rig_assert_contents(r, "a=1;");
    rig_fini(r);
}

static void test_trim_on_a_full_disk(void **state)
{
    (void)state;
    static const char filler[CB_STORE_LOCAL_MAX / 2];
    struct rig r;
    char table[RIG_PATH_MAX];
    struct store_env *e = start_env(&r, table);
    for (char name[] = "a"; name[0] <= 'z'; name[0]++) { /* an open would now extend the file */
        assert_int_equal(store_env_set_local(e, name, cb_span(filler, sizeof(filler)), &r.err),
                         STORE_OK);
    }
    has_no_room = true;
    assert_true(store_env_trim(e));
    has_no_room = false;
    write_and_finish(&r, e);
}

static void test_trim_after_the_table_was_removed(void **state)
{
    (void)state;
    struct rig r;
    char table[RIG_PATH_MAX];
    struct store_env *e = start_env(&r, table);
    assert_int_equal(unlink(table), 0);
    *strrchr(table, '/') = '\0';
    assert_int_equal(rmdir(table), 0);
    assert_int_equal(mkdir(table, 0700), 0);
    assert_int_equal(chmod(table, 0755), 0); /* not this user's alone */
    assert_false(store_env_trim(e));
    assert_int_equal(rmdir(table), 0);
    assert_true(store_env_trim(e));
    write_and_finish(&r, e);
}

static void test_trim_waits_for_descriptors(void **state)
{
    (void)state;
    struct rig r;
    struct rlimit before;
    char table[RIG_PATH_MAX];
    struct store_env *e = start_env(&r, table);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, before.rlim_max}), 0);
    bool is_trimmed = store_env_trim(e);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_false(is_trimmed);
    assert_true(store_env_trim(e));
    write_and_finish(&r, e);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_table_is_in_memory_while_the_store_is_open),
        cmocka_unit_test(test_link_stays_on_a_full_disk),
        cmocka_unit_test(test_table_is_beside_the_database_where_blocks_stay),
        cmocka_unit_test(test_other_process_finds_it_over_a_restart),
        cmocka_unit_test(test_swap),
        cmocka_unit_test(test_crash_and_copy),
        cmocka_unit_test(test_trim_on_a_full_disk),
        cmocka_unit_test(test_trim_after_the_table_was_removed),
        cmocka_unit_test(test_trim_waits_for_descriptors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
