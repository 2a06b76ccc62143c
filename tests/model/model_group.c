#include "model/model_group.h"

#include "common/base/cb_json_path.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/model_gate.h"
#include "model/model_work.h"

struct rules {
    bool takes_turns, is_ordered;
    uint64_t limit;
};

static struct rules rules_of(const struct cb_policies *set, const struct model_tube *t)
{
    if (model_policy_in(set, t->name, CB_POLICY_GROUP) == NULL) {
        return (struct rules){0};
    }
    const struct cb_policy_value *limit =
        model_policy_in(set, t->name, CB_POLICY_GROUP_CONCURRENCY);
    bool is_ordered = model_policy_in(set, t->name, CB_POLICY_ORDERED) != NULL;
    return (struct rules){model_policy_in(set, t->name, CB_POLICY_TURNS) == NULL, is_ordered,
                          is_ordered      ? 1
                          : limit != NULL ? limit->n
                                          : 0};
}

bool model_is_ordered(const struct model *m, const struct model_tube *t)
{
    return rules_of(&m->policies, t).is_ordered;
}

uint64_t model_group_limit(const struct model *m, const struct model_tube *t)
{
    return rules_of(&m->policies, t).limit;
}

struct cb_span model_group_of(const struct model *m,
                              const struct model_tube *t,
                              struct cb_span body,
                              uint8_t name[CB_GROUP_NAME_MAX])
{
    const struct cb_policy_value *path = model_policy(m, t, CB_POLICY_GROUP);
    return path != NULL ? cb_group_of_body(body, path->text, name) : CB_SPAN_NULL;
}

/* ---- the jobs of a group ---- */

/* The first comparison of bytes only saves time. */
static bool is_in(const struct model_job *j, const struct model_tube *t, struct cb_span name)
{
    return j->tube == t && name.len > 0 && j->group.len == name.len &&
           j->group.ptr[name.len - 1] == name.ptr[name.len - 1] &&
           cb_span_eq(model_span(j->group), name);
}

static bool share_group(const struct model_job *a, const struct model_job *b)
{
    return is_in(a, b->tube, cb_span(b->group.ptr, b->group.len));
}

static enum cb_state settled_state(const struct model_job *j)
{
    return j->bulk != 0 ? j->state_before_bulk : j->state;
}

bool model_must_await_worker(const struct model *m, const struct model_job *j)
{
    return m->level >= JSM_LEVEL_ORDER && j->group.len > 0 && model_is_ordered(m, j->tube) &&
           !j->is_undelivered && j->deadline > m->now;
}

bool model_worker_may_have_moved(const struct model *m, const struct model_job *j)
{
    return m->level >= JSM_LEVEL_ORDER && j->group.len > 0 && model_is_ordered(m, j->tube) &&
           j->reserves - 1 == j->releases && !model_is_released(j->holder) &&
           j->holder->session->detached;
}

bool model_awaits_worker(const struct model_job *j)
{
    return j->awaits_worker && settled_state(j) == CB_STATE_DELAYED;
}

static bool is_held(const struct model_job *j)
{
    return settled_state(j) == CB_STATE_RESERVED || model_awaits_worker(j);
}

/* A worker whose proxy is detached may have lost its connection. */
static bool is_in_first_attempt(const struct model_job *j)
{
    if (j->state == CB_STATE_RESERVED && !model_is_released(j->holder) &&
        j->holder->session->detached) {
        return false;
    }
    return (settled_state(j) == CB_STATE_READY && model_runs(j) == 0) ||
           (settled_state(j) == CB_STATE_RESERVED && model_runs(j) <= 1);
}

struct census {
    uint64_t jobs, ready, reserved, placed;
    uint64_t last_jobs, ready_last_jobs, other_buried;
    struct model_job *first, *last;
};

