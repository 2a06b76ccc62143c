/* Finds gates: by name, by their next time, and in the order in which they are forgotten. That is
 * the gate of least worth, in the tube with the most, in the namespace with the most. */
#include "node/jsm/features/gate.h"
#include "node/jsm/features/namespace.h"

static bool grant_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_gate *x = CB_CONTAINER(a, struct jsm_gate, by_grant);
    const struct jsm_gate *y = CB_CONTAINER(b, struct jsm_gate, by_grant);
    uint64_t x_ns = x->state.grants.buckets[0].stamp_ns;
    uint64_t y_ns = y->state.grants.buckets[0].stamp_ns;
    return x_ns != y_ns ? x_ns < y_ns : x->id < y->id;
}

static bool release_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_gate *x = CB_CONTAINER(a, struct jsm_gate, by_release);
    const struct jsm_gate *y = CB_CONTAINER(b, struct jsm_gate, by_release);
    return x->state.released_ns != y->state.released_ns
               ? x->state.released_ns < y->state.released_ns
               : x->id < y->id;
}

static bool pause_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, struct jsm_gate, as_paused)->id >
           CB_CONTAINER(b, struct jsm_gate, as_paused)->id;
}

/* Of those without a backoff, the one with the fewest grants can exceed its rate by the least. */
static bool worth_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_gate *x = CB_CONTAINER(a, struct jsm_gate, by_worth);
    const struct jsm_gate *y = CB_CONTAINER(b, struct jsm_gate, by_worth);
    if (x->state.backoff_until_ns != y->state.backoff_until_ns) {
        return x->state.backoff_until_ns < y->state.backoff_until_ns;
    }
    return x->state.grants.sum != y->state.grants.sum ? x->state.grants.sum < y->state.grants.sum
                                                      : x->id < y->id;
}

static bool tube_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_gates *x = CB_CONTAINER(a, struct jsm_gates, by_size);
    const struct jsm_gates *y = CB_CONTAINER(b, struct jsm_gates, by_size);
    return x->n_forgettable != y->n_forgettable ? x->n_forgettable > y->n_forgettable
                                                : x->tube->id < y->tube->id;
}

static bool namespace_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_namespace *x = CB_CONTAINER(a, struct jsm_namespace, gate_node);
    const struct jsm_namespace *y = CB_CONTAINER(b, struct jsm_namespace, gate_node);
    return x->n_forgettable_gates != y->n_forgettable_gates
               ? x->n_forgettable_gates > y->n_forgettable_gates
               : jsm_namespace_precedes(x, y);
}

/* ---- a tube's share ---- */

static void set_counts(struct jsm_gates *gates, uint32_t n_paused, uint32_t n_forgettable)
{
    struct jsm_all_gates *all = gates->tube->machine->all_gates;
    uint64_t paused = (uint64_t)n_paused - gates->n_paused; /* these wrap around to subtract */
    uint64_t forgettable = (uint64_t)n_forgettable - gates->n_forgettable;
    gates->n_paused = n_paused;
    gates->n_forgettable = n_forgettable;
    gates->ns->n_paused_gates += paused;
    gates->ns->n_forgettable_gates += forgettable;
    all->n_paused += paused;
    all->n_forgettable += forgettable;
    if (forgettable != 0) {
        cb_heap_update(&gates->ns->gates_by_size, &gates->by_size);
        cb_heap_update(&all->by_namespace, &gates->ns->gate_node);
    }
}

static void join_namespace(struct jsm_gates *gates)
{
    struct jsm *m = gates->tube->machine;
    struct jsm_namespace *ns = gates->ns = jsm_namespace_of(gates->tube);
    if (ns->gates_by_size.len == 0) {
        cb_heap_init(&ns->gates_by_size, tube_less, &m->memory.gates);
        cb_heap_node_init(&ns->gate_node);
        cb_heap_insert(&m->all_gates->by_namespace, &ns->gate_node);
    }
    cb_heap_insert(&ns->gates_by_size, &gates->by_size);
    set_counts(gates, gates->paused.len, gates->forgettable.len);
}

