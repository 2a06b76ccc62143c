/* Writes the bodies of stats, stats-tube, stats-job and the list commands; bs_reply_ok frames them.
 *
 * Owns:     nothing; strings and names are borrowed for the call.
 * Does not: read a clock or ask the system: every value is handed in.
 * Threads:  one per buffer.
 * Errors:   none.
 * Source:   beanstalkd 1.13, prot.c: the keys and their order. It quotes all names, and 1.12 none.
 *
 * Times are rounded down to whole seconds. */
#ifndef CB_PROXY_PROTOCOL_BS_YAML_H
#define CB_PROXY_PROTOCOL_BS_YAML_H

#include "common/base/cb_buf.h"
#include "common/base/cb_stats.h"
#include "proxy/protocol/bs_word.h"

/* What clients see as the version of beanstalkd; some parse it, so it is a plain number. */
#define BS_VERSION "1.13"

struct bs_stats {
    /* Jobs of all tubes; urgent ones are ready with a priority under 1024. */
    uint64_t current_jobs_urgent;
    uint64_t current_jobs_ready;
    uint64_t current_jobs_reserved;
    uint64_t current_jobs_delayed;
    uint64_t current_jobs_buried;
    uint64_t commands[BS_COUNTER_COUNT]; /* commands so far, this stats included */
    uint64_t job_timeouts;               /* jobs whose ttr ran out */
    uint64_t total_jobs;                 /* jobs ever put */
    uint64_t max_job_size;               /* bytes */
    uint64_t current_tubes;
    uint64_t current_connections; /* the one that asks included */
    uint64_t current_producers;   /* connections that have put */
    uint64_t current_workers;     /* connections that have reserved */
    uint64_t current_waiting;     /* connections in a reserve */
    uint64_t total_connections;
    uint64_t pid;
    uint64_t rusage_utime_us; /* microseconds */
    uint64_t rusage_stime_us; /* microseconds */
    uint64_t uptime_s;
    uint64_t binlog_max_size; /* bytes */
    bool draining;
    const char *id;       /* 16 hexadecimal digits */
    const char *hostname; /* uname's nodename */
    const char *os;       /* uname's version */
    const char *platform; /* uname's machine */
};

void bs_yaml_stats(struct cb_buf *out, const struct bs_stats *stats);
void bs_yaml_stats_tube(struct cb_buf *out, const struct cb_tube_stats *stats);
void bs_yaml_stats_job(struct cb_buf *out, const struct cb_job_stats *stats);

/* list-tubes, list-tubes-watched: the head once, then each tube in order. */
void bs_yaml_list_begin(struct cb_buf *out);
void bs_yaml_list_add(struct cb_buf *out, struct cb_span tube);

#endif
