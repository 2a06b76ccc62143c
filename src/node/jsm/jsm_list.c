/* Listing the jobs of a tube: by age from its catalog, by priority from its heap of ready jobs. */
#include "common/base/cb_math.h"
#include "node/jsm/jsm_idset.h"
#include "node/jsm/jsm_internal.h"

/* False: the visitor has had enough. */
static bool offer(const struct jsm_listing *l, const struct jsm_job *j)
{
    struct jsm_job_view v;
    jsm_view_job(j->tube->machine, j, &v);
    return (l->states & JSM_STATE_BIT(v.state)) == 0 ||
           (l->condition != CB_CONDITION_NONE && v.condition != l->condition) ||
           l->visit(l->data, &v);
}

/* ---- by condition ---- */

static uint64_t list_all_tubes(const struct jsm *m, const struct jsm_listing *l)
{
    enum { STEPS_PER_JOB = 4 }; /* two lookups in hash tables */
    const struct cb_map *set = &m->in_condition[l->condition - 1];
    bool backward = l->order == JSM_ORDER_NEWEST;
    uint64_t id = jsm_idset_seek(set, backward && l->from == 0 ? UINT64_MAX : l->from, backward);
    for (uint64_t steps = 0; id != 0 && steps < l->steps && offer(l, jsm_job_get(m, id));
         steps += STEPS_PER_JOB) {
        id = jsm_idset_seek(set, backward ? id - 1 : id + 1, backward);
    }
    return id;
}

/* Returns the states in which the tube can have such jobs. */
static unsigned states_of(const struct jsm_tube *t, enum cb_condition condition)
{
    if (condition == CB_CONDITION_FAILED) {
        return JSM_STATE_BIT(JSM_JOB_BURIED) |
               (t->n_dead_letters + t->n_lazy > 0 ? JSM_STATE_BIT(JSM_JOB_READY) : 0);
    }
    if (condition == CB_CONDITION_RETRYING) {
        return t->n_retrying > 0 ? JSM_STATE_BIT(JSM_JOB_DELAYED) : 0;
    }
    return JSM_STATES_ALL;
}

/* ---- by age ---- */

/* The sheet on which the job `id` stands, or would. */
static const struct jsm_sheet *seek(const struct jsm_tube *t, uint64_t id)
{
    const struct jsm_job *j = jsm_job_get(t->machine, id);
    return j != NULL && j->tube == t ? j->sheet : jsm_catalog_seek(&t->catalog, id);
}

static uint64_t slots_in(const struct jsm_sheet *s, unsigned states)
{
    uint64_t slots = 0;
    for (unsigned state = JSM_JOB_READY; state <= JSM_JOB_BURIED; state++) {
        slots |= (states & JSM_STATE_BIT(state)) != 0 ? s->in_state[state - 1] : 0;
    }
    return slots;
}

/* Takes the first slot out of `*slots`, which has one, and returns its job. */
static const struct jsm_job *take_first(const struct jsm_sheet *s, uint64_t *slots, bool backward)
{
    int slot = backward ? JSM_SHEET_SLOTS - 1 - __builtin_clzll(*slots) : __builtin_ctzll(*slots);
    *slots &= ~(UINT64_C(1) << slot);
    return s->jobs[slot];
}

static uint64_t list_by_age(const struct jsm_tube *t, const struct jsm_listing *l)
{
    bool backward = l->order == JSM_ORDER_NEWEST;
    uint64_t from = backward && l->from == 0 ? UINT64_MAX : l->from;
    unsigned states = l->states & states_of(t, l->condition);
    /* A lazy job is ready whatever its record, and with it the catalog, says. */
    bool wants_lazy = t->n_lazy > 0 && (states & JSM_STATE_BIT(JSM_JOB_READY)) != 0;
    const struct jsm_sheet *s = seek(t, from);
    for (uint64_t steps = 0; s != NULL; steps++) {
        if (steps >= l->steps) {
            uint64_t all = slots_in(s, JSM_STATES_ALL);
            return take_first(s, &all, backward)->id;
        }
        uint64_t slots = slots_in(s, wants_lazy ? JSM_STATES_ALL : states);
        for (; slots != 0; steps++) {
            const struct jsm_job *j = take_first(s, &slots, backward);
            if ((backward ? j->id <= from : j->id >= from) && !offer(l, j)) {
                return j->id;
            }
        }
        s = jsm_catalog_sheet(&t->catalog, backward ? s->link.prev : s->link.next);
    }
    return 0;
}

