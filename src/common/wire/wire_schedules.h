/* The messages of Jobs.ListSchedules (proto/jobs.proto).
 *
 * Owns:     a decoded page owns its bytes. Zeroed, it is empty.
 * Threads:  one per message.
 * Errors:   enum wire_error. */
#ifndef CB_COMMON_WIRE_WIRE_SCHEDULES_H
#define CB_COMMON_WIRE_WIRE_SCHEDULES_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/wire/wire_error.h"

#define WIRE_JOBS_LIST_SCHEDULES "/coolbeans.v1.Jobs/ListSchedules"

struct wire_schedule_query {
    uint64_t cluster;
    char from[CB_TUBE_NAME_MAX + 1];
    uint32_t limit;
};

struct wire_last_job {
    uint32_t state;     /* CB_STATE_READY ...; 0: there is no such job */
    uint32_t condition; /* enum cb_condition */
    char tube[CB_TUBE_NAME_MAX + 1];
    uint64_t failed_job;
};

struct wire_schedule_page {
    uint64_t version;
    uint32_t total;
    struct cb_span schedules;
    char next[CB_TUBE_NAME_MAX + 1];
    struct wire_last_job *last_jobs;
    uint32_t n_last_jobs, cap_last_jobs;
    struct wire_arena *arena;
};

void wire_schedule_query_encode(const struct wire_schedule_query *m, struct cb_buf *out);
CB_MUST_USE enum wire_error wire_schedule_query_decode(struct wire_schedule_query *m,
                                                       struct cb_span bytes);
struct wire_last_job *wire_schedule_page_add(struct wire_schedule_page *m);
void wire_schedule_page_encode(const struct wire_schedule_page *m, struct cb_buf *out);
CB_MUST_USE enum wire_error wire_schedule_page_decode(struct wire_schedule_page *m,
                                                      struct cb_span bytes);
void wire_schedule_page_fini(struct wire_schedule_page *m);

#endif
