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

#define CGROUP_V1 "/sys/fs/cgroup/memory"
#define CGROUP_V2 "/sys/fs/cgroup"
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

/* Lowers `*limit` to the number that follows `key` at the start of a line of the file. */
static void read_limit(uint64_t *limit, const char *directory, const char *file, const char *key)
{
    char text[3 * PATH_MAX];
    (void)snprintf(text, sizeof(text), "%s/%s", directory, file); /* it fits */
    FILE *f = fopen(text, "re");
    if (f == NULL) {
        return;
    }
    while (fgets(text, sizeof(text), f) != NULL) {
        uint64_t own;
        if (strncmp(text, key, strlen(key)) == 0 &&
            sscanf(text + strlen(key), "%" SCNu64, &own) == 1 && own < *limit) {
            *limit = own;
        }
    }
    (void)fclose(f); /* opened for reading */
}

/* Lowers `*limit` to the limits of `group` and its ancestors. */
static void lower_limit(uint64_t *limit, const char *root, const char *mount, const char *group)
{
    char path[2 * PATH_MAX];
    /* A container may see the host's path of its group, while only a subtree is mounted. */
    for (;; group += 1 + strcspn(group + 1, "/")) {
        (void)snprintf(path, sizeof(path), "%s%s%s", root, mount, group); /* it fits */
        if (group[0] == '\0' || access(path, F_OK) == 0) {
            break;
        }
    }
    /* In cgroup v1 this includes ancestors that are not mounted. */
    if (strcmp(mount, CGROUP_V1) == 0) {
        read_limit(limit, path, "memory.stat", "hierarchical_memory_limit ");
    }
    for (; strlen(path) >= strlen(root) + strlen(mount); *strrchr(path, '/') = '\0') {
        read_limit(limit, path, "memory.limit_in_bytes", "");
        read_limit(limit, path, "memory.max", "");
        read_limit(limit, path, "memory.high", ""); /* above it the kernel stalls the process */
    }
}

/* In a system container lxcfs shows the limit as MemTotal. sysconf gives the host's RAM, and the
 * cgroup with the limit may be outside the container's namespace. */
static uint64_t total_memory(const char *root)
{
    uint64_t kib = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE) / CB_KIB;
    read_limit(&kib, root, "proc/meminfo", "MemTotal:");
    return kib * CB_KIB;
}

uint64_t process_memory_limit(const char *root)
{
    uint64_t limit = total_memory(root);
    char line[PATH_MAX];
    (void)snprintf(line, sizeof(line), "%s/proc/self/cgroup", root); /* it fits */
    FILE *f = fopen(line, "re");
    if (f == NULL) {
        return limit;
    }
    while (fgets(line, sizeof(line), f) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        const char *group = strchr(line, '/');
        const char *controller = strstr(line, "memory");
        if (group != NULL && strncmp(line, "0::", 3) == 0) {
            lower_limit(&limit, root, CGROUP_V2, group);
        } else if (group != NULL && controller != NULL && controller < group) {
            lower_limit(&limit, root, CGROUP_V1, group);
        }
    }
    (void)fclose(f); /* opened for reading */
    return limit;
}

struct process_use process_memory(void)
{
    struct resident r = resident_bytes();
    return (struct process_use){.used = r.all - r.of_files, .limit = process_memory_limit("")};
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

void process_write_metrics(struct cb_buf *out,
                           uint64_t certificate_expires_s,
                           uint64_t certificate_renew_by_s,
                           uint64_t log_lines_dropped)
{
    struct timespec cpu;
    struct process_use descriptors = process_descriptors();
    struct process_use memory = process_memory();
    CB_ASSERT(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0);
    metrics_counter(out, "process_cpu_seconds_total", "CPU time of all threads.");
    metrics_sample_ns(out, "process_cpu_seconds_total", NULL, 0,
                      (uint64_t)cpu.tv_sec * CB_NS_PER_S + (uint64_t)cpu.tv_nsec);
    metrics_gauge_of(out, "process_open_fds", "Open file descriptors.", descriptors.used);
    metrics_gauge_of(out, "process_max_fds", "Maximum number of open file descriptors.",
                     descriptors.limit);
    metrics_gauge_of(out, "process_resident_memory_bytes",
                     "Resident memory, including mapped files.", resident_bytes().all);
    metrics_gauge_of(out, "coolbeans_memory_bytes", "Resident memory, excluding mapped files.",
                     memory.used);
    metrics_gauge_of(out, "coolbeans_memory_limit_bytes",
                     "Memory of the host, or the cgroup's limit if that is lower.", memory.limit);
    metrics_counter(out, "coolbeans_log_lines_dropped_total",
                    "Log lines that were dropped because stderr did not accept them.");
    metrics_sample(out, "coolbeans_log_lines_dropped_total", NULL, 0, log_lines_dropped);
    if (certificate_expires_s != 0) {
        metrics_gauge_of(out, "coolbeans_certificate_expiry_timestamp_seconds",
                         "Unix time at which the certificate or its CA expires.",
                         certificate_expires_s);
        metrics_gauge_of(out, "coolbeans_certificate_renewal_timestamp_seconds",
                         "Unix time after which renewal of the certificate is overdue.",
                         certificate_renew_by_s);
    }
}
