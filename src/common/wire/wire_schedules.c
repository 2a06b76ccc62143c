#include "common/wire/wire_schedules.h"

#include "common/wire/wire_array.h"
#include "common/wire/wire_jobs.h"
#include "common/wire/wire_table.h"
#include "jobs.pb-c.h"

static const struct wire_field query_fields[] = {
    [1] = WIRE_FIELD(wire_schedule_query, cluster),
    [2] = WIRE_FIELD(wire_schedule_query, from),
    [3] = WIRE_FIELD(wire_schedule_query, limit),
};
static const struct wire_table query = WIRE_TABLE(schedule_query, query_fields, NULL);

static enum wire_error check_last_job(const void *message)
{
    return ((const struct wire_last_job *)message)->state <= CB_STATE_BURIED ? WIRE_OK
                                                                             : WIRE_BAD_RANGE;
}

static const struct wire_field last_job_fields[] = {
    [1] = WIRE_FIELD(wire_last_job, state),
    [2] = WIRE_FIELD(wire_last_job, condition),
    [3] = WIRE_FIELD(wire_last_job, tube),
    [4] = WIRE_FIELD(wire_last_job, failed_job),
};
static const struct wire_table last_job = WIRE_TABLE(last_job, last_job_fields, check_last_job);

static const struct wire_field page_fields[] = {
    [1] = WIRE_FIELD(wire_schedule_page, version),
    [2] = WIRE_FIELD(wire_schedule_page, total),
    [3] = WIRE_SPAN(wire_schedule_page, schedules, CB_JOB_SIZE_MAX),
    [4] = WIRE_FIELD(wire_schedule_page, next),
    [5] = WIRE_GROWING(wire_schedule_page, last_jobs, CB_SCHEDULES_MAX, last_job),
};
static const struct wire_table page = WIRE_TABLE(schedule_page, page_fields, NULL);
WIRE_DEFINE_VALUE(wire_schedule_query, query)

struct wire_last_job *wire_schedule_page_add(struct wire_schedule_page *m)
{
    return WIRE_ARRAY_ADD(m, last_jobs);
}

WIRE_DEFINE_PAGE(wire_schedule_page, page, last_jobs)
