/* coolbeans compact. The nodes take turns by themselves, so two runs at once are safe. */
#include <inttypes.h>
#include <string.h>
#include <uv.h>

#include "ctl/client/ctl_change.h"
#include "ctl/client/ctl_resolve.h"

#define POLL_MS 100
#define PROGRESS_NS (5 * CB_NS_PER_S)

/* Replaces `*m` by the member's current status. Returns false if the member does not reply. */
static bool refresh(struct ctl_member *m)
{
    struct ctl_status s;
    const char *address = m->dialed;
    ctl_status_ask(&s, &address, 1, CTL_STATUS_TIMEOUT_MS);
    const struct ctl_member *now = ctl_find_member(&s, m->name);
    if (now == NULL || !now->alive || now->cluster != m->cluster) {
        return false;
    }
    *m = *now;
    return true;
}

/* A large database can take any time, so the timeout applies only to a member that is silent. */
static bool wait_until_idle(struct ctl_member *m, uint64_t timeout_ns)
{
    uint64_t replied_ns = uv_hrtime();
    for (uint64_t shown_ns = replied_ns; uv_hrtime() - replied_ns < timeout_ns; uv_sleep(POLL_MS)) {
        if (refresh(m)) {
            if (ctl_status_value(m, "compaction_pending") == 0) {
                return true;
            }
            replied_ns = uv_hrtime();
        }
        if (uv_hrtime() - shown_ns >= PROGRESS_NS) {
            fprintf(stderr, "waiting: %s has not finished compacting\n", m->name);
            shown_ns = uv_hrtime();
        }
    }
    return false;
}

struct compaction {
    struct ctl_member member;
    uint64_t bytes_before, bytes_after;
    struct wire_change_reply reply;
};

/* Returns NULL on success, otherwise the cause. */
static const char *compact_member(struct compaction *c, uint64_t timeout_ns)
{
    struct ctl_member *m = &c->member;
    struct wire_change_request request = {.op = WIRE_CHANGE_COMPACT};
    if (!m->alive || !refresh(m)) {
        return m->tls_error[0] != '\0' ? m->tls_error : "it does not reply";
    }
    uint64_t compactions = ctl_status_value(m, "compactions");
    c->bytes_before = ctl_status_value(m, "store_file_bytes");
    memcpy(request.name, m->name, sizeof(request.name));
    ctl_change_send(m->name, m->dialed, &request, &c->reply);
    if (c->reply.result != WIRE_CHANGE_DONE) {
        return c->reply.text[0] != '\0' ? c->reply.text : "it is starting or stopping";
    }
    if (!wait_until_idle(m, timeout_ns)) {
        return "it stopped replying, and may still be compacting";
    }
    c->bytes_after = ctl_status_value(m, "store_file_bytes");
    return ctl_status_value(m, "compactions") > compactions
               ? NULL
               : "the compaction failed or the node restarted; see its log";
}

static bool compact_and_report(struct cli *cli, const struct ctl_member *m, json_t *results)
{
    struct compaction c = {.member = *m};
    const char *failure = compact_member(&c, cli->timeout_ns);
    if (failure != NULL) {
        fprintf(stderr, "%s was not compacted: %s\n", m->name, failure);
        json_array_append_new(results, json_pack("{s:s, s:s}", "name", m->name, "error", failure));
    } else {
        fprintf(cli_notes(cli), "%s: compacted from %.1f MiB to %.1f MiB%s\n", m->name,
                (double)c.bytes_before / CB_MIB, (double)c.bytes_after / CB_MIB,
                c.bytes_after > c.bytes_before ? ", including what was written meanwhile" : "");
        cli_flush(cli);
        json_array_append_new(results, json_pack("{s:s, s:I, s:I}", "name", m->name, "bytes_before",
                                                 (json_int_t)c.bytes_before, "bytes_after",
                                                 (json_int_t)c.bytes_after));
    }
    return failure == NULL;
}

static enum cli_exit run(struct cli *cli)
{
    const struct ctl_targets *t = ctl_resolve(cli);
    if (t == NULL) {
        return CLI_FAILED;
    }
    const char *only = cli->operands[0];
    struct cb_buf *error = &cli->error;
    struct ctl_status s;
    unsigned tried = 0, failed = 0;
    ctl_status_ask(&s, t->v, t->n, CTL_STATUS_TIMEOUT_MS);
    if (!ctl_is_one_cluster(&s, error)) {
        return CLI_FAILED;
    }
    json_t *results = json_array();
    for (int leaders_turn = 0; leaders_turn <= 1; leaders_turn++) {
        for (const struct ctl_member *m = s.members; m < s.members + s.n; m++) {
            if (m->is_member && (m == ctl_status_leader(&s)) == leaders_turn &&
                (only == NULL || strcmp(only, m->name) == 0)) {
                tried++;
                failed += !compact_and_report(cli, m, results);
            }
        }
    }
    if (cli->json) {
        cli_print_json(cli, json_pack("{s:O}", "members", results));
    }
    json_decref(results);
    if (tried == 0) {
        cb_buf_printf(error, "found no member %s; see 'coolbeans status'",
                      only != NULL ? only : "to compact");
    } else if (failed > 0) {
        cb_buf_printf(error, "compacted only %u of %u members", tried - failed, tried);
    }
    return tried > 0 && failed == 0 ? CLI_DONE : CLI_FAILED;
}

const struct cli_command cmd_compact = {
    .name = "compact",
    .operands = "[MEMBER]",
    .most = 1,
    .summary = "return unused disk space",
    .description = "Compacts the database of MEMBER, or of each member in turn with the leader "
                   "last. The cluster stays available. Nodes also compact automatically.\n"
                   "Exit status: 1 if any member was not compacted.",
    .examples = "coolbeans compact\n"
                "coolbeans compact n2",
    .effect = CLI_CHANGES,
    .needs = CLI_NODES,
    .timeout = "30s",
    .has_json = true,
    .run = run,
};
