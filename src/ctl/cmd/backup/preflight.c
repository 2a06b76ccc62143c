#include "ctl/cmd/backup/preflight.h"

#include <inttypes.h>

#include "common/sys/cb_recovery.h"
#include "common/wire/wire_cluster.h"
#include "ctl/client/ctl_rpc.h"

#define TEXT_MAX (CB_WAITS_TEXT_MAX + 128)

struct finding {
    enum { MEMBER_LOST, MEMBER_RUNS, MEMBER_UNKNOWN } kind;
    bool is_voter, has_leader;
    uint64_t last_index, last_term; /* of a member that runs */
    char text[TEXT_MAX];
    const char *advice; /* for an unknown member */
};

static bool is_voter(const struct wire_status *s)
{
    for (uint32_t i = 0; i < s->n_members; i++) {
        if (s->members[i].id == s->id) {
            return cb_span_eq(s->members[i].role, cb_span_str("voter"));
        }
    }
    return false;
}

static void read_member(const struct wire_status *s, struct finding *f)
{
    f->is_voter = is_voter(s);
    f->has_leader = s->serving || s->leader != 0;
    if (wire_status_find(s, "log_last_index", &f->last_index) &&
        wire_status_find(s, "log_last_term", &f->last_term)) {
        f->kind = MEMBER_RUNS;
        (void)snprintf(f->text, TEXT_MAX, "runs, last entry %" PRIu64 " of term %" PRIu64,
                       f->last_index, f->last_term);
        return;
    }
    f->kind = MEMBER_UNKNOWN;
    f->advice = "It is starting, or its release is older. Stop it, and run recover there without "
                "--yes to see its last entry";
    (void)snprintf(f->text, TEXT_MAX, "runs, but does not report its last entry");
}

/* The node at a member's address can be another one. Release 0.1.0 reports no cluster,
 * and a corrupt directory may have lost its own. */
static void
read_reply(const struct wire_status *s, uint64_t cluster, uint64_t id, struct finding *f)
{
    bool is_ours = s->cluster == 0 || cluster == 0 || s->cluster == cluster;
    if (is_ours && s->id == id) {
        read_member(s, f);
    } else if (s->serving || s->leader != 0) {
        f->kind = is_ours ? MEMBER_LOST : MEMBER_UNKNOWN;
        f->has_leader = is_ours;
        f->advice =
            "If the cluster was already recovered there, set this node's data aside and add "
            "it, as in operations/recovery.md#two-clusters";
        (void)snprintf(f->text, TEXT_MAX, "a node of the running cluster %016" PRIx64 " replies",
                       s->cluster);
    } else {
        (void)snprintf(f->text, TEXT_MAX, "another node replies, without this member's data");
    }
}

/* A peer that rejects the handshake or the call is running, and may be the member. */
static void read_failure(const struct ctl_rpc *call, struct finding *f)
{
    bool is_loading = strcmp(call->message, CB_RECOVERY_LOADING) == 0;
    bool is_silent =
        call->code == RPC_DEADLINE_EXCEEDED ||
        (call->code == RPC_UNAVAILABLE && !is_loading && !rpc_is_tls_failure(call->message));
    f->kind = is_silent ? MEMBER_LOST : MEMBER_UNKNOWN;
    f->advice =
        is_loading ? "Wait until it has started"
                   : "Use an operator bundle that it accepts (COOLBEANS_IDENTITY=FILE), or stop it";
    (void)snprintf(f->text, TEXT_MAX, "%s%s",
                   is_silent ? "does not reply" : "unknown: ", is_silent ? "" : call->message);
}

