#include "ctl/cmd/backup/fetch.h"

#include <inttypes.h>
#include <sys/param.h>
#include <uv.h>

#include "common/sys/cb_clock.h"
#include "common/sys/cb_random.h"
#include "common/wire/wire_cluster.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/offline/dump.h"

#define SILENCE_NS (30 * CB_NS_PER_S)
/* For a follower to learn of the last commit, and for a connection to come back. */
#define PATIENCE_MS 10000
#define RETRY_MS 50
/* Of the rate, at least: small jobs cost by their number, not by their bytes. */
#define JOB_BYTES (2 * CB_KIB)

const struct ctl_member *
fetch_choose(const struct ctl_status *s, const char *name, struct cb_buf *error)
{
    const struct ctl_member *leader = ctl_status_leader(s);
    const struct ctl_member *best = leader;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (name != NULL && m->alive && strcmp(m->name, name) == 0) {
            return m;
        }
        bool follows = leader != NULL && m != leader && m->alive && ctl_status_is_healthy(m);
        if (follows && (best == leader || m->applied > best->applied)) {
            best = m;
        }
    }
    if (name != NULL) {
        cb_buf_printf(error, "no member named %s replies; see 'coolbeans status'", name);
    } else if (best == NULL) {
        cb_buf_printf(
            error,
            "there is no leader; see 'coolbeans status', or read one node's copy with --member");
    }
    return name == NULL ? best : NULL;
}

static const char *why_not(enum rpc_code code, uint32_t result)
{
    if (code != RPC_OK) {
        return code == RPC_UNIMPLEMENTED       ? "its release does not support backups"
               : code == RPC_PERMISSION_DENIED ? "permission was denied"
                                               : "it does not reply";
    }
    return result == WIRE_STATE_BEHIND ? "it has not applied all acknowledged changes"
           : result == WIRE_STATE_UNKNOWN
               ? "it dropped the snapshot because of low disk space (retry with a higher --rate), "
                 "a restart, a lost connection, another backup or a stalled read"
               : "it cannot read its state, see its log";
}

/* Retries failures that may be temporary. Returns whether `reply` holds the part. */
static bool fetch_part(struct ctl_rpc *node,
                       const struct wire_state_request *request,
                       struct wire_state_reply *reply)
{
    struct cb_buf bytes = CB_BUF_NULL;
    wire_state_request_encode(request, &bytes);
    ctl_rpc_hold(node, "/coolbeans.v1.Cluster/BackupHold", cb_buf_span(&bytes));
    for (uint64_t until_ns = uv_hrtime() + PATIENCE_MS * CB_NS_PER_MS;; ctl_rpc_sleep(RETRY_MS)) {
        wire_state_reply_fini(reply);
        if (!ctl_rpc_call(node, "/coolbeans.v1.Cluster/Backup", cb_buf_span(&bytes)) ||
            wire_state_reply_decode(reply, cb_buf_span(&node->reply)) != WIRE_OK) {
            *reply = (struct wire_state_reply){.result = WIRE_STATE_FAILED};
        }
        bool is_temporary = node->code == RPC_UNAVAILABLE || reply->result == WIRE_STATE_BEHIND;
        if (!is_temporary || uv_hrtime() > until_ns) {
            break;
        }
    }
    cb_buf_fini(&bytes);
    return reply->result == WIRE_STATE_PART;
}

/* Raft's election rule. A member that does not report its log has term and index 0. */
static bool has_later_log(const struct ctl_member *a, const struct ctl_member *b)
{
    uint64_t term_a = ctl_status_value(a, "log_last_term");
    uint64_t term_b = ctl_status_value(b, "log_last_term");
    return term_a != term_b
               ? term_a > term_b
               : ctl_status_value(a, "log_last_index") > ctl_status_value(b, "log_last_index");
}

/* Sets the index that the copy must include. Only a leader can tell a member which entries are
 * committed, so without one any entry in its log may be an acknowledged job. */
