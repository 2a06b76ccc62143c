/* For LD_PRELOAD: keeps the allocator's bytes in use in the file $HEAP_IN_USE, as a uint64_t.
 *
 * A thread takes the samples, because mallinfo2 locks the arenas, which a signal handler must not
 * do. */
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define SAMPLE_US 20000

[[noreturn]] static void *sample(void *file)
{
    volatile uint64_t *bytes = file;
    for (;;) {
        const struct mallinfo2 info = mallinfo2();
        *bytes = info.uordblks + info.hblkhd;
        usleep(SAMPLE_US); /* the interval of the samples */
    }
}

__attribute__((constructor)) static void start_sampling(void)
{
    const char *path = getenv("HEAP_IN_USE");
    int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;
    void *file = mmap(NULL, sizeof(uint64_t), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    sigset_t all;
    sigset_t before;
    pthread_t thread;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before); /* signals are for the daemon's own threads */
    if (file == MAP_FAILED || pthread_create(&thread, NULL, sample, file) != 0) {
        abort();
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(fd);
}
