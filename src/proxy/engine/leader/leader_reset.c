/* Nodes whose disks have gone back in time, for example to snapshots of their hosts (ADR 11).
 *
 * In Raft the term and the committed member list only advance. A leader with an older list was
 * elected by other voters than those that the proxy knows, so its term proves nothing and the proxy
 * ignores it. But if a majority of the members was reset, the newer state will never return. The
 * proxy then adopts the older one, once its lease has expired. */
#include "proxy/engine/leader/leader_internal.h"

/* How long the other members get to report a term or a list after the first of them has. */
#define SPREAD_NS (3 * CB_NS_PER_S)

static bool agree(const struct wire_leadership *a, const struct wire_leadership *b)
{
    return a->term == b->term && a->members_index == b->members_index &&
           strcmp(a->leader, b->leader) == 0;
}

static bool is_of_majority(const struct leader *l, const struct wire_leadership *m)
{
    uint32_t n_members = 0;
    uint32_t n_agree = 0;
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        const struct leader_node *n = &l->nodes[i];
        n_members += n->is_member;
        n_agree += n->is_member && n->report != NULL && agree(n->report, m);
    }
    return 2 * n_agree > n_members;
}

/* Returns the older state that a majority of the members reports, or NULL. */
static const struct wire_leadership *older_majority(const struct leader *l)
{
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        const struct wire_leadership *m = l->nodes[i].report;
        if (m != NULL && (m->term < l->led_term || leader_is_older_list(l, m->members_index)) &&
            is_of_majority(l, m)) {
            return m;
        }
    }
    return NULL;
}

static void adopt_members(struct leader *l, const struct wire_leadership *m)
{
    if (leader_is_older_list(l, m->members_index)) {
        l->members.members_index = 0;
        leader_take_members(l, m);
    }
}

static void go_back(struct leader *l, const struct wire_leadership *m)
{
    /* A term that the proxy has only heard of may have had a leader that no majority ever saw. */
    bool is_lost = m->term < l->attached_term;
    if (is_lost || leader_is_older_list(l, m->members_index)) {
        leader_log(l, ENGINE_NOTE_WENT_BACK, m->term, m->leader);
    }
    if (is_lost) {
        leader_note_reset(l);
    }
    adopt_members(l, m);
    l->led_term = m->term;
    uint32_t leader = leader_find(l, m->leader);
    if (leader < l->n_nodes) {
        leader_follow(l, leader, m->term);
    }
}

void leader_reset_tick(struct leader *l, bool has_lease)
{
    const struct wire_leadership *m = NULL;
    if (l->env->now_ns < l->advanced_ns + SPREAD_NS || (m = older_majority(l)) == NULL) {
        return;
    }
    if (l->stream != LEADER_ACCEPTED && !has_lease) {
        go_back(l, m);
    } else if (l->stream == LEADER_ACCEPTED && m->term == l->attached_term) {
        /* A list's index includes its members' moves, so removing a member can lower it. */
        adopt_members(l, m);
    }
}
