/* The invariants of each feature. */
#include "node/jsm/features/activity.h"
#include "node/jsm/features/activity_hosts.h"
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/event.h"
#include "node/jsm/features/expiry.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/failure_origin.h"
#include "node/jsm/features/gate.h"
#include "node/jsm/features/keep.h"
#include "node/jsm/features/lease.h"
#include "node/jsm/features/namespace.h"
#include "node/jsm/features/pause_pattern.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/restore.h"
#include "node/jsm/features/schedule.h"
#include "node/jsm/features/throttle.h"
#include "node/jsm/features/unique.h"
#include "node/jsm/features/window.h"
#include "node/jsm/index/idset.h"
#include "support/jsm_check_internal.h"

#define FOREACH_TUBE(t, m)                                                                         \
    for (struct jsm_tube *const *at = (m)->tubes, *t;                                              \
         at != NULL && at < (m)->tubes + (m)->n_tubes && (t = *at) != NULL; at++)
#define FOREACH_JOB(j, t)                                                                          \
    for (const struct jsm_job *j = check_next_job(t, NULL); j != NULL; j = check_next_job(t, j))

static void check_extras(struct check *c)
{
    FOREACH_TUBE(t, c->m)
    {
        FOREACH_JOB(j, t)
        {
            const struct jsm_extras *x = jsm_extras_of(j);
            check_block(&c->memory.jobs, j->extras != NULL ? sizeof(*x) + x->key_len : 0);
            check_block(&c->memory.jobs,
                        x->keep_name != NULL ? sizeof(*x->keep_name) + x->keep_name->len : 0);
            CHECK(c, (j->extras == NULL || x->job == j) && x->attempts_before <= x->attempts);
        }
    }
}

static void check_policies(struct check *c)
{
    const struct jsm_policies *p = c->m->policies;
    check_block(&c->memory.jobs, sizeof(*p));
    check_block(&c->memory.jobs, p->counts != NULL ? (p->set.n + 1) * sizeof(*p->counts) : 0);
    check_stored(c, &p->stored, p->version > 0);
    for (uint32_t i = 0; p->counts != NULL && i < p->set.n; i++) {
        check_stored(c, &p->counts[i].stored, false);
    }
    FOREACH_TUBE(t, c->m)
    {
        CHECK(c, t->policy == jsm_policy_for(c->m, jsm_tube_name(t)));
    }
}

static void check_activities(struct check *c)
{
    const struct jsm_activities *all = c->m->activities;
    uint64_t n = 0;
    FOREACH_TUBE(t, c->m)
    {
        CHECK(c, t->activity == NULL || t->activity->tube == t);
        CHECK(c, t->groups != NULL || (t->n_held_back == 0 && t->n_closed == 0));
        if (t->activity != NULL) {
            check_block(&c->memory.jobs, sizeof(*t->activity) + t->activity->name_len);
            n++;
        }
    }
    CB_LIST_FOREACH(it, &all->ended)
    {
        const struct jsm_activity *a = CB_CONTAINER(it, const struct jsm_activity, link);
        check_block(&c->memory.jobs, sizeof(*a) + a->name_len);
    }
    CHECK(c, n == all->n_live && all->ended_by_name.len <= JSM_ACTIVITY_ENDED_MAX);
    check_block(&c->memory.jobs, sizeof(*all));
    check_map(c, &all->ended_by_name);
}

static void check_hosts(struct check *c)
{
    check_block(&c->memory.jobs, sizeof(*c->m->hosts));
    for (size_t i = 0; i < JSM_HOST_SCOPES; i++) {
        const struct jsm_host_table *table = &c->m->hosts->of[i];
        size_t n = 0;
        CB_LIST_FOREACH(it, &table->rows)
        {
            check_block(&c->memory.jobs, sizeof(struct jsm_host_row));
            n++;
        }
        CHECK(c, n == table->by_key.len && n <= JSM_HOST_ROWS_MAX);
        check_map(c, &table->by_key);
    }
}

