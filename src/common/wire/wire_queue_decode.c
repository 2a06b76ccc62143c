/* From the generated structs to ours, and what they say checked. */
#include <stddef.h>

#include "common/base/cb_namespace.h"
#include "common/base/cb_tube_list.h"
#include "common/base/cb_tube_name.h"
#include "common/wire/wire_array.h"
#include "common/wire/wire_command.h"
#include "common/wire/wire_queue.h"
#include "common/wire/wire_table.h"
#include "queue.pb-c.h"

/* What lies in these arrays stays there for the next message, beside the arena and its bound. */
#define REQUESTS_MAX CB_PROXY_IN_FLIGHT_MAX
#define READS_MAX CB_PROXY_IN_FLIGHT_MAX
#define RESULTS_MAX CB_RESULTS_UNACKED_MAX

static enum wire_error add_request(struct wire_to_node *m, const Coolbeans__V1__Request *p)
{
    struct wire_request *r = wire_to_node_add_request(m);
    r->number = p->number;
    enum wire_error e = wire_command_take(&r->command, p);
    if (e == WIRE_OK && r->number == 0) {
        e = WIRE_BAD_RANGE;
    }
    if (e == WIRE_OK && m->n_requests > 1 && r->number - 1 != r[-1].number) {
        e = WIRE_BAD_ORDER;
    }
    return e;
}

static bool read_has_id(uint32_t kind)
{
    return kind == WIRE_READ_PEEK || kind == WIRE_READ_STATS_JOB || kind == WIRE_READ_SOURCE;
}

static enum wire_error check_read(const struct wire_read *r)
{
    if (r->kind == 0 || r->kind >= WIRE_READ_END) {
        return WIRE_BAD_OP;
    }
    if (r->read == 0 || r->conn == 0) {
        return WIRE_BAD_RANGE;
    }
    if (r->id != 0 && !read_has_id(r->kind)) {
        return WIRE_BAD_FIELD;
    }
    if (r->ns.len > 0 && !cb_namespace_is_valid(r->ns)) {
        return WIRE_BAD_TUBE_NAME;
    }
    if (r->kind == WIRE_READ_SET_TUBES || r->tubes.len > 0) {
        struct cb_tube_list tubes;
        if (r->kind != WIRE_READ_SET_TUBES && r->kind != WIRE_READ_RESERVE) {
            return WIRE_BAD_FIELD;
        }
        if (!cb_tube_list_parse(r->tubes, &tubes)) {
            return WIRE_BAD_TUBE_NAME;
        }
    }
    if (r->kind == WIRE_READ_STATS_TUBE) {
        return cb_tube_name_is_valid(r->tube) ? WIRE_OK : WIRE_BAD_TUBE_NAME;
    }
    return r->tube.len == 0 ? WIRE_OK : WIRE_BAD_FIELD;
}

static enum wire_error add_read(struct wire_to_node *m, const Coolbeans__V1__Read *p)
{
    struct wire_read *r = wire_to_node_add_read(m);
    *r = (struct wire_read){
        .read = p->read,
        .conn = p->conn,
        .kind = (uint32_t)p->kind,
        .id = p->id,
        .tube = wire_borrow(p->tube),
        .after = p->after,
        .takes_parts = p->takes_parts != 0,
        .before = p->before,
        .tubes = wire_borrow(p->tubes),
        .ns = wire_borrow(p->ns),
    };
    return check_read(r);
}

static enum wire_error add_count(struct wire_to_node *m, const Coolbeans__V1__Count *p)
{
    if (p->counter >= WIRE_COUNTER_COUNT || p->increment > UINT32_MAX) {
        return WIRE_BAD_RANGE;
    }
    *wire_to_node_add_count(m) =
        (struct wire_count){.counter = p->counter, .increment = p->increment};
    return WIRE_OK;
}

static bool is_printable(struct cb_span s)
{
    for (size_t i = 0; i < s.len; i++) {
        if (s.ptr[i] <= ' ' || s.ptr[i] >= 0x7f) {
            return false;
        }
    }
    return true;
}

