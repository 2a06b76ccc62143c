#include "node/jobs/jobs_hosts.h"

#include <stdlib.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_map.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "node/jsm/jsm_workers.h"

/* An expectation weighs as much as this many runs, so that one failure of one run proves little. */
#define EXPECTED_RUNS 5

struct sums {
    struct cb_map by_name;
    struct wire_host_row *rows;
    size_t n;
};

static void count_part(void *n, CB_UNUSED const struct jsm_host_view *part)
{
    ++*(size_t *)n;
}

static void add_part(void *data, const struct jsm_host_view *part)
{
    struct sums *s = data;
    uint64_t key = cb_hash(part->name.ptr, part->name.len);
    struct wire_host_row *row = cb_map_get(&s->by_name, key);
    if (row == NULL) {
        row = &s->rows[s->n++];
        row->name = part->name;
        cb_map_put(&s->by_name, key, row);
    }
    row->runs += part->runs;
    row->failures += part->failures;
    row->minute_runs += part->minute_runs;
    row->minute_failures += part->minute_failures;
}

/* Returns the share of failures in the last minute. With few runs in that minute, it is nearer to
 * the share of the whole window. A count would rank the busiest host first. */
static double failing_share(const struct wire_host_row *row)
{
    double expected = (double)row->failures / (double)(row->runs + EXPECTED_RUNS);
    return ((double)row->minute_failures + EXPECTED_RUNS * expected) /
           (double)(row->minute_runs + EXPECTED_RUNS);
}

static int compare_hosts(const void *left, const void *right)
{
    const struct wire_host_row *a = left, *b = right;
    double difference = failing_share(b) - failing_share(a);
    int order = (difference > 0) - (difference < 0);
    if (order == 0) {
        order = memcmp(a->name.ptr, b->name.ptr, cb_min(a->name.len, b->name.len));
    }
    return order != 0 ? order : (int)a->name.len - (int)b->name.len;
}

void jobs_hosts_add(struct wire_worker_page *page,
                    const struct jsm *m,
                    struct cb_span ns,
                    struct cb_span tube,
                    uint64_t elapsed_ns)
{
    size_t n_parts = 0;
    struct jsm_host_listing l = {ns, tube, elapsed_ns, count_part, &n_parts};
    bool is_complete = jsm_list_hosts(m, &l);
    struct sums s = {.rows = cb_calloc(n_parts + 1, sizeof(*s.rows))};
    cb_map_init(&s.by_name);
    l.visit = add_part;
    l.data = &s;
    (void)jsm_list_hosts(m, &l);
    qsort(s.rows, s.n, sizeof(*s.rows), compare_hosts);
    page->n_hosts = (uint32_t)cb_min(s.n, WIRE_HOST_ROWS_MAX);
    memcpy(page->hosts, s.rows, page->n_hosts * sizeof(*s.rows));
    page->host_window_s = JSM_HOST_WINDOW_S;
    page->hosts_incomplete = !is_complete || s.n > page->n_hosts;
    cb_map_fini(&s.by_name);
    cb_free(s.rows);
}