static void check_expiry(struct check *c)
{
    const struct jsm_expiry_index *index = c->m->expiry_index;
    uint64_t n_tubes = 0;
    FOREACH_TUBE(t, c->m)
    {
        bool is_complete = c->scope == JSM_CHECK_ALL && jsm_expire_of(t) != NULL &&
                           !cb_list_is_linked(&t->indexing_link);
        uint64_t n = 0;
        FOREACH_JOB(j, t)
        {
            bool is_indexed = check_heap_has(&t->expiring_jobs, &j->expiry_node);
            CHECK(c, is_indexed == cb_heap_node_is_in(&j->expiry_node));
            CHECK(c, !is_indexed || jsm_job_is_waiting(j));
            bool is_set_aside =
                jsm_member_of(j) != NULL && cb_list_is_linked(&jsm_member_of(j)->spared);
            CHECK(c, is_indexed || !is_complete || !jsm_job_is_waiting(j) ||
                         jsm_job_is_deferred(j) || is_set_aside ||
                         (jsm_expiry_is_exempt(j) && t->has_exempt_jobs));
            n += is_indexed;
        }
        bool expires = n > 0 && jsm_expire_of(t) != NULL;
        CHECK(c, n == t->expiring_jobs.len);
        CHECK(c, expires == check_heap_has(&index->tubes, &t->expiring_node));
        check_heap(c, &t->expiring_jobs);
        n_tubes += expires;
    }
    CHECK(c, n_tubes == index->tubes.len);
    check_block(&c->memory.jobs, sizeof(*index));
    check_heap(c, &index->tubes);
}

static void check_origin(struct check *c, const void *value)
{
    const struct jsm_origin *o = value;
    CHECK(c, o->ids != NULL || o->n_unindexed > 0);
    c->n_unindexed_origins += o->n_unindexed;
    check_block(&c->memory.jobs, sizeof(*o) + o->len);
}

static void check_failures(struct check *c)
{
    const struct jsm_failure_index *index = c->m->failure_index;
    uint64_t n_in[CB_CONDITION_END] = {0}, n_dead_letters = 0, n_elsewhere = 0;
    FOREACH_TUBE(t, c->m)
    {
        uint64_t n_ready = 0, n_delayed = 0;
        FOREACH_JOB(j, t)
        {
            struct jsm_job_view view = {.state = j->stored_state};
            jsm_failure_view(j, &view);
            CHECK(c, view.condition == j->indexed_condition);
            CHECK(c, view.condition == CB_CONDITION_NONE ||
                         jsm_idset_seek(&index->in_condition[view.condition - 1], j->id, false) ==
                             j->id);
            n_in[view.condition]++;
            n_ready += view.condition != CB_CONDITION_NONE && view.state == CB_STATE_READY;
            n_delayed += view.condition != CB_CONDITION_NONE && view.state == CB_STATE_DELAYED;
            n_dead_letters += jsm_failure_origin(j).len > 0;
            n_elsewhere += view.condition == CB_CONDITION_FAILED && jsm_failure_origin(j).len > 0 &&
                           !cb_span_eq(jsm_failure_origin(j), jsm_tube_name(t));
        }
        CHECK(c, n_ready == t->n_dead_letters && n_delayed == t->n_retrying);
    }
    CB_LIST_FOREACH(it, &index->all_origins)
    {
        const struct jsm_letters *n = &CB_CONTAINER(it, struct jsm_origin, link)->letters;
        n_elsewhere -= (uint64_t)n->in_same + n->in_none + n->in_other;
    }
    CHECK(c, n_elsewhere == 0);
    for (unsigned i = 1; i < CB_CONDITION_END; i++) {
        const struct cb_map *set = &index->in_condition[i - 1];
        for (uint64_t id = 0; (id = jsm_idset_seek(set, id + 1, false)) != 0;) {
            n_in[i]--;
        }
        CHECK(c, n_in[i] == 0);
        check_map(c, set);
    }

    c->memory.jobs.bytes += index->n_origin_ids * cb_account_cost(sizeof(struct jsm_origin_node));
    check_block(&c->memory.jobs, sizeof(*index));
    check_map(c, &index->origins);
    check_map_values(c, &index->origins, check_origin);
    CHECK(c, index->n_origin_ids + c->n_unindexed_origins == n_dead_letters);
}

