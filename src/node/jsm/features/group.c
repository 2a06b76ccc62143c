/* The jobs of each group, and their order. */
#include "node/jsm/features/group.h"

#include "common/base/cb_sha256.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/seam/seam.h"

void jsm_all_groups_init(struct jsm *m)
{
    m->all_groups = cb_account_calloc(&m->memory.jobs, sizeof(*m->all_groups));
    cb_heap_init(&m->all_groups->stale, jsm_groups_stale_less, &m->memory.jobs);
    cb_list_init(&m->all_groups->behind_detached);
    cb_list_init(&m->all_groups->returned);
}

void jsm_all_groups_fini(struct jsm *m)
{
    cb_heap_fini(&m->all_groups->stale);
    cb_account_free(&m->memory.jobs, m->all_groups, sizeof(*m->all_groups));
}

static bool precedes(const struct jsm_member *x, const struct jsm_member *y)
{
    return x->place != y->place ? x->place < y->place : x->job->id < y->job->id;
}

static bool first_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return precedes(CB_CONTAINER(a, struct jsm_member, by_first),
                    CB_CONTAINER(b, struct jsm_member, by_first));
}

static bool last_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return precedes(CB_CONTAINER(b, struct jsm_member, by_last),
                    CB_CONTAINER(a, struct jsm_member, by_last));
}

/* Only reads use these two orders, so they can have ties. */
static bool size_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, struct jsm_group, by_size)->n_jobs >
           CB_CONTAINER(b, struct jsm_group, by_size)->n_jobs;
}

static bool closed_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return CB_CONTAINER(a, struct jsm_group, by_closed)->n_closed >
           CB_CONTAINER(b, struct jsm_group, by_closed)->n_closed;
}

struct jsm_job *jsm_group_first(const struct jsm_group *g)
{
    return g->first.len > 0 ? CB_CONTAINER(g->first.nodes[0], struct jsm_member, by_first)->job
                            : NULL;
}

struct jsm_job *jsm_group_last(const struct jsm_group *g)
{
    return g->last.len > 0 ? CB_CONTAINER(g->last.nodes[0], struct jsm_member, by_last)->job : NULL;
}

/* ---- groups ---- */

static struct cb_span
name_of_body(const struct jsm_tube *t, struct cb_span body, uint8_t name[CB_GROUP_NAME_MAX])
{
    const struct cb_policy_value *path = cb_policy_get(t->policy, CB_POLICY_GROUP);
    return path != NULL ? cb_group_of_body(body, path->text, name) : CB_SPAN_NULL;
}

struct cb_span jsm_group_of_put(const struct jsm_put *p, uint8_t name[CB_GROUP_NAME_MAX])
{
    const struct cb_policy_value *path = cb_policy_get(p->tube->policy, CB_POLICY_GROUP);
    struct cb_span found = name_of_body(p->tube, p->body, name);
    if (path != NULL && found.len == 0) {
        const struct cb_policy_value *ordered = cb_policy_get(p->tube->policy, CB_POLICY_ORDERED);
        jsm_policy_count(p->tube->machine, path, CB_ACTION_GROUP_MISSING);
        if (ordered != NULL && jsm_has(p->tube->machine, JSM_RULE_COUNT_UNORDERED)) {
            jsm_policy_count(p->tube->machine, ordered, CB_ACTION_UNORDERED);
        }
    }
    return found;
}

/* A job that had no group is older than the policy, so it goes before those that have one. */
void jsm_group_of_restored(const struct jsm_tube *t,
                           const struct jsm_job_view *job,
                           struct cb_extras *x,
                           uint8_t name[CB_GROUP_NAME_MAX])
{
    if (x->group.len == 0) {
        x->group = name_of_body(t, job->body, name);
        x->is_last = x->group.len > 0 && jsm_group_marks_last(t, job->body);
        x->place = x->group.len > 0 && x->is_last == 0 &&
                   (job->state != CB_STATE_DELAYED || cb_extras_runs(x, job->reserves) > 0);
    }
    x->place = cb_min(x->place, INT64_MAX); /* next_seq must not overflow */
    t->machine->next_seq = cb_max(t->machine->next_seq, x->place + 1);
}

