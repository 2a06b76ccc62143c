/* The texts of stats, stats-tube and stats-job: the cluster's numbers, the process's facts. */
#include "proxy/engine/engine_internal.h"

_Static_assert((int)BS_COUNTER_COUNT == (int)WIRE_COUNTER_COUNT, "both from cb_counter.def");

static void write_all(const struct engine *e, struct cb_buf *out, const struct wire_stats *s)
{
    struct bs_stats text = {
        .current_jobs_urgent = s->urgent,
        .current_jobs_ready = s->ready,
        .current_jobs_reserved = s->reserved,
        .current_jobs_delayed = s->delayed,
        .current_jobs_buried = s->buried,
        .job_timeouts = s->job_timeouts,
        .total_jobs = s->total_jobs,
        .max_job_size = e->config.job_size_max,
        .current_tubes = s->tubes,
        .current_connections = s->connections,
        .current_producers = s->producers,
        .current_workers = s->workers,
        .current_waiting = s->waiting,
        .total_connections = s->total_connections,
        .draining = e->draining,
    };
    memcpy(text.commands, s->counters, sizeof text.commands);
    e->ops.facts(e->ops.ctx, &text);
    bs_yaml_stats(out, &text);
}

void engine_stats_write(const struct engine *e,
                        struct cb_buf *out,
                        const struct wire_read_result *r)
{
    switch (r->stats_kind) {
    case WIRE_STATS_NONE:
        break;
    case WIRE_STATS_ALL:
        write_all(e, out, &r->stats.all);
        break;
    case WIRE_STATS_TUBE:
        bs_yaml_stats_tube(out, &r->stats.tube);
        break;
    case WIRE_STATS_JOB:
        bs_yaml_stats_job(out, &r->stats.job);
        break;
    }
}