/* The last jobs of one group, which are in none of its orders. */
struct last_jobs {
    uint32_t n, n_ready, n_reserved, n_awaiting;
};

static void count_last_job(struct cb_map *by_group, const struct jsm_job *j)
{
    uint64_t key = (uintptr_t)jsm_member_of(j)->group;
    struct last_jobs *last = cb_map_get(by_group, key);
    if (last == NULL) {
        last = cb_calloc(1, sizeof(*last));
        cb_map_put(by_group, key, last);
    }
    last->n++;
    last->n_ready += j->stored_state == CB_STATE_READY;
    last->n_reserved += j->stored_state == CB_STATE_RESERVED;
    last->n_awaiting += jsm_group_awaits_worker(j);
}

static void check_batch(struct check *c, const struct jsm_group *g, struct last_jobs last)
{
    const struct jsm_last_jobs *batch = g->batch;
    CHECK(c, (batch != NULL) == (last.n > 0));
    if (batch != NULL) {
        CHECK(c, batch->n_last == last.n && batch->ready.len == last.n_ready);
        CHECK(c, batch->n_held == (g->n_jobs > last.n ? last.n_ready : 0));
        CHECK(c, cb_list_is_linked(&batch->holding) == (batch->n_held > 0));
        check_block(&c->memory.jobs, sizeof(*batch));
        check_heap(c, &batch->ready);
    }
}

static void check_group(struct check *c, const struct jsm_group *g, struct last_jobs last)
{
    const struct jsm_groups *groups = g->tube->groups;
    uint32_t n_reserved = last.n_reserved, n_awaiting = last.n_awaiting, n_buried = 0;
    for (uint32_t i = 0; i < g->first.len; i++) {
        const struct jsm_member *member =
            CB_CONTAINER(g->first.nodes[i], struct jsm_member, by_first);
        n_reserved += member->job->stored_state == CB_STATE_RESERVED;
        n_buried += member->job->stored_state == CB_STATE_BURIED;
        n_awaiting += jsm_group_awaits_worker(member->job);
    }
    CHECK(c, g->n_buried == n_buried);
    check_batch(c, g, last);
    CHECK(c, g->n_jobs > 0 && g->n_reserved == n_reserved && g->first.len == g->last.len);
    CHECK(c, g->n_held == n_reserved + n_awaiting);
    CHECK(c, jsm_group_find(g->tube, cb_span(g->name, g->name_len)) == g);
    CHECK(c, check_heap_has(&groups->by_size, &g->by_size));
    CHECK(c, check_heap_has(&groups->by_rank, &g->by_rank) == (jsm_group_ready(g)->len > 0));
    CHECK(c, check_heap_has(&groups->by_offer, &g->by_offer) == (g->offer_id != 0));
    CHECK(c, check_heap_has(&groups->closed, &g->by_closed) == (g->n_closed > 0));
    CHECK(c, g->gate == jsm_gate_find(g->tube, cb_span(g->name, g->name_len)));
    check_block(&c->memory.jobs, sizeof(*g) + g->name_len);
    check_stored(c, &g->stored, g->id != 0);
    check_heap(c, &g->ready);
    check_heap(c, &g->first);
    check_heap(c, &g->last);
}

