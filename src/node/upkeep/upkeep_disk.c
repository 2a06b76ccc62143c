#include "node/upkeep/upkeep_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/sys/cb_errno.h"
#include "common/sys/cb_file.h"
#include "node/datadir/datadir.h"
#include "node/store/store_lmdb.h"

/* For the first files of the log, the state and the ballast. */
#define FIRST_ROOM (32 * CB_MIB)

/* An unnamed file; -1: there is none to be had now, on a full disk for example. */
static int open_unnamed(const char *dir)
{
    int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR || errno == EINVAL)) {
        cb_die("the file system of %s has no unnamed files (O_TMPFILE), which the raft log needs; "
               "put the data directory on a local file system such as ext4, xfs or btrfs",
               dir);
    }
    return fd;
}

/* The log may lie on another file system than the rest. */
static void check_log(const char *data_dir)
{
    char path[PATH_MAX];
    datadir_path(data_dir, "raft", path);
    int fd = open_unnamed(access(path, F_OK) == 0 ? path : data_dir);
    if (fd >= 0) {
        (void)close(fd);
    }
}

static bool is_new(const char *data_dir)
{
    char path[PATH_MAX];
    struct store_identity ignored;
    datadir_path(data_dir, "state", path);
    return store_lmdb_identity(path, &ignored, NULL) == STORE_NOT_FOUND;
}

/* Tried, since what statvfs says is not what quotas and file systems say. */
static void check_room(const char *data_dir)
{
    int fd = open_unnamed(data_dir);
    int code = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)FIRST_ROOM);
    if (fd >= 0) {
        (void)close(fd); /* and it is gone */
    }
    if (code == ENOSPC || code == EDQUOT) {
        cb_die("the disk of %s is full: a new node needs %d MiB there; free disk space, then start "
               "it again",
               data_dir, (int)(FIRST_ROOM / CB_MIB));
    }
    if (code != 0) {
        cb_die("cannot write to %s: %s: %s, then start the node again", data_dir, strerror(code),
               cb_errno_advice(code));
    }
}

void upkeep_disk_check(const char *data_dir)
{
    if ((errno = cb_file_make_dir(data_dir, 0700)) != 0) {
        cb_die("cannot create the directory %s: %s", data_dir, strerror(errno));
    }
    check_log(data_dir);
    if (is_new(data_dir)) {
        check_room(data_dir);
    }
}
