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
#include "common/base/cb_mem.h"
#include "proxy/engine/engine_internal.h"

/* From the first word on until nodes that say nothing are left out of the count. */
#define PATIENCE_NS (3 * CB_NS_PER_S)

void engine_cluster_init(struct engine *e)
{
    e->cluster = e->config.cluster;
    e->has_cluster = e->cluster != 0 && !e->config.is_cluster_fixed;
    e->choose_ns = ENGINE_NEVER;
}

void engine_cluster_fini(struct engine *e)
{
    for (uint32_t i = 0; i < e->n_nodes; i++) {
        cb_free(e->nodes[i].unheard);
        cb_free(e->nodes[i].report);
    }
}

uint64_t engine_cluster(const struct engine *e)
{
    return e->cluster;
}

bool engine_cluster_is_other(const struct engine *e, uint64_t cluster)
{
    return cluster != 0 && e->cluster != 0 && cluster != e->cluster;
}

/* ---- what nodes say ---- */

static void note_other(struct engine *e, uint32_t node)
{
    struct engine_node *n = &e->nodes[node];
    if (n->noted != n->cluster && e->ops.other_cluster != NULL) {
        e->ops.other_cluster(e->ops.ctx, node, n->cluster, e->cluster);
    }
    n->noted = n->cluster;
}

bool engine_cluster_heard(struct engine *e, uint32_t node, const struct wire_leadership *m)
{
    struct engine_node *n = &e->nodes[node];
    n->has_told = true;
    n->is_answering = true;
    n->cluster = m->cluster;
    cb_free(n->unheard);
    n->unheard = NULL;
    if (e->has_cluster && !engine_cluster_is_other(e, m->cluster)) {
        return true;
    }
    engine_history_heard(e, node, NULL);
    n->unheard = cb_memdup(m, sizeof *m);
    if (e->has_cluster) {
        note_other(e, node);
    } else if (e->choose_ns == ENGINE_NEVER) {
        e->choose_ns = e->now_ns + PATIENCE_NS;
    }
    return false;
}

/* ---- the choice ---- */

static bool belongs(const struct engine *e, const struct engine_node *n, uint64_t cluster)
{
    if (n->has_told) {
        return n->cluster == cluster;
    }
    for (uint32_t i = 0; i < e->n_nodes; i++) {
        const struct engine_node *other = &e->nodes[i];
        if (other->unheard != NULL && other->cluster == cluster &&
            engine_nodes_has_member(other->unheard, n->address)) {
            return true;
        }
    }
    return false;
}

static uint32_t count(const struct engine *e, uint64_t cluster)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < e->config.n_nodes; i++) {
        sum += belongs(e, &e->nodes[i], cluster);
    }
    return sum;
}

/* What was said before counts now. */
static void take(struct engine *e, uint64_t cluster)
{
    e->cluster = cluster;
    e->has_cluster = true;
    for (uint32_t i = 0; i < e->n_nodes; i++) { /* the newest list decides which leader counts */
        const struct wire_leadership *m = e->nodes[i].unheard;
        if (m != NULL && !engine_cluster_is_other(e, m->cluster)) {
            engine_nodes_told(e, m);
        }
    }
    for (uint32_t i = 0; i < e->n_nodes; i++) {
        struct wire_leadership *m = e->nodes[i].unheard;
        if (m != NULL && !engine_cluster_is_other(e, m->cluster)) {
            e->nodes[i].unheard = NULL;
            engine_watch_take(e, i, m);
            cb_free(m);
        } else if (m != NULL) {
            note_other(e, i);
        }
    }
}

static void choose(struct engine *e)
{
    uint32_t n_told = 0;
    uint32_t most = 0;
    uint64_t cluster = 0;
    for (uint32_t i = 0; i < e->config.n_nodes; i++) {
        const struct engine_node *n = &e->nodes[i];
        uint32_t sum = n->has_told ? count(e, n->cluster) : 0;
        n_told += n->has_told;
        cluster = sum > most ? n->cluster : cluster;
        most = sum > most ? sum : most;
    }
    if (2 * most > e->config.n_nodes || n_told == e->config.n_nodes || e->now_ns >= e->choose_ns) {
        cluster = e->config.is_cluster_fixed ? e->config.cluster : cluster;
        /* A session that was handed over brings its cluster, but --nodes may have changed. */
        if (engine_cluster_is_other(e, cluster)) {
            engine_link_forget(e);
        }
        take(e, cluster != 0 ? cluster : e->cluster);
    }
}

/* While there was no session nothing can be lost: another one that has most of --nodes will do when
 * none says that it is of the own. */
static uint64_t better_choice(const struct engine *e)
{
    for (uint32_t i = 0; i < e->config.n_nodes && count(e, e->cluster) == 0; i++) {
        uint64_t cluster = e->nodes[i].cluster;
        if (engine_cluster_is_other(e, cluster) && 2 * count(e, cluster) > e->config.n_nodes) {
            return cluster;
        }
    }
    return 0;
}

/* The one that all nodes say they belong to, when that is another one; else 0. */
static uint64_t successor(const struct engine *e)
{
    uint64_t cluster = e->nodes[0].cluster;
    if (e->config.is_cluster_fixed) {
        return 0;
    }
    if (e->session == 0) {
        return better_choice(e);
    }
    for (uint32_t i = 0; i < e->n_nodes; i++) {
        const struct engine_node *n = &e->nodes[i];
        if (engine_node_is_tried(n) && n->cluster != cluster) {
            return 0;
        }
    }
    return engine_cluster_is_other(e, cluster) ? cluster : 0;
}

void engine_cluster_tick(struct engine *e)
{
    if (!e->has_cluster) {
        if (e->choose_ns != ENGINE_NEVER) {
            choose(e);
        }
    } else if (!engine_link_has_lease(e) && e->link.state != ENGINE_LINK_ATTACHED &&
               successor(e) != 0) {
        uint64_t cluster = successor(e);
        engine_link_forget(e);
        e->members.members_index = 0;
        take(e, cluster);
    }
}

uint64_t engine_cluster_wake_ns(const struct engine *e)
{
    return e->has_cluster ? ENGINE_NEVER : e->choose_ns;
}
