#include "node/metrics/metrics_node.h"

#include "common/metrics/metrics.h"
#include "common/wire/wire_cluster.h"

static void write_info(const struct wire_status *s, struct cb_buf *out)
{
    const struct metrics_label labels[] = {
        {"name", s->name}, {"role", s->role}, {"version", s->version}};
    metrics_gauge(out, "coolbeans_node_info", "Always 1; the labels say which node this is.");
    metrics_sample(out, "coolbeans_node_info", labels, 3, 1);
    metrics_gauge_of(out, "coolbeans_serving", "1: this node leads and answers proxies.",
                     s->serving);
    metrics_gauge_of(out, "coolbeans_ready", "Whether this node is healthy, as /readyz reports it.",
                     s->trouble.len == 0);
    metrics_gauge_of(out, "coolbeans_puts_blocked",
                     "Whether this node leads and refuses or holds back puts.", s->problem.len > 0);
}

static void write_log(const struct wire_status *s, struct cb_buf *out)
{
    metrics_gauge_of(out, "coolbeans_term", "The term of the Raft log.", s->term);
    metrics_gauge_of(out, "coolbeans_commit_index", "The last entry known to be committed.",
                     s->commit);
    metrics_gauge_of(out, "coolbeans_applied_index", "The last entry applied here.", s->applied);
    metrics_gauge_of(out, "coolbeans_durable_index", "The last entry that the stored state has.",
                     s->durable);
}

static void write_disk(const struct wire_status *s, struct cb_buf *out)
{
    if (s->free_known) {
        metrics_gauge_of(out, "coolbeans_disk_free_bytes", "What can still be stored here.",
                         s->free);
    }
    metrics_gauge_of(out, "coolbeans_disk_reserve_bytes",
                     "What is to be free, or puts are refused.", s->reserve);
    metrics_gauge_of(out, "coolbeans_puts_refused", "1: too few members have that much.",
                     s->puts_refused);
    metrics_gauge_of(out, "coolbeans_waiting_for_room", "1: a full disk holds this node up.",
                     s->waits.len > 0);
}

/* Known where the leader is. */
static void write_verdict(const struct wire_status *s, struct cb_buf *out)
{
    if (!s->is_judged) {
        return;
    }
    metrics_gauge_of(out, "coolbeans_failures_survived",
                     "So many further members may fail, and the cluster serves.", s->survives);
    metrics_gauge(out, "coolbeans_member_counts", "1: the member would take over if others fail.");
    for (uint32_t i = 0; i < s->n_members; i++) {
        const struct metrics_label member = {"member", s->members[i].name};
        metrics_sample(out, "coolbeans_member_counts", &member, 1, s->members[i].trouble.len == 0);
    }
}

static void write_counters(const struct wire_status *s, struct cb_buf *out)
{
    metrics_gauge(out, "coolbeans_internal",
                  "The counters of 'coolbeans status --json', for who looks for a cause.");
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
