/* Decides which job of a tube with groups runs next.
 *
 * Each group offers one job. The most urgent priority wins, then the group whose workers hold the
 * fewest jobs, and then the one that has waited longest: since its last turn, or since that job's
 * put if that was later. Without turns, only the priority and the put count. */
#include "node/jsm/features/activity.h"
#include "node/jsm/features/edit.h"
#include "node/jsm/features/group.h"
#include "node/jsm/seam/seam.h"

struct jsm_group_rules jsm_group_rules(const struct jsm_tube *t)
{
    const struct cb_policy_value *limit = cb_policy_get(t->policy, CB_POLICY_GROUP_CONCURRENCY);
    if (cb_policy_get(t->policy, CB_POLICY_GROUP) == NULL) {
        return (struct jsm_group_rules){0};
    }
    const struct cb_policy_value *rate = cb_policy_get(t->policy, CB_POLICY_GROUP_RATE);
    bool takes_turns = cb_policy_get(t->policy, CB_POLICY_TURNS) == NULL;
    bool is_ordered = cb_policy_is_ordered(t->policy);
    return (struct jsm_group_rules){
        .takes_turns = takes_turns,
        .is_ordered = is_ordered,
        .counts_held = takes_turns && jsm_has(t->machine, JSM_RULE_FEWEST_HELD_FIRST),
        .expires_all = is_ordered && jsm_has(t->machine, JSM_RULE_ORDERED_JOBS_EXPIRE),
        .backs_off = cb_policy_get(t->policy, CB_POLICY_GROUP_BACKOFF) != NULL,
        .max_grants = rate != NULL ? (uint32_t)rate->n : 0,
        .limit = is_ordered      ? 1
                 : limit != NULL ? (uint32_t)limit->n
                                 : 0};
}

bool jsm_rank_less(const struct jsm_rank *x, const struct jsm_rank *y)
{
    if (x->is_throttled != y->is_throttled) {
        return y->is_throttled;
    }
    if (x->pri != y->pri) {
        return x->pri < y->pri;
    }
    if (x->n_held != y->n_held) {
        return x->n_held < y->n_held;
    }
    return x->turn.last_id != y->turn.last_id ? x->turn.last_id < y->turn.last_id
                                              : x->turn.seq < y->turn.seq;
}

bool jsm_group_rank_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return jsm_rank_less(&CB_CONTAINER(a, struct jsm_group, by_rank)->rank,
                         &CB_CONTAINER(b, struct jsm_group, by_rank)->rank);
}

bool jsm_group_offer_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_group *x = CB_CONTAINER(a, struct jsm_group, by_offer);
    const struct jsm_group *y = CB_CONTAINER(b, struct jsm_group, by_offer);
    return x->rank.pri != y->rank.pri ? x->rank.pri < y->rank.pri : x->offer_id < y->offer_id;
}

bool jsm_group_blocked_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, struct jsm_group, by_blocked)->blocked_ns <
           CB_CONTAINER(b, struct jsm_group, by_blocked)->blocked_ns;
}

/* Returns the group's job that may run now, or NULL. */
static struct jsm_job *offer_of(const struct jsm_group *g)
{
    const struct jsm_group_rules *rules = &g->tube->groups->rules;
    const struct cb_heap *ready = jsm_group_ready(g);
    if (ready->len == 0 || g->n_closed > 0 || (rules->limit != 0 && g->n_held >= rules->limit)) {
        return NULL;
    }
    struct jsm_job *j =
        rules->is_ordered && ready == &g->ready ? jsm_group_first(g) : jsm_job_of(ready->nodes[0]);
    CB_ASSERT(j != NULL);
    return j->stored_state == CB_STATE_READY ? j : NULL;
}

static struct jsm_rank rank_of(const struct jsm_job *offer, struct jsm_turn served, uint64_t n_held)
{
    if (offer == NULL) {
        return (struct jsm_rank){.is_throttled = true};
    }
    const struct jsm_group_rules *rules = &offer->tube->groups->rules;
    bool had_turn = rules->takes_turns && served.last_id >= offer->id;
    return (struct jsm_rank){.pri = offer->pri,
                             .n_held = rules->counts_held ? (uint32_t)n_held : 0,
                             .turn = had_turn ? served : (struct jsm_turn){.last_id = offer->id}};
}

struct jsm_rank jsm_ungrouped_rank(const struct jsm_tube *t)
{
    return rank_of(jsm_job_of(cb_heap_top(&t->ready)), t->groups->served,
                   cb_excess(t->n_reserved, t->groups->n_reserved));
}