static void leave_namespace(struct jsm_gates *gates)
{
    struct jsm_namespace *ns = gates->ns;
    set_counts(gates, 0, 0);
    cb_heap_remove(&ns->gates_by_size, &gates->by_size);
    if (ns->gates_by_size.len == 0) {
        cb_heap_fini(&ns->gates_by_size);
        cb_heap_remove(&gates->tube->machine->all_gates->by_namespace, &ns->gate_node);
    }
}

void jsm_gates_regroup(struct jsm *m)
{
    for (uint32_t i = 0; i < m->n_tubes && m->all_gates->n_tubes > 0; i++) {
        struct jsm_gates *gates = m->tubes[i]->gates;
        if (gates != NULL && gates->ns != jsm_namespace_of(gates->tube)) {
            leave_namespace(gates);
            join_namespace(gates);
        }
    }
}

struct jsm_gate *jsm_gates_least_needed(const struct jsm *m)
{
    const struct jsm_namespace *ns =
        CB_CONTAINER(m->all_gates->by_namespace.nodes[0], struct jsm_namespace, gate_node);
    const struct jsm_gates *gates =
        CB_CONTAINER(ns->gates_by_size.nodes[0], struct jsm_gates, by_size);
    return CB_CONTAINER(gates->forgettable.nodes[0], struct jsm_gate, by_worth);
}

/* ---- a tube's gates ---- */

static struct jsm_gates *create_gates(struct jsm_tube *t)
{
    struct cb_account *memory = &t->machine->memory.gates;
    struct jsm_gates *gates = cb_account_calloc(memory, sizeof(*gates));
    gates->tube = t;
    cb_map_init_charged(&gates->by_name, memory);
    cb_heap_init(&gates->by_grant, grant_less, memory);
    cb_heap_init(&gates->by_release, release_less, memory);
    cb_heap_init(&gates->paused, pause_less, memory);
    cb_heap_init(&gates->forgettable, worth_less, memory);
    jsm_timer_init(&gates->rate_timer);
    jsm_timer_init(&gates->backoff_timer);
    cb_heap_node_init(&gates->by_size);
    join_namespace(gates);
    t->machine->all_gates->n_tubes++;
    return gates;
}

static void destroy_gates(struct jsm_gates *gates)
{
    struct jsm *m = gates->tube->machine;
    m->all_gates->n_tubes--;
    leave_namespace(gates);
    cb_map_fini(&gates->by_name);
    cb_heap_fini(&gates->by_grant);
    cb_heap_fini(&gates->by_release);
    cb_heap_fini(&gates->paused);
    cb_heap_fini(&gates->forgettable);
    gates->tube->gates = NULL;
    cb_account_free(&m->memory.gates, gates, sizeof(*gates));
}

uint64_t jsm_gate_bucket_end_ns(const struct jsm_gate *gate, uint64_t bucket)
{
    const struct cb_policy_value *rate = cb_policy_get(gate->tube->policy, CB_POLICY_GROUP_RATE);
    return jsm_time_add(gate->state.grants.buckets[bucket].stamp_ns,
                        rate != NULL ? rate->second * CB_NS_PER_S : 0);
}

uint64_t jsm_gate_backoff_limit_ns(const struct jsm_gate *gate)
{
    const struct cb_policy_value *max = cb_policy_get(gate->tube->policy, CB_POLICY_GROUP_BACKOFF);
    return jsm_time_add(gate->state.released_ns, max != NULL ? max->n * CB_NS_PER_S : 0);
}

void jsm_gates_update_timers(struct jsm_gates *gates)
{
    const struct jsm_tube *t = gates->tube;
    const struct cb_heap_node *top = cb_heap_top(&gates->by_grant);
    uint64_t at_ns = top != NULL
                         ? jsm_gate_bucket_end_ns(CB_CONTAINER(top, struct jsm_gate, by_grant), 0)
                         : JSM_NEVER;
    jsm_timer_set(t->machine, &gates->rate_timer, at_ns, JSM_DUE_GROUP_RATE, t->id);
    top = cb_heap_top(&gates->by_release);
    at_ns = top != NULL ? jsm_gate_backoff_limit_ns(CB_CONTAINER(top, struct jsm_gate, by_release))
                        : JSM_NEVER;
    jsm_timer_set(t->machine, &gates->backoff_timer, at_ns, JSM_DUE_GROUP_BACKOFF, t->id);
}

