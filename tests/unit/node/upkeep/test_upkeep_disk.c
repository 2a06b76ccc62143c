/* Proves that a node checks its disk first: it exits on NFS and SMB or, at a first start, with too
 * little space, and leaves nothing that another start would take for a node. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/store/store_lmdb.h"
#include "node/upkeep/upkeep_disk.h"

static char base[] = "/tmp/cb-disk-XXXXXX";
static char data_dir[64];
static int tmpfile_error;    /* 0: none */
static off_t room = 1 << 30; /* for one file */
static uint32_t data_type, log_type;
static uint64_t data_mib, log_mib, reserve_mib;
static int exit_status;

/* Before libc's. */
int open(const char *path, int flags, ...)
{
    if ((flags & O_TMPFILE) == O_TMPFILE && tmpfile_error != 0) {
        errno = tmpfile_error;
        return -1;
    }
    va_list ap;
    va_start(ap, flags);
    mode_t mode = (flags & (O_CREAT | O_TMPFILE)) != 0 ? va_arg(ap, mode_t) : 0;
    va_end(ap);
    return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

int statfs(const char *path, struct statfs *fs)
{
    bool is_log = strstr(path, "/raft") != NULL;
    *fs = (struct statfs){.f_type = is_log ? log_type : data_type,
                          .f_frsize = 1 << 20,
                          .f_blocks = is_log ? log_mib : data_mib};
    return 0;
}

int posix_fallocate(int fd, off_t at, off_t len)
{
    (void)fd;
    return at + len <= room ? 0 : ENOSPC;
}

static int setup(void **state)
{
    (void)state;
    tmpfile_error = EOPNOTSUPP;
    data_type = log_type = OVERLAYFS_SUPER_MAGIC;
    room = 1 << 30;
    data_mib = log_mib = 1024;
    reserve_mib = 256;
    memcpy(base, "/tmp/cb-disk-XXXXXX", sizeof(base));
    assert_non_null(mkdtemp(base));
    (void)snprintf(data_dir, sizeof(data_dir), "%s/data", base);
    return 0;
}

static int teardown(void **state)
{
    char command[128];
    (void)state;
    (void)snprintf(command, sizeof(command), "rm -r %s", base);
    return system(command);
}

/* Returns what the check logs, and sets exit_status. */
static const char *check_disk(void)
{
    static char said[1024];
    int out[2];
    int status;
    assert_int_equal(pipe(out), 0);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)dup2(out[1], STDERR_FILENO);
        upkeep_disk_check(data_dir);
        upkeep_disk_check_size(data_dir, reserve_mib << 20);
        _exit(0);
    }
    assert_int_equal(close(out[1]), 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    ssize_t len = read(out[0], said, sizeof(said) - 1);
    said[len < 0 ? 0 : len] = '\0';
    assert_int_equal(close(out[0]), 0);
    assert_true(WIFEXITED(status));
    exit_status = WEXITSTATUS(status);
    assert_true(exit_status == 0 || said[0] != '\0');
    return said;
}

static void expect(int status, const char *word)
{
    assert_non_null(strstr(check_disk(), word));
    assert_int_equal(exit_status, status);
}

static void assert_empty(void)
{
    DIR *d = opendir(data_dir);
    assert_non_null(d);
    for (const struct dirent *e = readdir(d); e != NULL; e = readdir(d)) {
        assert_int_equal(e->d_name[0], '.');
    }
    assert_int_equal(closedir(d), 0);
}

static void make_node(void)
{
    char dir[80];
    struct store *s;
    struct store_error err;
    (void)snprintf(dir, sizeof(dir), "%s/state", data_dir);
    const struct store_lmdb_options options = {.dir = dir, .node = "n1", .cluster = "c1"};
    assert_int_equal(mkdir(data_dir, 0700), 0);
    assert_int_equal(store_lmdb_open(&options, &s, &err), STORE_OK);
    store_close(s);
}

static void goes_on_where_all_is_there(void **state)
{
    (void)state;
    assert_string_equal(check_disk(), "");
    assert_empty();
}

static void refuses_network_file_systems(void **state)
{
    (void)state;
    const uint32_t types[] = {NFS_SUPER_MAGIC, SMB_SUPER_MAGIC, CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC};
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        data_type = types[i];
        expect(1, i == 0 ? "NFS" : "SMB");
    }
    assert_empty();
    assert_int_equal(rmdir(data_dir), 0);
    make_node(); /* whose directory was moved there */
    expect(1, "SMB");
}

static void only_warns_where_an_earlier_release_ran(void **state)
{
    (void)state;
    char raft[80];
    make_node();
    (void)snprintf(raft, sizeof(raft), "%s/raft", data_dir);
    assert_int_equal(mkdir(raft, 0700), 0);
    log_type = NFS_SUPER_MAGIC;
    expect(1, raft);
    log_type = EXT4_SUPER_MAGIC;
    data_type = NFS_SUPER_MAGIC;
    tmpfile_error = ENOSPC; /* supported, whatever the file system of this test */
    expect(0, "disk.unsupported");
}

static void warns_on_other_shared_file_systems(void **state)
{
    (void)state;
    const uint32_t fuse = 0x65735546;
    const uint32_t types[] = {fuse, V9FS_MAGIC, CEPH_SUPER_MAGIC, OCFS2_SUPER_MAGIC};
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        data_type = types[i];
        expect(0, "disk.unsupported");
    }
}

static void refuses_a_full_disk_at_the_first_start_alone(void **state)
{
    (void)state;
    room = 1 << 20;
    expect(1, "is full");
    assert_empty();
    assert_int_equal(rmdir(data_dir), 0);
    make_node(); /* it waits for room, or has a ballast */
    assert_string_equal(check_disk(), "");
}

static void warns_of_a_volume_that_the_reserve_fills(void **state)
{
    (void)state;
    log_mib = 256;
    expect(0, "disk.too_small");
    log_mib = 1024;
    data_mib = 270; /* the node's own files need the rest */
    assert_int_equal(setenv("COOLBEANS_INSTALLATION", "serve", 1), 0);
    expect(0, "--node-options");
    data_mib = 300;
    assert_string_equal(check_disk(), "");
    data_mib = 0; /* unknown */
    assert_string_equal(check_disk(), "");
    data_mib = 20;
    reserve_mib = 0;
    assert_string_equal(check_disk(), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(goes_on_where_all_is_there, setup, teardown),
        cmocka_unit_test_setup_teardown(refuses_network_file_systems, setup, teardown),
        cmocka_unit_test_setup_teardown(only_warns_where_an_earlier_release_ran, setup, teardown),
        cmocka_unit_test_setup_teardown(warns_on_other_shared_file_systems, setup, teardown),
        cmocka_unit_test_setup_teardown(refuses_a_full_disk_at_the_first_start_alone, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(warns_of_a_volume_that_the_reserve_fills, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