static void probe(const struct preflight *c, struct finding *found)
{
    const struct survivor *s = c->survivor;
    struct ctl_rpc calls[CB_CLUSTER_NODES_MAX];
    struct wire_status status = {0};
    for (size_t i = 0; i < s->roster.n; i++) {
        if (s->roster.members[i].id != s->id) {
            ctl_rpc_open(&calls[i], s->roster.members[i].grpc, CTL_RPC_SILENCE, c->timeout_ns);
            ctl_rpc_start(&calls[i], CTL_RPC_STATUS, CB_SPAN_NULL);
        }
    }
    for (size_t i = 0; i < s->roster.n; i++) {
        found[i] = (struct finding){.kind = MEMBER_LOST};
        if (s->roster.members[i].id == s->id) {
            (void)snprintf(found[i].text, TEXT_MAX,
                           "this directory, last entry %" PRIu64 " of term %" PRIu64, s->last_index,
                           s->last_term);
            continue;
        }
        if (ctl_rpc_wait(&calls[i]) &&
            wire_status_decode(&status, cb_buf_span(&calls[i].reply)) == WIRE_OK) {
            read_reply(&status, s->cluster, s->roster.members[i].id, &found[i]);
        } else {
            read_failure(&calls[i], &found[i]);
        }
        ctl_rpc_close(&calls[i]);
    }
    wire_status_fini(&status);
}

static bool is_assumed_lost(const struct preflight *c, const char *name)
{
    for (size_t i = 0; i < c->assumed_lost->len; i++) {
        if (strcmp(c->assumed_lost->items[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* Raft's election rule: the later term wins, and within a term the higher index. */
static bool is_later(const struct finding *a, const struct finding *b)
{
    return a->last_term != b->last_term ? a->last_term > b->last_term
                                        : a->last_index > b->last_index;
}

static bool
check_quorum(const struct preflight *c, const struct finding *found, struct cb_buf *error)
{
    size_t n = c->survivor->roster.n;
    size_t voters = c->can_start;
    bool has_leader = false;
    for (size_t i = 0; i < n; i++) {
        voters += found[i].is_voter;
        has_leader = has_leader || found[i].has_leader;
    }
    if (!has_leader && voters <= n / 2) {
        return true;
    }
    if (c->survivor->has_diverged) {
        return CB_FAIL(
            error, "a majority is left, with other jobs than this member's; nothing was changed. "
                   "To choose between them, see operations/recovery.md#a-member-has-diverged");
    }
    return CB_FAIL(
        error, "a majority is left, so recovery is not needed; %s",
        c->can_start
            ? "start this node, and use 'coolbeans member replace' for lost members. If "
              "'coolbeans status' reports different histories, stop all nodes first"
            : "rebuild this member, as in operations/recovery.md#a-member-has-lost-its-data");
}

static bool
check_others(const struct preflight *c, const struct finding *found, struct cb_buf *error)
{
    const struct survivor *s = c->survivor;
    struct finding best = {.last_index = s->last_index, .last_term = s->last_term};
    const char *better = NULL;
    for (size_t i = 0; i < s->roster.n; i++) {
        const char *name = s->roster.members[i].name;
        const struct finding *f = &found[i];
        if (f->kind == MEMBER_UNKNOWN && !is_assumed_lost(c, name)) {
            return CB_FAIL(error,
                           "%s may not be lost (%s); nothing was changed. %s. To recover "
                           "regardless, add --assume-lost %s",
                           name, f->text, f->advice, name);
        }
        bool wins_tie = s->has_losses && !is_later(&best, f);
        if (f->kind == MEMBER_RUNS && (is_later(f, &best) || wins_tie)) {
            best = *f;
            better = name;
        }
    }
    return better == NULL ||
           CB_FAIL(error,
                   "%s has more of the cluster's data (last entry %" PRIu64 " of term %" PRIu64
                   "); nothing was changed. Stop %s, and run 'coolbeans recover' there",
                   better, best.last_index, best.last_term, better);
}

bool preflight_allows_recovery(const struct preflight *c, FILE *out, struct cb_buf *error)
{
    const struct roster *roster = &c->survivor->roster;
    struct finding found[CB_CLUSTER_NODES_MAX];
    for (size_t i = 0; i < c->assumed_lost->len; i++) {
        if (roster_find_name(roster, c->assumed_lost->items[i]) == NULL) {
            return CB_FAIL(error, "--assume-lost: the cluster has no member named %s",
                           c->assumed_lost->items[i]);
        }
    }
    probe(c, found);
    for (size_t i = 0; out != NULL && i < roster->n; i++) {
        fprintf(out, "  %s at %s: %s\n", roster->members[i].name, roster->members[i].grpc,
                found[i].text);
    }
    return check_quorum(c, found, error) && check_others(c, found, error);
}