/* An application's users often choose the names, and must not be able to make them collide. */
uint64_t jsm_group_slot(struct cb_span name)
{
    uint8_t digest[CB_SHA256_SIZE];
    cb_sha256_labelled(CB_SPAN_NULL, name, digest);
    return cb_load_le(digest, sizeof(uint64_t));
}

struct jsm_group *jsm_group_find(const struct jsm_tube *t, struct cb_span name)
{
    struct jsm_group *g =
        t->groups != NULL ? cb_map_get(&t->groups->by_name, jsm_group_slot(name)) : NULL;
    while (g != NULL && !cb_span_eq(cb_span(g->name, g->name_len), name)) {
        g = g->same_slot;
    }
    return g;
}

static struct jsm_groups *create_groups(struct jsm_tube *t)
{
    struct cb_account *memory = &t->machine->memory.jobs;
    struct jsm_groups *groups = cb_account_calloc(memory, sizeof(*groups));
    jsm_stored_init(&groups->stored, JSM_RECORD_GROUPS);
    groups->tube = t;
    groups->rules = jsm_group_rules(t);
    cb_heap_node_init(&groups->stale);
    cb_list_init(&groups->all);
    cb_list_init(&groups->holding);
    cb_map_init_charged(&groups->by_name, memory);
    cb_heap_init(&groups->by_rank, jsm_group_rank_less, memory);
    cb_heap_init(&groups->by_offer, jsm_group_offer_less, memory);
    cb_heap_init(&groups->by_size, size_less, memory);
    cb_heap_init(&groups->blocked, jsm_group_blocked_less, memory);
    cb_heap_init(&groups->closed, closed_less, memory);
    return groups;
}

static struct jsm_group *create_group(struct jsm_tube *t, struct cb_span name)
{
    struct cb_account *memory = &t->machine->memory.jobs;
    struct jsm_group *g = cb_account_calloc(memory, sizeof(*g) + name.len);
    jsm_stored_init(&g->stored, JSM_RECORD_GROUP);
    g->tube = t;
    g->name_len = (uint8_t)name.len;
    memcpy(g->name, name.ptr, name.len);
    cb_heap_node_init(&g->by_rank);
    cb_heap_node_init(&g->by_offer);
    cb_heap_node_init(&g->by_size);
    cb_heap_node_init(&g->by_blocked);
    cb_heap_node_init(&g->by_closed);
    g->gate = jsm_ask_gate(t, name);
    cb_list_init(&g->spared);
    cb_heap_init(&g->ready, jsm_ready_less, memory);
    cb_heap_init(&g->first, first_less, memory);
    cb_heap_init(&g->last, last_less, memory);
    t->groups = t->groups != NULL ? t->groups : create_groups(t);
    cb_map_chain(&t->groups->by_name, jsm_group_slot(name), g, &g->same_slot);
    cb_list_push_back(&t->groups->all, &g->link);
    cb_heap_insert(&t->groups->by_size, &g->by_size);
    return g;
}

static void free_group(struct jsm_group *g)
{
    cb_list_remove(&g->link);
    jsm_last_jobs_free(g);
    cb_heap_fini(&g->ready);
    cb_heap_fini(&g->first);
    cb_heap_fini(&g->last);
    cb_account_free(&g->tube->machine->memory.jobs, g, sizeof(*g) + g->name_len);
}

