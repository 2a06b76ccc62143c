#include "node/jsm/features/gate.h"

#include "node/jsm/features/namespace.h"
#include "node/jsm/features/pause.h"
#include "node/jsm/features/policy.h"

enum cb_gate jsm_gate_cause(const struct jsm_gate *gate, uint32_t max_grants)
{
    const struct jsm_gate_state *s = &gate->state;
    if (s->pause_until_ns != 0) {
        return CB_GATE_PAUSE;
    }
    if (s->backoff_until_ns != 0) {
        return CB_GATE_BACKOFF;
    }
    return max_grants != 0 && s->grants.sum >= max_grants ? CB_GATE_RATE : CB_GATE_OPEN;
}

uint64_t jsm_gate_left_ns(const struct jsm_gate *gate, uint32_t max_grants)
{
    const struct jsm_gate_state *s = &gate->state;
    uint64_t until_ns =
        cb_max(s->pause_until_ns, cb_min(s->backoff_until_ns, jsm_gate_backoff_limit_ns(gate)));
    /* A lowered rate can need the end of several buckets. */
    for (uint64_t i = 0, sum = s->grants.sum; max_grants != 0 && sum >= max_grants; i++) {
        until_ns = cb_max(until_ns, jsm_gate_bucket_end_ns(gate, i));
        sum -= s->grants.buckets[i].count;
    }
    return cb_excess(until_ns, gate->tube->machine->now_ns);
}

/* Completes a change of the gate's state. `g` is its group, or NULL. May end the tube. */
static void commit(struct jsm_gate *gate, struct jsm_group *g)
{
    struct jsm_tube *t = gate->tube;
    if (jsm_gate_is_needed(&gate->state)) {
        jsm_mark(t->machine, &gate->stored);
        jsm_gate_index(gate);
    } else {
        jsm_record_delete(t->machine, &gate->stored);
        jsm_gate_destroy(gate);
        gate = NULL;
    }
    if (g != NULL) {
        g->gate = gate;
        jsm_group_rank(g);
        jsm_tube_recheck(t);
    } else {
        jsm_tube_end_if_unused(t);
    }
}

static struct jsm_group *group_of(const struct jsm_gate *gate)
{
    return jsm_group_find(gate->tube, jsm_gate_name(gate));
}

/* ---- workers ---- */

static struct jsm_gate *gate_of(const struct jsm_group *g)
{
    return g->gate != NULL ? g->gate
                           : jsm_gate_create(g->tube, cb_span(g->name, g->name_len),
                                             g->tube->machine->next_seq++);
}

void jsm_gate_count_grant(const struct jsm_job *j)
{
    if (jsm_member_of(j) == NULL || j->tube->groups->rules.max_grants == 0) {
        return;
    }
    struct jsm *m = j->tube->machine;
    const struct cb_policy_value *rate = cb_policy_get(j->tube->policy, CB_POLICY_GROUP_RATE);
    struct jsm_group *g = jsm_member_of(j)->group;
    struct jsm_gate *gate = gate_of(g);
    jsm_grants_add(&gate->state.grants, m->now_ns, rate->second * CB_NS_PER_S, m->now_ns);
    if (gate->state.grants.sum >= rate->n) {
        jsm_policy_count(m, rate, CB_ACTION_THROTTLED);
    }
    commit(gate, g);
}

void jsm_gate_refund(const struct jsm_job *j, uint64_t granted_ns)
{
    struct jsm_group *g = jsm_member_of(j) != NULL ? jsm_member_of(j)->group : NULL;
    if (g == NULL || g->gate == NULL || j->tube->groups->rules.max_grants == 0) {
        return;
    }
    const struct cb_policy_value *rate = cb_policy_get(j->tube->policy, CB_POLICY_GROUP_RATE);
    if (jsm_time_add(granted_ns, rate->second * CB_NS_PER_S) > j->tube->machine->now_ns &&
        jsm_grants_refund(&g->gate->state.grants, granted_ns)) {
        commit(g->gate, g);
    }
}

void jsm_gate_back_off(const struct jsm_job *j)
{
    if (jsm_member_of(j) == NULL || !j->tube->groups->rules.backs_off || j->delay == 0) {
        return;
    }
    struct jsm *m = j->tube->machine;
    const struct cb_policy_value *max = cb_policy_get(j->tube->policy, CB_POLICY_GROUP_BACKOFF);
    struct jsm_group *g = jsm_member_of(j)->group;
    struct jsm_gate *gate = gate_of(g);
    uint64_t until_ns = jsm_time_add(m->now_ns, cb_min(j->delay, max->n) * CB_NS_PER_S);
    gate->state.backoff_until_ns = cb_max(gate->state.backoff_until_ns, until_ns);
    gate->state.released_ns = m->now_ns;
    jsm_policy_count(m, max, CB_ACTION_THROTTLED);
    commit(gate, g);
}

