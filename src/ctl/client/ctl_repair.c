#include "ctl/client/ctl_repair.h"

#include <string.h>

#include "common/sys/cb_addr.h"
#include "common/sys/cb_recovery.h"

struct cb_advice ctl_repair_subject(const struct ctl_status *s, const struct ctl_member *m)
{
    struct cb_advice a = {.nodes = s->given_nodes};
    if (m != NULL) {
        a = (struct cb_advice){m->installation, m->name,        m->grpc,
                               m->data_dir,     s->given_nodes, false};
    }
    for (unsigned i = 0; i < s->n && a.kind == CB_INSTALLATION_UNKNOWN; i++) {
        a.kind = s->members[i].installation;
    }
    return a;
}

/* ---- members that have moved ---- */

static bool is_loopback(const char *address)
{
    struct cb_addr a;
    return cb_addr_parse(&a, address) == CB_ADDR_OK &&
           (cb_addr_is_loopback(&a) || strcmp(a.host, "localhost") == 0);
}

/* The tool may know a member by another address than the members do. That is a move only if the
 * member is missed, and no longer replies at the address that they have. */
static bool has_moved(const struct ctl_status *s, const struct ctl_member *m, unsigned timeout_ms)
{
    bool is_missed = ctl_status_leader(s) == NULL || m->trouble[0] != '\0';
    if (!m->alive || !m->is_member || !is_missed || m->replied_id != m->id ||
        strcmp(m->dialed, m->grpc) == 0 || (is_loopback(m->dialed) && !is_loopback(m->grpc))) {
        return false;
    }
    struct wire_status there = {0};
    bool is_there =
        ctl_status_probe(m->grpc, timeout_ms * CB_NS_PER_MS, &there) && there.id == m->id;
    wire_status_fini(&there);
    return !is_there;
}

void ctl_repair_find_moved(struct ctl_status *s, unsigned timeout_ms)
{
    for (unsigned i = 0; i < s->n; i++) {
        s->members[i].has_moved = has_moved(s, &s->members[i], timeout_ms);
    }
}

bool ctl_repair_moved(const struct ctl_status *s, struct cb_buf *out)
{
    struct cb_advice a = ctl_repair_subject(s, NULL);
    unsigned n = 0;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (!m->has_moved) {
            continue;
        }
        a.name = m->name;
        a.address = m->dialed;
        if (n++ == 0) {
            cb_advice_append(out, &a, "if the hosts have new addresses, run '{tool} member move");
        }
        cb_advice_append(out, &a, " {name}={address}");
    }
    cb_advice_append(out, &a, n > 0 ? "{nodes}'" : "");
    return n > 0;
}

/* ---- members without this cluster's data ---- */

static bool is_empty(const struct ctl_member *m)
{
    return m->alive && m->is_member && m->replied_id != m->id && m->misplaced[0] == '\0' &&
           strcmp(m->role, "starting") == 0;
}

static const struct ctl_member *stranger_at(const struct ctl_status *s, const struct ctl_member *m)
{
    for (unsigned i = 0; i < s->n_strangers; i++) {
        if (m->is_member && strcmp(s->strangers[i].grpc, m->grpc) == 0) {
            return &s->strangers[i];
        }
    }
    return NULL;
}

bool ctl_repair_is_other_history(const char *verdict)
{
    return strncmp(verdict, CB_RECOVERY_OTHER_HISTORY, strlen(CB_RECOVERY_OTHER_HISTORY)) == 0;
}

bool ctl_repair_member(const struct ctl_status *s, const struct ctl_member *m, struct cb_buf *out)
{
    const struct cb_advice a = ctl_repair_subject(s, m);
    if (stranger_at(s, m) != NULL) {
        cb_advice_append(out, &a,
                         "the node at {address} has the data of another cluster, which may hold "
                         "jobs that exist nowhere else. Compare the two with 'coolbeans tubes "
                         "--nodes {address}', and follow operations/recovery.md#two-clusters");
        return true;
    }
    if (is_empty(m) && ctl_status_leader(s) != NULL) {
        cb_advice_append(out, &a, "to admit the empty node in its place, {replace}");
        return true;
    }
    if (ctl_repair_is_other_history(m->trouble)) {
        cb_advice_append(out, &a,
                         "on {name}, {read node log} for the commands that keep its jobs and "
                         "replace it; see operations/recovery.md#a-member-has-diverged");
        return true;
    }
    if (m->has_moved && ctl_repair_moved(s, out)) {
        return true;
    }
    bool has_only_raft = strncmp(m->trouble, CB_RECOVERY_NO_GRPC, strlen(CB_RECOVERY_NO_GRPC)) == 0;
    if (has_only_raft) {
        cb_advice_append(out, &a,
                         "{name} replies on its Raft port, so a firewall may block {address}; "
                         "open that port to the other hosts");
    }
    return has_only_raft;
}

/* ---- no leader ---- */

