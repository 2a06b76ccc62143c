#include "node/jsm/features/throttle.h"

#include "node/jsm/features/activity.h"
#include "node/jsm/features/policy.h"

static const struct cb_policy_value *reached_concurrency(const struct jsm_tube *t)
{
    const struct cb_policy_value *limit = cb_policy_get(t->policy, CB_POLICY_CONCURRENCY);
    return limit != NULL && t->n_reserved >= limit->n ? limit : NULL;
}

static const struct cb_policy_value *reached_rate(const struct jsm_tube *t)
{
    const struct cb_policy_value *limit = cb_policy_get(t->policy, CB_POLICY_RATE);
    return limit != NULL && t->rate != NULL && t->rate->grants.sum >= limit->n ? limit : NULL;
}

enum cb_throttle jsm_throttle_of(const struct jsm_tube *t)
{
    if (reached_concurrency(t) != NULL) {
        return CB_THROTTLE_CONCURRENCY;
    }
    return reached_rate(t) != NULL ? CB_THROTTLE_RATE : CB_THROTTLE_NONE;
}

uint64_t jsm_throttle_limit_grants(const struct jsm_tube *t, uint64_t n)
{
    const struct cb_policy_value *slots = cb_policy_get(t->policy, CB_POLICY_CONCURRENCY);
    const struct cb_policy_value *rate = cb_policy_get(t->policy, CB_POLICY_RATE);
    if (slots != nullptr) {
        n = cb_min(n, cb_excess(slots->n, t->n_reserved));
    }
    if (rate != nullptr) {
        n = cb_min(n, cb_excess(rate->n, t->rate != nullptr ? t->rate->grants.sum : 0));
    }
    return n;
}

void jsm_throttle_may_end(struct jsm_tube *t)
{
    if (t->policy != NULL && jsm_throttle_of(t) != CB_THROTTLE_NONE) {
        jsm_activity_was_closed(t, jsm_throttle_of(t));
    }
}

/* ---- recent grants ---- */

static struct jsm_rate *create_rate(struct jsm_tube *t)
{
    t->rate = cb_account_calloc(&t->machine->memory.rates, sizeof(*t->rate));
    t->rate->tube = t;
    jsm_timer_init(&t->rate->timer);
    cb_heap_node_init(&t->rate->idle);
    return t->rate;
}

void jsm_throttle_tube_fini(struct jsm_tube *t)
{
    if (t->rate != NULL) {
        CB_ASSERT(!cb_heap_node_is_in(&t->rate->idle));
        jsm_timer_cancel(t->machine, &t->rate->timer);
        cb_account_free(&t->machine->memory.rates, t->rate, sizeof(*t->rate));
        t->rate = NULL;
    }
}

static void update_timer(struct jsm_rate *r)
{
    jsm_timer_set(r->tube->machine, &r->timer, r->grants.buckets[0].stamp_ns, JSM_DUE_RATE,
                  r->tube->id);
}

static void add_grant(struct jsm_tube *t, uint64_t period_ns)
{
    uint64_t now_ns = t->machine->now_ns;
    struct jsm_rate *r = t->rate != NULL ? t->rate : create_rate(t);
    jsm_grants_add(&r->grants, now_ns, period_ns, jsm_time_add(now_ns, period_ns));
    jsm_mark(t->machine, &t->stored);
    if (r->grants.n == 1) {
        update_timer(r);
    }
}

void jsm_throttle_count_grant(struct jsm_tube *t)
{
    const struct cb_policy_value *rate = cb_policy_get(t->policy, CB_POLICY_RATE);
    if (rate != NULL) {
        add_grant(t, rate->second * CB_NS_PER_S);
    }
    const struct cb_policy_value *reached = reached_concurrency(t);
    reached = reached != NULL ? reached : reached_rate(t);
    if (reached != NULL) {
        jsm_policy_count(t->machine, reached, CB_ACTION_THROTTLED);
    }
}

void jsm_throttle_refund(struct jsm_tube *t, uint64_t granted_ns)
{
    const struct cb_policy_value *rate = cb_policy_get(t->policy, CB_POLICY_RATE);
    if (rate == NULL || t->rate == NULL) {
        return;
    }
    uint64_t end_ns = jsm_time_add(granted_ns, rate->second * CB_NS_PER_S);
    if (end_ns > t->machine->now_ns && jsm_grants_refund(&t->rate->grants, end_ns)) {
        jsm_mark(t->machine, &t->stored);
    }
}

