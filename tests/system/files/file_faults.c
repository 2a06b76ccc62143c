/* For LD_PRELOAD: lists the file calls below one folder, and fails one of them with EIO or kills
 * the process there. faults.py controls it through the file $FILE_FAULTS, which all processes map.
 *
 * A call is named by its program, function and path, and counted under that name, so the order of
 * threads does not matter. Reads of mapped files and calls inside libc are not seen. */
#undef _FORTIFY_SOURCE
#undef _FILE_OFFSET_BITS
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { CALLS_MAX = 30000, NAME_SIZE = 160, ROOT_SIZE = 512, STREAMS_MAX = 1024 };

/* A kill before a call that changes nothing is the same as a kill before the next call. */
enum effect { READS = 'r', CHANGES = 'c' };

static struct control {
    atomic_int is_on, nth, kills, seen, has_fired, n_calls;
    atomic_int first_pid; /* a kill also ends the script or command that started this process */
    char root[ROOT_SIZE];
    char target[NAME_SIZE];
    char calls[CALLS_MAX][NAME_SIZE];
} * control;

#define REAL(function) (__extension__(typeof(&function)) dlsym(RTLD_NEXT, #function))

__attribute__((constructor)) static void map_control(void)
{
    const char *path = getenv("FILE_FAULTS");
    int fd = path != NULL ? REAL(open)(path, O_RDWR) : -1;
    if (fd < 0) {
        return;
    }
    control = mmap(NULL, sizeof(*control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (control == MAP_FAILED) {
        abort();
    }
    (void)close(fd);
    int none = 0;
    (void)atomic_compare_exchange_strong(&control->first_pid, &none, getpid());
}

/* `name` is NULL for the file `at` itself. */
static void find_path(int at, const char *name, char out[static 2 * PATH_MAX])
{
    char link[32] = "/proc/self/cwd";
    ssize_t len = 0;
    if (at != AT_FDCWD) {
        (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", at);
    }
    if (name == NULL || name[0] != '/') {
        len = readlink(link, out, PATH_MAX - 1);
        len = len > 0 ? len : 0;
    }
    (void)snprintf(out + len, PATH_MAX, "%s%s", len > 0 && name != NULL ? "/" : "",
                   name != NULL ? name : "");
}

/* Replaces ids, inodes and times with #, because they differ between runs. */
static void append_without_numbers(char name[static NAME_SIZE], const char *path)
{
    size_t len = strlen(name);
    while (*path != '\0' && len < NAME_SIZE - 1) {
        size_t hex = strspn(path, "0123456789abcdef");
        size_t digits = strspn(path, "0123456789");
        if (hex >= 16 || digits >= 3 || (digits > 0 && name[len - 1] == '#')) {
            name[len++] = '#';
            path += hex >= 16 ? hex : digits;
        } else {
            name[len++] = *path++;
        }
    }
    name[len] = '\0';
}

static bool is_swept(int at, const char *file, char path[static 2 * PATH_MAX])
{
    if (control == NULL || !control->is_on) {
        return false;
    }
    int saved = errno;
    find_path(at, file, path);
    errno = saved;
    return strncmp(path, control->root, strlen(control->root)) == 0;
}

/* Records the call. Returns true, and sets errno, if it must fail. */
static bool fails(enum effect effect, const char *function, int at, const char *file)
{
    char path[2 * PATH_MAX];
    char name[NAME_SIZE];
    if (!is_swept(at, file, path)) {
        return false;
    }
    (void)snprintf(name, sizeof(name), "%c %.20s %s .", effect, program_invocation_short_name,
                   function);
    append_without_numbers(name, path + strlen(control->root));
    int slot = control->n_calls++;
    if (slot < CALLS_MAX) {
        memcpy(control->calls[slot], name, strlen(name) + 1);
    }
    if (strcmp(name, control->target) != 0 || ++control->seen != control->nth) {
        return false;
    }
    control->has_fired = true;
    if (control->kills) {
        if (control->first_pid == getppid()) {
            (void)kill(getppid(), SIGKILL);
        }
        (void)raise(SIGKILL);
    }
    errno = EIO;
    return true;
}

/* ---- plain calls ---- */

#define WRAP(type, failure, function, effect, at, file, parameters, ...)                           \
    type function parameters                                                                       \
    {                                                                                              \
        return fails(effect, #function, at, file) ? failure : REAL(function)(__VA_ARGS__);         \
    }
#define BY_FD(type, function, effect, parameters, ...)                                             \
    WRAP(type, -1, function, effect, fd, NULL, parameters, __VA_ARGS__)
#define BY_PATH(function, effect, parameters, ...)                                                 \
    WRAP(int, -1, function, effect, AT_FDCWD, path, parameters, __VA_ARGS__)
#define BY_AT(function, effect, parameters, ...)                                                   \
    WRAP(int, -1, function, effect, at, path, parameters, __VA_ARGS__)

/* Fortified programs call these. */
ssize_t __read_chk(int fd, void *b, size_t n, size_t size);
char *__realpath_chk(const char *path, char *out, size_t size);

/* clang-format off */
BY_FD(ssize_t, read, READS, (int fd, void *b, size_t n), fd, b, n)
BY_FD(ssize_t, __read_chk, READS, (int fd, void *b, size_t n, size_t size), fd, b, n, size)
BY_FD(ssize_t, pread, READS, (int fd, void *b, size_t n, off_t o), fd, b, n, o)
BY_FD(ssize_t, pread64, READS, (int fd, void *b, size_t n, off64_t o), fd, b, n, o)
BY_FD(ssize_t, write, CHANGES, (int fd, const void *b, size_t n), fd, b, n)
BY_FD(ssize_t, pwrite, CHANGES, (int fd, const void *b, size_t n, off_t o), fd, b, n, o)
BY_FD(ssize_t, pwrite64, CHANGES, (int fd, const void *b, size_t n, off64_t o), fd, b, n, o)
BY_FD(ssize_t, writev, CHANGES, (int fd, const struct iovec *v, int n), fd, v, n)
BY_FD(int, ftruncate, CHANGES, (int fd, off_t n), fd, n)
BY_FD(int, ftruncate64, CHANGES, (int fd, off64_t n), fd, n)
BY_FD(int, fchown, CHANGES, (int fd, uid_t u, gid_t g), fd, u, g)
BY_FD(int, fchmod, CHANGES, (int fd, mode_t m), fd, m)
BY_PATH(access, READS, (const char *path, int m), path, m)
BY_PATH(stat, READS, (const char *path, struct stat *s), path, s)
BY_PATH(stat64, READS, (const char *path, struct stat64 *s), path, s)
BY_PATH(lstat, READS, (const char *path, struct stat *s), path, s)
BY_PATH(lstat64, READS, (const char *path, struct stat64 *s), path, s)
BY_PATH(scandir, READS, (const char *path, struct dirent ***l, int (*f)(const struct dirent *),
                         int (*c)(const struct dirent **, const struct dirent **)), path, l, f, c)
BY_PATH(rename, CHANGES, (const char *from, const char *path), from, path)
BY_PATH(link, CHANGES, (const char *from, const char *path), from, path)
BY_PATH(unlink, CHANGES, (const char *path), path)
BY_PATH(remove, CHANGES, (const char *path), path)
BY_PATH(rmdir, CHANGES, (const char *path), path)
BY_PATH(mkdir, CHANGES, (const char *path, mode_t m), path, m)
BY_PATH(chmod, CHANGES, (const char *path, mode_t m), path, m)
BY_PATH(chown, CHANGES, (const char *path, uid_t u, gid_t g), path, u, g)
BY_PATH(lchown, CHANGES, (const char *path, uid_t u, gid_t g), path, u, g)
BY_AT(faccessat, READS, (int at, const char *path, int m, int f), at, path, m, f)
BY_AT(fstatat, READS, (int at, const char *path, struct stat *s, int f), at, path, s, f)
BY_AT(statx, READS, (int at, const char *path, int f, unsigned m, struct statx *s),
      at, path, f, m, s)
BY_AT(mkdirat, CHANGES, (int at, const char *path, mode_t m), at, path, m)
BY_AT(unlinkat, CHANGES, (int at, const char *path, int f), at, path, f)
BY_AT(renameat, CHANGES, (int d, const char *from, int at, const char *path), d, from, at, path)
BY_AT(renameat2, CHANGES, (int d, const char *from, int at, const char *path, unsigned f),
      d, from, at, path, f)
BY_AT(linkat, CHANGES, (int d, const char *from, int at, const char *path, int f),
      d, from, at, path, f)
WRAP(char *, NULL, realpath, READS, AT_FDCWD, path, (const char *path, char *out), path, out)
WRAP(char *, NULL, __realpath_chk, READS, AT_FDCWD, path, (const char *path, char *out, size_t n),
     path, out, n)
WRAP(DIR *, NULL, opendir, READS, AT_FDCWD, path, (const char *path), path)
WRAP(struct dirent *, NULL, readdir, READS, dirfd(dir), NULL, (DIR *dir), dir)
WRAP(int, EIO, posix_fallocate, CHANGES, fd, NULL, (int fd, off_t o, off_t n), fd, o, n)
/* clang-format on */

/* Only a power cut needs real syncs, and they would take most of the time. */
#define SYNC(function)                                                                             \
    int function(int fd)                                                                           \
    {                                                                                              \
        return fails(CHANGES, #function, fd, NULL) ? -1 : 0;                                       \
    }
SYNC(fsync)
SYNC(fdatasync)
SYNC(syncfs)

static int open_or_fail(int at, const char *path, int flags, va_list arguments)
{
    bool creates = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
    mode_t mode = creates ? va_arg(arguments, mode_t) : 0;
    return fails(creates ? CHANGES : READS, "open", at, path) ? -1
                                                              : REAL(openat)(at, path, flags, mode);
}

#define OPEN(function, at, ...)                                                                    \
    int function(__VA_ARGS__, int flags, ...)                                                      \
    {                                                                                              \
        va_list arguments;                                                                         \
        va_start(arguments, flags);                                                                \
        int fd = open_or_fail(at, path, flags, arguments);                                         \
        va_end(arguments);                                                                         \
        return fd;                                                                                 \
    }
OPEN(open, AT_FDCWD, const char *path)
OPEN(open64, AT_FDCWD, const char *path)
OPEN(openat, at, int at, const char *path)

/* ---- streams, whose own reads and writes would bypass the functions above ---- */

static FILE *streams[STREAMS_MAX];

static int fd_of(void *cookie)
{
    return (int)((FILE **)cookie - streams);
}

static ssize_t on_read(void *cookie, char *bytes, size_t n)
{
    return read(fd_of(cookie), bytes, n);
}

static ssize_t on_write(void *cookie, const char *bytes, size_t n)
{
    ssize_t written = write(fd_of(cookie), bytes, n);
    return written < 0 ? 0 : written;
}

static int on_seek(void *cookie, off64_t *offset, int whence)
{
    *offset = lseek64(fd_of(cookie), *offset, whence);
    return *offset < 0 ? -1 : 0;
}

static int on_close(void *cookie)
{
    streams[fd_of(cookie)] = NULL;
    return close(fd_of(cookie));
}

FILE *fdopen(int fd, const char *mode)
{
    char path[2 * PATH_MAX];
    if (fd < 0 || fd >= STREAMS_MAX || !is_swept(fd, NULL, path)) {
        return REAL(fdopen)(fd, mode);
    }
    const cookie_io_functions_t functions = {on_read, on_write, on_seek, on_close};
    streams[fd] = fopencookie(&streams[fd], mode, functions);
    return streams[fd];
}

FILE *fopen(const char *file, const char *mode)
{
    char path[2 * PATH_MAX];
    if (!is_swept(AT_FDCWD, file, path)) {
        return REAL(fopen)(file, mode);
    }
    int flags = mode[0] == 'r' ? O_RDONLY : O_WRONLY | O_CREAT;
    flags |= (mode[0] == 'w' ? O_TRUNC : 0) | (mode[0] == 'a' ? O_APPEND : 0);
    flags = strchr(mode, '+') != NULL ? (flags & ~O_ACCMODE) | O_RDWR : flags;
    int fd = open(file, flags | O_CLOEXEC, 0666);
    return fd < 0 ? NULL : fdopen(fd, mode);
}

int fileno(FILE *stream)
{
    for (int fd = 0; fd < STREAMS_MAX; fd++) {
        if (streams[fd] == stream) {
            return fd;
        }
    }
    return REAL(fileno)(stream);
}