static struct census count(const struct model *m, const struct model_tube *t, struct cb_span name)
{
    struct census c = {0};
    for (uint32_t i = 0; name.len > 0 && i < m->n_jobs; i++) {
        struct model_job *j = m->jobs[i];
        if (!is_in(j, t, name)) {
            continue;
        }
        c.jobs++;
        c.ready += settled_state(j) == CB_STATE_READY;
        c.reserved += settled_state(j) == CB_STATE_RESERVED;
        c.last_jobs += j->is_last;
        c.ready_last_jobs += j->is_last && settled_state(j) == CB_STATE_READY;
        c.other_buried += !j->is_last && settled_state(j) == CB_STATE_BURIED;
        if (j->place != 0) {
            c.placed++;
            c.first = c.first == NULL || j->place < c.first->place ? j : c.first;
            c.last = c.last == NULL || j->place >= c.last->place ? j : c.last;
        }
    }
    return c;
}

static struct census group_of(const struct model *m, const struct model_job *j)
{
    return count(m, j->tube, model_span(j->group));
}

struct model_job *
model_group_last(const struct model *m, const struct model_tube *t, struct cb_span name)
{
    return count(m, t, name).last;
}

bool model_represents_group(const struct model *m, const struct model_job *j)
{
    for (uint32_t i = 0; j->group.len > 0 && i < m->n_jobs; i++) {
        if (share_group(m->jobs[i], j)) {
            return m->jobs[i] == j;
        }
    }
    return false;
}

/* ---- batches ---- */

bool model_marks_last(const struct model *m, const struct model_job *j)
{
    const struct cb_policy_value *path = model_policy(m, j->tube, CB_POLICY_GROUP_LAST);
    return path != NULL && j->group.len > 0 &&
           cb_span_eq(cb_json_path_find(model_span(j->body), path->text), cb_span_str("true"));
}

bool model_waits_for_batch(const struct model *m, const struct model_job *j)
{
    for (uint32_t i = 0; j->is_last && i < m->n_jobs; i++) {
        if (!m->jobs[i]->is_last && share_group(m->jobs[i], j)) {
            return true;
        }
    }
    return false;
}

bool model_must_stay_in_tube(const struct model *m, const struct model_job *j)
{
    return j->group.len > 0 && (model_is_ordered(m, j->tube) || group_of(m, j).last_jobs > 0 ||
                                model_policy(m, j->tube, CB_POLICY_GROUP_LAST) != NULL);
}

/* ---- the next job ---- */

/* It runs for every job of a tube, so it stops at the first job that holds `j` back. */
static bool may_run(const struct model *m, const struct model_job *j, struct rules rules)
{
    if (model_waits_for_batch(m, j)) {
        return false;
    }
    if (j->group.len == 0 || rules.limit == 0) {
        return true;
    }
    rules.is_ordered &= !j->is_last;
    if (rules.is_ordered && j->place == 0) {
        return false;
    }
    uint64_t reserved = 0;
    bool is_past = false;
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        const struct model_job *other = m->jobs[i];
        if (!share_group(other, j)) {
            continue;
        }
        is_past |= other == j;
        reserved += is_held(other);
        bool is_ahead =
            other->place != 0 && (is_past ? other->place < j->place : other->place <= j->place);
        if (reserved >= rules.limit || (rules.is_ordered && is_ahead)) {
            return false;
        }
    }
    return true;
}

bool model_is_held_back(const struct model *m, const struct model_job *j)
{
    const struct rules rules = rules_of(&m->policies, j->tube);
    if (!rules.is_ordered || m->level < JSM_LEVEL_ORDER) {
        return rules.is_ordered && !may_run(m, j, rules);
    }
    const struct model_job *first = group_of(m, j).first;
    return model_awaits_worker(j) || (first != NULL && first != j && !is_in_first_attempt(first));
}

uint64_t model_group_resumed(const struct model *m, const struct model_job *j)
{
    return j->group_resumed != 0 && group_of(m, j).first != j ? j->group_resumed : 0;
}

struct job_list {
    const struct model_job **jobs;
    uint32_t n;
};

/* The jobs of a tube that workers hold. They are few, so counting those of a group is quick. */
struct held {
    struct job_list list;
    uint64_t ungrouped;
};