/* ---- one gate ---- */

struct jsm_gate *jsm_gate_find(const struct jsm_tube *t, struct cb_span name)
{
    struct jsm_gate *gate =
        t != NULL && t->gates != NULL ? cb_map_get(&t->gates->by_name, jsm_group_slot(name)) : NULL;
    while (gate != NULL && !cb_span_eq(jsm_gate_name(gate), name)) {
        gate = gate->same_slot;
    }
    return gate;
}

struct jsm_gate *jsm_gate_create(struct jsm_tube *t, struct cb_span name, uint64_t id)
{
    struct jsm_gate *gate = cb_account_calloc(&t->machine->memory.gates, sizeof(*gate) + name.len);
    jsm_stored_init(&gate->stored, JSM_RECORD_GATE);
    gate->id = id;
    gate->tube = t;
    gate->name_len = (uint8_t)name.len;
    memcpy(gate->name, name.ptr, name.len);
    jsm_timer_init(&gate->timer);
    cb_heap_node_init(&gate->by_grant);
    cb_heap_node_init(&gate->by_release);
    cb_heap_node_init(&gate->as_paused);
    cb_heap_node_init(&gate->by_worth);
    t->gates = t->gates != NULL ? t->gates : create_gates(t);
    cb_map_chain(&t->gates->by_name, jsm_group_slot(name), gate, &gate->same_slot);
    return gate;
}

void jsm_gate_index(struct jsm_gate *gate)
{
    struct jsm_gates *gates = gate->tube->gates;
    const struct jsm_gate_state *s = &gate->state;
    cb_heap_set(&gates->by_grant, &gate->by_grant, s->grants.n > 0);
    cb_heap_set(&gates->by_release, &gate->by_release, s->backoff_until_ns != 0);
    cb_heap_set(&gates->paused, &gate->as_paused, s->pause_until_ns != 0);
    cb_heap_set(&gates->forgettable, &gate->by_worth,
                s->pause_until_ns == 0 && jsm_gate_is_needed(s));
    set_counts(gates, gates->paused.len, gates->forgettable.len);
    jsm_gates_update_timers(gates);
    uint64_t at_ns = cb_min(s->pause_until_ns != 0 ? s->pause_until_ns : JSM_NEVER,
                            s->backoff_until_ns != 0 ? s->backoff_until_ns : JSM_NEVER);
    jsm_timer_set(gate->tube->machine, &gate->timer, at_ns, JSM_DUE_GATE, gate->id);
}

void jsm_gate_destroy(struct jsm_gate *gate)
{
    struct jsm_gates *gates = gate->tube->gates;
    gate->state = (struct jsm_gate_state){0};
    jsm_gate_index(gate);
    cb_map_unchain(&gates->by_name, jsm_group_slot(jsm_gate_name(gate)), gate, &gate->same_slot);
    cb_account_free(&gates->tube->machine->memory.gates, gate, sizeof(*gate) + gate->name_len);
    if (gates->by_name.len == 0) {
        destroy_gates(gates);
    }
}

/* ---- all gates ---- */

void jsm_all_gates_init(struct jsm *m)
{
    m->all_gates = cb_account_calloc(&m->memory.jobs, sizeof(*m->all_gates));
    cb_heap_init(&m->all_gates->by_namespace, namespace_less, &m->memory.jobs);
}

void jsm_all_gates_fini(struct jsm *m)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        for (const struct jsm_gates *g; (g = m->tubes[i]->gates) != NULL;) {
            jsm_gate_destroy(
                g->paused.len > 0
                    ? CB_CONTAINER(g->paused.nodes[0], struct jsm_gate, as_paused)
                    : CB_CONTAINER(g->forgettable.nodes[0], struct jsm_gate, by_worth));
        }
    }
    cb_heap_fini(&m->all_gates->by_namespace);
    cb_account_free(&m->memory.jobs, m->all_gates, sizeof(*m->all_gates));
}