static void
check_groups_of(struct check *c, const struct jsm_groups *groups, struct cb_map *last_jobs)
{
    uint64_t n_held_last = 0, n_jobs = 0, n_groups = 0, n_reserved = 0, n_throttled = 0;
    uint64_t n_held_back = 0, n_closed = 0, n_reopened = 0, n_before = 0;
    CB_LIST_FOREACH(it, &groups->all)
    {
        const struct jsm_group *g = CB_CONTAINER(it, struct jsm_group, link);
        struct last_jobs *last = cb_map_remove(last_jobs, (uintptr_t)g);
        check_group(c, g, last != NULL ? *last : (struct last_jobs){0});
        cb_free(last);
        uint32_t n_ready = jsm_group_ready(g)->len;
        n_held_last += g->batch != NULL ? g->batch->n_held : 0;
        n_groups++;
        n_jobs += g->n_jobs;
        n_reserved += g->n_reserved;
        n_throttled += n_ready > 0 && g->rank.is_throttled;
        n_held_back += g->count.flow != JSM_GROUP_OPEN ? n_ready : 0;
        n_closed += jsm_activity_is_halted(g->count.flow) ? n_ready : 0;
        if (g->count.epoch != 0) {
            n_reopened += g->count.epoch == g->tube->reopened_epoch ? n_ready : 0;
            n_before += g->count.epoch + 1 == g->tube->reopened_epoch ? n_ready : 0;
        }
    }
    CHECK(c, n_held_last == groups->n_held_last);
    CHECK(c, n_held_back == groups->tube->n_held_back && n_closed == groups->tube->n_closed);
    CHECK(c, n_reopened == groups->tube->n_reopened && n_before == groups->tube->n_reopened_before);
    CHECK(c, n_jobs > 0 && n_jobs == groups->n_jobs && n_groups == groups->by_size.len);
    CHECK(c, n_reserved == groups->n_reserved && n_throttled == groups->n_throttled);
    CHECK(c, (groups->n_stale > 0) == check_heap_has(&c->m->all_groups->stale, &groups->stale));
    check_block(&c->memory.jobs, sizeof(*groups));
    check_stored(c, &groups->stored, false);
    check_map(c, &groups->by_name);
    check_heap(c, &groups->by_rank);
    check_heap(c, &groups->by_offer);
    check_heap(c, &groups->by_size);
    check_heap(c, &groups->blocked);
    check_heap(c, &groups->closed);
}

/* The sum is exact only once all groups follow the present rules. */
static void check_running(struct check *c, const struct jsm_tube *t)
{
    const struct jsm_group_rules *rules = &t->groups->rules;
    uint64_t n_reservable = 0, n_awaiting = 0;
    CB_LIST_FOREACH(it, &t->groups->all)
    {
        const struct jsm_group *g = CB_CONTAINER(it, struct jsm_group, link);
        uint64_t grants = g->gate != NULL ? g->gate->state.grants.sum : 0;
        uint64_t slots = rules->limit != 0 ? cb_excess(rules->limit, g->n_held) : UINT64_MAX;
        uint64_t rate = rules->max_grants != 0 ? cb_excess(rules->max_grants, grants) : UINT64_MAX;
        n_reservable += g->offer_id != 0 ? cb_min(jsm_group_ready(g)->len, cb_min(slots, rate)) : 0;
        n_awaiting += g->n_held - g->n_reserved;
    }
    CHECK(c, n_awaiting == t->groups->n_awaiting_worker);
    CHECK(c, t->groups->n_stale > 0 || n_reservable == jsm_groups_reservable(t));
}

static void check_groups(struct check *c)
{
    const struct jsm_all_groups *all = c->m->all_groups;
    uint64_t n_jobs = 0, n_groups = 0;
    struct cb_map last_jobs;
    cb_map_init(&last_jobs);
    FOREACH_TUBE(t, c->m)
    {
        uint64_t n = 0;
        FOREACH_JOB(j, t)
        {
            const struct jsm_member *member = jsm_member_of(j);
            if (member != NULL) {
                CHECK(c, member->job == j && member->group->tube == t);
                CHECK(c, member->place != 0
                             ? check_heap_has(&member->group->first, &member->by_first)
                             : j->stored_state == CB_STATE_DELAYED || jsm_is_last_job(j));
                if (jsm_is_last_job(j)) {
                    CHECK(c, member->place == 0);
                    count_last_job(&last_jobs, j);
                }
                check_block(&c->memory.jobs, sizeof(*member));
                n++;
            }
        }
        CHECK(c, n == (t->groups != NULL ? t->groups->n_jobs : 0));
        if (t->groups != NULL) {
            check_groups_of(c, t->groups, &last_jobs);
            check_running(c, t);
            n_groups += t->groups->by_size.len;
        }
        n_jobs += n;
    }
    cb_map_fini(&last_jobs);
    CHECK(c, n_jobs == all->n_jobs && n_groups == all->n_groups);
    check_block(&c->memory.jobs, sizeof(*all));
    check_heap(c, &all->stale);
}