void jsm_groups_fini(struct jsm_tube *t)
{
    struct jsm_groups *groups = t->groups;
    if (groups == NULL) {
        return;
    }
    CB_LIST_FOREACH_SAFE(it, tmp, &groups->all)
    {
        free_group(CB_CONTAINER(it, struct jsm_group, link));
    }
    if (cb_heap_node_is_in(&groups->stale)) {
        cb_heap_remove(&t->machine->all_groups->stale, &groups->stale);
    }
    cb_map_fini(&groups->by_name);
    cb_heap_fini(&groups->by_rank);
    cb_heap_fini(&groups->by_offer);
    cb_heap_fini(&groups->by_size);
    cb_heap_fini(&groups->blocked);
    cb_heap_fini(&groups->closed);
    cb_account_free(&t->machine->memory.jobs, groups, sizeof(*groups));
    t->groups = NULL;
}

static void remove_empty_group(struct jsm_group *g)
{
    struct jsm_tube *t = g->tube;
    uint64_t slot = jsm_group_slot(cb_span(g->name, g->name_len));
    cb_map_unchain(&t->groups->by_name, slot, g, &g->same_slot);
    cb_heap_remove(&t->groups->by_size, &g->by_size);
    jsm_record_delete(t->machine, &g->stored);
    free_group(g);
    t->machine->all_groups->n_groups--;
    if (t->groups->n_jobs == 0) {
        jsm_record_delete(t->machine, &t->groups->stored);
        jsm_groups_fini(t);
        jsm_on_groups_ended(t);
    }
}

/* ---- members ---- */

struct cb_span jsm_group_name_of(const struct jsm_job *j)
{
    const struct jsm_member *member = jsm_member_of(j);
    return member != NULL ? cb_span(member->group->name, member->group->name_len) : CB_SPAN_NULL;
}

uint64_t jsm_group_place_of(const struct jsm_job *j)
{
    const struct jsm_member *member = jsm_member_of(j);
    return member != NULL ? member->place : 0;
}

static void release_first(const struct jsm_group *g)
{
    const struct jsm *m = g->tube->machine;
    bool was_spared = g->tube->groups->rules.is_ordered && !g->tube->groups->rules.expires_all;
    if (g->first.len > 0 && (was_spared || g->resumed_ns != 0)) {
        jsm_on_job_unblocked(jsm_group_first(g), was_spared ? m->now_ns : g->resumed_ns);
    }
}

static void join_order(struct jsm_member *member)
{
    const struct jsm_job *first = jsm_group_first(member->group);
    if (first != NULL && precedes(member, jsm_member_of(first))) {
        jsm_group_may_resume(member->group, false); /* loading has no rules yet, so it skips this */
    }
    cb_heap_node_init(&member->by_first);
    cb_heap_node_init(&member->by_last);
    cb_heap_insert(&member->group->first, &member->by_first);
    cb_heap_insert(&member->group->last, &member->by_last);
}

static void add_member(struct jsm_member *member, struct cb_span name)
{
    struct jsm_tube *t = member->job->tube;
    struct jsm_group *g = jsm_group_find(t, name);
    member->group = g = g != NULL ? g : create_group(t, name);
    t->machine->all_groups->n_groups += g->n_jobs++ == 0;
    t->machine->all_groups->n_jobs++;
    t->groups->n_jobs++;
    cb_heap_update(&t->groups->by_size, &g->by_size);
    jsm_last_jobs_add(member);
    if (member->place != 0) {
        join_order(member);
    }
}

static void leave_order(struct jsm_member *member)
{
    struct jsm_group *g = member->group;
    bool was_first = jsm_group_first(g) == member->job;
    if (member->place != 0) {
        cb_heap_remove(&g->first, &member->by_first);
        cb_heap_remove(&g->last, &member->by_last);
    }
    if (was_first) {
        release_first(g);
    }
}

