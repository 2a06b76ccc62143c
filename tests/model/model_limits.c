/* Limits on what clients can grow (model.h, M). */
#include "common/base/cb_math.h"
#include "common/base/cb_tube_list.h"
#include "model/model_work.h"

struct jsm_limits model_small_bounds(struct cb_rng *rng)
{
    static const uint64_t range[JSM_LIMIT_END][2] = {
        [JSM_LIMIT_WATCHES] = {17, 20},    [JSM_LIMIT_ALL_WATCHES] = {10, 40},
        [JSM_LIMIT_TUBES] = {2, 8},        [JSM_LIMIT_IDLE_TUBES] = {0, 3},
        [JSM_LIMIT_REMEMBERED] = {1, 12},  [JSM_LIMIT_OPEN_PUTS] = {1, 4},
        [JSM_LIMIT_STANDBYS] = {0, 1},     [JSM_LIMIT_STANDBY_BYTES] = {0, 100},
        [JSM_LIMIT_RESULTS] = {4, 16},     [JSM_LIMIT_RESULT_BYTES] = {200, 4000},
        [JSM_LIMIT_BLAMED_JOBS] = {1, 3},  [JSM_LIMIT_BULK_KICKS] = {1, 2},
        [JSM_LIMIT_SCHEDULES] = {2, 4},    [JSM_LIMIT_SCHEDULE_BYTES] = {250, 500},
        [JSM_LIMIT_GROUP_PAUSES] = {1, 2}, [JSM_LIMIT_PATTERN_PAUSES] = {1, 2},
    };
    struct jsm_limits b = jsm_default_limits;
    for (unsigned i = 0; i < JSM_LIMIT_END; i++) {
        if (cb_rng_chance(rng, 3, 4)) {
            b.max[i] = range[i][0] + cb_rng_below(rng, range[i][1] - range[i][0] + 1);
        }
    }
    b.few_watches = CB_TUBE_LIST_WATCHED_MAX; /* a proxy accepts so many by itself */
    b.watches_per_step = 2 + (uint32_t)cb_rng_below(rng, 4);
    return b;
}

static uint64_t limit_of(const struct model *m, enum jsm_limit bound)
{
    const uint64_t quotas[JSM_LIMIT_END] = {[JSM_LIMIT_ALL_WATCHES] = m->quotas.watches,
                                            [JSM_LIMIT_REMEMBERED] = m->quotas.remembered,
                                            [JSM_LIMIT_IDLE_TUBES] = m->quotas.idle_tubes};
    return cb_min(m->bounds.max[bound], quotas[bound] != 0 ? quotas[bound] : UINT64_MAX);
}

bool model_exceeds(const struct model *m, enum jsm_limit bound, uint64_t n)
{
    return n > limit_of(m, bound);
}

/* ---- watches ---- */

bool model_may_watch(const struct model *m, const struct model_conn *c, struct cb_span tube)
{
    uint64_t all = 0;
    for (uint32_t i = 0; i < m->n_conns; i++) {
        all += m->conns[i]->n_watched;
    }
    if (m->level < JSM_LEVEL_RECEIPTS || model_watches(c, model_tube(m, tube)) ||
        c->n_watched < CB_TUBE_LIST_WATCHED_MAX) {
        return true;
    }
    bool has_few = c->n_watched < m->bounds.few_watches;
    uint64_t limit = limit_of(m, JSM_LIMIT_ALL_WATCHES) * (has_few ? 5 : 4) / 4;
    uint64_t held = model_usage(m, model_namespace_of(m, model_span(c->used->name))).watches;
    return !(model_is_crowded(m, all + 1, limit) && model_is_large(held + 1, limit)) &&
           (has_few || !(model_exceeds(m, JSM_LIMIT_WATCHES, c->n_watched + 1) || all + 1 > limit));
}

uint32_t model_watch_steps(const struct model *m, const struct model_conn *c)
{
    return m->level >= JSM_LEVEL_RECEIPTS ? c->n_watched / m->bounds.watches_per_step : 0;
}

void model_charge_watches(struct model *m, const struct model_conn *c, uint32_t times)
{
    m->steps = (uint32_t)cb_excess(m->steps, (uint64_t)times * model_watch_steps(m, c));
}

/* ---- tubes ---- */

static bool has_clients(const struct model *m, const struct model_tube *t)
{
    struct jsm_tube_view v;
    model_view_tube(m, t, &v);
    return v.using_ + v.watching > 0;
}

