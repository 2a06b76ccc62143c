#include "node/store/store_locks.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"

#define FILE_NAME "lock.mdb"
#define TABLE_SIZE 8192 /* LMDB's head and the slots of its 126 readers */
#define MEMORY_MAX 128  /* of a name at /dev/shm */

/* Those known to overwrite a block where it is. */
static bool copies_on_write(int dir_fd)
{
    struct statfs s;
    return fstatfs(dir_fd, &s) == 0 && s.f_type != EXT4_SUPER_MAGIC && s.f_type != TMPFS_MAGIC;
}

/* The same name after a crash, another one for a copy of the directory: the table that a copied
 * link leads to is another database's. */
static int name_memory(int dir_fd, char out[static MEMORY_MAX])
{
    struct stat st;
    if (fstat(dir_fd, &st) != 0) {
        return -1;
    }
    (void)snprintf(out, MEMORY_MAX, "/dev/shm/coolbeans.%u.%" PRIx64 ".%" PRIx64, geteuid(),
                   (uint64_t)st.st_dev, (uint64_t)st.st_ino); /* always fits */
    return 0;
}

static void name_table(const char *memory, char out[static MEMORY_MAX + 8])
{
    (void)snprintf(out, MEMORY_MAX + 8, "%s/table", memory); /* always fits */
}

enum place {
    NOWHERE, /* or at another database */
    BESIDE,
    IN_MEMORY,
};

static enum place place_of_table(int dir_fd, const char *memory)
{
    char table[MEMORY_MAX + 8];
    char link[MEMORY_MAX + 8];
    ssize_t len = readlinkat(dir_fd, FILE_NAME, link, sizeof(link));
    if (len < 0) {
        return errno == EINVAL ? BESIDE : NOWHERE; /* EINVAL: it is no link */
    }
    name_table(memory, table);
    bool is_ours = (size_t)len == strlen(table) && memcmp(link, table, (size_t)len) == 0;
    return is_ours ? IN_MEMORY : NOWHERE;
}

/* LMDB holds a lock on the first byte as long as it has the database open. */
static bool is_used(int dir_fd)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_len = 1};
    int fd = openat(dir_fd, FILE_NAME, O_RDWR | O_CLOEXEC);
    bool is_locked = fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    if (fd >= 0) {
        (void)close(fd); /* never written */
    }
    return is_locked;
}

/* Takes the blocks of a table; an errno. LMDB makes its content anew when nobody uses it. */
static int fill_table(int at, const char *name)
{
    static const char zeros[TABLE_SIZE];
    int fd = openat(at, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) {
        return errno;
    }
    ssize_t n = pwrite(fd, zeros, sizeof(zeros), 0);
    int code = n < 0 ? errno : n < (ssize_t)sizeof(zeros) ? ENOSPC : 0;
    (void)close(fd); /* nothing in it has to last */
    return code;
}

/* Anybody may make files at /dev/shm: an errno unless it is there, and this user's alone. */
static int make_memory(const char *memory)
{
    struct stat st;
    if (mkdir(memory, 0700) != 0 && errno != EEXIST) {
        return errno;
    }
    if (lstat(memory, &st) != 0) {
        return errno;
    }
    return S_ISDIR(st.st_mode) && st.st_uid == geteuid() && (st.st_mode & 077) == 0 ? 0 : EPERM;
}

static void remove_memory(const char *memory)
{
    char table[MEMORY_MAX + 8];
    name_table(memory, table);
    (void)unlink(table); /* what is left goes with the next start of the machine */
    (void)rmdir(memory);
}

/* An errno. A link that is there is left alone: a new one takes room on the disk. */
static int link_to_memory(int dir_fd, const char *memory, enum place place)
{
    char table[MEMORY_MAX + 8];
    name_table(memory, table);
    int code = make_memory(memory);
    code = code == 0 ? fill_table(AT_FDCWD, table) : code;
    if (code != 0 || place == IN_MEMORY) {
        return code;
    }
    if (unlinkat(dir_fd, FILE_NAME, 0) != 0 && errno != ENOENT) {
        return errno;
    }
    return symlinkat(table, dir_fd, FILE_NAME) == 0 ? 0 : errno;
}

