/* The answer to each kind of read. It is computed when it can be sent. Any state since the ticket
 * became valid is one that the client could have seen, so nothing has to be kept meanwhile. */
#include "common/base/cb_namespace.h"
#include "node/jsm/jsm_namespace.h"
#include "node/proposer/reads/reads_internal.h"

/* Returns the latest time until now at which the state machine's state is correct. An idle
 * cluster's last stamp may be old. */
static uint64_t moment_ns(const struct prop_context *ctx)
{
    uint64_t until_ns = cb_min(prop_cluster_ns(ctx), jsm_next_due_ns(ctx->machine));
    return cb_max(until_ns, jsm_stamp_ns(ctx->machine));
}

uint64_t reads_elapsed_ns(const struct prop_context *ctx)
{
    return moment_ns(ctx) - jsm_stamp_ns(ctx->machine);
}

static bool may_see(const struct read *r, struct cb_span tube)
{
    return cb_namespace_contains(cb_span_str(r->ns), tube);
}

bool reads_peek(const struct reader *rd, const struct read *r, struct jsm_job_view *out)
{
    const struct jsm *m = rd->ctx->machine;
    struct jsm_job_view job;
    bool found = false;
    if (r->kind == WIRE_READ_PEEK) {
        found = jsm_read_job(m, r->id, &job);
    } else if (r->kind == WIRE_READ_PEEK_READY) {
        found = jsm_read_head(m, rd->session->id, r->conn, CB_STATE_READY, &job);
    } else if (r->kind == WIRE_READ_PEEK_DELAYED) {
        found = jsm_read_head(m, rd->session->id, r->conn, CB_STATE_DELAYED, &job);
    } else if (r->kind == WIRE_READ_PEEK_BURIED) {
        found = jsm_read_head(m, rd->session->id, r->conn, CB_STATE_BURIED, &job);
    }
    if (!found || !may_see(r, job.tube)) {
        return false;
    }
    *out = job;
    return true;
}

enum proposer_body
reads_body(const struct reader *rd, const struct read *r, bool is_kept, struct cb_span *out)
{
    const struct proposer_body_ask ask = {.job = r->job, .len = r->job_len, .is_kept = is_kept};
    return rd->events->body(rd->owner, &ask, out);
}

enum jsm_outcome reads_poll(const struct reader *rd, const struct read *r)
{
    struct cb_tube_list tubes;
    return cb_tube_list_parse(cb_buf_span(&r->tubes), &tubes)
               ? jsm_read_reserve_in(rd->ctx->machine, rd->session->id, r->conn, &tubes,
                                     moment_ns(rd->ctx))
               : jsm_read_reserve(rd->ctx->machine, rd->session->id, r->conn, moment_ns(rd->ctx));
}

/* Includes the commands and connections that are not in the log. */
static void read_cluster_stats(const struct reader *rd, struct jsm_view *v)
{
    const struct wire_conns more = sessions_unlogged_conns(rd->all->sessions);
    jsm_read_stats(rd->ctx->machine, v);
    for (unsigned c = 0; c < JSM_COUNTER_COUNT; c++) {
        v->counters[c] += pipeline_unapplied_count(rd->all->pipeline, (enum jsm_counter)c);
    }
    v->connections += more.unopened;
    v->workers += more.workers;
    v->total_connections += more.unopened + more.passed;
}

static void
answer_stats(const struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    struct jsm_view v;
    if (r->ns[0] != '\0') {
        jsm_namespace_stats(jsm_namespace_find(rd->ctx->machine, cb_span_str(r->ns)), &v);
    } else {
        read_cluster_stats(rd, &v);
    }
    struct wire_stats *s = &out->stats.all;
    out->stats_kind = WIRE_STATS_ALL;
    out->found = true;
    s->urgent = v.urgent;
    s->ready = v.ready;
    s->reserved = v.reserved;
    s->delayed = v.delayed;
    s->buried = v.buried;
    memcpy(s->counters, v.counters, sizeof s->counters);
    s->job_timeouts = v.job_timeouts;
    s->total_jobs = v.total_jobs;
    s->tubes = v.tubes;
    s->connections = v.connections;
    s->producers = v.producers;
    s->workers = v.workers;
    s->waiting = v.waiting;
    s->total_connections = v.total_connections;
}

static void answer_tube(const struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    struct jsm_tube_view v;
    out->found =
        jsm_read_tube(rd->ctx->machine, cb_span(r->tube, r->tube_len), &v) && may_see(r, v.name);
    if (!out->found) {
        return;
    }
    /* Connections without a request use and watch the tube default. */
    bool is_default = cb_span_eq(v.name, cb_span_str("default"));
    uint64_t more = is_default ? sessions_unlogged_conns(rd->all->sessions).unopened : 0;
    out->stats_kind = WIRE_STATS_TUBE;
    v.using_ += more;
    v.watching += more;
    v.pause_left_ns = cb_excess(v.pause_left_ns, reads_elapsed_ns(rd->ctx));
#define CB_STAT(name, type, key, level) out->stats.tube.name = v.name;
#include "common/base/cb_tube_stat.def"
}

static bool read_job_stats(const struct reader *rd, uint64_t id, struct cb_job_stats *out)
{
    struct jsm_job_view v;
    if (!jsm_read_job(rd->ctx->machine, id, &v)) {
        return false;
    }
    v.age_ns += reads_elapsed_ns(rd->ctx);
    v.left_ns = cb_excess(v.left_ns, reads_elapsed_ns(rd->ctx));
#define CB_STAT(name, type, key, level) out->name = v.name;
#include "common/base/cb_job_stat.def"
    return true;
}

