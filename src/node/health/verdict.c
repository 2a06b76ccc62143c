#include "node/health/health.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_recovery.h"

/* Limits in election timeouts, each of which spans several heartbeats (Raft paper, section 5.6):
 * for a reply over Raft, and for storing what was committed before. */
#define SILENT_ELECTIONS 3
#define LATE_ELECTIONS 6
/* A member that has not kept up for this long offers no space. After an election it catches up
 * sooner. */
#define NOT_STORING_NS (3 * CB_NS_PER_S)

#define FULL "its disk is full, so it cannot store committed entries; free disk space"
#define DIVERGED                                                                                   \
    CB_RECOVERY_OTHER_HISTORY                                                                      \
    " from the leader's, as after a reset to a snapshot: save its jobs and "                       \
    "replace it"
#define DISPUTED                                                                                   \
    CB_RECOVERY_OTHER_HISTORY                                                                      \
    " from another member's, as after a reset to a snapshot, and no majority "                     \
    "decides: start the missing members, or choose one host to recover"
/* Is true, and appends the cause and its fix to `out` unless that is NULL. */
#define FAULT(out, ...) ((out) != NULL ? cb_buf_printf(out, __VA_ARGS__) : (void)0, true)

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
        if (health_cannot_reach(row, o->progress.id) && o->progress.id != t->self &&
            o->progress.role == REPLICA_VOTER && o->contact.reply == HEALTH_REPLY_MEMBER &&
            cb_excess(asked_ns, o->contact.since_ns) >= HEALTH_SURE_NS) {
            return o;
        }
    }
    return NULL;
}

static bool lacks_space(const struct health_row *row, const char *effect, struct cb_buf *out)
{
    return is_low(row) &&
           FAULT(out,
                 "%s: %" PRIu64 " MiB free, and puts need %" PRIu64 " MiB (see --reserve-space)",
                 effect, row->space.free / CB_MIB, row->space.wanted / CB_MIB);
}

/* The status exchange shows why Raft gets no reply. */
static bool explain_silence(const struct health_row *row,
                            const char *grpc,
                            const char *raft,
                            struct cb_buf *out)
{
    if (row->contact.reply == HEALTH_REPLY_NONE) {
        return FAULT(out, "it does not reply at %s or at %s: it is down, frozen or unreachable",
                     grpc, raft);
    }
    if (row->contact.reply == HEALTH_REPLY_OTHER) {
        return FAULT(out, "the node at %s is a different node, or has lost its data directory",
                     grpc);
    }
    return (row->contact.reply == HEALTH_REPLY_MEMBER && lacks_space(row, FULL, out)) ||
           FAULT(out,
                 "it does not reply over Raft at %s: let the members reach that port, and check "
                 "its log",
                 raft);
}

/* Returns true if the member could not serve proxies as the leader. Causes are checked before their
 * effects, so that the operator is sent to the cause. */
