#include "ctl/backup/fetch.h"

#include <unistd.h>
#include <uv.h>

#include "common/rpc/rpc_client.h"
#include "common/sys/cb_clock.h"
#include "common/wire/wire_cluster.h"
#include "ctl/offline/dump.h"

#define SILENCE_NS (30 * CB_NS_PER_S)
/* For a follower to learn of the last commit, and for a connection to come back. */
#define PATIENCE_MS 10000
#define RETRY_MS 50
/* Of the rate, at least: small jobs cost by their number, not by their bytes. */
#define JOB_BYTES (2 * CB_KIB)

struct fetch {
    const char *name;
    uint64_t rate;
    struct cb_buf *error;
    struct rpc *rpc;
    struct rpc_client *client;
    uv_timer_t timer;
    struct wire_state_request question;
    uint64_t due_ms; /* when that was to be asked first */
    struct dump *dump;
    bool ok;
};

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
        archive_fail(error, "no leader answers, so nobody can say what is current; see 'coolbeans "
                            "status', or take what one node has with --member");
    }
    return name == NULL ? best : NULL;
}

static void on_runtime_closed(void *ctx)
{
    struct fetch *f = ctx;
    uv_close((uv_handle_t *)&f->timer, NULL);
}

static void on_client_closed(void *ctx)
{
    struct fetch *f = ctx;
    rpc_close(f->rpc, on_runtime_closed, f);
}

static const char *why_not(enum rpc_code code, uint32_t result)
{
    if (code != RPC_OK) {
        return code == RPC_UNIMPLEMENTED       ? "its release makes no backups, upgrade it"
               : code == RPC_PERMISSION_DENIED ? "it refuses"
                                               : "it does not answer";
    }
    return result == WIRE_STATE_BEHIND    ? "it stays behind the leader"
           : result == WIRE_STATE_UNKNOWN ? "it dropped the copy, for a restart, another backup, "
                                            "or a reader that stood still for a minute"
                                          : "it cannot read its state, see its log";
}

static void ask(uv_timer_t *timer);

static void on_answer(void *ctx, const struct rpc_status *status, struct cb_span bytes)
{
    struct fetch *f = ctx;
    struct wire_state_reply reply = {0};
    uint64_t now_ms = uv_now(f->timer.loop);
    uint64_t wait_ms = RETRY_MS;
    if (status->code == RPC_OK && wire_state_reply_decode(&reply, bytes) != WIRE_OK) {
        reply = (struct wire_state_reply){.result = WIRE_STATE_FAILED};
    }
    bool may_pass = status->code == RPC_UNAVAILABLE || reply.result == WIRE_STATE_BEHIND;
    if (reply.result == WIRE_STATE_PART) {
        uint64_t before = dump_jobs(f->dump);
        f->ok = dump_feed(f->dump, reply.bytes, reply.is_last);
        f->question.copy = reply.copy;
        f->question.part++;
        uint64_t least = (dump_jobs(f->dump) - before) * JOB_BYTES;
        uint64_t cost = reply.bytes.len > least ? reply.bytes.len : least;
        uint64_t next_ms = f->due_ms + cost * 1000 / f->rate;
        wait_ms = next_ms > now_ms ? next_ms - now_ms : 0;
        f->due_ms = now_ms + wait_ms;
    } else if (!may_pass || now_ms > f->due_ms + PATIENCE_MS) {
        f->ok = archive_fail(
            f->error,
            "cannot fetch the jobs from %s: %s; try again, or name another node with --member",
            f->name, why_not(status->code, reply.result));
    }
    if (f->ok && !reply.is_last) {
        CB_ASSERT(uv_timer_start(&f->timer, ask, wait_ms, 0) == 0);
    } else {
        rpc_client_close(f->client, on_client_closed, f);
    }
    wire_state_reply_fini(&reply);
}

static void ask(uv_timer_t *timer)
{
    struct fetch *f = timer->data;
    struct cb_buf bytes = CB_BUF_NULL;
    wire_state_request_encode(&f->question, &bytes);
    (void)rpc_client_fetch(f->client, "/coolbeans.v1.Cluster/Backup", &bytes, SILENCE_NS, on_answer,
                           f); /* never cancelled */
    cb_buf_fini(&bytes);
}

bool fetch_read(const struct ctl_status *s,
                const struct ctl_member *from,
                uint64_t rate,
                struct archive_sink *sink,
                struct cb_buf *error)
{
    const struct ctl_member *leader = ctl_status_leader(s);
    uv_loop_t loop;
    CB_ASSERT(uv_loop_init(&loop) == 0);
    struct fetch f = {
        .name = from->name,
        .rate = rate,
        .error = error,
        .rpc = rpc_create(&loop),
        .question = {.cluster = s->cluster,
                     .id = (uint64_t)getpid(),
                     .at_least = (leader != NULL ? leader : from)->applied},
        .due_ms = uv_now(&loop),
        .dump = dump_create(s->cluster, cb_clock_wall_ns(cb_clock_system()), sink, error),
        .ok = true,
    };
    f.client = rpc_client_create(f.rpc, &(struct rpc_client_config){.target = from->grpc});
    CB_ASSERT(uv_timer_init(&loop, &f.timer) == 0);
    f.timer.data = &f;
    ask(&f.timer);
    (void)uv_run(&loop, UV_RUN_DEFAULT); /* until everything is closed */
    CB_ASSERT(uv_loop_close(&loop) == 0);
    dump_destroy(f.dump);
    return f.ok;
}