static enum wire_error set_attach(struct wire_to_node *m, const Coolbeans__V1__Attach *p)
{
    struct wire_attach *a = &m->attach;
    m->has_attach = true;
    *a = (struct wire_attach){
        .version = p->version,
        .name = cb_span_str(p->name),
        .started_ns = p->started_ns,
        .random = p->random,
        .address = cb_span_str(p->address),
        .session = p->session,
        .number = p->number,
        .seen_result = p->seen_result,
        .cluster = p->cluster,
        .level_max = p->level_max,
    };
    if (a->name.len == 0 || a->name.len > CB_PROXY_NAME_MAX || a->address.len > CB_ADDRESS_MAX) {
        return WIRE_BAD_LENGTH;
    }
    return is_printable(a->name) && is_printable(a->address) ? WIRE_OK : WIRE_BAD_RANGE;
}

/* They are added up: what no proxy can have had is refused. */
static enum wire_error set_conns(struct wire_to_node *m, const Coolbeans__V1__Conns *p)
{
    m->has_conns = true;
    m->conns = (struct wire_conns){
        .after = p->after, .unopened = p->unopened, .passed = p->passed, .workers = p->workers};
    bool is_right = p->unopened <= UINT32_MAX && p->passed <= CB_ID_MAX && p->workers <= UINT32_MAX;
    return is_right ? WIRE_OK : WIRE_BAD_RANGE;
}

static enum wire_error take_to_node(struct wire_to_node *m, const Coolbeans__V1__ToNode *p)
{
    if (p->n_requests > REQUESTS_MAX || p->n_reads > READS_MAX || p->n_closed > READS_MAX ||
        p->n_counts > WIRE_COUNTER_COUNT || p->profile.len > CB_PROXY_PROFILE_MAX) {
        return WIRE_BAD_LENGTH;
    }
    m->seq = p->seq;
    m->acked_result = p->acked_result;
    m->profile = wire_borrow(p->profile);
    m->resent = p->resent != 0;
    m->leaves = p->leaves != 0;
    m->tag = p->tag;
    m->backlog = (struct wire_backlog){p->sent_bytes, p->next_bytes, p->blocked_bytes};
    m->closed = p->closed;
    m->n_closed = (uint32_t)p->n_closed;
    enum wire_error e = p->attach != NULL ? set_attach(m, p->attach) : WIRE_OK;
    for (size_t i = 0; e == WIRE_OK && i < p->n_requests; i++) {
        e = add_request(m, p->requests[i]);
    }
    for (size_t i = 0; e == WIRE_OK && i < p->n_reads; i++) {
        e = add_read(m, p->reads[i]);
    }
    for (size_t i = 0; e == WIRE_OK && i < p->n_counts; i++) {
        e = add_count(m, p->counts[i]);
    }
    if (e == WIRE_OK && p->conns != NULL) {
        e = set_conns(m, p->conns);
    }
    return e;
}

enum wire_error wire_to_node_decode(struct wire_to_node *m, struct cb_span bytes)
{
    enum wire_error e;
    wire_to_node_clear(m);
    const Coolbeans__V1__ToNode *p =
        wire_unpack(wire_decode_arena(&m->arena), &coolbeans__v1__to_node__descriptor, bytes, &e);
    if (p != NULL) {
        e = take_to_node(m, p);
    }
    if (e != WIRE_OK) {
        wire_to_node_clear(m);
    }
    return e;
}

/* ---- node to proxy ---- */

static enum wire_error check_result(const struct wire_result *r)
{
    if (r->outcome == 0 || r->outcome >= WIRE_OUTCOME_END) {
        return WIRE_BAD_OP;
    }
    if (r->number == 0 || r->request == 0 || r->conn == 0) {
        return WIRE_BAD_RANGE;
    }
    if (r->body.len > CB_JOB_SIZE_MAX) {
        return WIRE_BAD_LENGTH;
    }
    bool has_body = r->outcome == WIRE_RESERVED;
    bool has_id = has_body || r->outcome == WIRE_INSERTED;
    bool has_count = r->outcome == WIRE_WATCHING || r->outcome == WIRE_KICKED;
    if ((r->body.len != 0 && !has_body) || (r->id != 0) != has_id ||
        (r->count != 0 && !has_count)) {
        return WIRE_BAD_FIELD;
    }
    return WIRE_OK;
}

