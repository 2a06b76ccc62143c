#include "node/upkeep/upkeep_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/sys/cb_advice.h"
#include "common/sys/cb_errno.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_log.h"
#include "node/datadir/datadir.h"
#include "node/log/log_uv.h"
#include "node/store/store_lmdb.h"

/* For the first files of the log, the state and the ballast. */
#define FIRST_ROOM (32 * CB_MIB)

#define USE_LOCAL "put the data directory on a local file system such as ext4, xfs or btrfs"

static const struct file_system {
    const char *name;
    uint32_t magic;
    bool is_refused; /* the others get only a warning, because released nodes start on them */
} unsupported[] = {
    {"NFS", NFS_SUPER_MAGIC, true},
    {"SMB", SMB_SUPER_MAGIC, true},
    {"SMB", CIFS_SUPER_MAGIC, true},
    {"SMB", SMB2_SUPER_MAGIC, true},
    {"9p", V9FS_MAGIC, false},
    {"AFS", AFS_FS_MAGIC, false},
    {"AFS", AFS_SUPER_MAGIC, false},
    {"CephFS", CEPH_SUPER_MAGIC, false},
    {"Coda", CODA_SUPER_MAGIC, false},
    {"OCFS2", OCFS2_SUPER_MAGIC, false},
    /* linux/magic.h lacks these, at least in RHEL 9. */
    {"BeeGFS", 0x19830326, false},
    {"FUSE", 0x65735546, false},
    {"GFS2", 0x01161970, false},
    {"GPFS", 0x47504653, false},
    {"Lustre", 0x0bd00bd0, false},
    {"vboxsf", 0x786f4256, false},
};

/* Returns NULL if the file system is supported, or `dir` does not exist. */
static const struct file_system *find_unsupported(const char *dir)
{
    struct statfs fs;
    bool exists = statfs(dir, &fs) == 0;
    for (size_t i = 0; exists && i < sizeof(unsupported) / sizeof(unsupported[0]); i++) {
        if (unsupported[i].magic == (uint32_t)fs.f_type) {
            return &unsupported[i];
        }
    }
    return NULL;
}

/* Releases up to 0.6.0 ran wherever the log's folder had O_TMPFILE, so an upgrade must too. */
static bool suits_earlier_releases(const char *log_dir)
{
    int fd = open(log_dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)close(fd);
    }
    return fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR && errno != EINVAL);
}

/* The log and the database can each be on a file system of their own. */
static void check_file_systems(const char *data_dir, bool is_first_start)
{
    char raft[PATH_MAX], state[PATH_MAX];
    datadir_path(data_dir, "raft", raft);
    datadir_path(data_dir, "state", state);
    const char *dirs[] = {access(raft, F_OK) == 0 ? raft : data_dir,
                          access(state, F_OK) == 0 ? state : data_dir};
    const struct file_system *previous = NULL;
    for (size_t i = 0; i < 2; i++) {
        const struct file_system *fs = find_unsupported(dirs[i]);
        if (fs == NULL || fs == previous) {
            continue;
        }
        if (fs->is_refused && (is_first_start || !suits_earlier_releases(dirs[0]))) {
            cb_die("%s is on %s, where locks and memory maps are unreliable; " USE_LOCAL, dirs[i],
                   fs->name);
        }
        cb_log(CB_LOG_WARN, "disk.unsupported",
               "dir=%s type=%s msg=\"a crash may lose or corrupt this node's data; " USE_LOCAL "\"",
               dirs[i], fs->name);
        previous = fs;
    }
}

static bool is_new(const char *data_dir)
{
    char path[PATH_MAX];
    struct store_identity ignored;
    datadir_path(data_dir, "state", path);
    return store_lmdb_identity(path, &ignored, NULL) == STORE_NOT_FOUND;
}

/* Tried, since what statvfs says is not what quotas and file systems say. */
static void check_room(const char *data_dir)
{
    char path[PATH_MAX];
    datadir_path(data_dir, "room.try", path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    int code = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)FIRST_ROOM);
    if (fd >= 0) {
        (void)close(fd);
        (void)unlink(path); /* after a crash, upkeep_room_prepare removes it */
    }
    if (code == ENOSPC || code == EDQUOT) {
        cb_die("the disk of %s is full: a new node needs %d MiB there; free disk space, then start "
               "it again",
               data_dir, (int)(FIRST_ROOM / CB_MIB));
    }
    if (code != 0) {
        cb_die("cannot write to %s: %s: %s, then start the node again", data_dir, strerror(code),
               cb_errno_advice(code));
    }
}

void upkeep_disk_check(const char *data_dir)
{
    if ((errno = cb_file_make_dir(data_dir, 0700)) != 0) {
        cb_die("cannot create the directory %s: %s", data_dir, strerror(errno));
    }
    bool is_first_start = is_new(data_dir);
    check_file_systems(data_dir, is_first_start);
    if (is_first_start) {
        check_room(data_dir);
    }
}

/* Returns UINT64_MAX if the size of the folder's file system is unknown. */
static uint64_t volume_size(const char *data_dir, const char *name)
{
    char path[PATH_MAX];
    struct statfs fs;
    datadir_path(data_dir, name, path);
    bool is_known = statfs(path, &fs) == 0 || (errno == ENOENT && statfs(data_dir, &fs) == 0);
    return is_known && fs.f_blocks > 0 ? fs.f_blocks * (uint64_t)fs.f_frsize : UINT64_MAX;
}

void upkeep_disk_check_size(const char *data_dir, uint64_t reserve)
{
    uint64_t size = cb_min(volume_size(data_dir, "raft"), volume_size(data_dir, "state"));
    if (reserve == 0 || cb_excess(size, FIRST_ROOM) >= reserve) {
        return;
    }
    struct cb_buf fix = CB_BUF_NULL;
    cb_advice_append(&fix, &(struct cb_advice){.kind = cb_installation_own()},
                     "enlarge it, or lower reserve-space in {node settings}");
    cb_log(CB_LOG_WARN, "disk.too_small",
           "dir=%s size_mib=%" PRIu64 " reserve_mib=%" PRIu64
           " msg=\"the volume has no space for jobs beyond the reserve; %.*s\"",
           data_dir, size / CB_MIB, reserve / CB_MIB, (int)cb_buf_len(&fix),
           (const char *)cb_buf_span(&fix).ptr);
    cb_buf_fini(&fix);
}

void upkeep_disk_clean(const char *data_dir)
{
    char path[PATH_MAX];
    datadir_path(data_dir, "raft", path);
    log_uv_remove_drafts(path);
}