bool reads_grant_stats(const struct reader *rd,
                       const struct jsm_result *grant,
                       struct cb_job_stats *out)
{
    if (!jsm_read_is_held(rd->ctx->machine, rd->session->id, grant) ||
        !read_job_stats(rd, grant->id, out)) {
        return false;
    }
    /* The proxy relies on the time that is left, and a slow commit keeps the state in the past. */
    uint64_t behind_ns = cb_excess(prop_cluster_ns(rd->ctx), moment_ns(rd->ctx));
    out->left_ns = cb_excess(out->left_ns, behind_ns);
    return true;
}

static void answer_job(const struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    out->found = read_job_stats(rd, r->id, &out->stats.job) && may_see(r, out->stats.job.tube);
    out->stats_kind = out->found ? WIRE_STATS_JOB : WIRE_STATS_NONE;
}

static void answer_peek(const struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    struct jsm_job_view v;
    if (r->job != 0) {
        CB_ASSERT(reads_body(rd, r, false, &out->body) == PROPOSER_BODY_HERE); /* it is ready */
        out->found = true;
        out->id = r->job;
        rd->ctx->counters.bodies_missed++;
        return;
    }
    out->found = reads_peek(rd, r, &v);
    if (out->found) {
        CB_ASSERT(!v.is_away);
        out->id = v.id;
        out->body = v.body;
        rd->ctx->counters.bodies_hit += v.body.len > 0;
    }
}

/* A poll that finds no job changes nothing, so it is answered and counted here. */
static void
answer_reserve(const struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    enum jsm_outcome o = reads_poll(rd, r);
    out->found = true;
    if (o != JSM_RESERVED) {
        out->outcome = (uint32_t)o;
        pipeline_count(rd->all->pipeline, JSM_CMD_RESERVE_WITH_TIMEOUT, 1);
    }
}

static void
answer_source(const struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    const struct cb_progress *source = r->id != 0 ? jsm_read_source(rd->ctx->machine, r->id)
                                                  : jsm_read_highest_source(rd->ctx->machine);
    out->found = source != NULL;
    if (out->found) {
        out->ids_from = source->ids_from;
        out->ids_below = source->ids_below;
    }
}

static const enum jsm_counter counter_of[WIRE_READ_END] = {
    [WIRE_READ_STATS] = JSM_CMD_STATS,
    [WIRE_READ_STATS_TUBE] = JSM_CMD_STATS_TUBE,
    [WIRE_READ_STATS_JOB] = JSM_CMD_STATS_JOB,
    [WIRE_READ_PEEK] = JSM_CMD_PEEK,
    [WIRE_READ_PEEK_READY] = JSM_CMD_PEEK_READY,
    [WIRE_READ_PEEK_DELAYED] = JSM_CMD_PEEK_DELAYED,
    [WIRE_READ_PEEK_BURIED] = JSM_CMD_PEEK_BURIED,
    [WIRE_READ_LIST_TUBES] = JSM_CMD_LIST_TUBES,
    [WIRE_READ_LIST_TUBE_USED] = JSM_CMD_LIST_TUBE_USED,
    [WIRE_READ_LIST_TUBES_WATCHED] = JSM_CMD_LIST_TUBES_WATCHED,
};

static void count(const struct reader *rd, const struct read *r)
{
    rd->ctx->counters.reads++;
    rd->ctx->counters.reads_unlogged += !pipeline_is_applied(rd->all->pipeline, r->ticket.batch);
    if (r->kind != WIRE_READ_RESERVE && r->kind != WIRE_READ_SOURCE &&
        r->kind != WIRE_READ_HELD_JOBS) {
        pipeline_count(rd->all->pipeline, counter_of[r->kind], 1);
    }
}

void reads_evaluate(struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    if (rd->copy.read != r) {
        count(rd, r); /* first, because stats counts itself */
    }
    switch ((enum wire_read_kind)r->kind) {
    case WIRE_READ_STATS:
        answer_stats(rd, r, out);
        break;
    case WIRE_READ_STATS_TUBE:
        answer_tube(rd, r, out);
        break;
    case WIRE_READ_STATS_JOB:
        answer_job(rd, r, out);
        break;
    case WIRE_READ_PEEK:
    case WIRE_READ_PEEK_READY:
    case WIRE_READ_PEEK_DELAYED:
    case WIRE_READ_PEEK_BURIED:
        answer_peek(rd, r, out);
        break;
    case WIRE_READ_LIST_TUBES:
    case WIRE_READ_LIST_TUBE_USED:
    case WIRE_READ_LIST_TUBES_WATCHED:
        reads_list_answer(rd, r, out);
        break;
    case WIRE_READ_RESERVE:
        answer_reserve(rd, r, out);
        break;
    case WIRE_READ_SOURCE:
        answer_source(rd, r, out);
        break;
    case WIRE_READ_HELD_JOBS:
        out->found = true;
        out->held_jobs = jsm_read_held_jobs(rd->ctx->machine, rd->session->id, r->conn);
        break;
    case WIRE_READ_SET_TUBES:
    case WIRE_READ_END:
        CB_UNREACHABLE("kind of read");
    }
}
