/* For LD_PRELOAD: lets a test advance the boot time and the wall clock of several programs at once.
 *
 * The file $FAST_CLOCK has two int64_t, the nanoseconds to add to each of these clocks. The
 * monotonic clock stays real, so a loaded host causes no more elections or timeouts than usual.
 *
 * Shared libraries get the real clocks. gRPC passes deadlines of the wall clock to the kernel, and
 * would wait in a busy loop while that clock is set back. */
#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S INT64_C(1000000000)

enum { BOOT, WALL, N_CLOCKS };

static const volatile int64_t *added_ns = (const int64_t[N_CLOCKS]){0};

__attribute__((constructor)) static void map_file(void)
{
    const char *path = getenv("FAST_CLOCK");
    int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *map = mmap(NULL, N_CLOCKS * sizeof(int64_t), PROT_READ, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) {
        abort();
    }
    added_ns = map;
    close(fd);
}

static bool is_in_program(void *address)
{
    struct dl_find_object object;
    return _dl_find_object(address, &object) == 0 && object.dlfo_link_map->l_name[0] == '\0';
}

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    int result = (int)syscall(SYS_clock_gettime, clock_id, tp);
    bool is_advanced = clock_id == CLOCK_BOOTTIME || clock_id == CLOCK_REALTIME;
    if (result == 0 && is_advanced && is_in_program(__builtin_return_address(0))) {
        int64_t ns = tp->tv_sec * NS_PER_S + tp->tv_nsec;
        ns += added_ns[clock_id == CLOCK_BOOTTIME ? BOOT : WALL];
        *tp = (struct timespec){.tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S};
    }
    return result;
}
