/* Answers to reads (design D5). They are made when the stream takes them: the machine can only have
 * gone on since the read's own entry or round, so the answer is one that the client could have got,
 * and nothing has to be kept meanwhile. */
#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"
#include "node/jsm/jsm_namespace.h"
#include "node/proposer/prop_flow.h"
#include "node/proposer/prop_list.h"

/* What an answer takes besides names and bodies, near enough. */
#define ANSWER_SIZE 64u

/* The latest moment until now of which the machine's state is right: an idle cluster's last stamp
 * may be of long ago. */
static uint64_t moment_ns(const struct proposer *p)
{
    uint64_t now = prop_clock_now(&p->clock, prop_boottime(p));
    uint64_t due = jsm_next_due_ns(p->machine);
    uint64_t at = due < now ? due : now;
    uint64_t stamp = jsm_stamp_ns(p->machine);
    return at > stamp ? at : stamp;
}

uint64_t prop_read_elapsed_ns(const struct proposer *p)
{
    return moment_ns(p) - jsm_stamp_ns(p->machine);
}

static bool may_see(const struct prop_read *r, struct cb_span tube)
{
    return cb_namespace_contains(cb_span_str(r->ns), tube);
}

/* The job that a peek finds; false also for any other read. */
static bool peek(const struct proposer *p,
                 uint64_t session,
                 const struct prop_read *r,
                 struct jsm_job_view *out)
{
    switch (r->kind) {
    case WIRE_READ_PEEK:
        return jsm_read_job(p->machine, r->id, out);
    case WIRE_READ_PEEK_READY:
        return jsm_read_head(p->machine, session, r->conn, CB_STATE_READY, out);
    case WIRE_READ_PEEK_DELAYED:
        return jsm_read_head(p->machine, session, r->conn, CB_STATE_DELAYED, out);
    case WIRE_READ_PEEK_BURIED:
        return jsm_read_head(p->machine, session, r->conn, CB_STATE_BURIED, out);
    default:
        return false;
    }
}

static enum proposer_body ask_body(struct proposer *p,
                                   struct proposer_stream *st,
                                   const struct prop_read *r,
                                   bool is_kept,
                                   struct cb_span *out)
{
    const struct proposer_body_ask ask = {.job = r->job, .len = r->job_len, .is_kept = is_kept};
    return prop_body_ask(p, st, &ask, out);
}

/* What a peek has found stays its answer while the body is fetched: the state of that moment is one
 * that the client may see, and another job may be at the head whenever a body has come. Only when
 * the job was deleted before its body was read, the state is looked at anew. */
static bool has_body(struct proposer *p, struct proposer_stream *st, struct prop_read *r)
{
    struct cb_span body;
    struct jsm_job_view v;
    if (r->job != 0) {
        if (!prop_flow_reserve(p, st, ANSWER_SIZE + r->job_len)) {
            return false;
        }
        enum proposer_body b = ask_body(p, st, r, false, &body);
        if (b != PROPOSER_BODY_GONE) {
            return b == PROPOSER_BODY_HERE;
        }
        r->job = 0;
    }
    if (!peek(p, st->session->id, r, &v) || !may_see(r, v.tube)) {
        bool is_list = r->kind == WIRE_READ_LIST_TUBES || r->kind == WIRE_READ_LIST_TUBES_WATCHED;
        return prop_flow_reserve(p, st, is_list ? CB_STREAM_MESSAGE_SOFT : ANSWER_SIZE);
    }
    if (!prop_flow_reserve(p, st, ANSWER_SIZE + v.body.len)) {
        return false;
    }
    if (!v.is_away) {
        return true;
    }
    r->job = v.id;
    r->job_len = (uint32_t)v.body.len;
    return ask_body(p, st, r, true, &body) == PROPOSER_BODY_HERE;
}

static bool is_held(const struct prop_held *held, uint64_t conn)
{
    for (uint32_t i = 0; i < held->n; i++) {
        if (held->conns[i] == conn) {
            return true;
        }
    }
    return held->is_full;
}

static void hold(struct prop_held *held, uint64_t conn)
{
    if (held->n == sizeof(held->conns) / sizeof(held->conns[0])) {
        held->is_full = true;
    } else {
        held->conns[held->n++] = conn;
    }
}

static enum jsm_outcome
poll_outcome(const struct proposer *p, const struct proposer_stream *st, const struct prop_read *r)
{
    struct cb_tube_list tubes;
    return cb_tube_list_parse(cb_buf_span(&r->tubes), &tubes)
               ? jsm_read_reserve_in(p->machine, st->session->id, r->conn, &tubes, moment_ns(p))
               : jsm_read_reserve(p->machine, st->session->id, r->conn, moment_ns(p));
}

