/* The messages of Jobs.ListWorkers (proto/jobs.proto).
 *
 * Owns:     a page owns its array and, once decoded, its texts. Zeroed, it is empty.
 * Threads:  one per message. */
#ifndef CB_COMMON_WIRE_WIRE_WORKERS_H
#define CB_COMMON_WIRE_WIRE_WORKERS_H

#include "common/wire/wire_jobs.h"

#define WIRE_JOBS_LIST_WORKERS "/coolbeans.v1.Jobs/ListWorkers"
#define WIRE_WORKER_ROWS_MAX 512 /* keeps a page with the longest names below 2 MiB */
#define WIRE_WORKER_ITEMS_MAX 8  /* limits the tubes and the jobs of a row */
#define WIRE_HOST_ROWS_MAX 200

struct wire_worker_query {
    uint64_t cluster;
    char tube[CB_TUBE_NAME_MAX + 1];
    uint64_t from_session, from_connection;
    uint32_t limit;
};

struct wire_worker_job {
    uint64_t id, running_ms;
    struct cb_span tube;
};

struct wire_worker_row {
    struct cb_span address, proxy, host;
    bool is_waiting, is_counted;
    uint64_t runs, failures;
    uint32_t watching, reserved;
    struct cb_span tubes[WIRE_WORKER_ITEMS_MAX];
    struct wire_worker_job jobs[WIRE_WORKER_ITEMS_MAX];
    uint32_t n_tubes, n_jobs;
};

struct wire_host_row {
    struct cb_span name;
    uint64_t runs, failures, minute_runs, minute_failures;
};

struct wire_worker_page {
    struct wire_worker_row *workers;
    uint32_t n_workers, cap_workers;
    uint64_t next_session, next_connection, total, unlisted;
    struct wire_host_row hosts[WIRE_HOST_ROWS_MAX];
    uint32_t n_hosts, host_window_s;
    bool hosts_incomplete;
    struct wire_arena *arena;
};

void wire_worker_query_encode(const struct wire_worker_query *m, struct cb_buf *out);
CB_MUST_USE enum wire_error wire_worker_query_decode(struct wire_worker_query *m,
                                                     struct cb_span bytes);

struct wire_worker_row *wire_worker_page_add(struct wire_worker_page *m);
void wire_worker_page_encode(const struct wire_worker_page *m, struct cb_buf *out);
/* Replaces what the page held. */
CB_MUST_USE enum wire_error wire_worker_page_decode(struct wire_worker_page *m,
                                                    struct cb_span bytes);
void wire_worker_page_fini(struct wire_worker_page *m);

#endif