/* A job that fails again and again is ready for a part of the time, and blocks all along. */
static void rank_blocked(struct jsm_group *g)
{
    bool has_waiters =
        (g->tube->groups->rules.is_ordered && g->first.len > 1) || jsm_last_jobs_are_blocked(g);
    const struct jsm_job *j = has_waiters ? jsm_group_first(g) : NULL;
    bool is_blocked = j != NULL && (j->stored_state != CB_STATE_READY || jsm_runs_of(j) > 0);
    if (is_blocked) {
        g->blocked_ns = (int64_t)(g->started_ns != 0 ? g->started_ns : j->created_ns);
    }
    cb_heap_set(&g->tube->groups->blocked, &g->by_blocked, is_blocked);
}

static void rank_closed(struct jsm_group *g)
{
    uint32_t n_closed = g->gate != NULL && jsm_ask_is_closed(g->gate) ? jsm_group_ready(g)->len : 0;
    if (n_closed != g->n_closed) {
        g->n_closed = n_closed;
        cb_heap_set(&g->tube->groups->closed, &g->by_closed, n_closed > 0);
    }
}

static enum jsm_group_flow flow_of(const struct jsm_group *g)
{
    if (g->gate != NULL && jsm_ask_is_closed(g->gate)) {
        return JSM_GROUP_CLOSED;
    }
    if (!g->tube->groups->rules.is_ordered || g->offer_id != 0 || g->ready.len == 0) {
        return JSM_GROUP_OPEN;
    }
    const struct jsm_job *first = jsm_group_first(g);
    bool has_stopped = first != NULL && (first->stored_state == CB_STATE_DELAYED ||
                                         first->stored_state == CB_STATE_BURIED);
    return has_stopped ? JSM_GROUP_STOPPED : JSM_GROUP_IN_ORDER;
}

static void count_reservable(struct jsm_group *g)
{
    struct jsm_groups *groups = g->tube->groups;
    uint64_t n = g->offer_id != 0 ? jsm_group_ready(g)->len : 0;
    if (groups->rules.limit != 0) {
        n = cb_min(n, cb_excess(groups->rules.limit, g->n_held));
    }
    if (groups->rules.max_grants != 0) {
        uint64_t grants = g->gate != nullptr ? jsm_ask_recent_grants(g->gate) : 0;
        n = cb_min(n, cb_excess(groups->rules.max_grants, grants));
    }
    groups->n_reservable += n - g->n_reservable;
    g->n_reservable = (uint32_t)n;
}

uint64_t jsm_groups_reservable(const struct jsm_tube *t)
{
    struct jsm_groups *groups = t->groups;
    if (groups->must_recount) {
        CB_LIST_FOREACH(it, &groups->all)
        {
            count_reservable(CB_CONTAINER(it, struct jsm_group, link));
        }
        groups->must_recount = false;
    }
    return groups->n_reservable;
}

void jsm_group_rank(struct jsm_group *g)
{
    struct jsm_groups *groups = g->tube->groups;
    if (g->batch != NULL) {
        jsm_last_jobs_count(g);
    }
    rank_closed(g);
    const struct jsm_job *offer = offer_of(g);
    const struct jsm_rank rank = rank_of(offer, g->served, g->n_held);
    uint64_t offer_id = offer != NULL ? offer->id : 0;
    bool has_new_offer = offer_id != g->offer_id || rank.pri != g->rank.pri;
    bool was_in = cb_heap_node_is_in(&g->by_rank);
    uint32_t n_ready = jsm_group_ready(g)->len;
    bool belongs = n_ready > 0;
    if (was_in != belongs || jsm_rank_less(&rank, &g->rank) || jsm_rank_less(&g->rank, &rank)) {
        groups->n_throttled -= was_in && g->rank.is_throttled;
        groups->n_throttled += belongs && rank.is_throttled;
        g->rank = rank;
        cb_heap_set(&groups->by_rank, &g->by_rank, belongs);
    }
    if (has_new_offer) {
        if (groups->by_offer.len + g->tube->ready.len == 0) {
            bool had_jobs = g->tube->n_ready > 1 + groups->n_held_last;
            jsm_activity_was_closed(g->tube, had_jobs ? JSM_THROTTLE_GROUP : 0);
        }
        g->offer_id = offer_id;
        cb_heap_set(&groups->by_offer, &g->by_offer, offer != NULL);
    }
    rank_blocked(g);
    count_reservable(g);
    jsm_activity_count_group(g->tube, &g->count, n_ready, flow_of(g));
    jsm_group_return_spared(g);
}

static const struct jsm_group *top_group(const struct jsm_tube *t)
{
    const struct cb_heap_node *top = cb_heap_top(&t->groups->by_rank);
    return top != NULL ? CB_CONTAINER(top, struct jsm_group, by_rank) : NULL;
}

