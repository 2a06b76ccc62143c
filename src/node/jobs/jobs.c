#include "node/jobs/jobs.h"

#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"
#include "node/jobs/jobs_namespaces.h"
#include "node/jobs/jobs_page.h"
#include "node/jobs/jobs_scope.h"

/* What a reader waits for may happen later in the turn in which it was looked at, and then nothing
 * else need wake the loop. */
#define LOOK_AGAIN_MS 1
#define TAIL_LOOK_AGAIN_MS 50

struct jobs {
    const struct rpc_server *server;
    struct proposer *proposer;
    const uint64_t *cluster;
    struct cb_list readers;
    unsigned n_readers;
    uv_check_t each_turn;
    uv_timer_t wake;
    bool is_stopped;
};

struct reader {
    struct cb_list link; /* in jobs.readers from its query to its answer */
    struct jobs *jobs;
    struct rpc_call *call;     /* NULL: it is a tail... */
    struct rpc_stream *stream; /* ...which lives until this is closed */
    enum {
        WANTS_JOBS,
        WANTS_TUBES,
        WANTS_POLICIES,
        WANTS_SCHEDULES,
        WANTS_WORKERS,
        WANTS_NAMESPACES
    } wants;
    struct wire_tube_query tubes;
    struct wire_schedule_query schedules;
    struct wire_worker_query workers;
    struct wire_namespace_query namespaces;
    struct wire_job_query query;
    struct proposer_ticket ticket;
    struct jobs_page page;
    bool has_read; /* the machine, at least once */
    bool has_sent;
};

/* ---- readers ---- */

static struct reader *reader_create(struct jobs *j, struct rpc_call *call)
{
    struct reader *r = cb_calloc(1, sizeof(*r));
    cb_list_init(&r->link);
    r->jobs = j;
    r->call = call;
    r->page.ns = call != NULL ? rpc_call_namespace(call) : CB_SPAN_NULL;
    return r;
}

static void unlist(struct reader *r)
{
    r->jobs->n_readers -= cb_list_is_linked(&r->link);
    cb_list_remove(&r->link);
}

static void reader_destroy(struct reader *r)
{
    unlist(r);
    jobs_page_fini(&r->page);
    cb_free(r);
}

static void refuse(struct reader *r, enum rpc_code code, const char *why)
{
    /* The leader goes into metadata, because released tools compare the message exactly. */
    const char *leader =
        code == RPC_UNAVAILABLE && !r->jobs->is_stopped ? rpc_server_leader(r->jobs->server) : "";
    if (r->call != NULL) {
        rpc_call_redirect(r->call, code, why, leader);
        reader_destroy(r);
    } else {
        rpc_stream_finish(r->stream, code, why, leader);
        unlist(r);
    }
}

/* ---- answering ---- */

static enum proposer_body
get_body(void *proposer, const struct proposer_body_ask *ask, struct cb_span *out)
{
    return proposer_body_get(proposer, ask, out);
}

static void serve_call(struct reader *r, struct proposer *p, const struct proposer_reading *now)
{
    struct cb_buf bytes = CB_BUF_NULL;
    struct cb_span ns = r->page.ns;
    if (r->wants == WANTS_TUBES) {
        jobs_page_of_tubes(now, ns, &r->tubes, &bytes);
    } else if (r->wants == WANTS_POLICIES) {
        jobs_page_of_policies(now->machine, ns, &bytes);
    } else if (r->wants == WANTS_SCHEDULES) {
        jobs_page_of_schedules(now->machine, ns, &r->schedules, &bytes);
    } else if (r->wants == WANTS_WORKERS) {
        jobs_page_of_workers(now, ns, &r->workers, proposer_unlogged_workers(p), &bytes);
    } else if (r->wants == WANTS_NAMESPACES) {
        jobs_page_of_namespaces(now->machine, ns.len > 0 ? ns : cb_span_str(r->namespaces.name),
                                &bytes);
    } else {
        r->has_read = r->has_read || jobs_page_fill(&r->page, now, &r->query);
        if (!r->has_read || !jobs_page_fetch(&r->page, get_body, p)) {
            return;
        }
        wire_job_page_encode(&r->page.rows, &bytes);
    }
    rpc_call_reply(r->call, &bytes);
    cb_buf_fini(&bytes);
    reader_destroy(r);
}

/* A worker has to hear of a job before it deletes it, which takes a turn of the loop. So looking
 * once in each turn sees every job, and the path of a put needs no hook. */