/* ---- operators ---- */

bool jsm_gate_admit_pause(struct jsm *m, struct cb_span tube, struct cb_span group)
{
    const struct jsm_tube *t = jsm_tube_find(m, tube);
    const struct jsm_gate *gate = jsm_gate_find(t, group);
    if (gate != NULL && gate->state.pause_until_ns != 0) {
        return true;
    }
    uint64_t total = m->all_gates->n_paused + 1;
    return !jsm_exceeds(m, JSM_LIMIT_GROUP_PAUSES, total) &&
           !jsm_namespace_must_yield(m, jsm_namespace_for(m, tube)->n_paused_gates + 1, total,
                                     m->limit_now[JSM_LIMIT_GROUP_PAUSES]) &&
           ((t != NULL && t->gates != NULL) || jsm_pause_admit(m, tube));
}

static struct jsm_gate *get_or_make(struct jsm *m, struct cb_span tube, struct cb_span group)
{
    struct jsm_tube *t = jsm_tube_get_or_make(m, tube);
    struct jsm_gate *gate = jsm_gate_find(t, group);
    return gate != NULL ? gate : jsm_gate_create(t, group, m->next_seq++);
}

struct cb_reply jsm_gate_pause(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_gate *gate = jsm_gate_find(jsm_tube_find(m, cmd->tube), cmd->body);
    if (cmd->delay == 0) {
        if (gate == NULL || (gate->state.pause_until_ns | gate->state.backoff_until_ns) == 0) {
            return (struct cb_reply){.code = CB_REPLY_REPEATED};
        }
        gate->state.pause_until_ns = gate->state.backoff_until_ns = 0;
    } else if (cb_policy_get(jsm_policy_for(m, cmd->tube), CB_POLICY_GROUP) == NULL) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    } else if (!jsm_gate_admit_pause(m, cmd->tube, cmd->body)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    } else {
        gate = get_or_make(m, cmd->tube, cmd->body);
        gate->state.pause_until_ns = jsm_time_add(m->now_ns, jsm_seconds(cmd->delay));
    }
    commit(gate, group_of(gate));
    m->n_news++;
    return (struct cb_reply){.code = CB_REPLY_DONE};
}

void jsm_gate_restore(struct jsm *m, struct cb_span tube, struct cb_span group, uint32_t seconds)
{
    struct jsm_gate *gate = get_or_make(m, tube, group);
    gate->state.pause_until_ns =
        cb_max(gate->state.pause_until_ns, jsm_time_add(m->now_ns, jsm_seconds(seconds)));
    commit(gate, group_of(gate));
    m->n_news++;
}

/* ---- time and memory ---- */

void jsm_gate_run(struct jsm_timer *timer)
{
    struct jsm_gate *gate;
    if (timer->kind == JSM_DUE_GROUP_RATE) {
        const struct jsm_gates *gates = CB_CONTAINER(timer, struct jsm_gates, rate_timer);
        gate = CB_CONTAINER(gates->by_grant.nodes[0], struct jsm_gate, by_grant);
        jsm_grants_free(&gate->state.grants, 1);
    } else if (timer->kind == JSM_DUE_GROUP_BACKOFF) {
        const struct jsm_gates *gates = CB_CONTAINER(timer, struct jsm_gates, backoff_timer);
        gate = CB_CONTAINER(gates->by_release.nodes[0], struct jsm_gate, by_release);
        gate->state.backoff_until_ns = 0;
    } else {
        gate = CB_CONTAINER(timer, struct jsm_gate, timer);
        struct jsm_gate_state *s = &gate->state;
        s->pause_until_ns = s->pause_until_ns > timer->at_ns ? s->pause_until_ns : 0;
        s->backoff_until_ns = s->backoff_until_ns > timer->at_ns ? s->backoff_until_ns : 0;
    }
    commit(gate, group_of(gate));
}

void jsm_gates_forget_some(struct jsm *m)
{
    for (uint32_t n = 0; n < m->steps_max && m->all_gates->n_forgettable > 0 &&
                         jsm_exceeds_rates(m, jsm_gate_count(m), m->n_tubes_by_use[JSM_USE_IDLE]);
         n++) {
        struct jsm_gate *gate = jsm_gates_least_needed(m);
        const struct cb_policy_value *key =
            cb_policy_get(gate->tube->policy, gate->state.grants.n > 0 ? CB_POLICY_GROUP_RATE
                                                                       : CB_POLICY_GROUP_BACKOFF);
        if (key != NULL) {
            jsm_policy_count(m, key, CB_ACTION_RATE_FORGOTTEN);
        }
        gate->state = (struct jsm_gate_state){0};
        commit(gate, group_of(gate));
    }
}
