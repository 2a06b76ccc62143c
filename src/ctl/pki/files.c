#include "ctl/pki/files.h"

#include <errno.h>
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

bool files_exist(const char *path)
{
    return access(path, F_OK) == 0;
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

void files_make_parents(const char *path)
{
    struct path p = files_path("%s", path);
    for (char *slash = p.text; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (!files_exist(p.text) && cb_file_make_dir(p.text, 0755) == 0) {
            (void)chmod(p.text, 0755); /* whatever the umask: a daemon must get through */
        }
    }
}

bool files_write(
    const char *path, struct cb_span text, mode_t mode, gid_t group, struct cb_buf *error)
{
    struct path temporary = files_path("%s.XXXXXX", path);
    files_make_parents(path);
    int fd = mkstemp(temporary.text);
    if (fd < 0) {
        return failed("write", path, errno, error);
    }
    errno = ENOSPC; /* what a short write means */
    bool ok = write(fd, text.ptr, text.len) == (ssize_t)text.len &&
              fchown(fd, (uid_t)-1, group) == 0 && fchmod(fd, mode) == 0 && cb_sync(fd) == 0 &&
              rename(temporary.text, path) == 0 && (errno = cb_file_sync_name(path)) == 0;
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
    for (unsigned n = 2; files_exist(name.text); n++) {
        name = files_path("%s.%s-%u", path, stamp, n);
    }
    return name;
}

bool files_move(const char *from, const char *to, struct cb_buf *error)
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
    return files_move(path, files_unused_name(path).text, error);
}
