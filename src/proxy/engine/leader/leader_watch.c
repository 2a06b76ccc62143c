/* The nodes' reports of who leads. Each node reports every change on its watch, so the proxy
 * reaches a new leader within one message. Trying node after node is for times without a report. */
#include "proxy/engine/leader/leader_internal.h"

/* A node that is down is asked again in this time: soon enough to hear of it when it leads. */
#define RETRY_MIN_NS (200 * CB_NS_PER_MS)
#define RETRY_JITTER_NS (100 * CB_NS_PER_MS)

void leader_watch_tick(struct leader *l)
{
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        struct leader_node *n = &l->nodes[i];
        if (leader_is_tried(n) && !n->is_watched && l->env->now_ns >= n->retry_ns) {
            n->is_watched = true;
            l->env->ops.watch_open(l->env->ops.ctx, i);
        }
    }
}

/* The list of the leader alone can be older because its next report is still in flight. */
static bool has_wrong_leader(const struct leader *l)
{
    if (l->stream != LEADER_ACCEPTED || !leader_has_older_list(l, l->node)) {
        return false;
    }
    const char *leader = l->nodes[l->node].report->leader;
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        const struct wire_leadership *m = l->nodes[i].report;
        if (m != NULL && m->members_index == l->members.members_index &&
            strcmp(m->leader, leader) != 0) {
            return true;
        }
    }
    return false;
}

/* A node that was cut off or stood still may tell of a leader of long ago. */
void leader_watch_take(struct leader *l, uint32_t node, const struct wire_leadership *m)
{
    leader_keep_report(&l->nodes[node], l->nodes[node].is_answering ? m : NULL);
    leader_take_members(l, m);
    if (has_wrong_leader(l)) {
        leader_abandon(l, ENGINE_NOTE_OLDER_MEMBERS, 0);
    }
    if (m->term >= l->led_term && m->leader_id != 0) {
        l->leader_id = m->leader_id;
    }
    uint32_t led_by = leader_find(l, m->leader);
    if (leader_is_older_list(l, m->members_index) || led_by == l->n_nodes ||
        m->term < l->led_term || (m->term == l->led_term && l->stream != LEADER_NO_STREAM)) {
        return;
    }
    l->advanced_ns = m->term > l->led_term ? l->env->now_ns : l->advanced_ns;
    l->led_term = m->term;
    leader_follow(l, led_by, m->term);
}

void leader_watch_closed(struct leader *l, uint32_t node)
{
    struct leader_node *n = &l->nodes[node];
    uint64_t now_ns = l->env->now_ns;
    n->failing_ns = n->is_answering || n->failing_ns == 0 ? now_ns : n->failing_ns;
    n->is_watched = n->is_answering = false;
    leader_keep_report(n, NULL);
    n->retry_ns = now_ns + RETRY_MIN_NS + leader_backoff_ns(l, n->failing_ns, RETRY_JITTER_NS);
}