static struct held held_in(const struct model *m, const struct model_tube *t)
{
    struct held h = {0};
    uint64_t all = 0, grouped = 0;
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        const struct model_job *j = m->jobs[i];
        if (j->tube == t && is_held(j)) {
            PUSH(h.list.jobs, h.list.n, j);
            all += j->state == CB_STATE_RESERVED;
            grouped += j->group.len > 0 && settled_state(j) == CB_STATE_RESERVED;
        }
    }
    h.ungrouped = cb_excess(all, grouped);
    return h;
}

static uint64_t n_held_of(const struct held *h, const struct model_job *j)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < h->list.n; i++) {
        n += share_group(h->list.jobs[i], j);
    }
    return j->group.len > 0 ? n : h->ungrouped;
}

/* A job waits since its put or since its group's last turn, whichever came later. */
static struct model_turn waits_since(const struct model_job *j, struct rules rules)
{
    const struct model_turn turn = j->group.len > 0 ? j->group_turn : j->tube->groups.turn;
    return rules.takes_turns && turn.last_id >= j->id ? turn : (struct model_turn){j->id, 0};
}

static bool goes_before(const struct model_job *a,
                        const struct model_job *b,
                        struct rules rules,
                        const struct held *h)
{
    const struct model_turn x = waits_since(a, rules), y = waits_since(b, rules);
    if (a->pri != b->pri) {
        return a->pri < b->pri;
    }
    if (n_held_of(h, a) != n_held_of(h, b)) {
        return n_held_of(h, a) < n_held_of(h, b);
    }
    return x.last_id != y.last_id ? x.last_id < y.last_id : x.order < y.order;
}

/* `stalled` collects the jobs that cannot run. This saves time behind a long, stalled group. */
static bool is_runnable(const struct model *m,
                        const struct model_job *j,
                        struct rules rules,
                        struct job_list *stalled)
{
    for (uint32_t i = 0; i < stalled->n; i++) {
        if (share_group(stalled->jobs[i], j) && stalled->jobs[i]->place <= j->place) {
            return false;
        }
    }
    bool can_run = may_run(m, j, rules);
    if (!can_run && j->place != 0) {
        PUSH(stalled->jobs, stalled->n, j);
    }
    return can_run;
}

static struct model_job *
first_to_run(const struct model *m, const struct model_tube *t, bool with_turns)
{
    if (t->groups.n_jobs == 0) {
        return model_head(m, t, CB_STATE_READY);
    }
    struct rules rules = rules_of(&m->policies, t);
    rules.takes_turns &= with_turns;
    const struct held h =
        rules.takes_turns && m->level >= JSM_LEVEL_ORDER ? held_in(m, t) : (struct held){0};
    struct job_list stalled = {0};
    struct model_job *best = NULL;
    for (uint32_t i = 0; t->groups.pause_steps == 0 && i < m->n_jobs; i++) {
        struct model_job *j = m->jobs[i];
        if (j->tube == t && settled_state(j) == CB_STATE_READY &&
            (best == NULL || goes_before(j, best, rules, &h)) &&
            model_gate_cause(m, j) == CB_GATE_OPEN && is_runnable(m, j, rules, &stalled)) {
            best = j;
        }
    }
    cb_free(stalled.jobs);
    cb_free(h.list.jobs);
    return best;
}

struct model_job *model_next_job(const struct model *m, const struct model_tube *t)
{
    return first_to_run(m, t, true);
}

struct model_job *model_oldest_job(const struct model *m, const struct model_tube *t)
{
    return first_to_run(m, t, false);
}