static void check_pattern_pauses(struct check *c)
{
    uint32_t n = 0;
    CB_LIST_FOREACH(it, &c->m->pattern_pauses)
    {
        const struct jsm_pattern_pause *p = CB_CONTAINER(it, struct jsm_pattern_pause, link);
        CHECK(c, jsm_pattern_pause_for(c->m, jsm_pattern_of(p)) == p && p->seconds > 0);
        CHECK(c, p->timer.at_ns != JSM_NEVER && ++n <= CB_PATTERN_PAUSES_MAX);
        CHECK(c, p->parent == (p->len > 1
                                   ? jsm_pattern_pause_for(c->m, cb_span(p->pattern, p->len - 2u))
                                   : NULL));
        check_block(&c->memory.jobs, sizeof(*p) + p->len);
        check_timer(c, &p->timer);
        check_stored(c, &p->stored, true);
    }
    FOREACH_TUBE(t, c->m)
    {
        CHECK(c, t->pattern_pause == jsm_pattern_pause_for(c->m, jsm_tube_name(t)));
    }
}

/* Counts what one namespace holds from the jobs, tubes and windows themselves. */
static void check_share(struct check *c, const struct jsm_namespace *ns)
{
    struct jsm_namespace_counts n = {0};
    uint64_t n_remembered = 0, n_windows = 0, n_paused = 0, n_forgettable = 0;
    FOREACH_TUBE(t, c->m)
    {
        FOREACH_JOB(j, t)
        {
            struct cb_span origin = jsm_failure_origin(j);
            if ((origin.len > 0 ? jsm_namespace_for(c->m, origin) : jsm_namespace_of(t)) == ns) {
                n.amount.jobs++;
                n.amount.bytes += j->body->len;
            }
        }
        if (jsm_namespace_of(t) == ns) {
            n.conns += t->n_using;
            n.watches += t->n_watching;
            n_paused += t->gates != NULL ? t->gates->paused.len : 0;
            n_forgettable += t->gates != NULL ? t->gates->forgettable.len : 0;
            if (t->use != JSM_USE_NONE) { /* records can describe a tube that nothing keeps */
                n.tubes_by_use[t->use]++;
            }
        }
    }
    CB_LIST_FOREACH(it, &c->m->windows->all)
    {
        const struct jsm_window *w = CB_CONTAINER(it, struct jsm_window, link);
        if (jsm_namespace_for(c->m, cb_span(w->tube, w->tube_len)) == ns) {
            CHECK(c, w->share == ns && check_heap_has(&ns->windows_by_size, &w->share_node));
            n_remembered += w->n_puts;
            n_windows++;
        }
    }
    CHECK(c, memcmp(&n, &ns->counts, sizeof(n)) == 0);
    CHECK(c, n_remembered == ns->n_remembered && n_windows == ns->windows_by_size.len);
    CHECK(c, n_paused == ns->n_paused_gates && n_forgettable == ns->n_forgettable_gates);
    if (n_paused + n_forgettable > 0) {
        CHECK(c, check_heap_has(&c->m->all_gates->by_namespace, &ns->gate_node));
        check_heap(c, &ns->gates_by_size);
    }
    if (n_windows > 0) {
        CHECK(c, check_heap_has(&c->m->windows->by_namespace, &ns->window_node));
        check_heap(c, &ns->windows_by_size);
    }
}

