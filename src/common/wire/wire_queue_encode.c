/* From our structs to the generated ones, and those packed. Bodies and names are lent, not
 * copied, until protobuf-c writes them into the message. */
#include "common/base/cb_limits.h"
#include "common/wire/wire_command.h"
#include "common/wire/wire_queue.h"
#include "common/wire/wire_table.h"
#include "queue.pb-c.h"

#define BASE(name) PROTOBUF_C_MESSAGE_INIT(&coolbeans__v1__##name##__descriptor)

/* ---- proxy to node ---- */

static Coolbeans__V1__Attach *make_attach(struct wire_arena *a, const struct wire_attach *from)
{
    Coolbeans__V1__Attach *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__Attach){
        .base = BASE(attach),
        .version = from->version,
        .name = wire_text(a, from->name),
        .started_ns = from->started_ns,
        .random = from->random,
        .address = wire_text(a, from->address),
        .session = from->session,
        .number = from->number,
        .seen_result = from->seen_result,
        .cluster = from->cluster,
        .level_max = from->level_max,
    };
    return p;
}

static Coolbeans__V1__Read *make_read(struct wire_arena *a, const struct wire_read *from)
{
    Coolbeans__V1__Read *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__Read){
        .base = BASE(read),
        .read = from->read,
        .conn = from->conn,
        .kind = (Coolbeans__V1__ReadKind)from->kind,
        .id = from->id,
        .tube = wire_lend(from->tube),
        .after = from->after,
        .takes_parts = from->takes_parts,
        .before = from->before,
        .tubes = wire_lend(from->tubes),
        .ns = wire_lend(from->ns),
    };
    return p;
}

static Coolbeans__V1__Count *make_count(struct wire_arena *a, const struct wire_count *from)
{
    Coolbeans__V1__Count *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__Count){
        .base = BASE(count),
        .counter = from->counter,
        .increment = from->increment,
    };
    return p;
}

static Coolbeans__V1__Conns *make_conns(struct wire_arena *a, const struct wire_conns *from)
{
    Coolbeans__V1__Conns *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__Conns){
        .base = BASE(conns),
        .after = from->after,
        .unopened = from->unopened,
        .passed = from->passed,
        .workers = from->workers,
    };
    return p;
}

void wire_to_node_encode(const struct wire_to_node *m, struct cb_buf *out)
{
    struct wire_arena a;
    wire_arena_init(&a, 0); /* it is for us, not for protobuf-c */
    Coolbeans__V1__ToNode p = {
        .base = BASE(to_node),
        .seq = m->seq,
        .attach = m->has_attach ? make_attach(&a, &m->attach) : NULL,
        .acked_result = m->acked_result,
        .n_requests = m->n_requests,
        .requests = wire_arena_take(&a, m->n_requests * sizeof(*p.requests)),
        .n_reads = m->n_reads,
        .reads = wire_arena_take(&a, m->n_reads * sizeof(*p.reads)),
        .n_counts = m->n_counts,
        .counts = wire_arena_take(&a, m->n_counts * sizeof(*p.counts)),
        .resent = m->resent,
        .leaves = m->leaves,
        .tag = m->tag,
        .sent_bytes = m->backlog.sent,
        .next_bytes = m->backlog.next,
        .blocked_bytes = m->backlog.blocked,
        .n_closed = m->n_closed,
        .closed = m->closed,
        .profile = wire_lend(m->profile),
        .conns = m->has_conns ? make_conns(&a, &m->conns) : NULL,
    };
    for (uint32_t i = 0; i < m->n_requests; i++) {
        p.requests[i] = wire_command_make(&a, m->requests[i].number, &m->requests[i].command);
    }
    for (uint32_t i = 0; i < m->n_reads; i++) {
        p.reads[i] = make_read(&a, &m->reads[i]);
    }
    for (uint32_t i = 0; i < m->n_counts; i++) {
        p.counts[i] = make_count(&a, &m->counts[i]);
    }
    wire_pack(&p.base, out);
    wire_arena_fini(&a);
}

/* ---- node to proxy ---- */

static Coolbeans__V1__JobStats *make_job_stats(struct wire_arena *a,
                                               const struct cb_job_stats *from)
{
    Coolbeans__V1__JobStats *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__JobStats){
        .base = BASE(job_stats),
#define CB_STAT(name, type, key, level) .name = TO_##type(from->name),
#include "common/base/cb_job_stat.def"
    };
    return p;
}

