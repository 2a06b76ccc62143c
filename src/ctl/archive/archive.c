#include "ctl/archive/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_math.h"
#include "common/base/cb_tube_name.h"

#define PAUSE_FIXED (8 + 1)

void archive_pause_add(struct cb_buf *pauses, const struct archive_pause *pause)
{
    cb_put_u64(pauses, pause->until_ns);
    cb_put_u8(pauses, (uint8_t)pause->tube.len);
    cb_buf_append(pauses, pause->tube.ptr, pause->tube.len);
}

bool archive_pause_next(struct cb_span *pauses, struct archive_pause *out)
{
    if (pauses->len < PAUSE_FIXED) {
        return false;
    }
    out->until_ns = cb_load_le(pauses->ptr, 8);
    out->tube = cb_span(pauses->ptr + PAUSE_FIXED, pauses->ptr[8]);
    size_t len = PAUSE_FIXED + out->tube.len;
    if (len > pauses->len || !cb_tube_name_is_valid(out->tube)) {
        return false;
    }
    *pauses = cb_span(pauses->ptr + len, pauses->len - len);
    return true;
}

uint64_t archive_skip_ids(uint64_t id, uint64_t gap)
{
    return id + cb_min(gap, cb_excess(CB_ID_RAISED_MAX, id) / 2);
}

uint32_t archive_seconds_until(uint64_t then_ns, uint64_t now_ns)
{
    uint64_t seconds = then_ns > now_ns ? (then_ns - now_ns - 1) / CB_NS_PER_S + 1 : 0;
    return seconds < UINT32_MAX ? (uint32_t)seconds : UINT32_MAX;
}

bool archive_fail_errno(struct cb_buf *error, const char *verb, const char *path)
{
    return CB_FAIL(error, "cannot %s %s: %s", verb, path, strerror(errno));
}

bool archive_sync_dir(const char *path, struct cb_buf *error)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool ok = (fd >= 0 && fsync(fd) == 0) || archive_fail_errno(error, "sync", path);
    if (fd >= 0) {
        (void)close(fd);
    }
    return ok;
}

void archive_path(char out[static PATH_MAX], const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    int len = vsnprintf(out, PATH_MAX, fmt, ap);
    va_end(ap);
    if (len < 0 || len >= PATH_MAX) {
        cb_die("the path %.80s... is too long", out);
    }
}

static const char *temporary_dir(void)
{
    const char *dir = getenv("TMPDIR");
    if (dir != NULL && dir[0] != '\0') {
        return dir;
    }
    return access("/var/tmp", W_OK) == 0 ? "/var/tmp" : P_tmpdir;
}

bool archive_fail_temporary(struct cb_buf *error)
{
    const char *cause = strerror(errno);
    return CB_FAIL(error, "cannot use a temporary file in %s: %s; set TMPDIR to another directory",
                   temporary_dir(), cause);
}

FILE *archive_temporary_file(struct cb_buf *error)
{
    char path[PATH_MAX];
    archive_path(path, "%s/coolbeans-XXXXXX", temporary_dir());
    int fd = mkostemp(path, O_CLOEXEC);
    FILE *file = fd >= 0 && unlink(path) == 0 ? fdopen(fd, "w+") : NULL;
    if (file == NULL) {
        archive_fail_temporary(error);
        if (fd >= 0) {
            (void)close(fd);
        }
    }
    return file;
}
