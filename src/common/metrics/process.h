/* What this process uses of its host, and what it may use.
 *
 * Owns:     nothing.
 * Threads:  any. Reads a few files of /proc and /sys, which never wait for a disk.
 * Errors:   what the system does not tell is 0.
 * Source:   proc(5), cgroups(7); the names of metrics are those of Prometheus's own libraries. */
#ifndef CB_COMMON_METRICS_PROCESS_H
#define CB_COMMON_METRICS_PROCESS_H

#include <stdint.h>

#include "common/base/cb_buf.h"

struct process_use {
    uint64_t used;
    uint64_t limit;
};

/* Bytes that the kernel cannot take back, so without mapped files, against the lowest limit of the
 * host and the process's control groups. */
struct process_use process_memory(void);
/* Returns that limit. /proc and /sys are read below `root`, which is "" except in tests. */
uint64_t process_memory_limit(const char *root);
struct process_use process_descriptors(void);

/* Writes the metrics that both daemons have. The times are Unix time, or 0 without TLS. */
void process_write_metrics(struct cb_buf *out,
                           uint64_t certificate_expires_s,
                           uint64_t certificate_renew_by_s,
                           uint64_t log_lines_dropped);

#endif