static void remove_member(struct jsm_member *member)
{
    struct jsm_group *g = member->group;
    leave_order(member);
    g->n_jobs--;
    if (g->batch != NULL) {
        jsm_last_jobs_remove(member);
    }
    member->group = NULL;
    g->tube->groups->n_jobs--;
    g->tube->machine->all_groups->n_jobs--;
    jsm_group_rank(g);
    if (g->n_jobs > 0) {
        cb_heap_update(&g->tube->groups->by_size, &g->by_size);
    } else {
        remove_empty_group(g);
    }
}

void jsm_group_join(struct jsm_job *j, const struct cb_extras *x)
{
    if (x->group.len > 0) {
        struct jsm_member *member =
            cb_account_malloc(&j->tube->machine->memory.jobs, sizeof(*member));
        *member = (struct jsm_member){.job = j, .place = x->place};
        cb_list_init(&member->spared);
        jsm_extras_edit(j)->membership = member;
        j->extras->is_last_job = x->is_last != 0;
        add_member(member, x->group);
    }
}

void jsm_group_follow_move(struct jsm_job *j)
{
    struct jsm_member *member = jsm_member_of(j);
    if (member != NULL) {
        uint8_t bytes[CB_GROUP_NAME_MAX]; /* the old group may be freed */
        struct cb_span name = cb_group_name(jsm_group_name_of(j), bytes);
        remove_member(member);
        add_member(member, name);
    }
}

void jsm_group_leave_order(struct jsm_job *j)
{
    struct jsm_member *member = jsm_member_of(j);
    if (member != NULL) {
        leave_order(member);
        member->place = 0;
    }
}

void jsm_group_remove(struct jsm_job *j)
{
    if (jsm_member_of(j) != NULL) {
        remove_member(jsm_member_of(j));
    }
}

void jsm_group_free_member(struct jsm_job *j)
{
    cb_account_free(&j->tube->machine->memory.jobs, jsm_member_of(j), sizeof(struct jsm_member));
}

static void count_held(const struct jsm_job *j, int by)
{
    struct jsm_group *g = jsm_member_of(j)->group;
    if (j->stored_state == CB_STATE_RESERVED) {
        g->n_reserved += (uint32_t)by;
        j->tube->groups->n_reserved += (uint64_t)by;
    }
    if (j->stored_state == CB_STATE_RESERVED || jsm_group_awaits_worker(j)) {
        g->n_held += (uint32_t)by;
    }
    if (jsm_group_awaits_worker(j)) {
        j->tube->groups->n_awaiting_worker += (uint64_t)by;
    }
    if (j->stored_state == CB_STATE_BURIED && !jsm_is_last_job(j)) {
        g->n_buried += (uint32_t)by;
    }
}

void jsm_group_leave(struct jsm_job *j)
{
    if (j->tube->waiters.len > 0) {
        jsm_tube_recheck(j->tube);
    }
    struct jsm_member *member = jsm_member_of(j);
    if (member == NULL) {
        return;
    }
    struct jsm_group *g = member->group;
    count_held(j, -1);
    cb_list_remove(&member->spared);
    if (jsm_group_first(g) == j) {
        jsm_group_may_resume(g, false);
    } else if (j->stored_state == CB_STATE_RESERVED && !j->tube->groups->rules.expires_all &&
               j->tube->groups->rules.is_ordered) {
        release_first(g);
    }
}

void jsm_group_undelivered(const struct jsm_job *j)
{
    const struct jsm_member *member = jsm_member_of(j);
    if (member != NULL && jsm_group_first(member->group) == j) {
        jsm_group_may_resume(member->group, jsm_runs_of(j) > 0);
        jsm_group_rank(member->group);
    }
}

void jsm_group_enter(struct jsm_job *j)
{
    struct jsm_member *member = jsm_member_of(j);
    if (member == NULL) {
        return;
    }
    count_held(j, 1);
    if (member->place == 0 && j->stored_state != CB_STATE_DELAYED && !jsm_is_last_job(j)) {
        member->place = j->tube->machine->next_seq++;
        join_order(member);
    }
    jsm_group_rank(member->group);
}