/* A poll that finds a job only makes the proxy send a request, so it needs no confirmation. */
static bool
is_confirmed(const struct proposer *p, const struct proposer_stream *st, const struct prop_read *r)
{
    return prop_confirm_covers(p, r) ||
           (r->kind == WIRE_READ_RESERVE && poll_outcome(p, st, r) == JSM_RESERVED);
}

bool prop_read_is_ready(struct proposer *p,
                        struct proposer_stream *st,
                        struct prop_read *r,
                        struct prop_held *held)
{
    if (r->batch == 0 || prop_list_is_left(p, r)) {
        return r->batch != 0 || r->notes <= p->notes.applied; /* to be asked again, or SET_TUBES */
    }
    if (!is_confirmed(p, st, r) || is_held(held, r->conn)) {
        return false;
    }
    const struct jsm_session *s = jsm_session_get(p->machine, st->session->id);
    if (s == NULL || jsm_session_last_request(s) < r->after) {
        return false;
    }
    if (!has_body(p, st, r) || !prop_list_may_go(p, st, r)) {
        hold(held, r->conn);
        return false;
    }
    return true;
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

/* Includes the commands and connections that are not in the log. */
static void read_cluster_stats(struct proposer *p, struct jsm_view *v)
{
    const struct wire_conns more = prop_conns_sum(p);
    jsm_read_stats(p->machine, v);
    for (unsigned c = 0; c < JSM_COUNTER_COUNT; c++) {
        v->counters[c] += prop_batch_count(p, (enum jsm_counter)c);
    }
    v->connections += more.unopened;
    v->workers += more.workers;
    v->total_connections += more.unopened + more.passed;
}

static void
answer_stats(struct proposer *p, const struct prop_read *r, struct wire_read_result *out)
{
    struct jsm_view v;
    if (r->ns[0] != '\0') {
        jsm_namespace_stats(jsm_namespace_find(p->machine, cb_span_str(r->ns)), &v);
    } else {
        read_cluster_stats(p, &v);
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

/* Connections without a request are there, in the tube default. */
static uint64_t unopened_in(struct proposer *p, struct cb_span tube)
{
    return cb_span_eq(tube, cb_span_str("default")) ? prop_conns_sum(p).unopened : 0;
}

static void answer_tube(struct proposer *p, const struct prop_read *r, struct wire_read_result *out)
{
    struct jsm_tube_view v;
    out->found = jsm_read_tube(p->machine, cb_span(r->tube, r->tube_len), &v) && may_see(r, v.name);
    if (!out->found) {
        return;
    }
    uint64_t more = unopened_in(p, v.name);
    out->stats_kind = WIRE_STATS_TUBE;
    v.using_ += more;
    v.watching += more;
    v.pause_left_ns = cb_excess(v.pause_left_ns, prop_read_elapsed_ns(p));
#define CB_STAT(name, type, key, level) out->stats.tube.name = v.name;
#include "common/base/cb_tube_stat.def"
}

static bool read_job_stats(const struct proposer *p, uint64_t id, struct cb_job_stats *out)
{
    struct jsm_job_view v;
    if (!jsm_read_job(p->machine, id, &v)) {
        return false;
    }
    v.age_ns += prop_read_elapsed_ns(p);
    v.left_ns = cb_excess(v.left_ns, prop_read_elapsed_ns(p));
#define CB_STAT(name, type, key, level) out->name = v.name;
#include "common/base/cb_job_stat.def"
    return true;
}

bool prop_read_grant_stats(const struct proposer *p,
                           const struct proposer_stream *st,
                           const struct jsm_result *grant,
                           struct cb_job_stats *out)
{
    if (!jsm_read_is_held(p->machine, st->session->id, grant) ||
        !read_job_stats(p, grant->id, out)) {
        return false;
    }
    /* The proxy relies on the time that is left, and a slow commit keeps the state in the past. */
    uint64_t behind_ns = cb_excess(prop_clock_now(&p->clock, prop_boottime(p)), moment_ns(p));
    out->left_ns = cb_excess(out->left_ns, behind_ns);
    return true;
}

static void
answer_job(const struct proposer *p, const struct prop_read *r, struct wire_read_result *out)
{
    out->found = read_job_stats(p, r->id, &out->stats.job) && may_see(r, out->stats.job.tube);
    out->stats_kind = out->found ? WIRE_STATS_JOB : WIRE_STATS_NONE;
}

static void answer_peek(struct proposer *p,
                        struct proposer_stream *st,
                        const struct prop_read *r,
                        struct wire_read_result *out)
{
    struct jsm_job_view v;
    if (r->job != 0) {
        CB_ASSERT(ask_body(p, st, r, false, &out->body) == PROPOSER_BODY_HERE); /* it is ready */
        out->found = true;
        out->id = r->job;
        p->counters.bodies_missed++;
        return;
    }
    out->found = peek(p, st->session->id, r, &v) && may_see(r, v.tube);
    if (out->found) {
        CB_ASSERT(!v.is_away);
        out->id = v.id;
        out->body = v.body;
        p->counters.bodies_hit += v.body.len > 0;
    }
}

/* What a reserve would change nothing for is answered, and counted as one. */
static void answer_reserve(struct proposer *p,
                           const struct proposer_stream *st,
                           const struct prop_read *r,
                           struct wire_read_result *out)
{
    enum jsm_outcome o = poll_outcome(p, st, r);
    out->found = true;
    if (o != JSM_RESERVED) {
        out->outcome = (uint32_t)o;
        prop_batch_count_in(p, JSM_CMD_RESERVE_WITH_TIMEOUT, 1);
    }
}

static void
answer_source(const struct proposer *p, const struct prop_read *r, struct wire_read_result *out)
{
    const struct cb_progress *source =
        r->id != 0 ? jsm_read_source(p->machine, r->id) : jsm_read_highest_source(p->machine);
    out->found = source != NULL;
    if (out->found) {
        out->ids_from = source->ids_from;
        out->ids_below = source->ids_below;
    }
}

static size_t size_of(const struct wire_read_result *r)
{
    size_t size = ANSWER_SIZE + r->body.len;
    for (uint32_t i = 0; i < r->n_tubes; i++) {
        size += r->tubes[i].len + 2;
    }
    return size + (r->stats_kind != WIRE_STATS_NONE ? sizeof(r->stats) : 0);
}

static void count(struct proposer *p, const struct prop_read *r)
{
    p->counters.reads++;
    p->counters.reads_unlogged += r->batch > p->applied_batch;
    if (r->kind != WIRE_READ_RESERVE && r->kind != WIRE_READ_SOURCE &&
        r->kind != WIRE_READ_HELD_JOBS) {
        prop_batch_count_in(p, counter_of[r->kind], 1);
    }
}

size_t prop_read_answer(struct proposer *p, struct proposer_stream *st, const struct prop_read *r)
{
    struct wire_read_result *out = wire_to_proxy_add_read(&p->message);
    out->read = r->read;
    if (r->kind == WIRE_READ_SET_TUBES) {
        prop_list_of(r)->is_over = out->found = true;
        return ANSWER_SIZE;
    }
    if (r->batch == 0 || prop_list_is_left(p, r)) {
        prop_list_of(r)->is_over = true;
        out->again = true;
        p->counters.reads_again++;
        return ANSWER_SIZE;
    }
    prop_list_of(r)->is_over = true; /* but for a list that goes in parts */
    if (prop_list_of(r)->n_told == 0) {
        count(p, r); /* before: stats counts itself */
    }
    switch ((enum wire_read_kind)r->kind) {
    case WIRE_READ_STATS:
        answer_stats(p, r, out);
        break;
    case WIRE_READ_STATS_TUBE:
        answer_tube(p, r, out);
        break;
    case WIRE_READ_STATS_JOB:
        answer_job(p, r, out);
        break;
    case WIRE_READ_PEEK:
    case WIRE_READ_PEEK_READY:
    case WIRE_READ_PEEK_DELAYED:
    case WIRE_READ_PEEK_BURIED:
        answer_peek(p, st, r, out);
        break;
    case WIRE_READ_LIST_TUBES:
    case WIRE_READ_LIST_TUBE_USED:
    case WIRE_READ_LIST_TUBES_WATCHED:
        prop_list_answer(p, st, r, out);
        break;
    case WIRE_READ_RESERVE:
        answer_reserve(p, st, r, out);
        break;
    case WIRE_READ_SOURCE:
        answer_source(p, r, out);
        break;
    case WIRE_READ_HELD_JOBS:
        out->found = true;
        out->held_jobs = jsm_read_held_jobs(p->machine, st->session->id, r->conn);
        break;
    case WIRE_READ_SET_TUBES:
    case WIRE_READ_END:
        CB_UNREACHABLE("kind of read");
    }
    return size_of(out);
}