/* An errno. */
static int make_beside(int dir_fd)
{
    struct stat st;
    bool is_there = fstatat(dir_fd, FILE_NAME, &st, AT_SYMLINK_NOFOLLOW) == 0;
    if (is_there && S_ISLNK(st.st_mode) && unlinkat(dir_fd, FILE_NAME, 0) != 0) {
        return errno;
    }
    int code = fill_table(dir_fd, FILE_NAME);
    /* One that was used before has the blocks that it needs for a few readers. */
    return code == ENOSPC && is_there && S_ISREG(st.st_mode) && st.st_blocks > 0 ? 0 : code;
}

static int make(struct store_locks *l, const char *path, const char *memory, enum place place)
{
    if (copies_on_write(l->dir_fd)) {
        int code = link_to_memory(l->dir_fd, memory, place);
        if (code == 0) {
            l->memory = cb_strdup(memory);
            return 0;
        }
        cb_log(CB_LOG_WARN, "store.locks",
               "dir=%s err=\"cannot keep LMDB's locks at %s: %s; if this disk fills up, SIGBUS may "
               "kill the node\"",
               path, memory, strerror(code));
    }
    return make_beside(l->dir_fd);
}

enum store_result store_locks_open(struct store_locks *l, const char *path, struct store_error *err)
{
    char memory[MEMORY_MAX];
    *l = (struct store_locks){.dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (l->dir_fd < 0 || name_memory(l->dir_fd, memory) != 0) {
        return store_fail_errno(err, errno, path, "open it");
    }
    /* Whoever reads at this moment goes on with that table, and so must the writer. */
    enum place place = place_of_table(l->dir_fd, memory);
    if (place != NOWHERE && is_used(l->dir_fd)) {
        l->memory = place == IN_MEMORY ? cb_strdup(memory) : NULL;
        return STORE_OK;
    }
    int code = make(l, path, memory, place);
    if (code == 0) {
        return STORE_OK;
    }
    store_locks_close(l);
    char file[PATH_MAX];
    (void)snprintf(file, sizeof(file), "%s/" FILE_NAME, path);
    return store_fail_errno(err, code, file, "create it");
}

int store_locks_restore(const struct store_locks *l)
{
    char table[MEMORY_MAX + 8];
    struct stat st;
    if (l->memory == NULL) {
        return 0;
    }
    name_table(l->memory, table);
    int code = make_memory(l->memory);
    /* A table that is in use must not be opened: closing it would release LMDB's locks. */
    if (code != 0 || (lstat(table, &st) == 0 && st.st_size >= TABLE_SIZE)) {
        return code;
    }
    return fill_table(AT_FDCWD, table);
}

bool store_locks_exist(const struct store_locks *l)
{
    return faccessat(l->dir_fd, FILE_NAME, R_OK | W_OK, 0) == 0;
}

/* The next start may have to do without a new link. */
static bool is_disk_full(int dir_fd)
{
    struct statvfs s;
    return fstatvfs(dir_fd, &s) != 0 ||
           (uint64_t)s.f_bavail * s.f_frsize < CB_STORE_DISK_FULL_BELOW;
}

void store_locks_close(struct store_locks *l)
{
    if (l->memory != NULL && !is_used(l->dir_fd)) {
        if (!is_disk_full(l->dir_fd)) {
            (void)unlinkat(l->dir_fd, FILE_NAME, 0); /* a start replaces it */
        }
        remove_memory(l->memory);
    }
    cb_free(l->memory);
    if (l->dir_fd >= 0) {
        (void)close(l->dir_fd);
    }
    *l = (struct store_locks){.dir_fd = -1};
}
