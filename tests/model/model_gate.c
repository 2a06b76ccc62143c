#include "model/model_gate.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_schedule.h"
#include "model/model_work.h"

static struct model_gate *
find(const struct model *m, const struct model_tube *t, struct cb_span group)
{
    for (uint32_t i = 0; i < m->n_gates; i++) {
        if (m->gates[i]->tube == t && cb_span_eq(model_span(m->gates[i]->group), group)) {
            return m->gates[i];
        }
    }
    return NULL;
}

static struct model_gate *make(struct model *m, struct model_tube *t, struct cb_span group)
{
    struct model_gate *g = find(m, t, group);
    if (g == NULL) {
        g = cb_malloc(sizeof *g);
        *g = (struct model_gate){.tube = t, .group = model_copy(group)};
        m->gates = cb_realloc(m->gates, (m->n_gates + 1) * sizeof(struct model_gate *));
        m->gates[m->n_gates++] = g;
        t->n_gates++;
    }
    return g;
}

static void destroy(struct model *m, struct model_gate *g)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < m->n_gates; i++) {
        m->gates[n] = m->gates[i];
        n += m->gates[i] != g;
    }
    m->n_gates = n;
    g->tube->n_gates--;
    model_tube_maybe_die(m, g->tube);
    cb_free(g->group.ptr);
    cb_free(g->buckets);
    cb_free(g);
}

static void destroy_if_empty(struct model *m, struct model_gate *g)
{
    if (g->pause_end == 0 && g->backoff_end == 0 && g->n_buckets == 0) {
        destroy(m, g);
    }
}

void model_gates_fini(struct model *m)
{
    while (m->n_gates > 0) {
        destroy(m, m->gates[0]);
    }
    cb_free(m->gates);
}

static uint64_t grants_of(const struct model_gate *g)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < g->n_buckets; i++) {
        n += g->buckets[i].count;
    }
    return n;
}

/* Returns NULL unless the key applies to the job's group. */
static const struct cb_policy_value *
key_for(const struct model *m, const struct model_job *j, enum cb_policy_key key)
{
    return j->group.len > 0 && model_policy(m, j->tube, CB_POLICY_GROUP) != NULL
               ? model_policy(m, j->tube, key)
               : NULL;
}

struct model_gate *model_gate_of(const struct model *m, const struct model_job *j)
{
    return j->tube->n_gates > 0 ? find(m, j->tube, model_span(j->group)) : NULL;
}

enum cb_gate model_gate_cause(const struct model *m, const struct model_job *j)
{
    const struct model_gate *g = model_gate_of(m, j);
    if (g == NULL) {
        return CB_GATE_OPEN;
    }
    if (g->pause_end != 0) {
        return CB_GATE_PAUSE;
    }
    if (g->backoff_end != 0) {
        return CB_GATE_BACKOFF;
    }
    const struct cb_policy_value *rate = key_for(m, j, CB_POLICY_GROUP_RATE);
    return rate != NULL && grants_of(g) >= rate->n ? CB_GATE_RATE : CB_GATE_OPEN;
}

void model_gate_count_grant(struct model *m, const struct model_job *j)
{
    enum { BUCKETS_MAX = 18, BUCKETS_PER_PERIOD = 16 };
    const struct cb_policy_value *rate = key_for(m, j, CB_POLICY_GROUP_RATE);
    if (rate == NULL) {
        return;
    }
    struct model_gate *g = make(m, j->tube, model_span(j->group));
    if (g->n_buckets == 0 ||
        (g->n_buckets < BUCKETS_MAX &&
         m->now >= g->bucket_opened + rate->second * CB_NS_PER_S / BUCKETS_PER_PERIOD)) {
        PUSH(g->buckets, g->n_buckets, (struct model_bucket){0});
        g->bucket_opened = m->now;
    }
    g->buckets[g->n_buckets - 1].until = m->now;
    g->buckets[g->n_buckets - 1].count++;
    if (grants_of(g) >= rate->n) {
        model_count(m, rate, CB_ACTION_THROTTLED);
        m->n_closings[CB_GATE_RATE]++;
    }
}

void model_gate_back_off(struct model *m, const struct model_job *j)
{
    const struct cb_policy_value *max = key_for(m, j, CB_POLICY_GROUP_BACKOFF);
    if (max != NULL && j->delay > 0) {
        struct model_gate *g = make(m, j->tube, model_span(j->group));
        g->backoff_end = cb_max(g->backoff_end, m->now + cb_min(j->delay, max->n) * CB_NS_PER_S);
        g->released = m->now;
        model_count(m, max, CB_ACTION_THROTTLED);
        m->n_closings[CB_GATE_BACKOFF]++;
    }
}

/* ---- pauses ---- */

static const struct model_tube *namespace_of(const struct model *m, const struct model_gate *g)
{
    return model_namespace_of(m, model_span(g->tube->name));
}

bool model_gate_refuses_pause(const struct model *m, const struct cb_command *q)
{
    const struct model_tube *t = model_tube(m, q->tube);
    const struct model_gate *g = find(m, t, q->body);
    uint64_t limit = m->bounds.max[JSM_LIMIT_GROUP_PAUSES], all = 1, own = 1;
    for (uint32_t i = 0; i < m->n_gates; i++) {
        all += m->gates[i]->pause_end != 0;
        own += m->gates[i]->pause_end != 0 &&
               namespace_of(m, m->gates[i]) == model_namespace_of(m, q->tube);
    }
    return (g == NULL || g->pause_end == 0) &&
           (all > limit || (model_is_crowded(m, all, limit) && model_is_large(own, limit)) ||
            ((t == NULL || t->n_gates == 0) && model_refuses_kept_pause(m, q->tube)));
}

