/* Views of groups, for operators. */
#include "node/jsm/features/gate.h"
#include "node/jsm/features/throttle.h"
#include "node/jsm/jsm_group.h"

static const struct jsm_tube *tube_at(const struct jsm *m, uint32_t place)
{
    CB_ASSERT(place < m->n_tubes);
    return m->tubes[place];
}

static struct jsm_group_view with_gate(struct jsm_group_view v, const struct jsm_gate *gate)
{
    if (gate != NULL) {
        uint32_t max_grants = jsm_group_rules(gate->tube).max_grants;
        v.gate = jsm_gate_cause(gate, max_grants);
        v.gate_left_ns = jsm_gate_left_ns(gate, max_grants);
    }
    return v;
}

static const struct cb_heap *pauses_of(const struct jsm_tube *t)
{
    return t->gates != NULL ? &t->gates->paused : NULL;
}

static struct jsm_group_view view_of(const struct jsm_group *g)
{
    struct jsm_group_view v = {.name = cb_span(g->name, g->name_len),
                               .jobs = g->n_jobs,
                               .ready = g->ready.len,
                               .reserved = g->n_reserved,
                               .is_throttled = jsm_group_ready(g)->len > 0 && g->rank.is_throttled};
    if (g->batch != NULL) {
        v.ready += g->batch->ready.len;
        v.last = g->batch->n_last;
        v.held_last = g->batch->n_held;
    }
    if (cb_heap_node_is_in(&g->by_blocked)) {
        v.blocker = jsm_group_first(g)->id;
        v.blocker_state = jsm_group_first(g)->stored_state;
        v.blocked_ns = g->tube->machine->now_ns - (uint64_t)g->blocked_ns;
    }
    return with_gate(v, g->gate);
}

struct jsm_groups_view jsm_read_groups(const struct jsm *m, uint32_t tube)
{
    const struct jsm_groups *groups = tube_at(m, tube)->groups;
    const struct cb_heap *pauses = pauses_of(tube_at(m, tube));
    uint64_t paused = pauses != NULL ? pauses->len : 0;
    if (groups == NULL) {
        return (struct jsm_groups_view){.paused = paused};
    }
    struct jsm_group_view longest = {0};
    (void)jsm_read_top_groups(m, tube, JSM_GROUPS_BLOCKED_LONGEST, &longest, 1);
    return (struct jsm_groups_view){.groups = groups->by_size.len,
                                    .throttled = groups->n_throttled,
                                    .blocked = groups->blocked.len,
                                    .closed = groups->closed.len,
                                    .paused = paused,
                                    .jobs = groups->n_jobs,
                                    .held_last = groups->n_held_last,
                                    .blocked_ns = longest.blocked_ns,
                                    .is_throttled = groups->n_throttled + groups->n_held_last > 0 &&
                                                    jsm_groups_next(groups->tube) == NULL};
}

uint64_t jsm_read_reservable(const struct jsm *m, uint32_t tube)
{
    const struct jsm_tube *t = tube_at(m, tube);
    uint64_t n = t->groups != nullptr ? t->ready.len + jsm_groups_reservable(t) : t->n_ready;
    return jsm_tube_is_open(t) ? jsm_throttle_limit_grants(t, n) : 0;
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

struct cb_span
jsm_read_group_pause(const struct jsm *m, uint32_t tube, uint32_t i, uint64_t *left_ns)
{
    const struct jsm_gates *gates = tube_at(m, tube)->gates;
    if (gates == NULL || i >= gates->paused.len) {
        return CB_SPAN_NULL;
    }
    const struct jsm_gate *gate = CB_CONTAINER(gates->paused.nodes[i], struct jsm_gate, as_paused);
    *left_ns = cb_excess(gate->state.pause_until_ns, m->now_ns);
    return jsm_gate_name(gate);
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

static const struct cb_heap *heap_of(const struct jsm_tube *t, enum jsm_group_order order)
{
    return order == JSM_GROUPS_PAUSED    ? pauses_of(t)
           : t->groups == NULL           ? NULL
           : order == JSM_GROUPS_LARGEST ? &t->groups->by_size
           : order == JSM_GROUPS_CLOSED  ? &t->groups->closed
                                         : &t->groups->blocked;
}

static struct jsm_group_view view_at(const struct cb_heap_node *node, enum jsm_group_order order)
{
    if (order != JSM_GROUPS_PAUSED) {
        return view_of(order == JSM_GROUPS_LARGEST ? CB_CONTAINER(node, struct jsm_group, by_size)
                       : order == JSM_GROUPS_CLOSED
                           ? CB_CONTAINER(node, struct jsm_group, by_closed)
                           : CB_CONTAINER(node, struct jsm_group, by_blocked));
    }
    const struct jsm_gate *gate = CB_CONTAINER(node, struct jsm_gate, as_paused);
    const struct jsm_group *g = jsm_group_find(gate->tube, jsm_gate_name(gate));
    return g != NULL ? view_of(g)
                     : with_gate((struct jsm_group_view){.name = jsm_gate_name(gate)}, gate);
}

uint32_t jsm_read_top_groups(const struct jsm *m,
                             uint32_t tube,
                             enum jsm_group_order order,
                             struct jsm_group_view *out,
                             uint32_t max)
{
    CB_ASSERT(max <= JSM_TOP_GROUPS_MAX);
    struct frontier f = {.heap = heap_of(tube_at(m, tube), order), .n = 1};
    uint32_t n = 0;
    for (; f.heap != NULL && n < max && n < f.heap->len; n++) {
        out[n] = view_at(take_least(&f), order);
    }
    return n;
}
