#include "node/datadir/datadir.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_recovery.h"
#include "node/store/store_owner.h"

/* A disk may get more room, and another process may end; what is damaged stays so. */
static void check(enum store_result result, const struct store_error *err)
{
    if (result == STORE_CORRUPT) {
        cb_die_for_good("%s. %s", err->text, cb_recovery_advice());
    }
    if (result == STORE_NEWER_FORMAT || result == STORE_WRONG_IDENTITY) {
        cb_die_for_good("%s", err->text);
    }
    if (result != STORE_OK) {
        cb_die("%s", err->text);
    }
}

static void name_owner(struct datadir *d, const char *name, uint64_t cluster)
{
    (void)snprintf(d->owner.node, sizeof(d->owner.node), "%s", name);
    (void)snprintf(d->owner.cluster, sizeof(d->owner.cluster), "%016" PRIx64, cluster);
    d->cluster = cluster;
}

static void find_owner(struct datadir *d, const char *dir, const char *name)
{
    struct store_error err;
    char *end;
    enum store_result result = store_lmdb_identity(dir, &d->owner, &err);
    if (result == STORE_NOT_FOUND) {
        name_owner(d, name, 0);
        return;
    }
    check(result, &err);
    d->cluster = strtoull(d->owner.cluster, &end, 16);
    if (*end != '\0') {
        cb_die_for_good("%s/identity is corrupt: \"%s\" is not a cluster id", dir,
                        d->owner.cluster);
    }
}

bool datadir_is_unfinished(const char *path)
{
    char marker[PATH_MAX];
    datadir_path(path, DATADIR_UNFINISHED, marker);
    return cb_file_is_reachable(marker); /* opening the store reports a lack of permission */
}

void datadir_open(
    struct datadir *d, const char *path, const char *name, void (*notify)(void *data), void *data)
{
    char dir[PATH_MAX];
    struct store_error err;
    *d = (struct datadir){.path = path};
    if (datadir_is_unfinished(path)) {
        cb_die_for_good(
            "%s is incomplete: 'coolbeans recover', 'restore', 'import', 'install' or "
            "'set-aside' was interrupted there. Keep the directory, and run that command again",
            path);
    }
    datadir_path(path, "state", dir);
    find_owner(d, dir, name);
    const struct store_lmdb_options options = {
        .dir = dir,
        .node = d->owner.node,
        .cluster = d->owner.cluster,
        .notify = notify,
        .notify_data = data,
    };
    check(store_lmdb_open(&options, &d->store, &err), &err);
}

void datadir_close(struct datadir *d)
{
    store_close(d->store);
    d->store = NULL;
}

void datadir_set_owner(struct datadir *d, const char *name, uint64_t cluster)
{
    struct store_error err;
    if (d->cluster != cluster || strcmp(d->owner.node, name) != 0) {
        name_owner(d, name, cluster);
        check(store_set_owner(d->store, d->owner.node, d->owner.cluster, &err), &err);
    }
}

void datadir_path(const char *path, const char *name, char out[static PATH_MAX])
{
    int len = snprintf(out, PATH_MAX, "%s/%s", path, name);
    if (len < 0 || len >= PATH_MAX) {
        cb_die("--data-dir: the path %s is too long", path);
    }
}

static uint64_t free_in(const struct datadir *d, const char *name)
{
    char path[PATH_MAX];
    struct statvfs s;
    datadir_path(d->path, name, path);
    /* Deleted files still fill the disk. */
    bool is_known = statvfs(path, &s) == 0 ||
                    (errno == ENOENT && fstatvfs(store_lmdb_dir_fd(d->store), &s) == 0);
    return is_known ? (uint64_t)s.f_bavail * s.f_frsize : DATADIR_UNKNOWN;
}

uint64_t datadir_free(const struct datadir *d)
{
    return cb_min(free_in(d, "state"), free_in(d, "raft"));
}

uint64_t datadir_map_free(const struct datadir *d)
{
    struct store_lmdb_space map;
    store_lmdb_space(d->store, &map);
    return map.bytes;
}

bool datadir_is_map_full(const struct datadir *d)
{
    struct store_lmdb_space map;
    store_lmdb_space(d->store, &map);
    return map.is_map_full;
}
