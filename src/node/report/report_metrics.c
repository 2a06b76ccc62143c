/* A node's page for Prometheus: what node/metrics makes of its status and its jobs, and what only
 * the running parts know. */
#include "common/sys/cb_log.h"
#include "node/metrics/metrics_namespaces.h"
#include "node/report/report.h"

#include "common/metrics/metrics.h"
#include "common/metrics/process.h"
#include "common/rpc/rpc.h"
#include "common/tls/tls.h"
#include "node/history/history.h"
#include "node/metrics/metrics_jobs.h"
#include "node/metrics/metrics_node.h"
#include "node/metrics/metrics_schedules.h"

static void write_lags(const struct replica_status *s, struct cb_buf *out)
{
    const char *name = "coolbeans_member_lag_entries";
    metrics_gauge(out, name, "Committed log entries that a member has not acknowledged.");
    for (size_t i = 0; i < s->peer_count; i++) {
        const struct replica_peer_status *p = &s->peers[i];
        const struct metrics_label member = {"member", cb_span_str(p->name)};
        uint64_t lag = s->commit_index > p->match_index ? s->commit_index - p->match_index : 0;
        if (p->match_known) {
            metrics_sample(out, name, &member, 1, lag);
        }
    }
}

static void write_replica(struct replica *replica, struct cb_buf *out)
{
    struct replica_status s;
    replica_status(replica, &s);
    metrics_counter_of(out, "coolbeans_elections_total",
                       "Leader elections that this node has observed.", s.counters.leaders_seen);
    metrics_histogram_of(out, "coolbeans_log_write_duration_seconds",
                         "Time until a write to the Raft log is durable.", METRICS_LATENCY,
                         replica_write_times(replica));
    if (s.view.role == REPLICA_LEADER) {
        write_lags(&s, out);
    }
}

static void add_watchers(void *proposer, const struct cb_span *tubes, uint64_t *watching, size_t n)
{
    proposer_add_watchers(proposer, tubes, watching, n);
}

static void write_core(struct core *core, struct cb_buf *out)
{
    struct proposer *proposer = core_proposer(core);
    metrics_histogram_of(out, "coolbeans_commit_duration_seconds",
                         "On the leader: time until a log entry is committed and applied.",
                         METRICS_LATENCY, proposer_commit_times(proposer));
    metrics_histogram_of(out, "coolbeans_apply_duration_seconds",
                         "Time that the state machine takes to apply a log entry.", METRICS_LATENCY,
                         core_apply_times(core));
    const struct metrics_unlogged unlogged = {proposer, add_watchers,
                                              proposer_unlogged_workers(proposer)};
    metrics_jobs(core_machine(core), proposer_clock_tell(proposer).now_ns, &unlogged, out);
    metrics_schedules(core_machine(core), core_schedules_lack_time(core), out);
    metrics_namespaces(core_machine(core), out);
    proposer_scraped(proposer);
}

static void write_history(const struct report *r, struct cb_buf *out)
{
    const struct history_counters counters = history_counters(r->history);
    metrics_gauge_of(out, "coolbeans_history_bytes", "Disk space of the history of jobs.",
                     counters.file_bytes);
    metrics_counter_of(out, "coolbeans_history_dropped_total",
                       "Steps that the history could not store, and records that it removed early.",
                       counters.dropped);
    metrics_counter_of(
        out, "coolbeans_history_restarts_total",
        "Times that the history was deleted because it was corrupt or foreign, or the "
        "queue needed its space.",
        counters.restarts);
    metrics_counter_of(out, "coolbeans_error_texts_ignored_total",
                       "Error texts that did not come from the job's worker.",
                       jsm_read_foreign_errors(core_machine(r->core)));
}

void report_metrics(struct report *r, struct cb_buf *out)
{
    struct wire_status s = {.id = 0};
    report_status(r, &s);
    metrics_node(&s, out);
    wire_status_fini(&s);
    if (r->replica != NULL) {
        write_replica(r->replica, out);
    }
    write_core(r->core, out);
    if (r->history != NULL) {
        write_history(r, out);
    }
    process_write_metrics(out, tls_expires_s(rpc_tls()), tls_renew_by_s(rpc_tls()),
                          cb_log_dropped());
}
