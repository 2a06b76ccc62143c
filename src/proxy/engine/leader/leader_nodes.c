/* The nodes of the cluster: those that the proxy was told of at its start, which stay, and those
 * that they name since then. */
#include "proxy/engine/leader/leader_internal.h"

const char *leader_address(const struct leader *l, uint32_t node)
{
    CB_ASSERT(node < l->n_nodes);
    return l->nodes[node].address;
}

static void set_address(struct leader_node *n, const char *address)
{
    CB_ASSERT(strlen(address) < sizeof n->address);
    memcpy(n->address, address, strlen(address) + 1);
}

struct leader *leader_create(struct engine_env *env, const struct engine_config *config)
{
    CB_ASSERT(config->n_nodes > 0 && config->n_nodes <= CB_CLUSTER_NODES_MAX);
    struct leader *l = cb_calloc(1, sizeof *l);
    l->env = env;
    l->n_nodes = l->n_configured = config->n_nodes;
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        struct leader_node *n = &l->nodes[i];
        *n =
            (struct leader_node){.is_configured = true, .is_member = true, .retry_ns = env->now_ns};
        set_address(n, config->nodes[i]);
    }
    if (config->members != NULL) {
        leader_take_members(l, config->members);
    }
    l->cluster = l->fixed_cluster = config->cluster;
    l->is_cluster_fixed = config->is_cluster_fixed;
    l->has_cluster = l->cluster != 0 && !l->is_cluster_fixed;
    l->choose_ns = ENGINE_NEVER;
    cb_rng_init(&l->rng, config->seed);
    l->node = (uint32_t)cb_rng_below(&l->rng, l->n_nodes);
    l->retry_ns = env->now_ns;
    return l;
}

void leader_destroy(struct leader *l)
{
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        cb_free(l->nodes[i].unheard);
        cb_free(l->nodes[i].report);
    }
    cb_free(l);
}

const struct wire_leadership *leader_members(const struct leader *l)
{
    return &l->members;
}

uint32_t leader_find(const struct leader *l, const char *address)
{
    uint32_t i = 0;
    while (i < l->n_nodes && strcmp(l->nodes[i].address, address) != 0) {
        i++;
    }
    return i;
}

uint32_t leader_next(const struct leader *l)
{
    uint32_t node = l->node;
    do {
        node = (node + 1) % l->n_nodes;
    } while (!leader_is_tried(&l->nodes[node])); /* some are configured */
    return node;
}

uint32_t leader_count(const struct leader *l)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        count += leader_is_tried(&l->nodes[i]);
    }
    return count;
}

/* A number that is free, or that of a node which has left; n_nodes of ENGINE_NODES_MAX: none. */
static uint32_t number_for_another(const struct leader *l)
{
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        const struct leader_node *n = &l->nodes[i];
        if (!leader_is_tried(n) && !n->is_watched && !leader_has_stream(l, i)) {
            return i;
        }
    }
    return l->n_nodes;
}

static void add(struct leader *l, const char *address)
{
    uint32_t i = number_for_another(l);
    if (i == ENGINE_NODES_MAX || !l->env->ops.node_found(l->env->ops.ctx, i, address)) {
        return; /* the next list may find room; those that are known tell of who leads */
    }
    cb_free(l->nodes[i].unheard);
    cb_free(l->nodes[i].report);
    l->nodes[i] = (struct leader_node){.is_member = true, .retry_ns = l->env->now_ns};
    set_address(&l->nodes[i], address);
    l->n_nodes = i == l->n_nodes ? i + 1 : l->n_nodes;
}

bool leader_is_listed(const struct wire_leadership *m, const char *address)
{
    for (uint32_t i = 0; i < m->n_members; i++) {
        if (strcmp(m->members[i], address) == 0) {
            return true;
        }
    }
    return false;
}

void leader_take_members(struct leader *l, const struct wire_leadership *m)
{
    /* A list with an equal index is adopted too: after a reset it can have other members. */
    if (m->members_index == 0 || leader_is_older_list(l, m->members_index)) {
        return;
    }
    if (m->members_index > l->members.members_index) {
        l->advanced_ns = l->env->now_ns;
    }
    l->members.members_index = m->members_index;
    l->members.n_members = m->n_members;
    memcpy(l->members.members, m->members, sizeof m->members);
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        l->nodes[i].is_member = leader_is_listed(m, l->nodes[i].address);
    }
    for (uint32_t i = 0; i < m->n_members; i++) {
        if (leader_find(l, m->members[i]) == l->n_nodes) {
            add(l, m->members[i]);
        }
    }
}

void leader_keep_report(struct leader_node *n, const struct wire_leadership *m)
{
    cb_free(n->report);
    n->report = m != NULL ? cb_memdup(m, sizeof *m) : NULL;
}

bool leader_has_older_list(const struct leader *l, uint32_t node)
{
    const struct wire_leadership *m = l->nodes[node].report;
    return m != NULL && leader_is_older_list(l, m->members_index);
}

/* ---- for operators ---- */

bool leader_is_stale_address(const struct leader *l, const char *address)
{
    uint32_t i = leader_find(l, address);
    return i < l->n_nodes && !l->nodes[i].is_member &&
           (!l->nodes[i].is_answering || leader_is_other_cluster(l, l->nodes[i].cluster));
}

static bool is_own(const struct leader *l, const struct leader_node *n)
{
    return leader_is_tried(n) && !leader_is_other_cluster(l, n->cluster);
}

/* The tool sends its requests to these nodes, so those of another cluster are listed only if no
 * other is left. */
void leader_list_nodes(const struct leader *l, struct cb_buf *out)
{
    bool has_own = false;
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        has_own |= is_own(l, &l->nodes[i]);
    }
    for (uint32_t i = 0, listed = 0; i < l->n_nodes && listed < CB_CLUSTER_NODES_MAX; i++) {
        const struct leader_node *n = &l->nodes[(l->node + i) % l->n_nodes];
        if (has_own ? is_own(l, n) : leader_is_tried(n)) {
            cb_buf_printf(out, "%s%s", listed++ > 0 ? "," : "", n->address);
        }
    }
}
