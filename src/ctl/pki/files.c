#include "ctl/pki/files.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/sys/cb_file.h"
#include "common/sys/cb_sync.h"
#include "common/tls/tls.h"

struct path files_path(const char *fmt, ...)
{
    struct path p;
    va_list args;
    va_start(args, fmt);
    int len = vsnprintf(p.text, sizeof p.text, fmt, args);
    va_end(args);
    if (len < 0 || (size_t)len >= sizeof p.text) {
        cb_die("the path %.60s... is too long", p.text);
    }
    return p;
}

static bool failed(const char *verb, const char *path, int err, struct cb_buf *error)
{
    return CB_FAIL(error, "cannot %s %s: %s", verb, path, strerror(err));
}

bool files_read(const char *path, struct cb_buf *out, struct cb_buf *error)
{
    int err = cb_file_read(path, TLS_FILE_MAX + 1, out);
    err = cb_buf_len(out) > TLS_FILE_MAX ? EFBIG : err;
    return err == 0 || failed("read", path, err, error);
}

bool files_read_if_present(const char *path, struct cb_buf *out, struct cb_buf *error)
{
    return !cb_file_exists(path) || files_read(path, out, error);
}

/* Ignores the umask, because a daemon must get through. Returns 0 or the error. */
static int make_open_dir(const char *path)
{
    mode_t mask = umask(022);
    int err = cb_file_make_dir(path, 0755);
    (void)umask(mask);
    if (err == 0) {
        (void)chmod(path, 0755); /* for a default ACL, which replaces the umask */
    }
    return err;
}

bool files_make_parents(const char *path, struct cb_buf *error)
{
    struct path p = files_path("%s", path);
    for (char *slash = p.text; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        int err = cb_file_exists(p.text) ? 0 : make_open_dir(p.text);
        if (err != 0) {
            return failed("create", p.text, err, error);
        }
    }
    return true;
}

static bool fill(int fd, struct cb_span text, mode_t mode, gid_t group)
{
    errno = ENOSPC; /* what a short write means */
    return write(fd, text.ptr, text.len) == (ssize_t)text.len &&
           fchown(fd, (uid_t)-1, group) == 0 && fchmod(fd, mode) == 0 && cb_sync(fd) == 0;
}

/* Returns a file without a name beside `path`, which a kill cannot leave behind. Returns -1 if the
 * file system has no such files, or if /proc is missing, which give_name needs. */
static int open_unnamed(const char *path)
{
    struct path copy = files_path("%s", path);
    return access("/proc/self/fd", X_OK) == 0
               ? open(dirname(copy.text), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600)
               : -1;
}

/* linkat cannot replace a file, so that takes a temporary name. */
static bool give_name(int fd, const char *path, const char *temporary)
{
    struct path self = files_path("/proc/self/fd/%d", fd);
    return linkat(AT_FDCWD, self.text, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0 ||
           (errno == EEXIST &&
            linkat(AT_FDCWD, self.text, AT_FDCWD, temporary, AT_SYMLINK_FOLLOW) == 0 &&
            rename(temporary, path) == 0);
}

bool files_write(
    const char *path, struct cb_span text, mode_t mode, gid_t group, struct cb_buf *error)
{
    struct path temporary = files_path("%s.partial", path);
    if (!files_make_parents(path, error)) {
        return false;
    }
    if (unlink(temporary.text) != 0 && errno != ENOENT) {
        return failed("write", path, errno, error);
    }
    int fd = open_unnamed(path);
    bool is_named = fd < 0;
    if (is_named) {
        fd = open(temporary.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    }
    if (fd < 0) {
        return failed("write", path, errno, error);
    }
    bool ok =
        fill(fd, text, mode, group) &&
        (is_named ? rename(temporary.text, path) == 0 : give_name(fd, path, temporary.text)) &&
        (errno = cb_file_sync_name(path)) == 0;
    if (!ok) {
        (void)failed("write", path, errno, error);
        (void)unlink(temporary.text);
    }
    (void)close(fd);
    return ok;
}

bool files_has_text(const char *path, struct cb_span text)
{
    struct cb_buf found = CB_BUF_NULL;
    bool is_same =
        cb_file_read(path, text.len + 1, &found) == 0 && cb_span_eq(cb_buf_span(&found), text);
    cb_buf_fini(&found);
    return is_same;
}

struct path files_unused_name(const char *path)
{
    char stamp[32];
    struct tm tm;
    time_t now = time(NULL);
    (void)strftime(stamp, sizeof stamp, "%Y%m%d-%H%M%S", gmtime_r(&now, &tm));
    struct path name = files_path("%s.%s", path, stamp);
    for (unsigned n = 2; cb_file_exists(name.text); n++) {
        name = files_path("%s.%s-%u", path, stamp, n);
    }
    return name;
}

static bool move(const char *from, const char *to, struct cb_buf *error)
{
    if (rename(from, to) != 0) {
        return errno == ENOENT || failed("rename", from, errno, error);
    }
    printf("moved %s to %s\n", from, to);
    int err = cb_file_sync_name(to);
    err = err != 0 ? err : cb_file_sync_name(from);
    return err == 0 || failed("sync the rename of", from, err, error);
}

bool files_set_aside(const char *path, struct cb_buf *error)
{
    return move(path, files_unused_name(path).text, error);
}