/* A ready job that is younger than its delay was kicked, at a time that is not recorded. */
static uint64_t age_without_delay_ns(const struct jsm_job *j)
{
    uint64_t age_ns = jsm_job_age_ns(j);
    return age_ns >= jsm_seconds(j->delay) ? age_ns - jsm_seconds(j->delay) : age_ns;
}

uint64_t jsm_read_oldest_age_ns(const struct jsm *m, uint32_t i)
{
    CB_ASSERT(i < m->n_tubes);
    const struct jsm_tube *t = m->tubes[i];
    uint64_t n_settled = jsm_tube_n_ready(t) - t->n_lazy;
    if (n_settled == 0) {
        return JSM_NEVER;
    }
    uint64_t longest_ns = 0;
    uint64_t left = cb_min(n_settled, JSM_OLDEST_JOBS_MAX);
    CB_LIST_FOREACH(it, &t->catalog.sheets)
    {
        const struct jsm_sheet *s = CB_CONTAINER(it, struct jsm_sheet, link);
        for (uint64_t slots = slots_in(s, JSM_STATE_BIT(JSM_JOB_READY)); slots != 0;) {
            const struct jsm_job *j = take_first(s, &slots, false);
            longest_ns = cb_max(longest_ns, age_without_delay_ns(j));
            if (longest_ns >= jsm_job_age_ns(j) || --left == 0) {
                return longest_ns; /* the jobs that follow were put later */
            }
        }
    }
    CB_UNREACHABLE("a ready job is in no index block");
}

/* ---- by priority ---- */

/* A job of the ready heap whose parent there has been listed: one of these comes next. */
struct candidate {
    struct cb_heap_node node;
    struct cb_heap_node *in_ready;
};

static bool candidate_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return jsm_ready_less(CB_CONTAINER(a, const struct candidate, node)->in_ready,
                          CB_CONTAINER(b, const struct candidate, node)->in_ready);
}

struct frontier {
    const struct cb_heap *ready;
    struct cb_heap candidates;
    struct cb_pool pool;
};

static void add_candidate(struct frontier *f, uint64_t pos)
{
    if (pos < f->ready->len) {
        struct candidate *c = cb_pool_take(&f->pool);
        c->in_ready = f->ready->nodes[pos];
        cb_heap_node_init(&c->node);
        cb_heap_insert(&f->candidates, &c->node);
    }
}

static uint64_t list_by_priority(const struct jsm_tube *t, const struct jsm_listing *l)
{
    struct frontier f = {.ready = &t->ready};
    cb_heap_init(&f.candidates, candidate_less, NULL);
    cb_pool_init(&f.pool, sizeof(struct candidate), NULL);
    add_candidate(&f, 0);
    uint64_t rank = 1;
    for (; f.candidates.len > 0; rank++) {
        struct candidate *c = CB_CONTAINER(f.candidates.nodes[0], struct candidate, node);
        const struct jsm_job *j = CB_CONTAINER(c->in_ready, struct jsm_job, node);
        if (rank > l->steps || (rank >= l->from && !offer(l, j))) {
            break;
        }
        cb_heap_remove(&f.candidates, &c->node);
        add_candidate(&f, 2 * (uint64_t)j->node.pos + 1);
        add_candidate(&f, 2 * (uint64_t)j->node.pos + 2);
    }
    cb_heap_fini(&f.candidates);
    cb_pool_fini(&f.pool);
    return rank > t->ready.len ? 0 : rank;
}

bool jsm_list_is_possible(const struct jsm *m, const struct jsm_listing *l)
{
    const struct jsm_tube *t = jsm_tube_find(m, l->tube);
    return t == NULL || l->order != JSM_ORDER_PRIORITY || t->n_lazy == 0;
}

uint64_t jsm_list(const struct jsm *m, const struct jsm_listing *l)
{
    CB_ASSERT(l->steps > 0 && jsm_list_is_possible(m, l));
    if (l->tube.len == 0 && l->condition != CB_CONDITION_NONE) {
        return list_all_tubes(m, l);
    }
    const struct jsm_tube *t = jsm_tube_find(m, l->tube);
    if (t == NULL) {
        return 0;
    }
    return l->order == JSM_ORDER_PRIORITY ? list_by_priority(t, l) : list_by_age(t, l);
}

uint64_t jsm_read_next_id(const struct jsm *m)
{
    return m->next_job_id;
}