static bool has_jobs(const struct model *m, const struct model_tube *t)
{
    bool has = false;
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        has |= m->jobs[i]->tube == t;
    }
    return has;
}

bool model_has_kept_pause(const struct model_tube *t)
{
    return t->is_pause_kept || (t->pause > 0 && t->cmd_pause_tube == 0);
}

static bool is_idle(const struct model *m, const struct model_tube *t)
{
    return t->n_buckets > 0 && t->n_gates == 0 && t != m->tubes[0] && !t->is_namespace &&
           !model_has_kept_pause(t) && !has_jobs(m, t) && !has_clients(m, t);
}

/* Counts those of all namespaces, or those of the namespace of the tube `beside`. */
static uint32_t count_tubes_of_jobs(const struct model *m, struct cb_span beside)
{
    const struct model_tube *first = model_namespace_of(m, beside);
    uint32_t n = 0;
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        const struct model_tube *t = m->tubes[i];
        n += !has_clients(m, t) && !is_idle(m, t) &&
             (beside.len == 0 || model_namespace_of(m, model_span(t->name)) == first);
    }
    return n;
}

static bool is_one_too_many(const struct model *m, struct cb_span name)
{
    uint64_t limit = limit_of(m, JSM_LIMIT_TUBES);
    if (2 * (m->n_tubes + 1) <= limit) {
        return false; /* saves the counting */
    }
    uint64_t n = count_tubes_of_jobs(m, CB_SPAN_NULL) + 1;
    return n > limit || (model_is_crowded(m, n, limit) &&
                         model_is_large(count_tubes_of_jobs(m, name) + 1, limit));
}

bool model_has_too_many_tubes(const struct model *m, const struct model_tube *t)
{
    return m->level >= JSM_LEVEL_RECEIPTS && is_one_too_many(m, model_span(t->name)) &&
           !has_jobs(m, t);
}

bool model_refuses_tube(const struct model *m, struct cb_span name)
{
    return m->level >= JSM_LEVEL_RECEIPTS && model_tube(m, name) == NULL &&
           (m->short_of_space
                ? model_exceeds(m, JSM_LIMIT_TUBES,
                                (count_tubes_of_jobs(m, CB_SPAN_NULL) + 1) * UINT64_C(1000))
                : is_one_too_many(m, name));
}

bool model_refuses_kept_pause(const struct model *m, struct cb_span name)
{
    const struct model_tube *t = model_tube(m, name);
    const struct model_tube *first = model_namespace_of(m, name);
    if (t != NULL && (model_has_kept_pause(t) || has_jobs(m, t))) {
        return false;
    }
    return (t == NULL ? model_refuses_tube(m, name) : is_one_too_many(m, name)) ||
           (first != NULL && first->max_jobs != 0 &&
            count_tubes_of_jobs(m, name) > first->max_jobs);
}

static uint64_t grants_of(const struct model_tube *t)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < t->n_buckets; i++) {
        n += t->buckets[i].count;
    }
    return n;
}

static bool goes_before(const struct model_tube *a, const struct model_tube *b)
{
    if (grants_of(a) != grants_of(b)) {
        return grants_of(a) < grants_of(b);
    }
    return a->bucket_opened != b->bucket_opened ? a->bucket_opened < b->bucket_opened
                                                : a->number < b->number;
}

uint64_t model_idle_tubes(const struct model *m)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        n += is_idle(m, m->tubes[i]);
    }
    return n;
}

void model_forget_idle_tubes(struct model *m)
{
    for (uint32_t step = 0; m->level >= JSM_LEVEL_RECEIPTS && step < m->steps_max &&
                            model_exceeds(m, JSM_LIMIT_IDLE_TUBES, m->n_tubes + m->n_gates);
         step++) {
        struct model_tube *first = NULL;
        uint64_t n = 0;
        for (uint32_t i = 0; i < m->n_tubes; i++) {
            struct model_tube *t = m->tubes[i];
            if (is_idle(m, t)) {
                n++;
                first = first == NULL || goes_before(t, first) ? t : first;
            }
        }
        if (first == NULL || !model_exceeds(m, JSM_LIMIT_IDLE_TUBES, n + cb_min(n, m->n_gates))) {
            return;
        }
        if (model_policy(m, first, CB_POLICY_RATE) != NULL) {
            model_count(m, model_policy(m, first, CB_POLICY_RATE), CB_ACTION_RATE_FORGOTTEN);
        }
        m->n_rates_forgotten++;
        first->n_buckets = 0;
        model_tube_maybe_die(m, first);
    }
}