struct jsm_job *jsm_groups_next(const struct jsm_tube *t)
{
    if (t->groups->n_stale > 0) {
        return NULL;
    }
    const struct jsm_group *g = top_group(t);
    const struct jsm_rank ungrouped = jsm_ungrouped_rank(t);
    return g != NULL && jsm_rank_less(&g->rank, &ungrouped) ? offer_of(g)
                                                            : jsm_job_of(cb_heap_top(&t->ready));
}

struct jsm_job *jsm_groups_oldest(const struct jsm_tube *t)
{
    const struct cb_heap_node *top = cb_heap_top(&t->groups->by_offer);
    struct jsm_job *j =
        top != NULL ? offer_of(CB_CONTAINER(top, struct jsm_group, by_offer)) : NULL;
    struct jsm_job *ungrouped = jsm_job_of(cb_heap_top(&t->ready));
    return j != NULL && (ungrouped == NULL || jsm_ready_less(&j->node, &ungrouped->node))
               ? j
               : ungrouped;
}

struct jsm_job *jsm_groups_peek(const struct jsm_tube *t)
{
    const struct jsm_group *g = top_group(t);
    struct jsm_job *j = jsm_groups_next(t);
    if (j == NULL) {
        j = jsm_job_of(cb_heap_top(g != NULL ? jsm_group_ready(g) : &t->ready));
    }
    if (j == NULL) {
        j = jsm_tube_first_ready(t);
    }
    if (j == NULL && t->groups->n_held_last > 0) {
        j = jsm_job_of(
            CB_CONTAINER(t->groups->holding.next, struct jsm_last_jobs, holding)->ready.nodes[0]);
    }
    return j;
}

void jsm_group_take_turn(const struct jsm_job *j)
{
    struct jsm *m = j->tube->machine;
    const struct jsm_member *member = jsm_member_of(j);
    const struct jsm_turn now = {.last_id = m->next_job_id - 1, .seq = j->seq};
    if (member == NULL) {
        j->tube->groups->served = now;
        jsm_mark(m, &j->tube->groups->stored);
        return;
    }
    struct jsm_group *g = member->group;
    g->id = g->id != 0 ? g->id : j->seq;
    g->served = now;
    /* An edit of a later job must not restart the time for which the group has been blocked. */
    bool is_behind = g->first.len > 0 && jsm_group_first(g) != j;
    if (jsm_runs_of(j) == 1 && !(is_behind && jsm_edit_is_possible(j))) {
        g->started_ns = m->now_ns;
    }
    jsm_mark(m, &g->stored);
}

/* ---- new rules ---- */

bool jsm_groups_stale_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, struct jsm_groups, stale)->tube->id <
           CB_CONTAINER(b, struct jsm_groups, stale)->tube->id;
}

static bool are_equal(struct jsm_group_rules a, struct jsm_group_rules b)
{
    return a.takes_turns == b.takes_turns && a.is_ordered == b.is_ordered &&
           a.counts_held == b.counts_held && a.expires_all == b.expires_all && a.limit == b.limit;
}

void jsm_groups_update_rules(struct jsm_tube *t, bool has_a_gate)
{
    t->groups->must_recount |= jsm_group_rules(t).max_grants != t->groups->rules.max_grants;
    struct jsm *m = t->machine;
    struct jsm_groups *groups = t->groups;
    const struct jsm_group_rules old = groups->rules;
    groups->rules = jsm_group_rules(t);
    if (!are_equal(old, groups->rules)) {
        groups->unordered_ns = old.is_ordered ? m->now_ns : groups->unordered_ns;
    } else if (!has_a_gate || old.max_grants == groups->rules.max_grants) {
        return;
    }
    groups->n_stale = groups->by_size.len;
    cb_heap_set(&m->all_groups->stale, &groups->stale, true);
    jsm_mark(m, &groups->stored);
}

/* Members list their groups in different orders. Only the number of steps is replicated, and the
 * tube hands out no job until the last one. */
void jsm_groups_catch_up(struct jsm *m)
{
    for (; m->steps > 0 && m->all_groups->stale.len > 0; m->steps--) {
        struct jsm_groups *groups =
            CB_CONTAINER(m->all_groups->stale.nodes[0], struct jsm_groups, stale);
        struct jsm_group *g = CB_CONTAINER(groups->all.next, struct jsm_group, link);
        cb_list_remove(&g->link);
        cb_list_push_back(&groups->all, &g->link);
        jsm_group_rank(g);
        jsm_mark(m, &groups->stored);
        if (--groups->n_stale == 0) {
            cb_heap_remove(&m->all_groups->stale, &groups->stale);
            jsm_tube_recheck(groups->tube);
        }
    }
}