static enum wire_error set_job_stats(struct cb_job_stats *s, const Coolbeans__V1__JobStats *p)
{
#define CB_STAT(name, type, key, level) s->name = FROM_##type(p->name);
#include "common/base/cb_job_stat.def"
    if (!cb_tube_name_is_valid(s->tube) ||
        (s->origin.len > 0 && !cb_tube_name_is_valid(s->origin))) {
        return WIRE_BAD_TUBE_NAME;
    }
    return s->state != 0 && s->state <= CB_STATE_BURIED ? WIRE_OK : WIRE_BAD_OP;
}

static enum wire_error add_result(struct wire_to_proxy *m, const Coolbeans__V1__Result *p)
{
    struct wire_result *r = wire_to_proxy_add_result(m);
    *r = (struct wire_result){
        .number = p->number,
        .request = p->request,
        .conn = p->conn,
        .outcome = p->outcome,
        .count = p->count,
        .id = p->id,
        .body = wire_borrow(p->body),
        .is_late = p->is_late != 0,
    };
    enum wire_error e = check_result(r);
    if (wire_result_has_flag(r)) {
        r->count = p->flag != 0;
    }
    if (e == WIRE_OK && p->stats != NULL) {
        bool is_of_job = r->outcome == WIRE_RESERVED && p->stats->id == r->id;
        e = is_of_job ? set_job_stats(&r->stats, p->stats) : WIRE_BAD_FIELD;
    }
    if (e == WIRE_OK && m->n_results > 1 && r->number - 1 != r[-1].number) {
        e = WIRE_BAD_ORDER;
    }
    return e;
}

static void set_stats(struct wire_stats *s, const Coolbeans__V1__Stats *p)
{
    *s = (struct wire_stats){
        .urgent = p->urgent,
        .ready = p->ready,
        .reserved = p->reserved,
        .delayed = p->delayed,
        .buried = p->buried,
        .job_timeouts = p->job_timeouts,
        .total_jobs = p->total_jobs,
        .tubes = p->tubes,
        .connections = p->connections,
        .producers = p->producers,
        .workers = p->workers,
        .waiting = p->waiting,
        .total_connections = p->total_connections,
    };
    /* An earlier version has fewer, a later one more. */
    for (size_t i = 0; i < p->n_counters && i < WIRE_COUNTER_COUNT; i++) {
        s->counters[i] = p->counters[i];
    }
}

static enum wire_error set_tube_stats(struct cb_tube_stats *s, const Coolbeans__V1__TubeStats *p)
{
#define CB_STAT(name, type, key, level) s->name = FROM_##type(p->name);
#include "common/base/cb_tube_stat.def"
    return cb_tube_name_is_valid(s->name) ? WIRE_OK : WIRE_BAD_TUBE_NAME;
}

static enum wire_error set_any_stats(struct wire_read_result *r, const Coolbeans__V1__ReadResult *p)
{
    if ((p->stats != NULL) + (p->tube_stats != NULL) + (p->job_stats != NULL) > 1) {
        return WIRE_BAD_FIELD;
    }
    if (p->stats != NULL) {
        r->stats_kind = WIRE_STATS_ALL;
        set_stats(&r->stats.all, p->stats);
    } else if (p->tube_stats != NULL) {
        r->stats_kind = WIRE_STATS_TUBE;
        return set_tube_stats(&r->stats.tube, p->tube_stats);
    } else if (p->job_stats != NULL) {
        r->stats_kind = WIRE_STATS_JOB;
        return set_job_stats(&r->stats.job, p->job_stats);
    }
    return WIRE_OK;
}

