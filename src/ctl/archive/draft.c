#include "ctl/archive/draft.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/cb_errno.h"

/* A copy for the signal handler, which may run after the draft is gone. */
static char named_file[PATH_MAX];

static void on_signal(int number)
{
    (void)unlink(named_file);
    (void)raise(number); /* SA_RESETHAND has restored the default action */
}

static int open_named(struct draft *d)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    int fd = mkostemp(d->partial, O_CLOEXEC);
    d->is_named = fd >= 0;
    memcpy(named_file, d->partial, sizeof(named_file));
    for (size_t i = 0; d->is_named && i < sizeof(signals) / sizeof(signals[0]); i++) {
        struct sigaction old;
        if (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL) {
            (void)sigaction(signals[i], &action, NULL);
        }
    }
    return fd;
}

/* Returns -1 if the file system cannot do it, or if /proc is missing, which link_to needs. */
static int open_unnamed(const struct draft *d)
{
    char dir[PATH_MAX];
    memcpy(dir, d->path, sizeof(dir));
    return access("/proc/self/fd", X_OK) == 0
               ? open(dirname(dir), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600)
               : -1;
}

bool draft_open(struct draft *d, const char *path, struct cb_buf *error)
{
    struct stat st;
    *d = (struct draft){0};
    if (realpath(path, d->path) == NULL) { /* a link stays, and what it leads to is replaced */
        if (!cb_errno_is_unreachable(errno)) {
            return archive_fail_errno(error, "look up", path);
        }
        archive_path(d->path, "%s", path);
    }
    bool exists = stat(path, &st) == 0;
    if (!exists && !cb_errno_is_unreachable(errno)) { /* a device must not be replaced */
        return archive_fail_errno(error, "look up", path);
    }
    if (exists && !S_ISREG(st.st_mode)) {
        d->stream = fopen(path, "we");
    } else {
        archive_path(d->partial, "%s.partial-XXXXXX", d->path);
        int fd = open_unnamed(d);
        fd = fd >= 0 ? fd : open_named(d);
        d->stream = fd >= 0 ? fdopen(fd, "w") : NULL;
    }
    return d->stream != NULL || archive_fail_errno(error, "write", path);
}

static bool link_to(const struct draft *d, const char *path)
{
    char self[PATH_MAX];
    archive_path(self, "/proc/self/fd/%d", fileno(d->stream));
    return linkat(AT_FDCWD, self, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0;
}

/* linkat cannot replace a file, so that takes a temporary name. The inode makes it unique. */
static bool give_name(struct draft *d)
{
    struct stat st;
    if (!d->is_named) {
        if (link_to(d, d->path)) {
            return true;
        }
        if (errno != EEXIST || fstat(fileno(d->stream), &st) != 0) {
            return false;
        }
        archive_path(d->partial, "%s.partial-%llu", d->path, (unsigned long long)st.st_ino);
        d->is_named = link_to(d, d->partial);
    }
    return d->is_named && rename(d->partial, d->path) == 0;
}

static bool publish(struct draft *d, struct cb_buf *error)
{
    bool is_file = d->partial[0] != '\0';
    if (fflush(d->stream) != 0 || (is_file && (fsync(fileno(d->stream)) != 0 || !give_name(d)))) {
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
    if (!ok && d->is_named) {
        (void)unlink(d->partial);
    }
    return ok;
}