struct cb_reply model_gate_pause(struct model *m, const struct cb_command *q)
{
    struct model_gate *g = find(m, model_tube(m, q->tube), q->body);
    const struct model_bytes tube = {(uint8_t *)(uintptr_t)q->tube.ptr, q->tube.len};
    bool is_load = q->op == CB_OP_LOAD_GROUP_PAUSE;
    if (q->delay == 0 && (g == NULL || (g->pause_end == 0 && g->backoff_end == 0))) {
        return (struct cb_reply){.code = CB_REPLY_REPEATED};
    }
    if (q->delay == 0) {
        g->pause_end = g->backoff_end = 0;
        destroy_if_empty(m, g);
    } else if (!is_load && model_policy_in(&m->policies, tube, CB_POLICY_GROUP) == NULL) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    } else if (model_gate_refuses_pause(m, q)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    } else {
        g = make(m, model_tube_make(m, q->tube), q->body);
        g->pause_end = cb_max(is_load ? g->pause_end : 0, m->now + q->delay * CB_NS_PER_S);
        m->n_closings[CB_GATE_PAUSE]++;
    }
    return (struct cb_reply){.code = CB_REPLY_DONE};
}

/* ---- time ---- */

uint64_t model_gate_refill_time(const struct model *m, const struct model_gate *g)
{
    const struct cb_policy_value *rate = model_policy(m, g->tube, CB_POLICY_GROUP_RATE);
    return g->n_buckets > 0 ? g->buckets[0].until + (rate != NULL ? rate->second * CB_NS_PER_S : 0)
                            : JSM_NEVER;
}

void model_gate_refill(struct model *m, struct model_gate *g)
{
    TAKE_OUT(g->buckets, g->n_buckets, 0);
    destroy_if_empty(m, g);
}

uint64_t model_gate_limit_time(const struct model *m, const struct model_gate *g)
{
    const struct cb_policy_value *max = model_policy(m, g->tube, CB_POLICY_GROUP_BACKOFF);
    return g->backoff_end != 0 ? g->released + (max != NULL ? max->n * CB_NS_PER_S : 0) : JSM_NEVER;
}

void model_gate_limit(struct model *m, struct model_gate *g)
{
    g->backoff_end = 0;
    destroy_if_empty(m, g);
}

uint64_t model_gate_end_time(const struct model_gate *g)
{
    return cb_min(g->pause_end != 0 ? g->pause_end : JSM_NEVER,
                  g->backoff_end != 0 ? g->backoff_end : JSM_NEVER);
}

void model_gate_end(struct model *m, struct model_gate *g)
{
    uint64_t at = model_gate_end_time(g);
    g->pause_end = g->pause_end == at ? 0 : g->pause_end;
    g->backoff_end = g->backoff_end == at ? 0 : g->backoff_end;
    destroy_if_empty(m, g);
}

/* ---- the limit ---- */

static uint64_t count_beside(const struct model *m, const struct model_gate *g, bool in_tube)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < m->n_gates; i++) {
        const struct model_gate *other = m->gates[i];
        n += other->pause_end == 0 &&
             (in_tube ? other->tube == g->tube : namespace_of(m, other) == namespace_of(m, g));
    }
    return n;
}

static bool
goes_before(const struct model *m, const struct model_gate *a, const struct model_gate *b)
{
    if (a->tube == b->tube) {
        return a->backoff_end != b->backoff_end ? a->backoff_end < b->backoff_end
                                                : grants_of(a) < grants_of(b);
    }
    bool are_neighbors = namespace_of(m, a) == namespace_of(m, b);
    uint64_t x = count_beside(m, a, are_neighbors), y = count_beside(m, b, are_neighbors);
    return x != y          ? x > y
           : are_neighbors ? a->tube->number < b->tube->number
                           : cb_schedule_compare_names(model_usage(m, namespace_of(m, a)).name,
                                                       model_usage(m, namespace_of(m, b)).name) < 0;
}

void model_gates_forget_some(struct model *m)
{
    for (uint32_t step = 0;
         step < m->steps_max && model_exceeds(m, JSM_LIMIT_IDLE_TUBES, 2 * (uint64_t)m->n_gates);
         step++) {
        struct model_gate *first = NULL;
        for (uint32_t i = 0; i < m->n_gates; i++) {
            struct model_gate *g = m->gates[i];
            first = g->pause_end == 0 && (first == NULL || goes_before(m, g, first)) ? g : first;
        }
        if (first == NULL ||
            !model_exceeds(m, JSM_LIMIT_IDLE_TUBES, m->n_gates + model_idle_tubes(m))) {
            return;
        }
        const struct cb_policy_value *key = model_policy(
            m, first->tube, first->n_buckets > 0 ? CB_POLICY_GROUP_RATE : CB_POLICY_GROUP_BACKOFF);
        if (key != NULL) {
            model_count(m, key, CB_ACTION_RATE_FORGOTTEN);
        }
        m->n_gates_forgotten++;
        destroy(m, first);
    }
}