static enum wire_error add_tubes(struct wire_to_proxy *m, const Coolbeans__V1__ReadResult *p)
{
    for (size_t i = 0; i < p->n_tubes; i++) {
        struct cb_span name = wire_borrow(p->tubes[i]);
        if (!cb_tube_name_is_valid(name)) {
            return WIRE_BAD_TUBE_NAME;
        }
        *WIRE_ARRAY_ADD(m, tubes) = name;
    }
    return WIRE_OK;
}

static enum wire_error add_read_result(struct wire_to_proxy *m, const Coolbeans__V1__ReadResult *p)
{
    struct wire_read_result *r = wire_to_proxy_add_read(m);
    r->read = p->read;
    r->found = p->found != 0;
    r->again = p->again != 0;
    r->id = p->id;
    r->body = wire_borrow(p->body);
    r->n_tubes = (uint32_t)p->n_tubes; /* each took more than a byte of the arena */
    r->outcome = p->outcome;
    r->before = p->before;
    r->more = p->more != 0;
    r->size = p->size;
    r->ids_from = p->ids_from;
    r->held_jobs = p->held_jobs;
    r->ids_below = p->ids_below;
    if (r->body.len > CB_JOB_SIZE_MAX) {
        return WIRE_BAD_LENGTH;
    }
    if (r->outcome != 0 && r->outcome != WIRE_TIMED_OUT && r->outcome != WIRE_DEADLINE_SOON) {
        return WIRE_BAD_OP;
    }
    enum wire_error e = set_any_stats(r, p);
    return e == WIRE_OK ? add_tubes(m, p) : e;
}

/* Only now does the array of names stay where it is. */
static void place_tubes(struct wire_to_proxy *m)
{
    uint32_t at = 0;
    for (uint32_t i = 0; i < m->n_reads; i++) {
        m->reads[i].tubes = m->reads[i].n_tubes > 0 ? m->tubes + at : NULL;
        at += m->reads[i].n_tubes;
    }
}

static enum wire_error take_to_proxy(struct wire_to_proxy *m, const Coolbeans__V1__ToProxy *p)
{
    enum wire_error e = WIRE_OK;
    if (p->n_results > RESULTS_MAX || p->n_reads > READS_MAX ||
        p->refused_namespaces.len > WIRE_REFUSED_NAMESPACES_MAX) {
        return WIRE_BAD_LENGTH;
    }
    m->confirmed_seq = p->confirmed_seq;
    m->applied_request = p->applied_request;
    m->expect = p->expect;
    if (p->attached != NULL) {
        m->has_attached = true;
        e = wire_table_take(&wire_attached_table, &m->attached, p->attached);
    }
    m->refuses_clients = p->refuses_clients;
    m->refused_namespaces = wire_borrow(p->refused_namespaces);
    m->window = p->window;
    m->allowed_bytes = p->allowed_bytes;
    if (e == WIRE_OK && p->levels != NULL) {
        m->has_levels = true;
        m->levels = (struct wire_levels){0};
        e = wire_table_take(&wire_levels_table, &m->levels, p->levels);
    }
    for (size_t i = 0; e == WIRE_OK && i < p->n_results; i++) {
        e = add_result(m, p->results[i]);
    }
    for (size_t i = 0; e == WIRE_OK && i < p->n_reads; i++) {
        e = add_read_result(m, p->reads[i]);
    }
    if (e == WIRE_OK) {
        place_tubes(m);
    }
    return e;
}

enum wire_error wire_to_proxy_decode(struct wire_to_proxy *m, struct cb_span bytes)
{
    enum wire_error e;
    wire_to_proxy_clear(m);
    const Coolbeans__V1__ToProxy *p =
        wire_unpack(wire_decode_arena(&m->arena), &coolbeans__v1__to_proxy__descriptor, bytes, &e);
    if (p != NULL) {
        e = take_to_proxy(m, p);
    }
    if (e != WIRE_OK) {
        wire_to_proxy_clear(m);
    }
    return e;
}
