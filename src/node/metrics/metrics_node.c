#include "node/metrics/metrics_node.h"

#include "common/metrics/metrics.h"
#include "common/wire/wire_cluster.h"

static void write_info(const struct wire_status *s, struct cb_buf *out)
{
    const struct metrics_label labels[] = {
        {"name", s->name}, {"role", s->role}, {"version", s->version}};
    metrics_gauge(out, "coolbeans_node_info", "Always 1; the labels identify this node.");
    metrics_sample(out, "coolbeans_node_info", labels, 3, 1);
    metrics_gauge_of(out, "coolbeans_serving", "1 if this node is the leader and serves proxies.",
                     s->serving);
    metrics_gauge_of(out, "coolbeans_ready", "Whether this node is ready, as /readyz reports it.",
                     s->trouble.len == 0);
    metrics_gauge_of(out, "coolbeans_puts_blocked",
                     "Whether this node is the leader and refuses or holds back puts.",
                     s->problem.len > 0);
}

static void write_log(const struct wire_status *s, struct cb_buf *out)
{
    metrics_gauge_of(out, "coolbeans_term", "Current Raft term.", s->term);
    metrics_gauge_of(out, "coolbeans_commit_index",
                     "Index of the last log entry known to be committed.", s->commit);
    metrics_gauge_of(out, "coolbeans_applied_index",
                     "Index of the last log entry applied on this node.", s->applied);
    metrics_gauge_of(out, "coolbeans_durable_index",
                     "Index of the last log entry stored in the database.", s->durable);
}

static void write_disk(const struct wire_status *s, struct cb_buf *out)
{
    if (s->free_known) {
        metrics_gauge_of(out, "coolbeans_disk_free_bytes",
                         "Free disk space available to this node.", s->free);
    }
    metrics_gauge_of(out, "coolbeans_disk_reserve_bytes",
                     "Minimum free disk space for puts (--reserve-space).", s->reserve);
    metrics_gauge_of(out, "coolbeans_puts_refused",
                     "1 if too few members have the minimum free disk space.", s->puts_refused);
    metrics_gauge_of(out, "coolbeans_waiting_for_room",
                     "1 if this node is waiting for free disk space.", s->waits.len > 0);
}

/* Known where the leader is. */
static void write_verdict(const struct wire_status *s, struct cb_buf *out)
{
    if (!s->is_judged) {
        return;
    }
    metrics_gauge_of(out, "coolbeans_failures_survived",
                     "Fault tolerance: how many more members can fail without loss of quorum.",
                     s->survives);
    metrics_gauge(out, "coolbeans_member_counts",
                  "1 if the member is healthy and counts towards fault tolerance.");
    for (uint32_t i = 0; i < s->n_members; i++) {
        const struct metrics_label member = {"member", s->members[i].name};
        metrics_sample(out, "coolbeans_member_counts", &member, 1, s->members[i].trouble.len == 0);
    }
}

static void write_counters(const struct wire_status *s, struct cb_buf *out)
{
    metrics_gauge(out, "coolbeans_internal",
                  "Diagnostic counters, as in 'coolbeans status --json'.");
    for (uint32_t i = 0; i < s->n_counters; i++) {
        const struct metrics_label name = {"name", s->counters[i].name};
        metrics_sample(out, "coolbeans_internal", &name, 1, s->counters[i].value);
    }
}

/* Status counters that are also metrics of their own. */
static const struct {
    const char *counter, *name, *help;
    void (*write)(struct cb_buf *out, const char *name, const char *help, uint64_t value);
} exported[] = {
    {"store_file_bytes", "coolbeans_store_file_bytes", "Size of the database file.",
     metrics_gauge_of},
    {"store_live_bytes", "coolbeans_store_live_bytes", "Part of the database file that is in use.",
     metrics_gauge_of},
    {"log_file_bytes", "coolbeans_log_file_bytes", "Size of the Raft log on disk.",
     metrics_gauge_of},
    {"compactions", "coolbeans_compactions_total", "Completed compactions of the database.",
     metrics_counter_of},
    {"memory_budget_bytes", "coolbeans_memory_budget_bytes", "The node's memory budget.",
     metrics_gauge_of},
    {"memory_free_bytes", "coolbeans_memory_free_bytes", "Unused part of the memory budget.",
     metrics_gauge_of},
    {"proposer_memory_waits", "coolbeans_proxy_memory_waits_total",
     "Times that jobs from or to a proxy waited for the leader's buffers.", metrics_counter_of},
    {"clients_refused", "coolbeans_clients_refused",
     "1 on a leader that has no memory for more connections or watches.", metrics_gauge_of},
};

static void write_exported(const struct wire_status *s, struct cb_buf *out)
{
    for (size_t e = 0; e < sizeof exported / sizeof exported[0]; e++) {
        for (uint32_t i = 0; i < s->n_counters; i++) {
            if (cb_span_eq(s->counters[i].name, cb_span_str(exported[e].counter))) {
                exported[e].write(out, exported[e].name, exported[e].help, s->counters[i].value);
            }
        }
    }
}

void metrics_node(const struct wire_status *s, struct cb_buf *out)
{
    write_info(s, out);
    write_log(s, out);
    write_disk(s, out);
    write_verdict(s, out);
    write_exported(s, out);
    write_counters(s, out);
}