static void serve_tail(struct reader *r, struct proposer *p, const struct proposer_reading *now)
{
    struct wire_job_page *rows = &r->page.rows;
    uint64_t next_id = jsm_read_next_id(now->machine);
    if (r->query.from == 0) {
        r->query.from = next_id;
    }
    if (r->query.from < next_id && jobs_page_fill(&r->page, now, &r->query)) {
        rows->is_behind |= rows->next != 0;
        r->query.from = rows->next != 0 ? rows->next : next_id;
    }
    bool has_news = rows->n_jobs > 0 || !r->has_sent;
    if (has_news && jobs_page_fetch(&r->page, get_body, p) && rpc_stream_can_send(r->stream)) {
        struct cb_buf bytes = CB_BUF_NULL;
        rows->next = r->query.from;
        wire_job_page_encode(rows, &bytes);
        rpc_stream_send(r->stream, &bytes);
        cb_buf_fini(&bytes);
        jobs_page_fini(&r->page);
        r->has_sent = true;
    }
}

static void on_wake(uv_timer_t *timer)
{
    (void)timer; /* on_turn follows */
}

/* One call a turn, each in its turn, so that clients get theirs between two pages. */
static void on_turn(uv_check_t *check)
{
    struct jobs *j = check->data;
    struct proposer *p = j->proposer;
    struct proposer_reading now;
    struct reader *next_call = NULL;
    uint64_t wake_ms = TAIL_LOOK_AGAIN_MS;
    CB_LIST_FOREACH_SAFE(it, tmp, &j->readers)
    {
        struct reader *r = CB_CONTAINER(it, struct reader, link);
        enum proposer_ticket_state state = proposer_ticket_check(p, &r->ticket, &now);
        wake_ms = r->has_sent ? wake_ms : LOOK_AGAIN_MS;
        if (state == PROPOSER_TICKET_VOID) {
            refuse(r, RPC_UNAVAILABLE, WIRE_JOBS_NOT_LEADER);
        } else if (state == PROPOSER_TICKET_VALID && r->call == NULL) {
            serve_tail(r, p, &now);
        } else if (state == PROPOSER_TICKET_VALID && next_call == NULL) {
            next_call = r;
        }
    }
    if (next_call != NULL) {
        cb_list_remove(&next_call->link);
        cb_list_push_back(&j->readers, &next_call->link);
        serve_call(next_call, p, &now);
    }
    if (j->n_readers > 0) {
        CB_ASSERT(uv_timer_start(&j->wake, on_wake, wake_ms, wake_ms) == 0);
    } else {
        CB_ASSERT(uv_check_stop(check) == 0 && uv_timer_stop(&j->wake) == 0);
    }
}

/* ---- what arrives ---- */

/* A namespace gets another tail only while it has fewer than are free. */
static bool has_place(const struct reader *r)
{
    unsigned alike = 0, own = 0;
    CB_LIST_FOREACH(it, &r->jobs->readers)
    {
        const struct reader *other = CB_CONTAINER(it, struct reader, link);
        bool is_alike = (other->stream != NULL) == (r->stream != NULL);
        alike += is_alike;
        own += is_alike && r->stream != NULL && r->page.ns.len > 0 &&
               cb_span_eq(other->page.ns, r->page.ns);
    }
    return alike + own < JOBS_READERS_MAX;
}

static void admit(struct reader *r, enum wire_error decoded, uint64_t cluster)
{
    struct jobs *j = r->jobs;
    struct proposer *p = j->proposer;
    if (decoded != WIRE_OK) {
        refuse(r, RPC_INVALID_ARGUMENT, wire_error_text(decoded));
    } else if (!cb_namespace_enter(r->page.ns, r->tubes.tube) ||
               !cb_namespace_enter(r->page.ns, r->workers.tube) ||
               !cb_namespace_enter(r->page.ns, r->query.tube)) {
        refuse(r, RPC_INVALID_ARGUMENT, JOBS_SCOPE_TOO_LONG);
    } else if (j->is_stopped || !proposer_is_serving(p)) {
        refuse(r, RPC_UNAVAILABLE, WIRE_JOBS_NOT_LEADER);
    } else if (cluster != 0 && cluster != *j->cluster) {
        refuse(r, RPC_FAILED_PRECONDITION, "it belongs to another cluster than the proxy");
    } else if (r->query.order == WIRE_ORDER_PRIORITY && r->query.from > WIRE_RANK_MAX) {
        refuse(r, RPC_OUT_OF_RANGE, "no more jobs can be sorted by priority; list the jobs by age");
    } else if (!has_place(r)) {
        refuse(r, RPC_RESOURCE_EXHAUSTED,
               r->stream != NULL ? "too many tails at once; stop one"
                                 : "too many listings at once; try again");
    } else {
        r->ticket = proposer_ticket_take(p);
        cb_list_push_back(&j->readers, &r->link);
        j->n_readers++;
        CB_ASSERT(uv_check_start(&j->each_turn, on_turn) == 0);
        CB_ASSERT(uv_timer_start(&j->wake, on_wake, LOOK_AGAIN_MS, LOOK_AGAIN_MS) == 0);
    }
}

