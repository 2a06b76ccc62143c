/* Nodes whose disks have gone back in time, for example to snapshots of their hosts (ADR 11).
 *
 * In Raft the term and the committed member list only advance. A leader with an older list was
 * elected by other voters than those that the proxy knows, so its term proves nothing and the proxy
 * ignores it. But if a majority of the members was reset, the newer state will never return. The
 * proxy then adopts the older one, once its lease has expired. */
#include "common/base/cb_mem.h"
#include "proxy/engine/engine_internal.h"

/* How long the other members get to report a term or a list after the first of them has. */
#define SPREAD_NS (3 * CB_NS_PER_S)

void engine_history_heard(struct engine *e, uint32_t node, const struct wire_leadership *m)
{
    cb_free(e->nodes[node].report);
    e->nodes[node].report = m != NULL ? cb_memdup(m, sizeof *m) : NULL;
}

bool engine_history_is_older(const struct engine *e, uint64_t members_index)
{
    return members_index != 0 && members_index < e->members.members_index;
}

bool engine_history_has_older_list(const struct engine *e, uint32_t node)
{
    const struct wire_leadership *m = e->nodes[node].report;
    return m != NULL && engine_history_is_older(e, m->members_index);
}

/* The list of the leader alone can be older because its next report is still in flight. */
bool engine_history_has_wrong_leader(const struct engine *e)
{
    if (e->link.state != ENGINE_LINK_ATTACHED || !engine_history_has_older_list(e, e->link.node)) {
        return false;
    }
    const char *leader = e->nodes[e->link.node].report->leader;
    for (uint32_t i = 0; i < e->n_nodes; i++) {
        const struct wire_leadership *m = e->nodes[i].report;
        if (m != NULL && m->members_index == e->members.members_index &&
            strcmp(m->leader, leader) != 0) {
            return true;
        }
    }
    return false;
}

/* A leader of the same or a later term has every entry that the proxy has seen applied (Raft,
 * section 5.4). Session ids, a session's numbers and the feature level therefore never decrease. */
bool engine_history_is_lost(const struct engine *e, const struct wire_to_proxy *m)
{
    const struct wire_attached *a = &m->attached;
    if (!m->has_attached || e->link.state != ENGINE_LINK_ATTACHING || a->session == 0 ||
        a->session > e->session) {
        return false;
    }
    uint32_t level = m->has_levels ? m->levels.cluster : 0;
    return a->session < e->session || a->last_request + 1 < e->queue.first ||
           a->last_result < e->seen_result || (e->has_notes && level < e->level);
}

/* Returns true if the cluster has applied other requests under the numbers of waiting ones. */
static bool has_foreign_tag(const struct engine *e, const struct wire_attached *a)
{
    if (a->tag == 0 || a->last_request < e->queue.first) {
        return false;
    }
    for (uint64_t n = a->last_request; n < engine_queue_next(&e->queue); n++) {
        if (engine_queue_get(&e->queue, n)->tag == a->tag) {
            return false;
        }
    }
    return true;
}

/* After a reset to a snapshot with memory, new requests get the numbers of applied ones, and would
 * get their results. The replicated session shows that for applied requests. For those in flight,
 * the leader that has them knows the last message. */
bool engine_history_is_repeating(const struct engine *e, const struct wire_attached *a)
{
    const struct wire_position sent = e->link.last_message;
    const struct wire_position received = a->last_message;
    bool is_ahead =
        received.stream != sent.stream ? received.stream > sent.stream : received.seq > sent.seq;
    return a->last_request >= engine_queue_next(&e->queue) || a->acked_result > e->seen_result ||
           has_foreign_tag(e, a) || (sent.stream != 0 && is_ahead);
}

static bool agree(const struct wire_leadership *a, const struct wire_leadership *b)
{
    return a->term == b->term && a->members_index == b->members_index &&
           strcmp(a->leader, b->leader) == 0;
}

static bool is_of_majority(const struct engine *e, const struct wire_leadership *m)
{
    uint32_t n_members = 0;
    uint32_t n_agree = 0;
    for (uint32_t i = 0; i < e->n_nodes; i++) {
        const struct engine_node *n = &e->nodes[i];
        n_members += n->is_member;
        n_agree += n->is_member && n->report != NULL && agree(n->report, m);
    }
    return 2 * n_agree > n_members;
}

/* Returns the older state that a majority of the members reports, or NULL. */
static const struct wire_leadership *older_majority(const struct engine *e)
{
    for (uint32_t i = 0; i < e->n_nodes; i++) {
        const struct wire_leadership *m = e->nodes[i].report;
        if (m != NULL && (m->term < e->led_term || engine_history_is_older(e, m->members_index)) &&
            is_of_majority(e, m)) {
            return m;
        }
    }
    return NULL;
}

static void adopt_members(struct engine *e, const struct wire_leadership *m)
{
    if (engine_history_is_older(e, m->members_index)) {
        e->members.members_index = 0;
        engine_nodes_told(e, m);
    }
}

static void go_back(struct engine *e, const struct wire_leadership *m)
{
    /* A term that the proxy has only heard of may have had a leader that no majority ever saw. */
    bool is_lost = m->term < e->attached_term;
    if (is_lost || engine_history_is_older(e, m->members_index)) {
        e->ops.note(e->ops.ctx, ENGINE_NOTE_WENT_BACK, e->link.node, m->term, m->leader);
    }
    if (is_lost) {
        engine_link_lose_history(e);
    }
    adopt_members(e, m);
    e->led_term = m->term;
    uint32_t leader = engine_node_find(e, m->leader);
    if (leader < e->n_nodes) {
        engine_link_follow(e, leader, m->term);
    }
}

void engine_history_tick(struct engine *e)
{
    const struct wire_leadership *m = NULL;
    if (e->now_ns < e->advanced_ns + SPREAD_NS || (m = older_majority(e)) == NULL) {
        return;
    }
    if (e->link.state != ENGINE_LINK_ATTACHED && !engine_link_has_lease(e)) {
        go_back(e, m);
    } else if (e->link.state == ENGINE_LINK_ATTACHED && m->term == e->attached_term) {
        /* A list's index includes its members' moves, so removing a member can lower it. */
        adopt_members(e, m);
    }
}
