/* For LD_PRELOAD: slows down or hangs a node's durable writes.
 *
 * The file $SLOW_DISK has a byte for the log and one for the database. Each is the factor by which
 * a write takes longer; 0 and 1 mean normal speed, and HUNG means that it never ends. A third byte
 * adds that many tenths of a second. The log writes with pwritev2, and LMDB commits with fdatasync.
 *
 * Alternatively, $SLOW_DISK_US adds that many microseconds to each durable write. With
 * $SLOW_DISK_FSYNC that includes fsync, which beanstalkd uses. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { LOG, DATABASE, ADDED, HUNG = 255, SYSCALL_ARGUMENTS = 6 };

static const volatile uint8_t *factors = (const uint8_t[]){1, 1, 0};
static useconds_t added_us;

__attribute__((constructor)) static void map_factors(void)
{
    const char *added = getenv("SLOW_DISK_US");
    if (added != NULL) {
        added_us = (useconds_t)strtoul(added, NULL, 10);
        return;
    }
    const char *path = getenv("SLOW_DISK");
    int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *map = mmap(NULL, 3, PROT_READ, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) {
        abort();
    }
    factors = map;
    close(fd);
}

static int64_t now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static useconds_t all_added_us(void)
{
    return added_us + factors[ADDED] * 100000U;
}

static void delay(int part, int64_t begun_us)
{
    int error = errno;
    int64_t took_us = now_us() - begun_us;
    while (factors[part] == HUNG) {
        usleep(10000);
    }
    for (int i = 1; i < factors[part]; i++) {
        usleep((useconds_t)took_us);
    }
    if (all_added_us() > 0) {
        usleep(all_added_us()); /* the fsync time that the test injects */
    }
    errno = error;
}

long syscall(long number, ...)
{
    static long (*real)(long, ...);
    long a[SYSCALL_ARGUMENTS];
    va_list arguments;
    va_start(arguments, number);
    for (int i = 0; i < SYSCALL_ARGUMENTS; i++) {
        a[i] = va_arg(arguments, long);
    }
    va_end(arguments);
    /* Asynchronous writes cannot be delayed here. The log falls back to pwritev2. */
    if (number == SYS_io_submit && (factors[LOG] > 1 || all_added_us() > 0)) {
        errno = EAGAIN;
        return -1;
    }
    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "syscall");
    }
    return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

ssize_t pwritev2(int fd, const struct iovec *iov, int count, off_t offset, int flags)
{
    int64_t begun_us = now_us();
    ssize_t result = syscall(SYS_pwritev2, fd, iov, count, offset, 0L, flags);
    delay(LOG, begun_us);
    return result;
}

int fsync(int fd)
{
    return getenv("SLOW_DISK_FSYNC") != NULL ? fdatasync(fd) : (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    int64_t begun_us = now_us();
    int result = (int)syscall(SYS_fdatasync, fd);
    delay(DATABASE, begun_us);
    return result;
}
