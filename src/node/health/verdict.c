#include "node/health/health.h"

#include <inttypes.h>

#include "common/base/cb_math.h"

/* Limits in election timeouts, each of which spans several heartbeats (Raft paper, section 5.6):
 * for a reply over Raft, and for storing what was committed before. */
#define SILENT_ELECTIONS 3
#define LATE_ELECTIONS 6
/* A member that has not kept up for this long offers no space. After an election it catches up
 * sooner. */
#define NOT_STORING_NS (3 * CB_NS_PER_S)
/* Requests that wait this long in the leader are reported as held back. */
#define HELD_MS 2000

static bool is_low(const struct health_row *row)
{
    return row->space.free < row->space.wanted;
}

/* Returns a voter that has replied to this member for some time, but not to `row`, or NULL. Without
 * the leader, those two could not exchange votes (Raft paper, section 5.2). */
static const struct health_row *unreached_by(const struct health_table *t,
                                             const struct health_row *row)
{
    if (row->contact.reply != HEALTH_REPLY_MEMBER) {
        return NULL;
    }
    for (const struct health_row *o = t->rows; o < t->rows + t->n; o++) {
        uint64_t asked_ns = cb_min(row->contact.asked_ns, o->contact.asked_ns);
        if (health_cannot_reach(row, o->raft.id) && o->raft.id != t->self &&
            o->raft.role == REPLICA_VOTER && o->contact.reply == HEALTH_REPLY_MEMBER &&
            cb_excess(asked_ns, o->contact.since_ns) >= HEALTH_SURE_NS) {
            return o;
        }
    }
    return NULL;
}

/* The status exchange shows why Raft gets no reply. */
static enum health_state cause_of_silence(const struct health_row *row)
{
    switch (row->contact.reply) {
    case HEALTH_REPLY_NONE:
        return HEALTH_DOWN;
    case HEALTH_REPLY_OTHER:
        return HEALTH_REPLACED;
    case HEALTH_REPLY_MEMBER:
        return is_low(row) ? HEALTH_FULL : HEALTH_CUT_OFF; /* it cannot open its log */
    case HEALTH_REPLY_UNKNOWN:
        break;
    }
    return HEALTH_CUT_OFF;
}

/* Causes come before their effects, so that the operator is sent to the cause. */
static enum health_state state_of(const struct health_table *t, const struct health_row *row)
{
    const struct replica_peer_status *raft = &row->raft;
    bool has_replied = row->contact.reply == HEALTH_REPLY_MEMBER;
    if (raft->role != REPLICA_VOTER) {
        return HEALTH_NON_VOTER; /* it counts toward no majority (dissertation, section 4.2.1) */
    }
    if (row->contact.tls_error[0] != '\0') {
        return HEALTH_TLS_ERROR;
    }
    if (has_replied && row->report.is_certificate_expired) {
        return HEALTH_EXPIRED;
    }
    if (has_replied && row->report.disk_delay_ms >= HEALTH_STALLED_MS) {
        return is_low(row) && row->space.free < CB_RAFT_SEGMENT_SIZE ? HEALTH_FULL : HEALTH_STALLED;
    }
    if (raft->silent_ms >= SILENT_ELECTIONS * t->election_ms) {
        return cause_of_silence(row);
    }
    if (raft->is_log_full) {
        return HEALTH_FULL;
    }
    if (raft->is_fetching) {
        return HEALTH_FETCHING;
    }
    if (raft->late_ms >= LATE_ELECTIONS * t->election_ms) {
        return is_low(row) ? HEALTH_FULL : HEALTH_LAGGING;
    }
    if (row->contact.reply == HEALTH_REPLY_OTHER || row->contact.missed >= HEALTH_MISSED) {
        return HEALTH_UNREACHED;
    }
    if (is_low(row)) {
        return HEALTH_LOW_SPACE;
    }
    return unreached_by(t, row) != NULL ? HEALTH_APART : HEALTH_OK;
}

struct health_verdict health_verdict(const struct health_table *t, const struct health_row *row)
{
    enum health_state state = state_of(t, row);
    return (struct health_verdict){
        .state = state,
        .is_healthy = state == HEALTH_OK,
        /* A member that proxies cannot reach still stores entries. */
        .can_store = row->space.is_known && !is_low(row) &&
                     t->now_ns - row->space.stored_ns < NOT_STORING_NS,
        /* Workers must reach a full cluster to drain it. Of two followers that are apart, either
         * may be at fault. */
        .can_lead = state == HEALTH_OK || state == HEALTH_LOW_SPACE || state == HEALTH_APART,
    };
}