static bool has_failed(const struct health_table *t,
                       const struct health_row *row,
                       const char *grpc,
                       const char *raft,
                       struct cb_buf *out)
{
    bool has_replied = row->contact.reply == HEALTH_REPLY_MEMBER;
    if (row->progress.has_other_history && row->contact.reply != HEALTH_REPLY_OTHER) {
        return FAULT(out, row->progress.id == t->self ? DISPUTED : DIVERGED);
    }
    if (has_replied && row->contact.has_other_state) {
        return FAULT(out, "its jobs differ from the leader's: start any member that is down, so "
                          "that a majority can decide which of the two must stop");
    }
    if (row->progress.role != REPLICA_VOTER) { /* dissertation, section 4.2.1 */
        return FAULT(out, "it is not a voter yet: it must first receive the log or the state");
    }
    if (row->contact.tls_error[0] != '\0') {
        return FAULT(out, "%s", row->contact.tls_error);
    }
    if (has_replied && row->report.is_certificate_expired) {
        return FAULT(out, "its certificate has expired, so new connections fail: renew it");
    }
    if (has_replied && row->report.disk_delay_ms >= CB_DISK_STALLED_MS) {
        return (row->space.free < CB_RAFT_SEGMENT_SIZE && lacks_space(row, FULL, out)) ||
               FAULT(out,
                     "its disk has stalled (an operation has waited %" PRIu64 " s): check the disk",
                     row->report.disk_delay_ms / 1000);
    }
    if (row->progress.silent_ms >= SILENT_ELECTIONS * t->election_ms) {
        return explain_silence(row, grpc, raft, out);
    }
    if (row->progress.is_log_full) {
        return lacks_space(row, FULL, out) || FAULT(out, FULL);
    }
    if (row->progress.is_fetching) {
        return FAULT(out, "it is too far behind, and is fetching the state");
    }
    if (row->progress.late_ms >= LATE_ELECTIONS * t->election_ms) {
        return lacks_space(row, FULL, out) ||
               FAULT(out,
                     "it is %" PRIu64 " entries behind and does not catch up: its disk or its "
                     "network is too slow, or it has just restarted",
                     cb_excess(t->commit_index, row->progress.match_index));
    }
    if (row->progress.backlog_ms >= CB_DISK_STALLED_MS) {
        return lacks_space(row, FULL, out) ||
               FAULT(out, "it has the log, but its database is behind, so it could not serve as "
                          "the leader: it has missed a bulk operation, or its disk is too slow");
    }
    return (row->contact.reply == HEALTH_REPLY_OTHER || row->contact.missed >= HEALTH_MISSED) &&
           FAULT(out, CB_RECOVERY_NO_GRPC " at %s: proxies could not reach it as the leader", grpc);
}

/* Returns true if the member is unhealthy although it could lead. Workers must reach a full cluster
 * to drain it, and of two followers that cannot reach each other, either may be at fault. */
static bool
is_degraded(const struct health_table *t, const struct health_row *row, struct cb_buf *out)
{
    const struct health_row *other = unreached_by(t, row);
    return lacks_space(row, "it has too little free disk space for puts", out) ||
           (other != NULL && FAULT(out,
                                   "it cannot reach %s, so the two could not elect a leader: check "
                                   "its DNS and the network between them",
                                   other->progress.name));
}

/* Such a member can still lead, because workers and a backup must reach the last copy. */
static bool has_deleted_files(const struct health_row *row, struct cb_buf *out)
{
    return row->report.has_deleted_files &&
           FAULT(out,
                 "its files were deleted or moved, so it may not start again: take a backup now");
}

struct health_verdict health_verdict(const struct health_table *t, const struct health_row *row)
{
    bool can_lead = !has_failed(t, row, "", "", NULL);
    bool has_space = row->space.is_known && !is_low(row) && !row->report.has_deleted_files;
    if (t->now_ns - row->space.heard_ns >= HEALTH_REPORT_NS) {
        has_space = (row->progress.signals & HEALTH_HAS_SPACE) != 0;
    }
    return (struct health_verdict){
        .is_healthy = can_lead && !has_deleted_files(row, NULL) && !is_degraded(t, row, NULL),
        /* A member that proxies cannot reach still stores entries. */
        .can_store = has_space && t->now_ns - row->space.stored_ns < NOT_STORING_NS,
        .can_lead = can_lead,
    };
}

void health_describe(const struct health_table *t,
                     const struct health_row *row,
                     const char *grpc,
                     const char *raft,
                     struct cb_buf *out)
{
    (void)(has_failed(t, row, grpc, raft, out) || has_deleted_files(row, out) ||
           is_degraded(t, row, out));
}

unsigned health_fault_tolerance(const struct health_table *t)
{
    unsigned voters = 0;
    unsigned healthy = 0;
    for (const struct health_row *row = t->rows; row < t->rows + t->n; row++) {
        voters += row->progress.role == REPLICA_VOTER;
        healthy += health_verdict(t, row).is_healthy;
    }
    return (unsigned)cb_excess(healthy, voters / 2 + 1);
}
