#include "common/sys/cb_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_errno.h"
#include "common/sys/cb_sync.h"

enum cb_file_presence cb_file_look_up(const char *path, int flags)
{
    struct stat st;
    if (fstatat(AT_FDCWD, path, &st, flags) == 0) {
        return CB_FILE_PRESENT;
    }
    return cb_errno_is_absence(errno) ? CB_FILE_ABSENT : CB_FILE_UNKNOWN;
}

[[noreturn]] static void die(const char *verb, const char *path, int err)
{
    cb_die("cannot %s %s: %s; %s, then try again", verb, path, strerror(err), cb_errno_advice(err));
}

bool cb_file_exists(const char *path)
{
    enum cb_file_presence presence = cb_file_look_up(path, 0);
    if (presence == CB_FILE_UNKNOWN) {
        die("look up", path, errno);
    }
    return presence == CB_FILE_PRESENT;
}

bool cb_file_is_reachable(const char *path)
{
    enum cb_file_presence presence = cb_file_look_up(path, 0);
    if (presence == CB_FILE_UNKNOWN && !cb_errno_is_unreachable(errno)) {
        die("look up", path, errno);
    }
    return presence == CB_FILE_PRESENT;
}

bool cb_file_read_default(const char *path, size_t max, struct cb_buf *out)
{
    int err = cb_file_read(path, max, out);
    /* Docker creates a directory in place of a mounted file that does not exist. */
    if (err != 0 && err != EISDIR && !cb_errno_is_unreachable(err)) {
        die("read", path, err);
    }
    return err == 0;
}

int cb_file_read(const char *path, size_t max, struct cb_buf *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return errno;
    }
    ssize_t n = read(fd, cb_buf_reserve(out, max), max);
    int err = n < 0 ? errno : 0;
    cb_buf_commit(out, n > 0 ? (size_t)n : 0);
    (void)close(fd);
    return err;
}

int cb_file_sync(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    int err = fd >= 0 && cb_sync(fd) == 0 ? 0 : errno;
    if (fd >= 0) {
        (void)close(fd);
    }
    return err == EACCES || err == EINVAL ? 0 : err;
}

int cb_file_sync_name(const char *path)
{
    char *copy = cb_strdup(path);
    int err = cb_file_sync(dirname(copy));
    cb_free(copy);
    return err;
}

int cb_file_make_dir(const char *path, mode_t mode)
{
    if (mkdir(path, mode) != 0) {
        return errno == EEXIST ? 0 : errno;
    }
    return cb_file_sync_name(path);
}

static int write_whole(const char *path, struct cb_span content)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0) {
        return errno;
    }
    errno = 0;
    ssize_t n = write(fd, content.ptr, content.len);
    int err = n == (ssize_t)content.len && cb_sync(fd) == 0 ? 0 : errno;
    (void)close(fd);
    return n == (ssize_t)content.len || err != 0 ? err : ENOSPC; /* a part of it: no more room */
}

int cb_file_replace(const char *path, struct cb_span content)
{
    struct cb_buf name = CB_BUF_NULL;
    cb_buf_printf(&name, "%s.new", path);
    cb_buf_append(&name, "", 1);
    const char *temporary = (const char *)cb_buf_span(&name).ptr;
    int err = write_whole(temporary, content);
    if (err == 0 && rename(temporary, path) != 0) {
        err = errno;
    }
    cb_buf_fini(&name);
    return err != 0 ? err : cb_file_sync_name(path);
}

bool cb_file_is_deleted(const char *path, int fd)
{
    struct stat named, opened;
    if (stat(path, &named) != 0) {
        return cb_errno_is_absence(errno);
    }
    return fd >= 0 && fstat(fd, &opened) == 0 &&
           (named.st_dev != opened.st_dev || named.st_ino != opened.st_ino);
}