unsigned health_fault_tolerance(const struct health_table *t)
{
    unsigned voters = 0;
    unsigned healthy = 0;
    for (const struct health_row *row = t->rows; row < t->rows + t->n; row++) {
        voters += row->raft.role == REPLICA_VOTER;
        healthy += health_verdict(t, row).is_healthy;
    }
    return (unsigned)cb_excess(healthy, voters / 2 + 1);
}

/* ---- messages ---- */

static void describe_space(const struct health_row *row,
                           const char *before,
                           const char *after,
                           struct cb_buf *out)
{
    if (is_low(row)) {
        cb_buf_printf(
            out, "%s%" PRIu64 " MiB free, and puts need %" PRIu64 " MiB (see --reserve-space)%s",
            before, row->space.free / CB_MIB, row->space.wanted / CB_MIB, after);
    }
}

void health_describe(const struct health_table *t,
                     const struct health_row *row,
                     const char *grpc,
                     const char *raft,
                     struct cb_buf *out)
{
    switch (state_of(t, row)) {
    case HEALTH_OK:
        break;
    case HEALTH_NON_VOTER:
        cb_buf_append_str(out, "it is not a voter yet: it must first receive the log or the state");
        break;
    case HEALTH_DOWN:
        cb_buf_printf(out, "it does not reply at %s or at %s: it is down, frozen or unreachable",
                      grpc, raft);
        break;
    case HEALTH_REPLACED:
        cb_buf_printf(out,
                      "the node at %s is a different node, or has lost its data directory: run "
                      "'coolbeans replace %s %s=%s'",
                      grpc, row->raft.name, row->raft.name, grpc);
        break;
    case HEALTH_CUT_OFF:
        cb_buf_printf(
            out,
            "it does not reply over Raft at %s: let the members reach that port, and check its log",
            raft);
        break;
    case HEALTH_TLS_ERROR:
        cb_buf_append_str(out, row->contact.tls_error);
        break;
    case HEALTH_EXPIRED:
        cb_buf_append_str(out, "its certificate has expired, so new connections fail: renew it");
        break;
    case HEALTH_STALLED:
        cb_buf_printf(
            out, "its disk has stalled (an operation has waited %" PRIu64 " s): check the disk",
            row->report.disk_delay_ms / 1000);
        break;
    case HEALTH_FULL:
        cb_buf_append_str(
            out, "its disk is full, so it cannot store committed entries: free disk space");
        describe_space(row, " (", ")", out);
        break;
    case HEALTH_FETCHING:
        cb_buf_append_str(out, "it was offline for too long, and is fetching the state");
        break;
    case HEALTH_LAGGING:
        cb_buf_printf(out,
                      "it is %" PRIu64 " entries behind and does not catch up: its disk or its "
                      "network is too slow, or it has just restarted",
                      cb_excess(t->commit_index, row->raft.match_index));
        break;
    case HEALTH_UNREACHED:
        cb_buf_printf(out,
                      "it does not reply over gRPC at %s: proxies could not reach it as the leader",
                      grpc);
        break;
    case HEALTH_LOW_SPACE:
        describe_space(row, "it has too little free disk space for puts: ", "", out);
        break;
    case HEALTH_APART:
        cb_buf_printf(out,
                      "it cannot reach %s, so the two could not elect a leader: check its DNS and "
                      "the network between them",
                      unreached_by(t, row)->raft.name);
        break;
    }
}

void health_describe_service(const struct health_table *t,
                             const struct health_service *service,
                             struct cb_buf *out)
{
    const char *full = "the cluster is full, and puts fail with OUT_OF_MEMORY";
    const char *lacks_memory = health_row_of(t, service->lacks_memory)->raft.name;
    if (service->delay_ms >= HELD_MS) {
        cb_buf_printf(out,
                      "commands have waited %" PRIu64 " s: too many members have a stalled or full "
                      "disk, or a slow network",
                      service->delay_ms / 1000);
    } else if (service->is_short && lacks_memory[0] != '\0') {
        cb_buf_printf(out, "%s: %s has no memory for more jobs; delete jobs or give it more memory",
                      full, lacks_memory);
    } else if (service->is_short) {
        cb_buf_printf(
            out, "%s: too few members have --reserve-space free; delete jobs or free disk space",
            full);
    } else if (service->is_at_limits) {
        cb_buf_printf(
            out, "%s: --max-jobs or --max-bytes is reached; delete jobs or raise the limit", full);
    }
}