static void check_namespaces(struct check *c)
{
    uint64_t n_members = 0, n_listed = 0;
    FOREACH_TUBE(t, c->m)
    {
        CHECK(c, t->ns == NULL ? t->is_namespace == 0 : t->ns->tubes[t->ns_place] == t);
        n_members += t->ns != NULL;
        if (t->ns != NULL && t->is_namespace != 0) {
            n_listed += t->ns->n_tubes;
            check_block(&c->memory.tubes, sizeof(*t->ns));
            check_block(&c->memory.tubes, t->ns->cap * sizeof(*t->ns->tubes));
        }
    }
    CHECK(c, n_members == n_listed);
    const struct jsm_namespaces *all = c->m->namespaces;
    check_block(&c->memory.jobs, sizeof(*all));
    check_block(&c->memory.tubes, all->n_open * sizeof(*all->open));
    check_share(c, &all->outside);
    for (uint32_t i = 0; i < all->n_open; i++) {
        CHECK(c, i == 0 || jsm_namespace_precedes(all->open[i - 1], all->open[i]));
        check_share(c, all->open[i]);
    }
}

static void check_sources(struct check *c)
{
    const struct jsm_sources *all = c->m->sources;
    CB_LIST_FOREACH(it, &all->all)
    {
        const struct jsm_source *s = CB_CONTAINER(it, struct jsm_source, link);
        CHECK(c, cb_map_get(&all->by_token, s->token) == s);
        check_block(&c->memory.jobs, sizeof(*s));
        check_block(&c->memory.jobs, s->note.cap);
        check_stored(c, &s->stored, true);
    }
    check_block(&c->memory.jobs, sizeof(*all));
    check_map(c, &all->by_token);
}

static void check_schedules(struct check *c)
{
    const struct jsm_schedules *all = c->m->schedules;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < all->view.n; i++) {
        const struct jsm_schedule *s = all->all[i];
        CHECK(c, jsm_schedule_seek(c->m, s->view.definition.name) == i);
        check_block(&c->memory.jobs, sizeof(*s) + s->view.bytes.len);
        check_stored(c, &s->stored, true);
        bytes += s->view.bytes.len;
    }
    CHECK(c, bytes == all->bytes);
    check_block(&c->memory.jobs, sizeof(*all));
    check_block(&c->memory.jobs, all->cap * sizeof(*all->all));
    check_map(c, &all->outcome_by_job);
    CHECK(c, all->n_outcomes >= all->view.n &&
                 all->n_outcomes <= all->view.n + all->outcome_by_job.len);
    for (uint32_t i = 0; i < all->n_outcomes; i++) {
        check_block(&c->memory.jobs, sizeof(struct jsm_schedule_outcome));
    }
    check_stored(c, &all->stored, all->view.n > 0);
}

static void check_grants(struct check *c, const struct jsm_grants *grants)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < grants->n; i++) {
        sum += grants->buckets[i].count;
    }
    CHECK(c, sum == grants->sum);
}

static void check_gate(struct check *c, const void *value)
{
    for (const struct jsm_gate *g = value; g != NULL; g = g->same_slot) {
        const struct jsm_gates *gates = g->tube->gates;
        bool is_paused = g->state.pause_until_ns != 0;
        CHECK(c, jsm_gate_is_needed(&g->state));
        CHECK(c, check_heap_has(&gates->paused, &g->as_paused) == is_paused);
        CHECK(c, check_heap_has(&gates->forgettable, &g->by_worth) != is_paused);
        CHECK(c, check_heap_has(&gates->by_grant, &g->by_grant) == (g->state.grants.n > 0));
        check_grants(c, &g->state.grants);
        check_timer(c, &g->timer);
        check_stored(c, &g->stored, true);
        check_block(&c->memory.gates, sizeof(*g) + g->name_len);
    }
}

