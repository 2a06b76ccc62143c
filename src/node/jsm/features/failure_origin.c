#include "node/jsm/features/failure_origin.h"

#include "node/jsm/features/failure.h"
#include "node/jsm/index/idset.h"

static uint64_t key_of(struct cb_span name)
{
    return cb_hash(name.ptr, name.len);
}

static bool is_above(const struct jsm_origin_node *a, const struct jsm_origin_node *b)
{
    return cb_hash_u64(a->id) > cb_hash_u64(b->id);
}

static void insert(struct jsm_origin_node **at, struct jsm_origin_node *node)
{
    while (*at != NULL && is_above(*at, node)) {
        at = &(*at)->child[node->id > (*at)->id];
    }
    /* The subtree that it replaces is split into its two children. */
    struct jsm_origin_node **ends[] = {&node->child[0], &node->child[1]};
    for (struct jsm_origin_node *rest = *at; rest != NULL;) {
        bool side = rest->id > node->id;
        *ends[side] = rest;
        ends[side] = &rest->child[!side];
        rest = *ends[side];
    }
    *ends[0] = *ends[1] = NULL;
    *at = node;
}

/* Unlinks the id's node and returns it, or NULL if there is none. */
static struct jsm_origin_node *extract(struct jsm_origin_node **at, uint64_t id)
{
    while (*at != NULL && (*at)->id != id) {
        at = &(*at)->child[id > (*at)->id];
    }
    struct jsm_origin_node *node = *at;
    if (node == NULL) {
        return NULL;
    }
    while (node->child[0] != NULL && node->child[1] != NULL) {
        bool side = is_above(node->child[1], node->child[0]);
        *at = node->child[side];
        at = &(*at)->child[!side];
        node->child[side] = *at;
    }
    *at = node->child[node->child[0] == NULL];
    return node;
}

struct jsm_origin *jsm_origin_find(const struct jsm *m, struct cb_span name)
{
    struct jsm_origin *o = cb_map_get(&m->failure_index->origins, key_of(name));
    return o != NULL && cb_span_eq(cb_span(o->name, o->len), name) ? o : NULL;
}

struct jsm_origin *jsm_origin_add(struct jsm *m, struct cb_span name, uint64_t id)
{
    if (name.len == 0) {
        return NULL;
    }
    struct jsm_origin *o = jsm_origin_find(m, name);
    if (o == NULL) {
        uint64_t key = key_of(name);
        o = cb_account_calloc(&m->memory.jobs, sizeof(*o) + name.len);
        o->len = (uint32_t)name.len;
        memcpy(o->name, name.ptr, name.len);
        cb_list_push_back(&m->failure_index->all_origins, &o->link);
        if (cb_map_get(&m->failure_index->origins, key) == NULL) {
            cb_map_put(&m->failure_index->origins, key, o);
        }
    }
    if (m->failure_index->n_origin_ids < m->failure_index->max_origin_ids) {
        struct jsm_origin_node *node = cb_account_calloc(&m->memory.jobs, sizeof(*node));
        node->id = id;
        insert(&o->ids, node);
        m->failure_index->n_origin_ids++;
    } else {
        o->n_unindexed++;
    }
    return o;
}

void jsm_origin_remove(struct jsm *m, struct jsm_origin *o, uint64_t id)
{
    if (o == NULL) {
        return;
    }
    struct jsm_origin_node *node = extract(&o->ids, id);
    if (node != NULL) {
        cb_account_free(&m->memory.jobs, node, sizeof(*node));
        m->failure_index->n_origin_ids--;
    } else {
        o->n_unindexed--;
    }
    if (o->ids == NULL && o->n_unindexed == 0) {
        uint64_t key = key_of(cb_span(o->name, o->len));
        if (cb_map_get(&m->failure_index->origins, key) == o) {
            (void)cb_map_remove(&m->failure_index->origins, key);
        }
        cb_list_remove(&o->link);
        cb_account_free(&m->memory.jobs, o, sizeof(*o) + o->len);
    }
}

uint64_t
jsm_origin_seek(const struct jsm *m, const struct jsm_origin *o, uint64_t from, bool backward)
{
    if (o->n_unindexed > 0) {
        return jsm_idset_seek(&m->failure_index->in_condition[CB_CONDITION_FAILED - 1], from,
                              backward);
    }
    uint64_t nearest = 0;
    for (const struct jsm_origin_node *n = o->ids; n != NULL; n = n->child[from > n->id]) {
        if (n->id == from) {
            return from;
        }
        nearest = (n->id < from) == backward ? n->id : nearest;
    }
    return nearest;
}

struct jsm_letters jsm_read_letters(const struct jsm *m, struct cb_span tube)
{
    const struct jsm_origin *o = jsm_origin_find(m, tube);
    return o != NULL ? o->letters : (struct jsm_letters){0};
}

uint32_t jsm_read_received_letters(const struct jsm *m, uint32_t place)
{
    CB_ASSERT(place < m->n_tubes);
    return m->tubes[place]->n_received_letters;
}

void jsm_list_origins(const struct jsm *m,
                      bool (*visit)(void *data, struct cb_span tube),
                      void *data)
{
    CB_LIST_FOREACH(it, &m->failure_index->all_origins)
    {
        const struct jsm_origin *o = CB_CONTAINER(it, struct jsm_origin, link);
        if (!visit(data, cb_span(o->name, o->len))) {
            return;
        }
    }
}
