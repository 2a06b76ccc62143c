/* CPU time of other processes, from /proc.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   a list that names no processes is refused; one that has ended keeps what it had. */
#ifndef CB_CTL_BENCH_BENCH_CPU_H
#define CB_CTL_BENCH_BENCH_CPU_H

#include <stdint.h>

#define BENCH_SERVERS_MAX 32

struct bench_server {
    uint64_t pid;
    char name[16];
    uint64_t user_ms, system_ms; /* at the last look; after bench_cpu_end: in between */
};

struct bench_cpu {
    struct bench_server servers[BENCH_SERVERS_MAX];
    unsigned n;
};

/* "PID,PID"; false: that is no such list, or one of them does not run. */
bool bench_cpu_parse(struct bench_cpu *c, const char *pids);
void bench_cpu_begin(struct bench_cpu *c);
void bench_cpu_end(struct bench_cpu *c);

/* Of the content of /proc/PID/stat; false: it is none. */
bool bench_cpu_read(struct bench_server *s, const char *stat, uint64_t ticks_a_second);

#endif
