/* Proves that a new file of the log appears complete and durable or not at all, that it replaces
 * no file, and that the leftover of a crash does no harm. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/log/log_uv.h"

#define SIZE (64 * CB_KIB)

static char dir[32];
static struct log_disk *disk;
static int (*on_sync)(int fd);
static char syncs[64];

int __wrap_fsync(int fd);
int __wrap_fsync(int fd)
{
    return on_sync != NULL ? on_sync(fd) : 0;
}

static int create(const char *name, size_t size)
{
    struct log_file *file;
    int error = disk->ops->create(disk, name, size, 0, &file);
    if (error == 0) {
        disk->ops->close(disk, file);
    }
    return error;
}

static size_t size_of(const char *name)
{
    char path[64];
    struct stat st;
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return stat(path, &st) == 0 ? (size_t)st.st_size : 0;
}

/* Earlier releases skip the hidden files, and only those. */
static void assert_files(unsigned visible, unsigned hidden)
{
    unsigned counts[2] = {0};
    DIR *d = opendir(dir);
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        counts[e->d_name[0] == '.']++;
    }
    assert_int_equal(closedir(d), 0);
    assert_int_equal(counts[0], visible);
    assert_int_equal(counts[1] - 2, hidden);
}

static int record_sync(int fd)
{
    struct stat st;
    size_t len = strlen(syncs);
    assert_int_equal(fstat(fd, &st), 0);
    (void)snprintf(syncs + len, sizeof syncs - len, "%s:%s ",
                   S_ISDIR(st.st_mode) ? "folder" : "file",
                   size_of("open-1") == SIZE ? "named" : "unnamed");
    return 0;
}

static void the_file_is_durable_before_its_name(void **state)
{
    (void)state;
    on_sync = record_sync;
    assert_int_equal(create("open-1", SIZE), 0);
    assert_string_equal(syncs, "file:unnamed folder:named ");
    assert_files(1, 0);
}

static void no_file_is_replaced(void **state)
{
    (void)state;
    assert_int_equal(create("open-1", SIZE), 0);
    assert_int_equal(create("open-1", 2 * SIZE), EEXIST);
    assert_int_equal(size_of("open-1"), SIZE);
    assert_files(1, 0);
}

static int exceed_quota(int fd)
{
    (void)fd;
    errno = EDQUOT;
    return -1;
}

static void a_failure_leaves_nothing(void **state)
{
    (void)state;
    on_sync = exceed_quota;
    assert_int_equal(create("open-1", SIZE), ENOSPC);
    assert_files(0, 0);
}

static int create_vote(int fd)
{
    (void)fd;
    on_sync = NULL;
    return create("term-vote", 2 * SIZE);
}

static void two_creations_can_overlap(void **state)
{
    (void)state;
    on_sync = create_vote;
    assert_int_equal(create("open-1", SIZE), 0);
    assert_true(size_of("open-1") == SIZE && size_of("term-vote") == 2 * SIZE);
}

static int crash(int fd)
{
    (void)fd;
    _exit(0);
}

static void crash_while_creating(const char *name)
{
    pid_t child = fork();
    if (child == 0) {
        on_sync = crash;
        _exit(create(name, 2 * SIZE));
    }
    assert_int_equal(waitpid(child, NULL, 0), child);
}

static void a_leftover_is_hidden_and_never_reused(void **state)
{
    (void)state;
    crash_while_creating("open-1");
    crash_while_creating("open-2");
    assert_files(0, 2);
    assert_int_equal(create("open-1", SIZE), 0);
    assert_int_equal(size_of("open-1"), SIZE);
    log_uv_remove_drafts(dir);
    assert_files(1, 0);
}

static int set_up(void **state)
{
    (void)state;
    on_sync = NULL;
    (void)snprintf(dir, sizeof dir, "/tmp/log-create-XXXXXX");
    assert_non_null(mkdtemp(dir));
    disk = log_uv_open(NULL, dir);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_true(disk->ops->remove(disk, "open-1") == 0 &&
                disk->ops->remove(disk, "term-vote") == 0);
    log_uv_close(disk);
    return rmdir(dir);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_file_is_durable_before_its_name),
        TEST(no_file_is_replaced),
        TEST(a_failure_leaves_nothing),
        TEST(two_creations_can_overlap),
        TEST(a_leftover_is_hidden_and_never_reused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
