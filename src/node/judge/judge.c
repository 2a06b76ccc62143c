#include "node/judge/judge.h"

#include <inttypes.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"

static bool is_low(const struct judge_member *m)
{
    return m->free_known && m->free < m->reserve;
}

/* Raft hears nothing of it. */
static enum judge_verdict silent(const struct judge_member *m)
{
    switch (m->word) {
    case JUDGE_WORD_NONE:
        return JUDGE_DOWN;
    case JUDGE_WORD_OTHER:
        return JUDGE_REPLACED;
    case JUDGE_WORD_ITS:
        return is_low(m) ? JUDGE_FULL : JUDGE_CUT_OFF;
    case JUDGE_WORD_UNKNOWN:
        break;
    }
    return JUDGE_CUT_OFF;
}

enum judge_verdict judge_member(const struct judge_member *m)
{
    if (!m->is_voter) {
        return JUDGE_NO_VOTE;
    }
    if (m->handshake_error != NULL) {
        return JUDGE_HANDSHAKE;
    }
    if (m->is_certificate_expired) {
        return JUDGE_EXPIRED;
    }
    if (m->stalled_ms > 0) {
        return is_low(m) && m->free < CB_RAFT_SEGMENT_SIZE ? JUDGE_FULL : JUDGE_STALLED;
    }
    if (!m->is_self && m->silent_ms >= JUDGE_SILENT_ELECTIONS * m->election_ms) {
        return silent(m);
    }
    if (m->is_log_full) {
        return JUDGE_FULL;
    }
    if (m->is_fetching) {
        return JUDGE_FETCHES;
    }
    if (m->late_ms >= JUDGE_LATE_ELECTIONS * m->election_ms) {
        return is_low(m) ? JUDGE_FULL : JUDGE_LATE;
    }
    if (is_low(m)) {
        return JUDGE_LOW;
    }
    if (m->word == JUDGE_WORD_OTHER || m->missed >= JUDGE_MISSED) {
        return JUDGE_UNREACHED;
    }
    return m->unreached_name != NULL ? JUDGE_APART : JUDGE_COUNTS;
}

static void say_room(const struct judge_member *m, struct cb_buf *out)
{
    cb_buf_printf(out, "%" PRIu64 " MiB free, and puts need %" PRIu64 " MiB (see --reserve-space)",
                  m->free / CB_MIB, m->reserve / CB_MIB);
}

static void say_full(const struct judge_member *m, struct cb_buf *out)
{
    cb_buf_append_str(out,
                      "its disk is full, so it cannot store committed entries: free disk space");
    if (is_low(m)) {
        cb_buf_append_str(out, " (");
        say_room(m, out);
        cb_buf_append_str(out, ")");
    }
}

static void say_fault(const struct judge_member *m, enum judge_verdict verdict, struct cb_buf *out)
{
    if (verdict == JUDGE_STALLED) {
        cb_buf_printf(
            out, "its disk has stalled (an operation has waited %" PRIu64 " s): check the disk",
            m->stalled_ms / 1000);
    } else if (verdict == JUDGE_HANDSHAKE) {
        cb_buf_append_str(out, m->handshake_error);
    } else if (verdict == JUDGE_APART) {
        cb_buf_printf(
            out,
            "it cannot reach %s, so the two could not elect a leader: check its DNS and the "
            "network between them",
            m->unreached_name);
    } else {
        cb_buf_append_str(out, "its certificate has expired, so new connections fail: renew it");
    }
}

void judge_say(const struct judge_member *m, enum judge_verdict verdict, struct cb_buf *out)
{
    switch (verdict) {
    case JUDGE_COUNTS:
        return;
    case JUDGE_NO_VOTE:
        cb_buf_append_str(out, "it is not a voter yet: it must first receive the log or the state");
        return;
    case JUDGE_DOWN:
        cb_buf_printf(out, "it does not reply at %s or at %s: it is down, frozen or unreachable",
                      m->grpc, m->raft);
        return;
    case JUDGE_REPLACED:
        cb_buf_printf(out,
                      "the node at %s is a different node, or has lost its data directory: run "
                      "'coolbeans replace %s %s=%s'",
                      m->grpc, m->name, m->name, m->grpc);
        return;
    case JUDGE_FULL:
        say_full(m, out);
        return;
    case JUDGE_CUT_OFF:
        cb_buf_printf(
            out,
            "it does not reply over Raft at %s: let the members reach that port, and check its log",
            m->raft);
        return;
    case JUDGE_FETCHES:
        cb_buf_append_str(out, "it was offline for too long, and is fetching the state");
        return;
    case JUDGE_LATE:
        cb_buf_printf(out,
                      "it is %" PRIu64 " entries behind and does not catch up: its disk or its "
                      "network is too slow, or it has just restarted",
                      m->behind);
        return;
    case JUDGE_LOW:
        cb_buf_append_str(out, "it has too little free disk space for puts: ");
        say_room(m, out);
        return;
    case JUDGE_UNREACHED:
        cb_buf_printf(out,
                      "it does not reply over gRPC at %s: proxies could not reach it as the leader",
                      m->grpc);
        return;
    case JUDGE_STALLED:
    case JUDGE_HANDSHAKE:
    case JUDGE_EXPIRED:
    case JUDGE_APART:
        say_fault(m, verdict, out);
        return;
    case JUDGE_VERDICTS:
        break;
    }
    CB_UNREACHABLE("verdict");
}

bool judge_is_ready(enum judge_verdict verdict)
{
    return verdict == JUDGE_COUNTS || verdict == JUDGE_LOW || verdict == JUDGE_APART;
}

void judge_say_problem(const struct judge_service *service, struct cb_buf *out)
{
    const char *full = "the cluster is full, and puts fail with OUT_OF_MEMORY";
    if (service->delay_ms >= JUDGE_HELD_MS) {
        cb_buf_printf(out,
                      "commands have waited %" PRIu64 " s: too many members have a stalled or full "
                      "disk, or a slow network",
                      service->delay_ms / 1000);
    } else if (service->is_short && service->lacks_memory != NULL) {
        cb_buf_printf(out, "%s: %s has no memory for more jobs; delete jobs or give it more memory",
                      full, service->lacks_memory);
    } else if (service->is_short) {
        cb_buf_printf(
            out, "%s: too few members have --reserve-space free; delete jobs or free disk space",
            full);
    } else if (service->is_at_limits) {
        cb_buf_printf(
            out, "%s: --max-jobs or --max-bytes is reached; delete jobs or raise the limit", full);
    }
}

unsigned judge_survives(const struct judge_member *members, size_t n)
{
    unsigned voters = 0;
    unsigned counting = 0;
    for (size_t i = 0; i < n; i++) {
        voters += members[i].is_voter;
        counting += judge_member(&members[i]) == JUDGE_COUNTS;
    }
    unsigned majority = voters / 2 + 1;
    return counting > majority ? counting - majority : 0;
}
