#include "ctl/cmd/backup/fetch.h"

#include <sys/param.h>
#include <unistd.h>
#include <uv.h>

#include "common/sys/cb_clock.h"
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
        bool follows =
            leader != NULL && m != leader && m->alive && m->voter && m->trouble[0] == '\0';
        if (follows && (best == leader || m->applied > best->applied)) {
            best = m;
        }
    }
    if (name != NULL) {
        archive_fail(error, "no member named %s answers; 'coolbeans status' shows who does", name);
    } else if (best == NULL) {
        archive_fail(
            error,
            "there is no leader; see 'coolbeans status', or read one node's copy with --member");
    }
    return name == NULL ? best : NULL;
}

static const char *why_not(enum rpc_code code, uint32_t result)
{
    if (code != RPC_OK) {
        return code == RPC_UNIMPLEMENTED       ? "its release does not support backups"
               : code == RPC_PERMISSION_DENIED ? "it refuses"
                                               : "it does not answer";
    }
    return result == WIRE_STATE_BEHIND ? "it stays behind the leader"
           : result == WIRE_STATE_UNKNOWN
               ? "it dropped the snapshot because of low disk space (retry with a higher --rate), "
                 "a restart, another backup or a stalled read"
               : "it cannot read its state, see its log";
}

/* Retries failures that may be temporary. Returns whether `reply` holds the part. */
static bool fetch_part(struct ctl_rpc *node,
                       const struct wire_state_request *request,
                       struct wire_state_reply *reply)
{
    struct cb_buf bytes = CB_BUF_NULL;
    wire_state_request_encode(request, &bytes);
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

bool fetch_read(const struct ctl_status *s,
                const struct ctl_member *from,
                uint64_t rate,
                struct archive_sink *sink,
                struct cb_buf *error)
{
    const struct ctl_member *leader = ctl_status_leader(s);
    struct wire_state_request request = {.cluster = s->cluster,
                                         .id = (uint64_t)getpid(),
                                         .at_least = (leader != NULL ? leader : from)->applied};
    struct wire_state_reply reply = {0};
    struct dump *dump = dump_create(s->cluster, cb_clock_wall_ns(cb_clock_system()), sink, error);
    struct ctl_rpc node;
    bool ok = true;
    ctl_rpc_open(&node, from->dialed, CTL_RPC_SILENCE, SILENCE_NS);
    for (uint64_t due_ms = 0; ok && !reply.is_last; request.part++) {
        uint64_t now_ms = uv_hrtime() / CB_NS_PER_MS;
        uint64_t jobs_before = dump_jobs(dump);
        due_ms = MAX(due_ms, now_ms);
        ctl_rpc_sleep(due_ms - now_ms);
        if (fetch_part(&node, &request, &reply)) {
            ok = dump_feed(dump, reply.bytes, reply.is_last);
        } else {
            ok = archive_fail(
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