static Coolbeans__V1__Result *make_result(struct wire_arena *a, const struct wire_result *from)
{
    Coolbeans__V1__Result *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__Result){
        .base = BASE(result),
        .number = from->number,
        .request = from->request,
        .conn = from->conn,
        .outcome = from->outcome,
        .id = from->id,
        .count = wire_result_has_flag(from) ? 0 : from->count,
        .body = wire_lend(from->body),
        .flag = wire_result_has_flag(from) && from->count != 0,
        .stats = from->stats.id != 0 ? make_job_stats(a, &from->stats) : NULL,
        .is_late = from->is_late,
    };
    return p;
}

static Coolbeans__V1__Stats *make_stats(struct wire_arena *a, const struct wire_stats *from)
{
    Coolbeans__V1__Stats *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__Stats){
        .base = BASE(stats),
        .urgent = from->urgent,
        .ready = from->ready,
        .reserved = from->reserved,
        .delayed = from->delayed,
        .buried = from->buried,
        .n_counters = WIRE_COUNTER_COUNT,
        .counters = wire_arena_take(a, sizeof(from->counters)),
        .job_timeouts = from->job_timeouts,
        .total_jobs = from->total_jobs,
        .tubes = from->tubes,
        .connections = from->connections,
        .producers = from->producers,
        .workers = from->workers,
        .waiting = from->waiting,
        .total_connections = from->total_connections,
    };
    memcpy(p->counters, from->counters, sizeof(from->counters));
    return p;
}

static Coolbeans__V1__TubeStats *make_tube_stats(struct wire_arena *a,
                                                 const struct cb_tube_stats *from)
{
    Coolbeans__V1__TubeStats *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__TubeStats){
        .base = BASE(tube_stats),
#define CB_STAT(name, type, key, level) .name = TO_##type(from->name),
#include "common/base/cb_tube_stat.def"
    };
    return p;
}

static void
set_stats(struct wire_arena *a, Coolbeans__V1__ReadResult *p, const struct wire_read_result *from)
{
    switch (from->stats_kind) {
    case WIRE_STATS_NONE:
        break;
    case WIRE_STATS_ALL:
        p->stats = make_stats(a, &from->stats.all);
        break;
    case WIRE_STATS_TUBE:
        p->tube_stats = make_tube_stats(a, &from->stats.tube);
        break;
    case WIRE_STATS_JOB:
        p->job_stats = make_job_stats(a, &from->stats.job);
        break;
    }
}

static Coolbeans__V1__ReadResult *make_read_result(struct wire_arena *a,
                                                   const struct wire_read_result *from)
{
    Coolbeans__V1__ReadResult *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__ReadResult){
        .base = BASE(read_result),
        .read = from->read,
        .found = from->found,
        .again = from->again,
        .id = from->id,
        .body = wire_lend(from->body),
        .n_tubes = from->n_tubes,
        .tubes = wire_arena_take(a, from->n_tubes * sizeof(*p->tubes)),
        .outcome = from->outcome,
        .before = from->before,
        .more = from->more,
        .size = from->size,
        .ids_from = from->ids_from,
        .held_jobs = from->held_jobs,
        .ids_below = from->ids_below,
    };
    for (uint32_t i = 0; i < from->n_tubes; i++) {
        p->tubes[i] = wire_lend(from->tubes[i]);
    }
    set_stats(a, p, from);
    return p;
}

void wire_to_proxy_encode(const struct wire_to_proxy *m, struct cb_buf *out)
{
    struct wire_arena a;
    wire_arena_init(&a, 0); /* it is for us, not for protobuf-c */
    Coolbeans__V1__ToProxy p = {
        .base = BASE(to_proxy),
        .confirmed_seq = m->confirmed_seq,
        .attached = m->has_attached ? wire_table_put(&a, &wire_attached_table, &m->attached) : NULL,
        .refuses_clients = m->refuses_clients,
        .refused_namespaces = wire_lend(m->refused_namespaces),
        .window = m->window,
        .allowed_bytes = m->allowed_bytes,
        .levels = m->has_levels ? wire_table_put(&a, &wire_levels_table, &m->levels) : NULL,
        .applied_request = m->applied_request,
        .expect = m->expect,
        .n_results = m->n_results,
        .results = wire_arena_take(&a, m->n_results * sizeof(*p.results)),
        .n_reads = m->n_reads,
        .reads = wire_arena_take(&a, m->n_reads * sizeof(*p.reads)),
    };
    for (uint32_t i = 0; i < m->n_results; i++) {
        p.results[i] = make_result(&a, &m->results[i]);
    }
    for (uint32_t i = 0; i < m->n_reads; i++) {
        p.reads[i] = make_read_result(&a, &m->reads[i]);
    }
    wire_pack(&p.base, out);
    wire_arena_fini(&a);
}
