/* Views of groups, for operators. */
#include "node/jsm/features/group.h"
#include "node/jsm/jsm_group.h"

static const struct jsm_tube *tube_at(const struct jsm *m, uint32_t place)
{
    CB_ASSERT(place < m->n_tubes);
    return m->tubes[place];
}

static struct jsm_group_view view_of(const struct jsm_group *g)
{
    struct jsm_group_view v = {.name = cb_span(g->name, g->name_len),
                               .jobs = g->n_jobs,
                               .ready = g->ready.len,
                               .reserved = g->n_reserved,
                               .is_throttled = g->ready.len > 0 && g->rank.is_throttled};
    if (cb_heap_node_is_in(&g->by_blocked)) {
        v.blocker = jsm_group_first(g)->id;
        v.blocker_state = jsm_group_first(g)->stored_state;
        v.blocked_ns = g->tube->machine->now_ns - (uint64_t)g->blocked_ns;
    }
    return v;
}

struct jsm_groups_view jsm_read_groups(const struct jsm *m, uint32_t tube)
{
    const struct jsm_groups *groups = tube_at(m, tube)->groups;
    if (groups == NULL) {
        return (struct jsm_groups_view){0};
    }
    struct jsm_group_view longest = {0};
    (void)jsm_read_top_groups(m, tube, JSM_GROUPS_BLOCKED_LONGEST, &longest, 1);
    return (struct jsm_groups_view){.groups = groups->by_size.len,
                                    .throttled = groups->n_throttled,
                                    .blocked = groups->blocked.len,
                                    .jobs = groups->n_jobs,
                                    .blocked_ns = longest.blocked_ns,
                                    .is_throttled = groups->n_throttled > 0 &&
                                                    jsm_groups_next(groups->tube) == NULL};
}

bool jsm_read_group(const struct jsm *m,
                    uint32_t tube,
                    struct cb_span name,
                    struct jsm_group_view *out)
{
    const struct jsm_group *g = jsm_group_find(tube_at(m, tube), name);
    if (g != NULL) {
        *out = view_of(g);
    }
    return g != NULL;
}

bool jsm_read_is_behind(const struct jsm *m, uint64_t id)
{
    const struct jsm_job *j = jsm_job_get(m, id);
    return j != NULL && j->stored_state != CB_STATE_RESERVED && jsm_group_is_behind(j);
}

/* The nodes of a heap whose parents have been listed. One of them is the next in order. */
struct frontier {
    const struct cb_heap *heap;
    uint32_t n;
    uint32_t positions[JSM_TOP_GROUPS_MAX + 1];
};

static const struct cb_heap_node *take_least(struct frontier *f)
{
    struct cb_heap_node *const *nodes = f->heap->nodes;
    uint32_t least = 0;
    for (uint32_t i = 1; i < f->n; i++) {
        least = f->heap->less(nodes[f->positions[i]], nodes[f->positions[least]]) ? i : least;
    }
    uint32_t at = f->positions[least];
    f->positions[least] = f->positions[--f->n];
    for (uint32_t child = 2 * at + 1; child <= 2 * at + 2 && child < f->heap->len; child++) {
        f->positions[f->n++] = child;
    }
    return nodes[at];
}

uint32_t jsm_read_top_groups(const struct jsm *m,
                             uint32_t tube,
                             enum jsm_group_order order,
                             struct jsm_group_view *out,
                             uint32_t max)
{
    const struct jsm_groups *groups = tube_at(m, tube)->groups;
    CB_ASSERT(max <= JSM_TOP_GROUPS_MAX);
    if (groups == NULL) {
        return 0;
    }
    bool is_by_size = order == JSM_GROUPS_LARGEST;
    struct frontier f = {.heap = is_by_size ? &groups->by_size : &groups->blocked, .n = 1};
    uint32_t n = 0;
    for (; n < max && n < f.heap->len; n++) {
        const struct cb_heap_node *node = take_least(&f);
        out[n] = view_of(is_by_size ? CB_CONTAINER(node, struct jsm_group, by_size)
                                    : CB_CONTAINER(node, struct jsm_group, by_blocked));
    }
    return n;
}
