#include "node/datadir/replaced.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/cb_errno.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_sync.h"
#include "node/datadir/datadir.h"

#define FIRST "state/replaced.1"
#define NEWEST "state/replaced.2"
#define MARKER "replaced"
#define DATABASE "state/db/data.mdb"

/* Returns zeros if there is no such file. */
static struct stat stat_of(const char *dir, const char *name)
{
    char path[PATH_MAX];
    struct stat st;
    datadir_path(dir, name, path);
    return stat(path, &st) == 0 ? st : (struct stat){0};
}

static bool make_dir(const char *dir, const char *name)
{
    char path[PATH_MAX];
    datadir_path(dir, name, path);
    return mkdir(path, 0700) == 0 || errno == EEXIST;
}

static bool sync_file(const char *dir, const char *name, int flags)
{
    char path[PATH_MAX];
    datadir_path(dir, name, path);
    int fd = open(path, flags | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }
    bool is_synced = cb_sync(fd) == 0;
    return close(fd) == 0 && is_synced;
}

static bool link_file(const char *dir, const char *folder, const char *name)
{
    char from[PATH_MAX];
    char to[PATH_MAX];
    datadir_path(dir, name, from);
    datadir_path(folder, name, to);
    return (unlink(to) == 0 || errno == ENOENT) && link(from, to) == 0;
}

/* Returns the size of a kept database, or 0 if it is missing or the node still uses it. */
static uint64_t kept_size(const char *dir, const struct stat *st)
{
    return st->st_size > 0 && st->st_ino != stat_of(dir, DATABASE).st_ino ? (uint64_t)st->st_size
                                                                          : 0;
}

static uint64_t size_of(const char *dir, const char *name)
{
    const struct stat st = stat_of(dir, name);
    return kept_size(dir, &st);
}

enum store_result replaced_keep(const char *dir, struct store_error *err)
{
    char folder[PATH_MAX];
    struct stat first = {0};
    datadir_path(dir, FIRST "/" DATABASE, folder);
    if (stat(folder, &first) != 0 && !cb_errno_is_absence(errno)) {
        return store_fail_errno(err, errno, folder, "look it up");
    }
    const char *name = kept_size(dir, &first) == 0 ? FIRST : NEWEST;
    datadir_path(dir, name, folder);
    bool is_kept = make_dir(dir, name) && sync_file(folder, MARKER, O_WRONLY | O_CREAT) &&
                   make_dir(folder, "state") && make_dir(folder, "state/db") &&
                   link_file(dir, folder, "state/identity") && link_file(dir, folder, DATABASE) &&
                   sync_file(folder, "state/db", O_RDONLY) &&
                   sync_file(folder, "state", O_RDONLY) && sync_file(dir, name, O_RDONLY) &&
                   sync_file(dir, "state", O_RDONLY);
    if (!is_kept) {
        return store_fail_errno(err, errno, folder, "link the old database into it");
    }
    cb_log(CB_LOG_WARN, "install.kept", "path=\"%s\"", folder);
    return STORE_OK;
}

uint64_t replaced_bytes(const char *dir)
{
    return size_of(dir, FIRST "/" DATABASE) + size_of(dir, NEWEST "/" DATABASE);
}

enum replaced_kind replaced_kind_of(const char *path)
{
    if (!S_ISREG(stat_of(path, MARKER).st_mode)) {
        return REPLACED_NO;
    }
    return stat_of(path, DATABASE).st_nlink > 1 ? REPLACED_NOT_YET : REPLACED_YES;
}
