#include "common/metrics/process.h"

#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/metrics/metrics.h"

#define DESCRIPTORS "/proc/self/fd"

/* The first `n` numbers of a file. Those that it does not have stay as they are. */
static void read_numbers(const char *path, uint64_t *out, size_t n)
{
    FILE *f = fopen(path, "re");
    if (f == NULL) {
        return;
    }
    size_t i = 0;
    while (i < n && fscanf(f, "%" SCNu64, &out[i]) == 1) {
        i++;
    }
    (void)fclose(f); /* opened for reading */
}

struct resident {
    uint64_t all;
    uint64_t of_files;
};

static struct resident resident_bytes(void)
{
    uint64_t pages[3] = {0};
    uint64_t size = (uint64_t)sysconf(_SC_PAGESIZE);
    read_numbers("/proc/self/statm", pages, 3);
    return (struct resident){.all = pages[1] * size, .of_files = pages[2] * size};
}

/* A group is bound by all groups above it too. Cuts `group` down to nothing. */
static void lower_limit(uint64_t *limit, const char *mount, char *group, const char *file)
{
    for (char *end = group + strcspn(group, "\n"); end != NULL; end = strrchr(group, '/')) {
        char path[2 * PATH_MAX];
        uint64_t own = UINT64_MAX;
        *end = '\0';
        (void)snprintf(path, sizeof(path), "%s%s/%s", mount, group, file); /* it fits */
        read_numbers(path, &own, 1);
        *limit = own < *limit ? own : *limit;
    }
}

static uint64_t memory_limit(void)
{
    uint64_t limit = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    char line[PATH_MAX];
    FILE *f = fopen("/proc/self/cgroup", "re");
    if (f == NULL) {
        return limit;
    }
    while (fgets(line, sizeof(line), f) != NULL) {
        if (strncmp(line, "0::/", 4) == 0) {
            lower_limit(&limit, "/sys/fs/cgroup", strchr(line, '/'), "memory.max");
        } else if (strstr(line, ":memory:/") != NULL) {
            lower_limit(&limit, "/sys/fs/cgroup/memory", strchr(line, '/'),
                        "memory.limit_in_bytes");
        }
    }
    (void)fclose(f); /* opened for reading */
    return limit;
}

struct process_use process_memory(void)
{
    struct resident r = resident_bytes();
    return (struct process_use){.used = r.all - r.of_files, .limit = memory_limit()};
}

/* From Linux 6.2 on the folder's size is their number, which saves a proxy a long walk. */
static uint64_t count_descriptors(void)
{
    struct stat st;
    if (stat(DESCRIPTORS, &st) == 0 && st.st_size > 0) {
        return (uint64_t)st.st_size;
    }
    DIR *dir = opendir(DESCRIPTORS);
    if (dir == NULL) {
        return 0;
    }
    uint64_t count = 0;
    for (const struct dirent *e = readdir(dir); e != NULL; e = readdir(dir)) {
        count += e->d_name[0] != '.';
    }
    (void)closedir(dir); /* opened for reading */
    return count - 1;    /* without the folder's own */
}

struct process_use process_descriptors(void)
{
    struct rlimit limit;
    CB_ASSERT(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    return (struct process_use){.used = count_descriptors(), .limit = limit.rlim_cur};
}

void process_write_metrics(struct cb_buf *out, uint64_t certificate_expires_s)
{
    struct timespec cpu;
    struct process_use descriptors = process_descriptors();
    struct process_use memory = process_memory();
    CB_ASSERT(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0);
    metrics_counter(out, "process_cpu_seconds_total", "Processor time of all threads.");
    metrics_sample_ns(out, "process_cpu_seconds_total", NULL, 0,
                      (uint64_t)cpu.tv_sec * CB_NS_PER_S + (uint64_t)cpu.tv_nsec);
    metrics_gauge_of(out, "process_open_fds", "Open descriptors.", descriptors.used);
    metrics_gauge_of(out, "process_max_fds", "The limit of open descriptors.", descriptors.limit);
    metrics_gauge_of(out, "process_resident_memory_bytes", "Memory in use, with mapped files.",
                     resident_bytes().all);
    metrics_gauge_of(out, "coolbeans_memory_bytes", "Memory in use, without mapped files.",
                     memory.used);
    metrics_gauge_of(out, "coolbeans_memory_limit_bytes",
                     "Memory of the host, or of the control group if that has less.", memory.limit);
    if (certificate_expires_s != 0) {
        metrics_gauge_of(out, "coolbeans_certificate_expiry_timestamp_seconds",
                         "When the certificate, or that of its CA, expires.",
                         certificate_expires_s);
    }
}
