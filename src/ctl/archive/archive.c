#include "ctl/archive/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_extras.h"
#include "common/base/cb_group.h"
#include "common/base/cb_math.h"
#include "common/base/cb_tube_name.h"

struct cb_span archive_job_origin(const struct archive_job *job)
{
    struct cb_extras x;
    return cb_extras_decode(job->extras, &x) ? x.origin : CB_SPAN_NULL;
}

void archive_job_uncount_edits(struct archive_job *job)
{
    struct cb_extras x;
    if (cb_extras_decode(job->extras, &x)) {
        job->counts[ARCHIVE_RESERVES] = cb_extras_runs(&x, job->counts[ARCHIVE_RESERVES]);
        job->counts[ARCHIVE_RELEASES] = (uint32_t)cb_excess(job->counts[ARCHIVE_RELEASES], x.edits);
    }
}

static void put_name(struct cb_buf *out, struct cb_span name)
{
    cb_put_u8(out, (uint8_t)name.len);
    cb_buf_append(out, name.ptr, name.len);
}

static struct cb_span get_name(struct cb_reader *r)
{
    size_t len = cb_get_u8(r);
    r->failed |= len > (size_t)(r->end - r->p);
    struct cb_span name = cb_span(r->p, r->failed ? 0 : len);
    r->p += name.len;
    return name;
}

bool archive_pause_is_pattern(const struct archive_pause *pause)
{
    return pause->group.len == 0 && cb_tube_pattern_is_valid(pause->tube);
}

/* No tube has an empty name, so that announces a group. */
void archive_pause_add(struct cb_buf *pauses, const struct archive_pause *pause)
{
    cb_put_u64(pauses, pause->until_ns);
    if (pause->group.len > 0) {
        cb_put_u8(pauses, 0);
        put_name(pauses, pause->group);
    }
    put_name(pauses, pause->tube);
}

bool archive_pause_next(struct cb_span *pauses, struct archive_pause *out)
{
    struct cb_reader r;
    if (pauses->len == 0) {
        return false;
    }
    cb_reader_init(&r, *pauses);
    *out = (struct archive_pause){.until_ns = cb_get_u64(&r)};
    out->tube = get_name(&r);
    if (out->tube.len == 0) {
        out->group = get_name(&r);
        out->tube = get_name(&r);
        r.failed |= out->group.len == 0 || out->group.len > CB_GROUP_NAME_MAX;
    }
    if (r.failed || !(cb_tube_name_is_valid(out->tube) || archive_pause_is_pattern(out))) {
        return false;
    }
    *pauses = cb_span(r.p, (size_t)(r.end - r.p));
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