static void check_gates(struct check *c)
{
    const struct jsm_all_gates *all = c->m->all_gates;
    uint64_t n_tubes = 0, n_paused = 0, n_forgettable = 0;
    FOREACH_TUBE(t, c->m)
    {
        const struct jsm_gates *gates = t->gates;
        if (gates == NULL) {
            continue;
        }
        n_tubes++;
        n_paused += gates->paused.len;
        n_forgettable += gates->forgettable.len;
        CHECK(c, gates->ns == jsm_namespace_of(t) && t->use != JSM_USE_IDLE);
        CHECK(c, check_heap_has(&gates->ns->gates_by_size, &gates->by_size));
        check_block(&c->memory.gates, sizeof(*gates));
        check_timer(c, &gates->rate_timer);
        check_timer(c, &gates->backoff_timer);
        check_map(c, &gates->by_name);
        check_map_values(c, &gates->by_name, check_gate);
        check_heap(c, &gates->by_grant);
        check_heap(c, &gates->by_release);
        check_heap(c, &gates->paused);
        check_heap(c, &gates->forgettable);
    }
    CHECK(c, n_tubes == all->n_tubes && n_paused == all->n_paused &&
                 n_forgettable == all->n_forgettable);
    check_block(&c->memory.jobs, sizeof(*all));
    check_heap(c, &all->by_namespace);
}

static void check_rates(struct check *c)
{
    FOREACH_TUBE(t, c->m)
    {
        const struct jsm_rate *r = t->rate;
        CHECK(c, (t->use == JSM_USE_IDLE) ==
                     (r != NULL && check_heap_has(&c->m->idle_tubes, &r->idle)));
        if (r != NULL) {
            check_grants(c, &r->grants);
            CHECK(c, r->tube == t && r->grants.n > 0);
            CHECK(c, r->timer.at_ns == r->grants.buckets[0].stamp_ns);
            check_timer(c, &r->timer);
            check_block(&c->memory.rates, sizeof(*r));
        }
    }
    CHECK(c, c->m->idle_tubes.len == c->m->n_tubes_by_use[JSM_USE_IDLE]);
    check_heap(c, &c->m->idle_tubes);
}

static void check_key(struct check *c, const void *value)
{
    const struct jsm_key_jobs *jobs = value;
    CHECK(c, jobs->heap.len > 0);
    check_block(&c->memory.jobs, sizeof(*jobs));
    check_heap(c, &jobs->heap);
}

static void check_unique(struct check *c)
{
    const struct jsm_unique_index *index = c->m->unique_index;
    FOREACH_TUBE(t, c->m)
    {
        FOREACH_JOB(j, t)
        {
            const struct jsm_extras *x = jsm_extras_of(j);
            if (x->key_len > 0 && !jsm_job_is_deferred(j)) {
                unsigned rank = jsm_is_abandoned(j) ? JSM_RANK_ABANDONED : JSM_RANK_WAITING;
                CHECK(c, cb_heap_node_is_in(&x->key_node));
                CHECK(c, x->key_rank == (jsm_job_is_waiting(j) ? rank : JSM_RANK_OTHER));
            }
        }
    }
    check_block(&c->memory.jobs, sizeof(*index));
    check_map(c, &index->by_slot);
    check_map_values(c, &index->by_slot, check_key);
}

static void check_candidates(struct check *c, const void *value)
{
    const struct cb_heap *heap = value;
    CHECK(c, heap->len > 0);
    check_block(&c->memory.windows, sizeof(*heap));
    check_heap(c, heap);
}

/* Returns the number of its puts that are open. */
static uint32_t check_window(struct check *c, const struct jsm_window *w)
{
    const struct jsm_windows *all = c->m->windows;
    bool is_tracked = w->key == CB_POLICY_RESEND_WINDOW;
    uint32_t n = 0, n_open = 0;
    CB_LIST_FOREACH(it, &w->puts)
    {
        const struct jsm_remembered *r = CB_CONTAINER(it, struct jsm_remembered, link);
        CHECK(c, r->window == w && check_heap_has(&all->by_end, &r->node));
        CHECK(c, is_tracked || cb_map_get(&all->by_body, jsm_digest_slot(r->digest)) == r);
        check_block(&c->memory.windows, is_tracked ? sizeof(struct jsm_tracked) : sizeof(*r));
        check_block(&c->memory.windows, r->n_slow * sizeof(*r->slow));
        check_stored(c, &r->stored, true);
        n_open += is_tracked && CB_CONTAINER(r, struct jsm_tracked, put)->conn != NULL;
        n++;
    }
    CHECK(c, n > 0 && n == w->n_puts && check_heap_has(&all->by_size, &w->node));
    check_block(&c->memory.windows, sizeof(*w) + w->tube_len);
    check_stored(c, &w->stored, w->id != 0 || w->is_closed);
    return n_open;
}

