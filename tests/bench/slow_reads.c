/* Mounts a model of a network disk over one file.
 *
 *   slow_reads FILE COUNTS
 *
 * A read takes 1 ms, 32 can be in flight, and all share 125 MB/s. Writes pass through, and nothing
 * is synced. The file COUNTS holds `struct counts`. SIGTERM unmounts. */
#define FUSE_USE_VERSION 312

#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

#define LATENCY_NS CB_NS_PER_MS
#define NS_PER_BYTE 8

static struct counts {
    uint64_t bytes;
    uint64_t busy_ns; /* with a read in flight; a late wakeup on a busy host does not count */
} * counts;

static int file;

/* Returns when a read that begins now is complete. */
static uint64_t schedule(size_t len)
{
    static pthread_mutex_t mu = PTHREAD_MUTEX_INITIALIZER;
    static uint64_t sent_ns; /* when the previous reads no longer need the bandwidth */
    struct timespec t;
    (void)pthread_mutex_lock(&mu);
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    uint64_t now_ns = (uint64_t)t.tv_sec * CB_NS_PER_S + (uint64_t)t.tv_nsec;
    uint64_t idle_ns = cb_max(now_ns, sent_ns + LATENCY_NS);
    sent_ns = cb_max(sent_ns, now_ns) + len * NS_PER_BYTE;
    uint64_t end_ns = sent_ns + LATENCY_NS;
    counts->bytes += len;
    counts->busy_ns += end_ns - idle_ns;
    (void)pthread_mutex_unlock(&mu);
    return end_ns;
}

static int result_of(ssize_t n)
{
    return n < 0 ? -errno : (int)n;
}

static int op_read(
    CB_UNUSED const char *path, char *to, size_t len, off_t at, CB_UNUSED struct fuse_file_info *f)
{
    uint64_t end_ns = schedule(len);
    const struct timespec end = {(time_t)(end_ns / CB_NS_PER_S), (long)(end_ns % CB_NS_PER_S)};
    int result = result_of(pread(file, to, len, at));
    (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL); /* the read's latency */
    return result;
}

static int op_write(CB_UNUSED const char *path,
                    const char *from,
                    size_t len,
                    off_t at,
                    CB_UNUSED struct fuse_file_info *f)
{
    return result_of(pwrite(file, from, len, at));
}

static int op_truncate(CB_UNUSED const char *path, off_t len, CB_UNUSED struct fuse_file_info *f)
{
    return result_of(ftruncate(file, len));
}

static int
op_getattr(CB_UNUSED const char *path, struct stat *st, CB_UNUSED struct fuse_file_info *f)
{
    return result_of(fstat(file, st));
}

static void *op_init(struct fuse_conn_info *connection, struct fuse_config *config)
{
    /* Only a lack of memory may take pages out of the cache. */
    config->kernel_cache = 1;
    connection->want &= ~(unsigned)FUSE_CAP_AUTO_INVAL_DATA;
    /* Above these the kernel drops readahead, whereas a disk queues it. The number of threads
     * limits the reads in flight. */
    connection->max_background = connection->congestion_threshold = UINT16_MAX;
    return NULL;
}

int main(int argc, char **argv)
{
    static const struct fuse_operations operations = {.init = op_init,
                                                      .getattr = op_getattr,
                                                      .read = op_read,
                                                      .write = op_write,
                                                      .truncate = op_truncate};
    static char foreground[] = "-f";
    static char threads[] = "-omax_threads=32,max_idle_threads=32";
    if (argc != 3) {
        fputs("usage: slow_reads FILE COUNTS\n", stderr);
        return 2;
    }
    file = open(argv[1], O_RDWR);
    int fd = open(argv[2], O_RDWR | O_CREAT | O_TRUNC, 0600);
    if (file < 0 || fd < 0 || ftruncate(fd, sizeof(*counts)) != 0) {
        perror("slow_reads: cannot open the files");
        return 1;
    }
    counts = mmap(NULL, sizeof(*counts), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (counts == MAP_FAILED) {
        perror(argv[2]);
        return 1;
    }
    char *words[] = {argv[0], foreground, threads, argv[1]};
    return fuse_main(sizeof(words) / sizeof(words[0]), words, &operations, NULL);
}
