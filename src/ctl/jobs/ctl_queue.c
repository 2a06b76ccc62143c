#include "ctl/jobs/ctl_queue.h"

#include <stdlib.h>

#include "ctl/admin/ctl_cluster.h"
#include "ctl/offline/pages.h"

/* ---- finding the cluster ---- */

/* Without options, a cluster of 'coolbeans dev' comes first, as in ctl_targets_find. NULL: none. */
static const char *dev_dir(const struct ctl_where *where)
{
    static char dir[PATH_MAX];
    const char *identity = getenv("COOLBEANS_IDENTITY");
    if (where->dir != NULL || where->proxy != NULL || where->nodes != NULL ||
        (identity != NULL && identity[0] != '\0')) {
        return where->dir;
    }
    ctl_default_dir(dir);
    return ctl_cluster_exists(dir) ? dir : NULL;
}

bool ctl_queue_open(struct ctl_queue *q, const struct ctl_where *where)
{
    struct ctl_cluster dev;
    const char *proxy = where->proxy != NULL ? where->proxy : CTL_DEFAULT_PROXY;
    const char *dir = dev_dir(where);
    if (dir != NULL) {
        if (!ctl_cluster_load(&dev, dir, &q->error)) {
            return false;
        }
        if (dev.n_proxies == 0) {
            cb_buf_printf(&q->error, "the cluster in %s has no proxy; use --proxy", dir);
            return false;
        }
        proxy = dev.proxies[0].listen;
    }
    q->where = *where;
    q->where.dir = dir;
    q->proxy = (struct ctl_proxy){.timeout_ns = where->patience_ns, .error = &q->error};
    (void)snprintf(q->proxy.address, sizeof(q->proxy.address), "%s", proxy);
    return where->backup == NULL || (q->backup = pages_open(where->backup, &q->error)) != NULL;
}

void ctl_queue_close(struct ctl_queue *q)
{
    ctl_proxy_close(&q->proxy);
    ctl_leader_close(q->leader);
    pages_close(q->backup);
    cb_buf_fini(&q->error);
}

bool ctl_queue_find_nodes(struct ctl_queue *q)
{
    char told[CB_CLUSTER_NODES_MAX * CB_ADDRESS_MAX];
    const char *nodes = q->where.nodes;
    if (nodes == NULL || q->where.proxy != NULL) {
        if (!ctl_proxy_ask(&q->proxy, "coolbeans-cluster") || !ctl_proxy_expect(&q->proxy, "OK")) {
            return false;
        }
        ctl_proxy_stat(&q->proxy, "cluster", told, sizeof(told));
        q->cluster = strtoull(told, NULL, 16);
        ctl_proxy_stat(&q->proxy, "nodes", told, sizeof(told));
        nodes = nodes != NULL ? nodes : told;
    }
    struct ctl_targets targets;
    const char *dir = q->where.dir; /* its nodes speak no TLS, whatever certificate is installed */
    if (q->leader == NULL &&
        ctl_targets_find(&targets, dir, dir == NULL ? nodes : NULL, &q->error) == 0) {
        targets.patience_ns = q->where.patience_ns;
        q->leader = ctl_leader_open(&targets, &q->error);
    }
    return q->leader != NULL;
}

static bool has_nodes(struct ctl_queue *q)
{
    return q->backup != NULL || q->leader != NULL || ctl_queue_find_nodes(q);
}

static bool is_sound(struct ctl_queue *q, enum wire_error decoded)
{
    if (decoded != WIRE_OK) {
        cb_buf_printf(&q->error, "cannot read the leader's answer: %s; use the tool of its version",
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
    if (!has_nodes(q)) {
        return false;
    }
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
        cb_buf_printf(&q->error, CTL_NO_TUBE, tube);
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
    bool ok = has_nodes(q);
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
    if (!has_nodes(q)) {
        return false;
    }
    struct tail t = {.query = *query, .take = take, .data = data};
    t.query.cluster = q->cluster;
    wire_job_query_encode(&t.query, &t.request);
    bool ok = ctl_leader_follow(q->leader, WIRE_JOBS_TAIL, &t.request, take_message, &t);
    cb_buf_fini(&t.request);
    return ok && is_sound(q, t.decoded);
}