void jsm_throttle_shorten(struct jsm_tube *t)
{
    if (t->rate != NULL) {
        jsm_activity_was_closed(t, 0); /* the old rate may have been reached */
    }
    const struct cb_policy_value *rate = cb_policy_get(t->policy, CB_POLICY_RATE);
    if (rate == NULL || t->rate == NULL || !jsm_has(t->machine, JSM_RULE_SHORTEN_RATE)) {
        return;
    }
    uint64_t last_ns = jsm_time_add(t->machine->now_ns, rate->second * CB_NS_PER_S);
    struct jsm_rate *r = t->rate;
    if (r->grants.buckets[r->grants.n - 1].stamp_ns > last_ns) {
        for (uint32_t i = 0; i < r->grants.n; i++) {
            r->grants.buckets[i].stamp_ns = cb_min(r->grants.buckets[i].stamp_ns, last_ns);
        }
        jsm_mark(t->machine, &t->stored);
        update_timer(r);
    }
}

/* Frees the first `n` buckets. May end the tube. */
static void free_buckets(struct jsm_rate *r, uint32_t n)
{
    struct jsm_tube *t = r->tube;
    jsm_throttle_may_end(t);
    jsm_grants_free(&r->grants, n);
    if (cb_heap_node_is_in(&r->idle)) {
        cb_heap_update(&t->machine->idle_tubes, &r->idle);
    }
    if (r->grants.n > 0) {
        update_timer(r);
    } else {
        jsm_tube_update_use(t);
        jsm_throttle_tube_fini(t);
    }
    jsm_mark(t->machine, &t->stored);
    jsm_tube_recheck(t);
    jsm_tube_end_if_unused(t);
}

void jsm_throttle_refill(struct jsm_timer *timer)
{
    free_buckets(CB_CONTAINER(timer, struct jsm_rate, timer), 1);
}

/* ---- tubes that exist only for their grants ---- */

/* The tube with the fewest grants goes first, because its rate can be exceeded by the least. */
static bool idle_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_rate *x = CB_CONTAINER(a, const struct jsm_rate, idle);
    const struct jsm_rate *y = CB_CONTAINER(b, const struct jsm_rate, idle);
    if (x->grants.sum != y->grants.sum) {
        return x->grants.sum < y->grants.sum;
    }
    return x->grants.opened_ns != y->grants.opened_ns ? x->grants.opened_ns < y->grants.opened_ns
                                                      : x->tube->id < y->tube->id;
}

void jsm_throttle_init(struct jsm *m)
{
    cb_heap_init(&m->idle_tubes, idle_less, &m->memory.rates);
}

void jsm_throttle_fini(struct jsm *m)
{
    cb_heap_fini(&m->idle_tubes);
}

void jsm_throttle_set_idle(struct jsm_tube *t, bool is_idle)
{
    if (is_idle) {
        cb_heap_insert(&t->machine->idle_tubes, &t->rate->idle);
    } else {
        cb_heap_remove(&t->machine->idle_tubes, &t->rate->idle);
    }
}

void jsm_throttle_forget_idle(struct jsm *m, uint64_t n_gates)
{
    for (uint32_t n = 0; n < m->steps_max && jsm_has(m, JSM_RULE_IDLE_TUBE_LIMIT) &&
                         jsm_exceeds_rates(m, m->idle_tubes.len, n_gates);
         n++) {
        struct jsm_rate *r = CB_CONTAINER(cb_heap_top(&m->idle_tubes), struct jsm_rate, idle);
        const struct cb_policy_value *rate = cb_policy_get(r->tube->policy, CB_POLICY_RATE);
        if (rate != NULL) {
            jsm_policy_count(m, rate, CB_ACTION_RATE_FORGOTTEN);
        }
        free_buckets(r, r->grants.n);
    }
}

/* ---- in a tube's record ---- */

bool jsm_rate_load(struct cb_reader *r, struct jsm_tube *t)
{
    struct jsm_rate *rate = create_rate(t);
    jsm_grants_decode(&rate->grants, r);
    update_timer(rate);
    return rate->grants.n > 0;
}