struct jsm_group_view model_view_group(const struct model *m, const struct model_job *j)
{
    const struct rules rules = rules_of(&m->policies, j->tube);
    const struct census c = group_of(m, j);
    struct jsm_group_view v = {.name = model_span(j->group),
                               .jobs = c.jobs,
                               .ready = c.ready,
                               .reserved = c.reserved,
                               .gate = model_gate_cause(m, j)};
    v.last = c.last_jobs;
    v.held_last = c.jobs > c.last_jobs ? c.ready_last_jobs : 0;
    if (c.first == NULL) { /* only last jobs can be ready */
        v.is_throttled = c.ready > v.held_last && (v.gate != CB_GATE_OPEN || !may_run(m, j, rules));
        return v;
    }
    enum cb_state state = settled_state(c.first);
    v.is_throttled =
        c.ready > v.held_last && (v.gate != CB_GATE_OPEN || !may_run(m, c.first, rules) ||
                                  (rules.is_ordered && state != CB_STATE_READY));
    if ((v.held_last > 0 && c.other_buried == c.jobs - c.last_jobs) ||
        (rules.is_ordered && c.placed > 1 &&
         (state != CB_STATE_READY || model_runs(c.first) > 0))) {
        v.blocker = c.first->id;
        v.blocker_state = state;
        v.blocked_ns = m->now - (j->group_started != 0 ? j->group_started : c.first->created);
    }
    return v;
}

/* ---- events ---- */

static void restart_expiry(const struct model *m, struct model_job *j)
{
    if (j != NULL && model_is_ordered(m, j->tube) &&
        model_policy(m, j->tube, CB_POLICY_EXPIRE) != NULL) {
        j->due_age = cb_max(j->due_age, cb_clamp(m->now - j->created, 1, CB_CLUSTER_CLOCK_MAX));
    }
}

/* `first` is about to leave its state or its place. */
static void resume(struct model *m, const struct model_job *first)
{
    bool was_stalled = first != NULL && m->level >= JSM_LEVEL_ORDER &&
                       model_is_ordered(m, first->tube) && !is_in_first_attempt(first);
    for (uint32_t i = 0; was_stalled && i < m->n_jobs; i++) {
        if (share_group(m->jobs[i], first)) {
            m->jobs[i]->group_resumed = m->now;
        }
    }
}

/* Returns the first of the other jobs in its group. */
static struct model_job *first_other(const struct model *m, struct model_job *j)
{
    struct model_tube *t = j->tube;
    j->tube = NULL; /* hides it from the scan */
    struct model_job *first = count(m, t, model_span(j->group)).first;
    j->tube = t;
    return first;
}

void model_group_enter_tube(struct model *m, struct model_job *j)
{
    const struct model_job *first = j->place != 0 ? first_other(m, j) : NULL;
    j->group_resumed = 0;
    if (first != NULL && (j->place != first->place ? j->place < first->place : j->id < first->id)) {
        resume(m, first);
    }
    j->tube->groups.n_jobs += j->group.len > 0;
    j->group_turn = (struct model_turn){0};
    j->group_started = 0;
    for (uint32_t i = 0; j->group.len > 0 && i < m->n_jobs; i++) {
        if (share_group(m->jobs[i], j)) {
            j->group_turn = m->jobs[i]->group_turn;
            j->group_started = m->jobs[i]->group_started;
            j->group_resumed = m->jobs[i]->group_resumed;
        }
    }
}

void model_group_load(struct model *m, struct model_job *j, const struct cb_extras *x)
{
    uint8_t name[CB_GROUP_NAME_MAX];
    bool had_group = x->group.len > 0;
    j->group =
        model_copy(had_group ? x->group : model_group_of(m, j->tube, model_span(j->body), name));
    if (j->group.len == 0) {
        return;
    }
    bool was_due = j->state != CB_STATE_DELAYED || model_runs(j) > 0;
    j->is_last = had_group ? x->is_last != 0 : model_marks_last(m, j);
    j->place = had_group ? x->place : was_due && !j->is_last;
    m->last_order = cb_max(m->last_order, j->place);
    model_group_enter_tube(m, j);
    restart_expiry(m, j);
    if (j->state != CB_STATE_DELAYED) {
        model_group_join_order(m, j);
    }
}

void model_group_join_order(struct model *m, struct model_job *j)
{
    if (j->group.len > 0 && j->place == 0 && !j->is_last) {
        j->place = ++m->last_order;
    }
}

