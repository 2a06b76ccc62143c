#include "common/wire/wire_workers.h"

#include "common/base/cb_tube_name.h"
#include "common/wire/wire_array.h"
#include "common/wire/wire_table.h"
#include "jobs.pb-c.h"

static enum wire_error check_query(const void *message)
{
    const struct wire_worker_query *m = message;
    if (m->tube[0] != '\0' && !cb_tube_name_is_valid(cb_span_str(m->tube))) {
        return WIRE_BAD_TUBE_NAME;
    }
    return m->limit <= WIRE_WORKER_ROWS_MAX ? WIRE_OK : WIRE_BAD_RANGE;
}

/* clang-format off */
static const struct wire_field query_fields[] = {
    [1] = WIRE_FIELD(wire_worker_query, cluster),
    [2] = WIRE_FIELD(wire_worker_query, tube),
    [3] = WIRE_FIELD(wire_worker_query, from_session),
    [4] = WIRE_FIELD(wire_worker_query, from_connection),
    [5] = WIRE_FIELD(wire_worker_query, limit),
};
static const struct wire_table query = WIRE_TABLE(worker_query, query_fields, check_query);

static const struct wire_field job_fields[] = {
    [1] = WIRE_FIELD(wire_worker_job, id),
    [2] = WIRE_SPAN(wire_worker_job, tube, CB_TUBE_NAME_MAX),
    [3] = WIRE_FIELD(wire_worker_job, running_ms),
};
static const struct wire_table job = WIRE_TABLE(worker_job, job_fields, NULL);

static const struct wire_field row_fields[] = {
    [1] = WIRE_SPAN(wire_worker_row, address, CB_ADDRESS_MAX),
    [2] = WIRE_SPAN(wire_worker_row, proxy, CB_ADDRESS_MAX),
    [3] = WIRE_FIELD(wire_worker_row, is_waiting),
    [4] = WIRE_FIELD(wire_worker_row, watching),
    [5] = WIRE_FIELD(wire_worker_row, reserved),
    [6] = WIRE_LIST(wire_worker_row, tubes, n_tubes, .len_max = CB_TUBE_NAME_MAX),
    [7] = WIRE_LIST(wire_worker_row, jobs, n_jobs, .table = &job),
    [8] = WIRE_SPAN(wire_worker_row, host, CB_ADDRESS_MAX),
    [9] = WIRE_FIELD(wire_worker_row, is_counted),
    [10] = WIRE_FIELD(wire_worker_row, runs),
    [11] = WIRE_FIELD(wire_worker_row, failures),
};
static const struct wire_table row = WIRE_TABLE(worker_row, row_fields, NULL);

static const struct wire_field host_fields[] = {
    [1] = WIRE_SPAN(wire_host_row, name, CB_PEER_MAX),
    [2] = WIRE_FIELD(wire_host_row, runs),
    [3] = WIRE_FIELD(wire_host_row, failures),
    [4] = WIRE_FIELD(wire_host_row, minute_runs),
    [5] = WIRE_FIELD(wire_host_row, minute_failures),
};
static const struct wire_table host = WIRE_TABLE(host_row, host_fields, NULL);

static const struct wire_field page_fields[] = {
    [1] = WIRE_GROWING(wire_worker_page, workers, WIRE_WORKER_ROWS_MAX, row),
    [2] = WIRE_FIELD(wire_worker_page, next_session),
    [3] = WIRE_FIELD(wire_worker_page, next_connection),
    [4] = WIRE_FIELD(wire_worker_page, total),
    [5] = WIRE_FIELD(wire_worker_page, unlisted),
    [6] = WIRE_LIST(wire_worker_page, hosts, n_hosts, .table = &host),
    [7] = WIRE_FIELD(wire_worker_page, host_window_s),
    [8] = WIRE_FIELD(wire_worker_page, hosts_incomplete),
};
static const struct wire_table page = WIRE_TABLE(worker_page, page_fields, NULL);
/* clang-format on */

WIRE_DEFINE_VALUE(wire_worker_query, query)

struct wire_worker_row *wire_worker_page_add(struct wire_worker_page *m)
{
    return WIRE_ARRAY_ADD(m, workers);
}

WIRE_DEFINE_PAGE(wire_worker_page, page, workers)
