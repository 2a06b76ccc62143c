/* The texts of stats, stats-tube and stats-job: the cluster's numbers, the process's facts. */
#include "proxy/engine/client/client.h"
/* The cluster does not count connections by namespace, so a proxy reports its own. */
static void
count_clients(const struct engine *e, const struct engine_namespace *ns, struct bs_stats *out)
{
    out->total_connections = ns->accepted;
    CLIENTS_FOREACH(c, e)
    {
        if (c->scope.ns == ns && c->state != CLIENT_CLOSED) {
            out->current_connections++;
            out->current_producers += c->scope.is_producer;
            out->current_workers += c->conn.role != SESSION_OTHER;
            /* A reserve that is still in flight may be about to get a job. */
            out->current_waiting +=
                client_waits(c) && session_is_applied(e->session, c->conn.last_request);
        }
    }
}

static void write_all(const struct engine_client *c,
                      struct cb_span commands,
                      struct cb_buf *out,
                      const struct wire_stats *s)
{
    const struct engine *e = c->engine;
    struct bs_stats text = {
        .current_jobs_urgent = s->urgent,
        .current_jobs_ready = s->ready,
        .current_jobs_reserved = s->reserved,
        .current_jobs_delayed = s->delayed,
        .current_jobs_buried = s->buried,
        .job_timeouts = s->job_timeouts,
        .total_jobs = s->total_jobs,
        .max_job_size = e->job_size_max,
        .current_tubes = s->tubes,
        .current_connections = s->connections,
        .current_producers = s->producers,
        .current_workers = s->workers,
        .current_waiting = s->waiting,
        .total_connections = s->total_connections,
        .draining = e->refuses_puts,
    };
    memcpy(text.commands, s->counters, sizeof text.commands);
    if (c->scope.ns != NULL && commands.len == sizeof text.commands) {
        memcpy(text.commands, commands.ptr, commands.len);
        count_clients(e, c->scope.ns, &text);
    }
    e->env.ops.facts(e->env.ops.ctx, &text);
    bs_yaml_stats(out, &text);
}

static void write_tube(const struct engine_client *c, struct cb_buf *out, struct cb_tube_stats s)
{
    if (c->scope.ns != NULL) {
        s.name = scope_show(c, s.name);
        s.namespace_jobs = s.namespace_timeouts = s.is_namespace = 0;
        s.namespace_max_jobs = s.namespace_max_bytes = 0;
    }
    bs_yaml_stats_tube(out, &s);
}

static void write_job(const struct engine_client *c, struct cb_buf *out, struct cb_job_stats s)
{
    s.tube = scope_show(c, s.tube);
    s.origin = scope_show(c, s.origin);
    bs_yaml_stats_job(out, &s);
}

void client_write_stats(const struct engine_client *c,
                        struct cb_span commands,
                        struct cb_buf *out,
                        const struct wire_read_result *r)
{
    switch (r->stats_kind) {
    case WIRE_STATS_NONE:
        break;
    case WIRE_STATS_ALL:
        write_all(c, commands, out, &r->stats.all);
        break;
    case WIRE_STATS_TUBE:
        write_tube(c, out, r->stats.tube);
        break;
    case WIRE_STATS_JOB:
        write_job(c, out, r->stats.job);
        break;
    }
}