/* Raft's election rule: the later term wins, and within a term the higher index. */
static bool has_later_log(const struct ctl_member *a, const struct ctl_member *b)
{
    uint64_t a_term = ctl_status_value(a, "log_last_term");
    uint64_t b_term = ctl_status_value(b, "log_last_term");
    return a_term != b_term
               ? a_term > b_term
               : ctl_status_value(a, "log_last_index") > ctl_status_value(b, "log_last_index");
}

void ctl_repair_quorum(const struct ctl_status *s, struct cb_buf *out)
{
    if (ctl_repair_moved(s, out)) {
        return;
    }
    if (ctl_status_has_loading(s)) {
        cb_buf_append_str(out, "wait for the nodes that are loading, and start any that are down");
        return;
    }
    const struct ctl_member *best = NULL;
    unsigned members = 0;
    unsigned running = 0;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (ctl_repair_is_other_history(m->not_ready)) {
            cb_buf_append_str(
                out,
                "the members have different histories, as after a reset to "
                "snapshots. Start those that are down, so that a majority can "
                "decide. If there is none, follow operations/recovery.md#a-member-has-diverged");
            return;
        }
        members += m->is_member;
        if (m->is_member && m->alive && strcmp(m->role, "starting") != 0) {
            running++;
            best = best == NULL || has_later_log(m, best) ? m : best;
        }
    }
    const struct cb_advice a = ctl_repair_subject(s, best);
    cb_advice_append(out, &a,
                     best == NULL ? "start the members that are down; a new cluster needs all"
                     : running > members / 2
                         ? "let the members reach each other on both ports; for the cause, on "
                           "{name}, {read node log}"
                         : "start the members that are down. If a majority has lost its data "
                           "permanently, on {name}, {recover}");
}

/* The others may know more than this tool could find out. */
void ctl_repair_describe_outage(const struct ctl_status *s, struct cb_buf *out)
{
    bool is_one_there = ctl_status_has_loading(s);
    bool has_begun = is_one_there;
    bool has_tls_error = false;
    bool is_misplaced = false;
    const struct ctl_member *witness;
    const struct ctl_member *hidden = ctl_status_hidden_leader(s, &witness);
    if (hidden != NULL) {
        cb_buf_printf(out,
                      "%s is the leader according to %s, but does not reply to this host at %s.\n",
                      hidden->name, witness->name, hidden->grpc);
        return;
    }
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        is_one_there |= m->alive;
        has_tls_error |= m->tls_error[0] != '\0';
        has_begun |= m->alive && strcmp(m->role, "starting") != 0;
        is_misplaced |= m->misplaced[0] != '\0';
    }
    if (is_misplaced) {
        cb_buf_append_str(out, "No leader: nodes run at the addresses of other members.\n");
        return;
    }
    if (!is_one_there && has_tls_error) {
        cb_buf_append_str(out, "The state of the cluster is unknown: no TLS connection succeeded.\n"
                               "  fix: if this user has no valid certificate, " CTL_REPAIR_IDENTITY
                               "\n");
        return;
    }
    if (!is_one_there) {
        cb_buf_append_str(
            out, "No node replies: check the addresses, and that the nodes are running.\n");
        return;
    }
    if (!has_begun) {
        cb_buf_append_str(out,
                          "No leader yet: a new cluster begins when all of its members are up.\n"
                          "If these nodes have lost their data, start a member that has it; see "
                          "operations/recovery.md.\n");
        return;
    }
    cb_buf_append_str(
        out, "No leader: a majority of the members (a quorum) must be up to elect one.\n"
             "Clients wait. If the outage continues, the proxies close their connections.\n"
             "  fix: ");
    ctl_repair_quorum(s, out);
    cb_buf_append_str(out, "\n");
}

void ctl_repair_explain_no_leader(const struct ctl_status *s, struct cb_buf *out)
{
    const struct ctl_member *witness;
    const struct ctl_member *hidden = ctl_status_hidden_leader(s, &witness);
    const struct ctl_member *rejected = NULL;
    bool has_reply = false;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        has_reply = has_reply || m->alive;
        rejected = rejected == NULL && m->tls_error[0] != '\0' ? m : rejected;
    }
    if (rejected != NULL && (!has_reply || (hidden != NULL && hidden->tls_error[0] != '\0'))) {
        rejected = has_reply ? hidden : rejected;
        cb_buf_printf(out,
                      "cannot query the node at %s: %s. If this user has no valid "
                      "certificate, " CTL_REPAIR_IDENTITY,
                      rejected->grpc, rejected->tls_error);
    } else if (hidden == NULL && ctl_status_has_loading(s)) {
        cb_buf_append_str(out, "there is no leader yet, and a node is loading its database; retry");
    } else if (!has_reply) {
        cb_buf_append_str(out,
                          "no node replies; check the addresses, and that the nodes are running");
    } else if (hidden != NULL) {
        cb_buf_printf(out,
                      "no leader replies to this host: %s follows %s at %s; see 'coolbeans doctor'",
                      witness->name, hidden->name, hidden->grpc);
    } else {
        cb_buf_append_str(out,
                          "there is no leader; the cluster needs a quorum, see 'coolbeans doctor'");
    }
}
