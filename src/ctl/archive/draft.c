#include "ctl/archive/draft.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool draft_open(struct draft *d, const char *path, struct cb_buf *error)
{
    struct stat st;
    *d = (struct draft){0};
    if (realpath(path, d->path) == NULL) { /* a link stays, and what it leads to is replaced */
        archive_path(d->path, "%s", path);
    }
    if (stat(path, &st) == 0 && !S_ISREG(st.st_mode)) {
        d->stream = fopen(path, "we");
    } else {
        archive_path(d->partial, "%s.partial-XXXXXX", d->path);
        int fd = mkostemp(d->partial, O_CLOEXEC);
        d->stream = fd >= 0 ? fdopen(fd, "w") : NULL;
    }
    return d->stream != NULL || archive_fail_errno(error, "write", path);
}

static bool publish(struct draft *d, struct cb_buf *error)
{
    bool is_file = d->partial[0] != '\0';
    if (fflush(d->stream) != 0 ||
        (is_file && (fsync(fileno(d->stream)) != 0 || rename(d->partial, d->path) != 0))) {
        return archive_fail_errno(error, "write", d->path);
    }
    return !is_file || archive_sync_dir(dirname(d->path), error);
}

bool draft_close(struct draft *d, bool is_whole, struct cb_buf *error)
{
    if (d->stream == NULL) {
        return false;
    }
    bool ok = is_whole && publish(d, error);
    (void)fclose(d->stream); /* it was synced, or is not wanted */
    d->stream = NULL;
    if (!ok && d->partial[0] != '\0') {
        (void)unlink(d->partial);
    }
    return ok;
}
