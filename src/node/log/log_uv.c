#include "node/log/log_uv.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <uv.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_random.h"
#include "common/sys/cb_sync.h"
#include "common/sys/cb_trace.h"
#include "node/log/log_aio.h"
#include "node/log/log_record.h"
#include "node/loop/loop.h"

/* A new file has this prefix until it is complete. Readers skip names with a leading dot, so a
 * release that does not know drafts can start after a crash has left one. */
#define DRAFT ".new-"

struct disk {
    struct log_disk base;
    uv_loop_t *loop;
    char dir[PATH_MAX];
    int dir_fd;          /* changes go through this, so they follow a folder that is moved */
    int dir_error;       /* why dir_fd is -1 */
    struct log_aio *aio; /* NULL: there is none */
};

struct log_file {
    int fd; /* -1: writes are discarded; see op_create */
    bool is_direct;
};

static struct disk *of(struct log_disk *d)
{
    return CB_CONTAINER(d, struct disk, base);
}

/* The kinds of full disk. */
static int error_of(int error)
{
    return error == EDQUOT ? ENOSPC : error;
}

static void join(char out[static PATH_MAX], const struct disk *d, const char *name)
{
    int n = snprintf(out, PATH_MAX, "%s/%s", d->dir, name);
    if (n < 0 || n >= PATH_MAX) {
        cb_die("the path %s/%s is too long", d->dir, name);
    }
}

/* ---- what waits for the disk ---- */

static int op_list(struct log_disk *base, void (*fn)(void *ctx, const char *name), void *ctx)
{
    DIR *dir = opendir(of(base)->dir);
    if (dir == NULL) {
        return errno;
    }
    const struct dirent *e;
    for (errno = 0; (e = readdir(dir)) != NULL; errno = 0) {
        if (e->d_name[0] != '.') {
            fn(ctx, e->d_name);
        }
    }
    int error = errno; /* an incomplete list would look like lost files */
    (void)closedir(dir);
    return error;
}

static int read_all(int fd, struct cb_buf *out)
{
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return errno;
    }
    size_t size = (size_t)st.st_size;
    uint8_t *p = cb_buf_reserve(out, size);
    for (size_t at = 0; at < size;) {
        ssize_t n = pread(fd, p + at, size - at, (off_t)at);
        if (n < 0 && errno != EINTR) {
            return errno;
        }
        if (n == 0) {
            break;
        }
        at += n > 0 ? (size_t)n : 0;
        cb_buf_commit(out, n > 0 ? (size_t)n : 0);
    }
    return 0;
}

