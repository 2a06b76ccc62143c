/* Policies that hold a tube's jobs back. A closed tube acts as if it were paused.
 *
 * A rate is a sliding window, so no period of its length has more grants than it allows. Grants
 * that are close together share a bucket, which is freed one period after the last of them. */
#include "common/base/cb_math.h"
#include "node/jsm/jsm_internal.h"

#define BUCKETS_PER_PERIOD (JSM_RATE_BUCKETS - 2)

static const struct cb_policy_value *reached_concurrency(const struct jsm_tube *t)
{
    const struct cb_policy_value *limit = cb_policy_get(t->policy, CB_POLICY_CONCURRENCY);
    return limit != NULL && t->n_reserved >= limit->n ? limit : NULL;
}

static const struct cb_policy_value *reached_rate(const struct jsm_tube *t)
{
    const struct cb_policy_value *limit = cb_policy_get(t->policy, CB_POLICY_RATE);
    return limit != NULL && t->rate != NULL && t->rate->sum >= limit->n ? limit : NULL;
}

enum cb_throttle jsm_gate_throttle(const struct jsm_tube *t)
{
    if (reached_concurrency(t) != NULL) {
        return CB_THROTTLE_CONCURRENCY;
    }
    if (reached_rate(t) != NULL) {
        return CB_THROTTLE_RATE;
    }
    /* From this feature level on, a reserve removes the overdue jobs that it meets. */
    const struct jsm_job *best =
        !jsm_has(t->machine, JSM_RULE_RESERVE_EXPIRES) ? jsm_tube_best(t) : NULL;
    return best != NULL && jsm_is_overdue(best) ? CB_THROTTLE_EXPIRING : CB_THROTTLE_NONE;
}

bool jsm_gate_exists(const struct jsm_tube *t)
{
    return cb_policy_get(t->policy, CB_POLICY_CONCURRENCY) != NULL ||
           cb_policy_get(t->policy, CB_POLICY_RATE) != NULL ||
           cb_policy_get(t->policy, CB_POLICY_EXPIRE) != NULL;
}

static void add_grant(struct jsm_tube *t, uint64_t period_ns)
{
    uint64_t now_ns = t->machine->now_ns;
    if (t->rate == NULL) {
        t->rate = cb_account_calloc(&t->machine->memory.rates, sizeof(*t->rate));
    }
    struct jsm_rate *r = t->rate;
    /* The period may have been longer for the earlier buckets, which must end first. */
    uint64_t until_ns =
        cb_max(jsm_time_add(now_ns, period_ns), r->n > 0 ? r->buckets[r->n - 1].until_ns : 0);
    if (r->n == 0 ||
        (r->n < JSM_RATE_BUCKETS && now_ns - r->opened_ns >= period_ns / BUCKETS_PER_PERIOD)) {
        r->buckets[r->n++].count = 0;
        r->opened_ns = now_ns;
    }
    r->buckets[r->n - 1].until_ns = until_ns;
    r->buckets[r->n - 1].count++;
    r->sum++;
    jsm_mark(t->machine, &t->stored);
    if (r->n == 1) {
        jsm_tube_update_timer(t);
    }
}

void jsm_gate_granted(struct jsm_tube *t)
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

void jsm_gate_shorten(struct jsm_tube *t)
{
    const struct cb_policy_value *rate = cb_policy_get(t->policy, CB_POLICY_RATE);
    if (rate == NULL || t->rate == NULL) {
        return;
    }
    uint64_t last_ns = jsm_time_add(t->machine->now_ns, rate->second * CB_NS_PER_S);
    struct jsm_rate *r = t->rate;
    if (r->buckets[r->n - 1].until_ns > last_ns) {
        for (uint32_t i = 0; i < r->n; i++) {
            r->buckets[i].until_ns = cb_min(r->buckets[i].until_ns, last_ns);
        }
        jsm_mark(t->machine, &t->stored);
        jsm_tube_update_timer(t);
    }
}