static bool find_needed_index(const struct ctl_status *s,
                              const struct ctl_member *from,
                              uint64_t *index,
                              struct cb_buf *error)
{
    const struct ctl_member *leader = ctl_status_leader(s);
    if (leader != NULL) {
        *index = leader->applied;
        return true;
    }
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (m->alive && has_later_log(m, from)) {
            return CB_FAIL(error,
                           "there is no leader, and %s has a later log than %s, so the copy "
                           "would be incomplete; use --member %s",
                           m->name, from->name, m->name);
        }
    }
    if (ctl_status_value(from, "deferred_bytes") > 0) {
        return CB_FAIL(error,
                       "there is no leader, and %s is still applying committed entries, so the "
                       "copy would lack acknowledged jobs. Run this command again when "
                       "'coolbeans status --counters' shows deferred_bytes 0 for it",
                       from->name);
    }
    uint64_t last = ctl_status_value(from, "log_last_index");
    *index = from->commit >= last ? from->applied : MAX(last, from->applied);
    if (*index > from->applied && from->leader == 0) {
        return CB_FAIL(error,
                       "there is no leader, and %s has applied only %" PRIu64 " of its %" PRIu64
                       " log entries, so the copy could lack acknowledged jobs. Start more "
                       "members, or stop %s and run 'coolbeans backup FILE --data-dir DIR' "
                       "there. If quorum is lost permanently, see 'coolbeans recover --help'",
                       from->name, from->applied, last, from->name);
    }
    fprintf(stderr,
            "warning: there is no leader, so this copy of %s ends at entry %" PRIu64
            " and may lack acknowledged jobs. If quorum is lost permanently, see 'coolbeans "
            "recover --help'.\n",
            from->name, *index);
    return true;
}

struct feed {
    struct dump *dump;
    const struct wire_state_reply *reply;
    bool ok;
};

/* Can block for long, for example on a full pipe. */
static void feed_dump(void *data)
{
    struct feed *f = data;
    f->ok = dump_feed(f->dump, f->reply->bytes, f->reply->is_last);
}

bool fetch_read(const struct ctl_status *s,
                const struct ctl_member *from,
                uint64_t rate,
                struct archive_sink *sink,
                struct cb_buf *error)
{
    struct wire_state_request request = {.cluster = s->cluster, .id = cb_random()};
    if (!find_needed_index(s, from, &request.at_least, error)) {
        return false;
    }
    struct wire_state_reply reply = {0};
    struct dump *dump = dump_create(s->cluster, cb_clock_wall_ns(cb_clock_system()), sink, error);
    struct ctl_rpc node;
    bool ok = true;
    if (ctl_status_leader(s) == NULL) {
        dump_set_stale(dump);
    }
    ctl_rpc_open(&node, from->dialed, CTL_RPC_SILENCE, SILENCE_NS);
    for (uint64_t due_ms = 0; ok && !reply.is_last; request.part++) {
        uint64_t now_ms = uv_hrtime() / CB_NS_PER_MS;
        uint64_t jobs_before = dump_jobs(dump);
        due_ms = MAX(due_ms, now_ms);
        ctl_rpc_sleep(due_ms - now_ms);
        if (fetch_part(&node, &request, &reply)) {
            struct feed feed = {.dump = dump, .reply = &reply};
            ctl_rpc_work(feed_dump, &feed);
            ok = feed.ok;
        } else {
            ok = CB_FAIL(
                error,
                "cannot fetch the jobs from %s: %s; try again, or name another node with --member",
                from->name, why_not(node.code, reply.result));
        }
        request.copy = reply.copy;
        due_ms += MAX(reply.bytes.len, (dump_jobs(dump) - jobs_before) * JOB_BYTES) * 1000 / rate;
    }
    wire_state_reply_fini(&reply);
    ctl_rpc_close(&node);
    dump_destroy(dump);
    return ok;
}
