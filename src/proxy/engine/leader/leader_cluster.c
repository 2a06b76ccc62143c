/* Which cluster is the proxy's own. Hosts are given to other clusters while they still stand in
 * --nodes, and there a term may be higher: what such a node says counts for nothing.
 *
 * A proxy that does not know takes the cluster that has most of --nodes, by their own word or by
 * its list of members; of two that have as many, that of the node that is named first. Once it had
 * a session it leaves its cluster only when all nodes that it knows say that they belong to another
 * one now, and its clients hold nothing any more.
 *
 * A proxy with a fixed cluster waits for the same reports, so that it starts with the newest member
 * list, but their cluster does not matter. */
#include "proxy/engine/leader/leader_internal.h"

/* From the first word on until nodes that say nothing are left out of the count. */
#define PATIENCE_NS (3 * CB_NS_PER_S)

uint64_t leader_cluster(const struct leader *l)
{
    return l->cluster;
}

uint64_t leader_term(const struct leader *l)
{
    return l->led_term;
}

void leader_restore(struct leader *l, uint64_t cluster, uint64_t term, bool has_session)
{
    l->cluster = cluster;
    l->led_term = term;
    l->attached_term = has_session ? term : 0;
}

/* ---- what nodes say ---- */

static void note_other(struct leader *l, uint32_t node)
{
    struct leader_node *n = &l->nodes[node];
    if (n->noted != n->cluster && l->env->ops.other_cluster != NULL) {
        l->env->ops.other_cluster(l->env->ops.ctx, node, n->cluster, l->cluster);
    }
    n->noted = n->cluster;
}

void leader_watch_report(struct leader *l, uint32_t node, const struct wire_leadership *m)
{
    struct leader_node *n = &l->nodes[node];
    if (!n->is_watched) {
        return;
    }
    n->has_told = true;
    n->is_answering = true;
    n->cluster = m->cluster;
    cb_free(n->unheard);
    n->unheard = NULL;
    if (l->has_cluster && !leader_is_other_cluster(l, m->cluster)) {
        leader_watch_take(l, node, m);
        return;
    }
    leader_keep_report(n, NULL);
    n->unheard = cb_memdup(m, sizeof *m);
    if (l->has_cluster) {
        note_other(l, node);
    } else if (l->choose_ns == ENGINE_NEVER) {
        l->choose_ns = l->env->now_ns + PATIENCE_NS;
    }
}

/* ---- the choice ---- */

static bool belongs(const struct leader *l, const struct leader_node *n, uint64_t cluster)
{
    if (n->has_told) {
        return n->cluster == cluster;
    }
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        const struct leader_node *other = &l->nodes[i];
        if (other->unheard != NULL && other->cluster == cluster &&
            leader_is_listed(other->unheard, n->address)) {
            return true;
        }
    }
    return false;
}

static uint32_t count(const struct leader *l, uint64_t cluster)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < l->n_configured; i++) {
        sum += belongs(l, &l->nodes[i], cluster);
    }
    return sum;
}

/* What was said before counts now. */
static void take(struct leader *l, uint64_t cluster)
{
    l->cluster = cluster;
    l->has_cluster = true;
    for (uint32_t i = 0; i < l->n_nodes; i++) { /* the newest list decides which leader counts */
        const struct wire_leadership *m = l->nodes[i].unheard;
        if (m != NULL && !leader_is_other_cluster(l, m->cluster)) {
            leader_take_members(l, m);
        }
    }
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        struct wire_leadership *m = l->nodes[i].unheard;
        if (m != NULL && !leader_is_other_cluster(l, m->cluster)) {
            l->nodes[i].unheard = NULL;
            leader_watch_take(l, i, m);
            cb_free(m);
        } else if (m != NULL) {
            note_other(l, i);
        }
    }
}

static void leave(struct leader *l)
{
    leader_abandon(l, ENGINE_NOTE_STREAM_LEFT, l->led_term);
    l->events->cluster_changed(l->ctx);
    l->led_term = l->attached_term = 0;
}

static void choose(struct leader *l)
{
    uint32_t n_told = 0;
    uint32_t most = 0;
    uint64_t cluster = 0;
    for (uint32_t i = 0; i < l->n_configured; i++) {
        const struct leader_node *n = &l->nodes[i];
        uint32_t sum = n->has_told ? count(l, n->cluster) : 0;
        n_told += n->has_told;
        cluster = sum > most ? n->cluster : cluster;
        most = sum > most ? sum : most;
    }
    if (2 * most > l->n_configured || n_told == l->n_configured || l->env->now_ns >= l->choose_ns) {
        cluster = l->is_cluster_fixed ? l->fixed_cluster : cluster;
        /* A session that was handed over brings its cluster, but --nodes may have changed. */
        if (leader_is_other_cluster(l, cluster)) {
            leave(l);
        }
        take(l, cluster != 0 ? cluster : l->cluster);
    }
}

/* While there was no session nothing can be lost: another one that has most of --nodes will do when
 * none says that it is of the own. */
static uint64_t better_choice(const struct leader *l)
{
    for (uint32_t i = 0; i < l->n_configured && count(l, l->cluster) == 0; i++) {
        uint64_t cluster = l->nodes[i].cluster;
        if (leader_is_other_cluster(l, cluster) && 2 * count(l, cluster) > l->n_configured) {
            return cluster;
        }
    }
    return 0;
}

/* The one that all nodes say they belong to, when that is another one; else 0. */
static uint64_t successor(const struct leader *l, bool has_session)
{
    uint64_t cluster = l->nodes[0].cluster;
    if (l->is_cluster_fixed) {
        return 0;
    }
    if (!has_session) {
        return better_choice(l);
    }
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        const struct leader_node *n = &l->nodes[i];
        if (leader_is_tried(n) && n->cluster != cluster) {
            return 0;
        }
    }
    return leader_is_other_cluster(l, cluster) ? cluster : 0;
}

void leader_tick(struct leader *l, bool has_session, bool has_lease)
{
    bool may_change = l->has_cluster && !has_lease && l->stream != LEADER_ACCEPTED;
    uint64_t next = may_change ? successor(l, has_session) : 0;
    if (next != 0) {
        leave(l);
        l->members.members_index = 0;
        take(l, next);
    } else if (!l->has_cluster && l->choose_ns != ENGINE_NEVER) {
        choose(l);
    }
    leader_reset_tick(l, has_lease);
    leader_watch_tick(l);
    leader_reach_tick(l);
}