static void check_standbys(struct check *c)
{
    uint64_t n = 0, bytes = 0;
    for (uint32_t i = 0; i < c->m->due.len; i++) {
        const struct jsm_timer *t = CB_CONTAINER(c->m->due.nodes[i], struct jsm_timer, node);
        if (t->kind == JSM_DUE_STANDBY) {
            const struct jsm_standby *s = CB_CONTAINER(t, struct jsm_standby, timer);
            CHECK(c, s->conn == NULL || (!s->conn->is_retired && !s->conn->session->has_ended));
            check_block(&c->memory.jobs, sizeof(*s) + s->put.tube.len + s->put.body.len);
            check_stored(c, &s->stored, true);
            check_timer(c, t);
            bytes += s->put.body.len;
            n++;
        }
    }
    CHECK(c, n == c->m->windows->n_standbys && bytes == c->m->windows->standby_bytes);
}

static uint64_t check_recent_list(struct check *c, const struct cb_list *list, bool is_retained)
{
    uint64_t n = 0;
    CB_LIST_FOREACH(it, list)
    {
        const struct jsm_recent *r = CB_CONTAINER(it, struct jsm_recent, link);
        CHECK(c, jsm_recent_find(c->m, r->digest) == r);
        CHECK(c, r->is_retained == is_retained);
        CHECK(c, !is_retained ||
                     cb_map_get(&c->m->windows->open_by_body, jsm_digest_slot(r->digest)) != NULL);
        check_block(&c->memory.windows, sizeof(*r));
        check_stored(c, &r->stored, true);
        n++;
    }
    return n;
}

static void check_recent_puts(struct check *c)
{
    const struct jsm_windows *all = c->m->windows;
    CHECK(c,
          check_recent_list(c, &all->recent, false) + check_recent_list(c, &all->retained, true) ==
              all->recent_by_body.len);
    CHECK(c, all->open_by_body.len <= all->n_open);
}

static void check_windows(struct check *c)
{
    const struct jsm_windows *all = c->m->windows;
    const struct cb_map *maps[] = {&all->open_by_name, &all->loading,    &all->by_job,
                                   &all->by_body,      &all->candidates, &all->recent_by_body,
                                   &all->open_by_body};
    uint64_t n_puts = 0, n_open = 0;
    CB_LIST_FOREACH(it, &all->all)
    {
        n_open += check_window(c, CB_CONTAINER(it, struct jsm_window, link));
        n_puts += CB_CONTAINER(it, struct jsm_window, link)->n_puts;
    }
    CHECK(c, n_puts == all->by_end.len && n_open == all->n_open);
    for (size_t i = 0; i < sizeof(maps) / sizeof(maps[0]); i++) {
        check_map(c, maps[i]);
    }
    check_block(&c->memory.jobs, sizeof(*all));
    check_heap(c, &all->by_size);
    check_heap(c, &all->by_end);
    check_heap(c, &all->by_namespace);
    check_map_values(c, &all->candidates, check_candidates);
    check_standbys(c);
    check_recent_puts(c);
}

void check_features(struct check *c)
{
    check_block(&c->memory.jobs, sizeof(*c->m->admission));
    check_block(&c->memory.jobs, sizeof(*c->m->listener));
    check_block(&c->memory.jobs, sizeof(*c->m->lease));
    check_activities(c);
    check_hosts(c);
    check_expiry(c);
    check_extras(c);
    check_failures(c);
    check_gates(c);
    check_groups(c);
    check_pattern_pauses(c);
    check_namespaces(c);
    check_policies(c);
    check_rates(c);
    check_schedules(c);
    check_sources(c);
    check_unique(c);
    check_windows(c);
}