static void on_list_tubes(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct reader *r = reader_create(ctx, call);
    r->wants = WANTS_TUBES;
    enum wire_error decoded = wire_tube_query_decode(&r->tubes, request);
    admit(r, decoded, r->tubes.cluster);
}

static void on_list_policies(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct reader *r = reader_create(ctx, call);
    struct wire_policy_query query;
    r->wants = WANTS_POLICIES;
    enum wire_error decoded = wire_policy_query_decode(&query, request);
    admit(r, decoded, query.cluster);
}

static void on_list_schedules(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct reader *r = reader_create(ctx, call);
    r->wants = WANTS_SCHEDULES;
    enum wire_error decoded = wire_schedule_query_decode(&r->schedules, request);
    admit(r, decoded, r->schedules.cluster);
}

static void on_list_workers(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct reader *r = reader_create(ctx, call);
    r->wants = WANTS_WORKERS;
    enum wire_error decoded = wire_worker_query_decode(&r->workers, request);
    admit(r, decoded, r->workers.cluster);
}

static void on_list_namespaces(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct reader *r = reader_create(ctx, call);
    r->wants = WANTS_NAMESPACES;
    enum wire_error decoded = wire_namespace_query_decode(&r->namespaces, request);
    admit(r, decoded, r->namespaces.cluster);
}

static void on_list_jobs(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct reader *r = reader_create(ctx, call);
    enum wire_error decoded = wire_job_query_decode(&r->query, request);
    admit(r, decoded, r->query.cluster);
}

static void on_tail_query(void *ctx, struct rpc_stream *stream, struct cb_span request)
{
    (void)stream;
    struct reader *r = ctx;
    if (cb_list_is_linked(&r->link)) {
        refuse(r, RPC_INVALID_ARGUMENT, "a tail takes one query");
        return;
    }
    enum wire_error decoded = wire_job_query_decode(&r->query, request);
    r->query.order = WIRE_ORDER_OLDEST;
    admit(r, r->query.id != 0 ? WIRE_BAD_RANGE : decoded, r->query.cluster);
}

static void on_tail_end(void *ctx, struct rpc_stream *stream)
{
    (void)stream;
    struct reader *r = ctx;
    if (!cb_list_is_linked(&r->link)) {
        refuse(r, RPC_INVALID_ARGUMENT, "a tail needs a query");
    }
}

static void on_tail_closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status)
{
    (void)stream;
    (void)status;
    reader_destroy(ctx);
}

static void on_tail(void *ctx, struct rpc_stream *stream)
{
    static const struct rpc_stream_callbacks callbacks = {
        .on_message = on_tail_query, .on_end = on_tail_end, .on_closed = on_tail_closed};
    struct reader *r = reader_create(ctx, NULL);
    r->stream = stream;
    r->page.ns = rpc_stream_namespace(stream);
    rpc_stream_accept(stream, &callbacks, r);
}

/* ---- life ---- */

struct jobs *jobs_create(uv_loop_t *loop,
                         struct rpc_server *server,
                         struct proposer *proposer,
                         const uint64_t *cluster)
{
    struct jobs *j = cb_calloc(1, sizeof(*j));
    j->server = server;
    j->proposer = proposer;
    j->cluster = cluster;
    cb_list_init(&j->readers);
    CB_ASSERT(uv_check_init(loop, &j->each_turn) == 0 && uv_timer_init(loop, &j->wake) == 0);
    j->each_turn.data = j;
    const struct rpc_method methods[] = {
        {.path = WIRE_JOBS_LIST_TUBES, .ctx = j, .on_call = on_list_tubes},
        {.path = WIRE_JOBS_LIST_JOBS, .ctx = j, .on_call = on_list_jobs},
        {.path = WIRE_JOBS_LIST_POLICIES, .ctx = j, .on_call = on_list_policies},
        {.path = WIRE_JOBS_LIST_SCHEDULES, .ctx = j, .on_call = on_list_schedules},
        {.path = WIRE_JOBS_LIST_WORKERS, .ctx = j, .on_call = on_list_workers},
        {.path = WIRE_JOBS_LIST_NAMESPACES, .ctx = j, .on_call = on_list_namespaces},
        {.path = WIRE_JOBS_TAIL, .ctx = j, .on_stream = on_tail},
    };
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]));
    return j;
}

void jobs_stop(struct jobs *j)
{
    j->is_stopped = true;
    CB_LIST_FOREACH_SAFE(it, tmp, &j->readers)
    {
        refuse(CB_CONTAINER(it, struct reader, link), RPC_UNAVAILABLE, "the node is stopping");
    }
}