static int op_read(struct log_disk *base, const char *name, struct cb_buf *out)
{
    char path[PATH_MAX];
    join(path, of(base), name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    int error = read_all(fd, out);
    (void)close(fd); /* opened for reading */
    return error;
}

/* Returns why a call through dir_fd has failed. Without that descriptor, errno is only EBADF. */
static int cause(const struct disk *d)
{
    return d->dir_error != 0 ? d->dir_error : errno;
}

/* A running node outlives its files, because it may hold the last copy of the jobs. */
static int ignore_deletion(const struct disk *d, int error)
{
    return error == ENOENT && d->loop != NULL ? 0 : error_of(error);
}

static int op_sync(struct log_disk *base)
{
    int fd = openat(of(base)->dir_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd >= 0 && cb_sync(fd) == 0 ? 0 : cause(of(base));
    if (fd >= 0) {
        (void)close(fd);
    }
    return ignore_deletion(of(base), error);
}

/* Returns whether direct writes need larger units than the log's blocks. */
static bool has_large_sectors(int fd)
{
    struct statx st;
    return statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) == 0 &&
           (st.stx_mask & STATX_DIOALIGN) != 0 &&
           (st.stx_dio_offset_align > LOG_BLOCK || st.stx_dio_mem_align > LOG_BLOCK);
}

/* Past the page cache where the file system can. */
static int open_file(const struct disk *d, const char *name, int flags, struct log_file **out)
{
    int fd = openat(d->dir_fd, name, flags | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0) {
        return error_of(cause(d));
    }
    bool is_direct =
        cb_sync_is_enabled() && !has_large_sectors(fd) && fcntl(fd, F_SETFL, O_DIRECT) == 0;
    *out = cb_calloc(1, sizeof **out);
    **out = (struct log_file){.fd = fd, .is_direct = is_direct};
    return 0;
}

static void op_close(struct log_disk *base, struct log_file *f)
{
    (void)base;
    if (f->fd >= 0) {
        (void)close(f->fd); /* what counts was synced */
    }
    cb_free(f);
}

static int write_synced(struct log_file *f, uint64_t offset, struct cb_span bytes)
{
    while (bytes.len > 0 && f->fd >= 0) {
        /* It only reads. */
        const struct iovec iov = {(void *)(uintptr_t)bytes.ptr, bytes.len};
        ssize_t n = pwritev2(f->fd, &iov, 1, (off_t)offset, cb_sync_is_enabled() ? RWF_DSYNC : 0);
        if (n < 0 && errno == EOPNOTSUPP) { /* qemu-user lacks this call */
            n = pwrite(f->fd, bytes.ptr, bytes.len, (off_t)offset);
            if (n > 0 && fdatasync(f->fd) != 0) {
                return error_of(errno);
            }
        }
        if (n < 0 && errno != EINTR) {
            return error_of(errno);
        }
        if (n > 0) {
            bytes = cb_span(bytes.ptr + n, bytes.len - (size_t)n);
            offset += (uint64_t)n;
        }
    }
    return 0;
}

static int
op_write_now(struct log_disk *base, struct log_file *f, uint64_t offset, struct cb_span bytes)
{
    (void)base;
    return write_synced(f, offset, bytes);
}

static int fill(const struct log_disk *d, struct log_file *f, size_t size, size_t step)
{
    int error = error_of(posix_fallocate(f->fd, 0, (off_t)size));
    size_t most = step > LOG_ZEROS_MAX ? step : LOG_ZEROS_MAX;
    uint8_t *zeros = cb_aligned_malloc(LOG_BLOCK, most);
    memset(zeros, 0, most);
    for (size_t at = 0; step > 0 && at < size && error == 0 && !d->needs_file; at += step) {
        size_t some = size - at < step ? size - at : step;
        error = write_synced(f, at, cb_span(zeros, some));
    }
    cb_free(zeros);
    return error != 0 || cb_sync(f->fd) == 0 ? error : error_of(errno);
}

static int op_rename(struct log_disk *base, const char *from, const char *to)
{
    return renameat(of(base)->dir_fd, from, of(base)->dir_fd, to) == 0 ? 0
                                                                       : error_of(cause(of(base)));
}

static int op_remove(struct log_disk *base, const char *name)
{
    return unlinkat(of(base)->dir_fd, name, 0) == 0 || errno == ENOENT ? 0
                                                                       : error_of(cause(of(base)));
}

/* Gives a draft its name durably, unless that name exists. Some file systems lack RENAME_NOREPLACE,
 * and a check is enough because the folder has only one writer. */
static int publish(struct log_disk *base, const char *draft, const char *name)
{
    struct stat st;
    int error =
        fstatat(of(base)->dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 ? EEXIST : cause(of(base));
    error = error != ENOENT ? error : ignore_deletion(of(base), op_rename(base, draft, name));
    return error != 0 ? error : op_sync(base);
}

/* Each name has its own draft, because two threads can create the vote's file and a segment. */
static int
op_create(struct log_disk *base, const char *name, size_t size, size_t step, struct log_file **out)
{
    char draft[sizeof DRAFT + LOG_NAME_MAX];
    struct log_file *f = NULL;
    (void)snprintf(draft, sizeof draft, DRAFT "%s", name);
    (void)op_remove(base, draft); /* if a leftover stays, O_EXCL reports it */
    int error = open_file(of(base), draft, O_CREAT | O_EXCL, &f);
    if (error != 0 && ignore_deletion(of(base), error) == 0) {
        /* Only a start reads the log, and no start can read a deleted folder. */
        *out = cb_memdup(&(struct log_file){.fd = -1}, sizeof **out);
        return 0;
    }
    if (error != 0) {
        return error;
    }
    error = fill(base, f, size, cb_sync_is_enabled() ? step : 0);
    error = error != 0 ? error : publish(base, draft, name);
    if (error != 0) {
        op_close(base, f);
        (void)op_remove(base, draft); /* otherwise the next start does */
        return error;
    }
    *out = f;
    return 0;
}

static int op_open(struct log_disk *base, const char *name, struct log_file **out, size_t *size)
{
    struct stat st;
    int error = open_file(of(base), name, 0, out);
    if (error == 0) {
        *size = fstat((*out)->fd, &st) == 0 ? (size_t)st.st_size / LOG_BLOCK * LOG_BLOCK : 0;
    }
    return error;
}

static bool op_is_deleted(struct log_disk *base, const char *name, const struct log_file *f)
{
    char path[PATH_MAX];
    join(path, of(base), name);
    return (f != NULL && f->fd < 0) || cb_file_is_deleted(path, f != NULL ? f->fd : -1);
}

static uint64_t op_random(struct log_disk *base)
{
    (void)base;
    return cb_random();
}

static void name_user(uid_t uid, char out[static LOGIN_NAME_MAX])
{
    struct passwd entry, *found = NULL;
    char strings[4096];
    if (getpwuid_r(uid, &entry, strings, sizeof strings, &found) == 0 && found != NULL) {
        (void)snprintf(out, LOGIN_NAME_MAX, "%s", found->pw_name);
    } else {
        (void)snprintf(out, LOGIN_NAME_MAX, "%u", (unsigned)uid);
    }
}

static void op_explain_denial(struct log_disk *base, const char *name, struct cb_buf *out)
{
    const char *dir = of(base)->dir;
    char path[PATH_MAX], owner[LOGIN_NAME_MAX], user[LOGIN_NAME_MAX];
    struct stat st;
    join(path, of(base), name);
    name_user(geteuid(), user);
    bool is_file = stat(path, &st) == 0;
    if (!is_file && stat(dir, &st) != 0) {
        cb_buf_printf(out, "give user %s access to the directories above %s", user, dir);
        return;
    }
    name_user(st.st_uid, owner);
    cb_buf_printf(out, "the %s has owner %s and mode %04o, and this process runs as %s; ",
                  is_file ? "file" : "folder", owner, (unsigned)st.st_mode & 07777, user);
    mode_t needed = is_file ? S_IRUSR | S_IWUSR : S_IRWXU;
    if (st.st_uid != geteuid()) {
        cb_buf_printf(out, "run: chown -R %s '%s'", user, dir);
    } else if ((st.st_mode & needed) != needed) {
        cb_buf_printf(out, "run: chmod -R u+rwX '%s'", dir);
    } else {
        cb_buf_printf(out, "check the security policy, and the output of: lsattr -a '%s'", dir);
    }
}

/* ---- other threads ---- */

static void op_work(struct log_disk *base, void (*run)(void *), void (*done)(void *), void *arg)
{
    loop_work(of(base)->loop, "log-file", run, done, arg);
}

static void finish_write(struct log_disk *d, struct log_write *w, int error)
{
    uint64_t took_ns = uv_hrtime() - w->begun_ns;
    histogram_add(&d->write_times, took_ns);
    recent_mean_add(&d->recent_writes, took_ns, w->begun_ns + took_ns);
    cb_trace("log-write", took_ns);
    w->done(w, error);
}

struct slow_write {
    struct log_disk *disk;
    struct log_write *w;
    int error;
};

static void slow_run(void *arg)
{
    struct slow_write *s = arg;
    s->error = op_write_now(s->disk, s->w->file, s->w->offset, s->w->bytes);
}

static void slow_done(void *arg)
{
    struct slow_write s = *(struct slow_write *)arg;
    cb_free(arg);
    finish_write(s.disk, s.w, s.error);
}

static void write_slowly(struct disk *d, struct log_write *w)
{
    const struct slow_write s = {.disk = &d->base, .w = w};
    op_work(&d->base, slow_run, slow_done, cb_memdup(&s, sizeof s));
}

/* ---- the kernel's queue ---- */

/* A thread repeats a failed write, and finds the error if there is one. */
static void on_aio_done(void *data, struct log_write *w, bool is_written)
{
    struct disk *d = data;
    if (is_written) {
        finish_write(&d->base, w, 0);
    } else {
        write_slowly(d, w);
    }
}

static void op_write(struct log_disk *base, struct log_write *w)
{
    struct disk *d = of(base);
    w->begun_ns = uv_hrtime();
    if (d->aio != NULL && w->file->is_direct) {
        log_aio_write(d->aio, w->file->fd, w);
    } else {
        write_slowly(d, w);
    }
}

static void open_queue(struct disk *d)
{
    d->aio = log_aio_open(d->loop, on_aio_done, d);
    if (d->aio == NULL) {
        cb_log(CB_LOG_WARN, "raft.no-aio",
               "err=\"%s\" msg=\"the log is written by threads, which is slower; raise the sysctl "
               "fs.aio-max-nr if it is used up\"",
               strerror(errno));
    }
}

/* ---- time ---- */

struct delay {
    uv_timer_t timer;
    void (*fn)(void *arg);
    void *arg;
};

static void on_closed(uv_handle_t *timer)
{
    cb_free(timer->data);
}

static void on_timer(uv_timer_t *timer)
{
    struct delay *t = timer->data;
    t->fn(t->arg);
    uv_close((uv_handle_t *)timer, on_closed);
}

static void op_after(struct log_disk *base, unsigned ms, void (*fn)(void *arg), void *arg)
{
    struct delay *t = cb_calloc(1, sizeof *t);
    CB_ASSERT(uv_timer_init(of(base)->loop, &t->timer) == 0);
    t->timer.data = t;
    t->fn = fn;
    t->arg = arg;
    CB_ASSERT(uv_timer_start(&t->timer, on_timer, ms, 0) == 0);
}

/* ---- open ---- */

/* Btrfs takes a new block for each write, on a full disk too, unless a file is told not to copy
 * when it is made: it has that from its folder. Elsewhere nothing is lost. */
static void do_not_copy(const char *dir)
{
    struct statfs fs;
    int flags;
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0 && fstatfs(fd, &fs) == 0 && fs.f_type == BTRFS_SUPER_MAGIC &&
        ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0) {
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags); /* it works without, while there is room */
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

struct log_disk *log_uv_open(struct uv_loop_s *loop, const char *dir)
{
    static const struct log_disk_ops ops = {
        .list = op_list,
        .read = op_read,
        .create = op_create,
        .open = op_open,
        .close = op_close,
        .write_now = op_write_now,
        .rename = op_rename,
        .remove = op_remove,
        .sync = op_sync,
        .write = op_write,
        .after = op_after,
        .work = op_work,
        .random = op_random,
        .explain_denial = op_explain_denial,
        .is_deleted = op_is_deleted,
    };
    struct disk *d = cb_calloc(1, sizeof *d);
    d->base.ops = &ops;
    d->loop = loop;
    if (snprintf(d->dir, sizeof d->dir, "%s", dir) >= (int)sizeof d->dir) {
        cb_die("the path %s is too long", dir);
    }
    d->dir_fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    d->dir_error = d->dir_fd < 0 ? errno : 0;
    do_not_copy(dir);
    if (loop != NULL && cb_sync_is_enabled()) {
        open_queue(d);
    }
    return &d->base;
}

void log_uv_close(struct log_disk *base)
{
    CB_ASSERT(of(base)->loop == NULL);
    if (of(base)->dir_fd >= 0) {
        (void)close(of(base)->dir_fd);
    }
    cb_free(of(base));
}

void log_uv_remove_drafts(const char *dir)
{
    DIR *d = opendir(dir);
    if (d == NULL) {
        return;
    }
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        if (strncmp(e->d_name, DRAFT, strlen(DRAFT)) == 0) {
            (void)unlinkat(dirfd(d), e->d_name, 0); /* a leftover only takes space */
        }
    }
    (void)closedir(d);
}
