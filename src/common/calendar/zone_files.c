#include "common/calendar/zone_files.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_tube_name.h"
#include "common/sys/cb_errno.h"
#include "common/sys/cb_file.h"

/* Limits a file. The largest real one has 4 KiB. */
#define FILE_MAX (64 * CB_KIB)

struct zone_file {
    struct zone_file *older;
    uint8_t *bytes; /* NULL: there is no valid file */
    struct zone zone;
    time_t failed_s; /* when a read has failed that may succeed later; 0: none has */
};

/* A name cannot leave the directory. The capital excludes "localtime", which differs by host. */
static bool is_zone_name(struct cb_span name)
{
    return cb_tube_name_is_valid(name) && isupper(name.ptr[0]) &&
           memchr(name.ptr, '.', name.len) == NULL;
}

static bool read_file(struct zone_file *f, const char *root, const char *dir, struct cb_span name)
{
    struct cb_buf path = CB_BUF_NULL;
    struct cb_buf bytes = CB_BUF_NULL;
    cb_buf_printf(&path, "%s%s/%.*s%c", root, dir, (int)name.len, name.ptr, '\0');
    int err = cb_file_read((const char *)path.base, FILE_MAX, &bytes);
    if (err != 0 && err != EISDIR && !cb_errno_is_unreachable(err)) {
        f->failed_s = time(NULL);
    }
    if (err == 0 && zone_parse_file(&f->zone, cb_buf_span(&bytes))) {
        f->bytes = cb_memdup(bytes.base, cb_buf_len(&bytes)); /* without the spare capacity */
        CB_ASSERT(zone_parse_file(&f->zone, cb_span(f->bytes, cb_buf_len(&bytes))));
    }
    cb_buf_fini(&path);
    cb_buf_fini(&bytes);
    return f->bytes != NULL;
}

static void find_file(struct zone_file *f, struct cb_span name)
{
    const char *dir = getenv("TZDIR");
    char program[PATH_MAX] = "";
    if (dir != NULL && dir[0] != '\0') {
        (void)read_file(f, dir, "", name);
    } else if (!read_file(f, "/usr", "/share/zoneinfo", name) &&
               readlink("/proc/self/exe", program, sizeof(program) - 1) > 0) {
        *strrchr(program, '/') = '\0';
        (void)read_file(f, program, "/../share/coolbeans/zoneinfo", name);
    }
}

const struct zone *zone_files_get(struct zone_files *files, struct cb_span name)
{
    if (!is_zone_name(name)) {
        return NULL;
    }
    uint64_t hash = cb_hash(name.ptr, name.len);
    struct zone_file *f = cb_map_get(&files->by_hash, hash);
    if (f == NULL) {
        f = cb_calloc(1, sizeof(*f));
        f->older = files->newest;
        files->newest = f;
        cb_map_put(&files->by_hash, hash, f);
        find_file(f, name);
    } else if (f->bytes == NULL && f->failed_s != 0 && f->failed_s != time(NULL)) {
        f->failed_s = 0;
        find_file(f, name);
    }
    return f->bytes != NULL ? &f->zone : NULL;
}

void zone_files_fini(struct zone_files *files)
{
    while (files->newest != NULL) {
        struct zone_file *f = files->newest;
        files->newest = f->older;
        cb_free(f->bytes);
        cb_free(f);
    }
    cb_map_fini(&files->by_hash);
}
