#include "node/metrics/metrics_limits.h"

#include "common/metrics/metrics.h"
#include "node/jsm/jsm_limits.h"

#define MEMORY "coolbeans_state_memory_bytes"

static void write_part(struct cb_buf *out, const char *part, uint64_t bytes)
{
    const struct metrics_label label = {"part", cb_span_str(part)};
    metrics_sample(out, MEMORY, &label, 1, bytes);
}

static void write_bounds(const struct jsm *m,
                         const char *name,
                         uint64_t (*read)(const struct jsm *m, enum jsm_limit bound),
                         struct cb_buf *out)
{
    for (enum jsm_limit bound = 0; bound < JSM_LIMIT_END; bound++) {
        const struct metrics_label label = {"limit", cb_span_str(jsm_limit_name(bound))};
        metrics_sample(out, name, &label, 1, read(m, bound));
    }
}

void metrics_limits(const struct jsm *m, struct cb_buf *out)
{
    const struct jsm_memory memory = jsm_read_memory(m);
    metrics_gauge(out, MEMORY, "Memory of the replicated state on this node.");
    write_part(out, "jobs", memory.jobs - memory.cached_bodies);
    write_part(out, "body_cache", memory.cached_bodies);
    write_part(out, "connections", memory.watches.bytes);
    write_part(out, "remembered_puts", memory.remembered.bytes);
    write_part(out, "rates", memory.idle_tubes.bytes);

    metrics_gauge(out, "coolbeans_limit", "A limit on what clients can grow, as it applies now.");
    write_bounds(m, "coolbeans_limit", jsm_limit_now, out);
    metrics_counter(out, "coolbeans_limit_reached_total", "How often clients have reached it.");
    write_bounds(m, "coolbeans_limit_reached_total", jsm_limit_hits, out);
}