void model_group_take_turn(struct model *m, const struct model_job *j)
{
    const struct model_turn now = {m->last_id, j->order};
    if (j->group.len == 0 && j->tube->groups.n_jobs > 0) {
        j->tube->groups.turn = now;
    }
    const struct model_job *first = j->editable_from != 0 ? group_of(m, j).first : NULL;
    bool starts = model_runs(j) == 1 && (first == NULL || first == j);
    for (uint32_t i = 0; j->group.len > 0 && i < m->n_jobs; i++) {
        if (share_group(m->jobs[i], j)) {
            m->jobs[i]->group_turn = now;
            m->jobs[i]->group_started = starts ? m->now : j->group_started;
        }
    }
}

void model_group_leave_state(struct model *m, const struct model_job *j)
{
    struct model_job *first = group_of(m, j).first;
    if (first == j) {
        resume(m, j);
    } else if (settled_state(j) == CB_STATE_RESERVED && m->level < JSM_LEVEL_ORDER) {
        restart_expiry(m, first);
    }
}

/* Gives the next job its time again, if `j` is the first and is about to leave the order. */
static void unblock_next(struct model *m, struct model_job *j)
{
    const struct model_tube *t = j->tube;
    struct model_job *next = group_of(m, j).first == j ? first_other(m, j) : NULL;
    if (m->level < JSM_LEVEL_ORDER) {
        restart_expiry(m, next);
    } else if (next != NULL && next->group_resumed != 0 &&
               model_policy(m, t, CB_POLICY_EXPIRE) != NULL &&
               m->now - next->group_resumed <= m->now - next->created) {
        next->due_age = cb_max(next->due_age, cb_max(next->group_resumed - next->created, 1));
    }
}

void model_group_leave_order(struct model *m, struct model_job *j)
{
    unblock_next(m, j);
    j->place = 0;
}

void model_group_leave_tube(struct model *m, struct model_job *j)
{
    struct model_tube *t = j->tube;
    model_group_leave_state(m, j);
    unblock_next(m, j);
    if (j->group.len > 0 && --t->groups.n_jobs == 0) {
        t->groups = (struct model_groups){0};
    }
}

/* ---- new rules ---- */

static void pause_tube(struct model *m, struct model_tube *t, bool was_ordered)
{
    t->groups.ordered_until = was_ordered ? m->now : t->groups.ordered_until;
    t->groups.pause_steps = 0;
    for (uint32_t k = 0; k < m->n_jobs; k++) {
        t->groups.pause_steps += m->jobs[k]->tube == t && model_represents_group(m, m->jobs[k]);
    }
}

void model_groups_level_raised(struct model *m)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        const struct rules rules = rules_of(&m->policies, m->tubes[i]);
        if (m->tubes[i]->groups.n_jobs > 0 && (rules.takes_turns || rules.is_ordered)) {
            pause_tube(m, m->tubes[i], rules.is_ordered);
        }
    }
}

/* Returns the limit that applies to the tube's gates, or 0. */
static uint64_t gate_rate(const struct cb_policies *set, const struct model_tube *t)
{
    const struct cb_policy_value *rate = model_policy_in(set, t->name, CB_POLICY_GROUP_RATE);
    return t->n_gates > 0 && rate != NULL && model_policy_in(set, t->name, CB_POLICY_GROUP) != NULL
               ? rate->n
               : 0;
}

void model_groups_policies_changed(struct model *m, const struct cb_policies *before)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct model_tube *t = m->tubes[i];
        const struct rules a = rules_of(before, t), b = rules_of(&m->policies, t);
        bool differ =
            a.takes_turns != b.takes_turns || a.is_ordered != b.is_ordered || a.limit != b.limit;
        if (t->groups.n_jobs > 0 &&
            (differ || gate_rate(before, t) != gate_rate(&m->policies, t))) {
            pause_tube(m, t, differ && a.is_ordered);
        }
    }
    model_groups_catch_up(m);
}

void model_groups_catch_up(struct model *m)
{
    for (; m->steps > 0; m->steps--) {
        struct model_tube *oldest = NULL;
        for (uint32_t i = 0; i < m->n_tubes; i++) {
            struct model_tube *t = m->tubes[i];
            if (t->groups.pause_steps > 0 && (oldest == NULL || t->number < oldest->number)) {
                oldest = t;
            }
        }
        if (oldest == NULL) {
            return;
        }
        oldest->groups.pause_steps--;
    }
}