/* Frees the first `n` buckets. May end the tube. */
static void free_buckets(struct jsm_tube *t, uint32_t n)
{
    struct jsm *m = t->machine;
    struct jsm_rate *r = t->rate;
    for (uint32_t i = 0; i < n; i++) {
        r->sum -= r->buckets[i].count;
    }
    r->n -= n;
    memmove(&r->buckets[0], &r->buckets[n], r->n * sizeof(r->buckets[0]));
    if (cb_heap_node_is_in(&t->idle)) {
        cb_heap_update(&m->idle_tubes, &t->idle);
    }
    if (r->n == 0) {
        t->rate = NULL;
        jsm_tube_review(t);
        cb_account_free(&m->memory.rates, r, sizeof(*r));
    }
    jsm_mark(m, &t->stored);
    jsm_tube_update_timer(t);
    jsm_gate_recheck(t);
    jsm_tube_end_if_unused(t);
}

void jsm_gate_refill(struct jsm_tube *t)
{
    free_buckets(t, 1);
}

/* The tube with the fewest grants goes first, because its rate can be exceeded by the least. */
bool jsm_gate_idle_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_tube *x = CB_CONTAINER(a, const struct jsm_tube, idle);
    const struct jsm_tube *y = CB_CONTAINER(b, const struct jsm_tube, idle);
    if (x->rate->sum != y->rate->sum) {
        return x->rate->sum < y->rate->sum;
    }
    return x->rate->opened_ns != y->rate->opened_ns ? x->rate->opened_ns < y->rate->opened_ns
                                                    : x->id < y->id;
}

void jsm_gate_forget_idle(struct jsm *m)
{
    for (uint32_t n = 0; n < m->steps_max && jsm_has(m, JSM_RULE_IDLE_TUBE_LIMIT) &&
                         jsm_exceeds(m, JSM_LIMIT_IDLE_TUBES, m->idle_tubes.len);
         n++) {
        struct jsm_tube *t = CB_CONTAINER(cb_heap_top(&m->idle_tubes), struct jsm_tube, idle);
        const struct cb_policy_value *rate = cb_policy_get(t->policy, CB_POLICY_RATE);
        if (rate != NULL) {
            jsm_policy_count(m, rate, CB_ACTION_RATE_FORGOTTEN);
        }
        free_buckets(t, t->rate->n);
    }
}

void jsm_gate_recheck(struct jsm_tube *t)
{
    if (!cb_list_is_linked(&t->recheck)) {
        cb_list_push_back(&t->machine->recheck, &t->recheck);
    }
}

void jsm_gate_level_raised(struct jsm *m)
{
    for (uint32_t i = 0; jsm_has(m, JSM_RULE_RESERVE_EXPIRES) && i < m->n_tubes; i++) {
        if (m->tubes[i]->policy != NULL && m->tubes[i]->waiters.len > 0) {
            jsm_gate_recheck(m->tubes[i]);
        }
    }
}

void jsm_gate_serve(struct jsm *m)
{
    while (!cb_list_is_empty(&m->recheck)) {
        uint32_t n_unmatched = m->unmatched.len;
        struct cb_list *link;
        while ((link = cb_list_first(&m->recheck)) != NULL) {
            cb_list_remove(link);
            jsm_tube_note(CB_CONTAINER(link, struct jsm_tube, recheck));
        }
        if (m->unmatched.len > n_unmatched) {
            jsm_match(m);
        }
    }
}

void jsm_rate_encode(const struct jsm_rate *rate, struct cb_buf *out)
{
    cb_put_varint(out, rate->opened_ns);
    cb_put_varint(out, rate->n);
    for (uint32_t i = 0; i < rate->n; i++) {
        cb_put_varint(out, rate->buckets[i].until_ns);
        cb_put_varint(out, rate->buckets[i].count);
    }
}

bool jsm_rate_decode(struct cb_reader *r, struct jsm_rate *rate)
{
    *rate = (struct jsm_rate){.opened_ns = cb_get_varint(r)};
    rate->n = (uint32_t)cb_get_varint_max(r, JSM_RATE_BUCKETS);
    for (uint32_t i = 0; i < rate->n; i++) {
        rate->buckets[i].until_ns = cb_get_varint_max(r, JSM_NEVER - 1);
        rate->buckets[i].count = cb_get_varint_max(r, UINT64_MAX / JSM_RATE_BUCKETS);
        rate->sum += rate->buckets[i].count;
    }
    return rate->n > 0;
}
