#include "ctl/jobs/ctl_queue.h"

#include "ctl/client/ctl_resolve.h"
#include "ctl/offline/pages.h"

static void queue_fini(void *data)
{
    struct ctl_queue *q = data;
    beanstalk_close(&q->proxy);
    ctl_leader_close(q->leader);
    pages_close(q->backup);
}

struct ctl_queue *ctl_queue_open(struct cli *cli, const char *backup)
{
    struct ctl_queue *q = cli_own(cli, sizeof(*q), queue_fini);
    q->error = &cli->error;
    q->proxy = (struct beanstalk){.fd = -1, .error = q->error};
    if (backup != NULL && cli_names_cluster(cli)) {
        cli_usage(cli, "give a cluster or --from, not both");
        return NULL;
    }
    if (backup != NULL) {
        q->backup = pages_open(backup, q->error);
        return q->backup != NULL ? q : NULL;
    }
    q->targets = ctl_resolve(cli);
    if (q->targets == NULL) {
        return NULL;
    }
    q->cluster = q->targets->cluster;
    if ((cli->command->needs & CLI_NODES) != 0) {
        q->leader = ctl_leader_open(q->targets, q->error);
    }
    return (cli->command->needs & CLI_PROXY) == 0 || ctl_proxy_connect(&q->proxy, q->targets)
               ? q
               : NULL;
}

static bool is_sound(struct ctl_queue *q, enum wire_error decoded)
{
    if (decoded != WIRE_OK) {
        cb_buf_printf(q->error, "cannot read the leader's answer: %s; use the tool of its version",
                      wire_error_text(decoded));
    }
    return decoded == WIRE_OK;
}

/* Frees the request. */
static bool
call(struct ctl_queue *q, const char *path, struct cb_buf *request, struct cb_span *reply)
{
    bool ok = q->backup != NULL ? pages_call(q->backup, path, cb_buf_span(request), reply)
                                : ctl_leader_call(q->leader, path, cb_buf_span(request), reply);
    cb_buf_fini(request);
    return ok;
}

/* ---- tubes ---- */

bool ctl_queue_tubes(struct ctl_queue *q, const char *only, struct ctl_tubes *out)
{
    ctl_tubes_fini(out);
    struct wire_tube_query query = {.cluster = q->cluster};
    (void)snprintf(query.tube, sizeof(query.tube), "%s", only != NULL ? only : "");
    do {
        struct cb_buf request = CB_BUF_NULL;
        struct cb_span reply;
        struct wire_tube_page *page = ctl_tubes_add_page(out);
        wire_tube_query_encode(&query, &request);
        if (!call(q, WIRE_JOBS_LIST_TUBES, &request, &reply) ||
            !is_sound(q, wire_tube_page_decode(page, reply))) {
            return false;
        }
        query.from = page->next;
    } while (query.from != 0);
    ctl_tubes_join_pages(out);
    return true;
}

bool ctl_queue_tube(struct ctl_queue *q,
                    const char *tube,
                    struct wire_tube_row *out,
                    uint64_t *next_id)
{
    struct ctl_tubes found = {0};
    bool ok = ctl_queue_tubes(q, tube, &found);
    if (ok && found.n == 0) {
        cb_buf_printf(q->error, CTL_NO_TUBE, tube);
        ok = false;
    } else if (ok) {
        *out = found.rows[0];
        out->name = cb_span_str(tube);
        *next_id = found.next_id;
    }
    ctl_tubes_fini(&found);
    return ok;
}

/* ---- jobs ---- */

struct wire_job_query ctl_queue_query(const char *tube)
{
    struct wire_job_query query = {0};
    (void)snprintf(query.tube, sizeof(query.tube), "%s", tube);
    return query;
}

bool ctl_queue_jobs(
    struct ctl_queue *q, struct wire_job_query *query, uint64_t limit, ctl_job_fn visit, void *data)
{
    struct wire_job_page page = {0};
    bool ok = true;
    query->cluster = q->cluster;
    for (bool has_more = ok; has_more;) {
        struct cb_buf request = CB_BUF_NULL;
        struct cb_span reply;
        query->limit = limit < WIRE_PAGE_ROWS_MAX ? (uint32_t)limit : WIRE_PAGE_ROWS_MAX;
        wire_job_query_encode(query, &request);
        ok = call(q, WIRE_JOBS_LIST_JOBS, &request, &reply) &&
             is_sound(q, wire_job_page_decode(&page, reply));
        for (uint32_t i = 0; ok && i < page.n_jobs && limit > 0; i++, limit--) {
            visit(data, &page.jobs[i]);
        }
        query->from = page.next;
        has_more = ok && page.next != 0 && limit > 0;
    }
    wire_job_page_fini(&page);
    return ok;
}

struct tail {
    struct wire_job_query query;
    struct cb_buf request;
    enum wire_error decoded;
    ctl_page_fn take;
    void *data;
};

static bool take_message(void *data, struct cb_span message)
{
    struct tail *t = data;
    struct wire_job_page page = {0};
    t->decoded = wire_job_page_decode(&page, message);
    bool goes_on = t->decoded == WIRE_OK && t->take(t->data, &page);
    t->query.from = page.next;
    cb_buf_clear(&t->request);
    wire_job_query_encode(&t->query, &t->request);
    wire_job_page_fini(&page);
    return goes_on;
}

bool ctl_queue_tail(struct ctl_queue *q,
                    const struct wire_job_query *query,
                    ctl_page_fn take,
                    void *data)
{
    struct tail t = {.query = *query, .take = take, .data = data};
    t.query.cluster = q->cluster;
    wire_job_query_encode(&t.query, &t.request);
    bool ok = ctl_leader_follow(q->leader, WIRE_JOBS_TAIL, &t.request, take_message, &t);
    cb_buf_fini(&t.request);
    return ok && is_sound(q, t.decoded);
}
