/* Moves and edits (docs/reference/policies.md). */
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "model/model_gate.h"
#include "model/model_group.h"
#include "model/model_work.h"

uint64_t model_keys_of(const struct model *m, const struct model_tube *t)
{
    uint64_t keys = 0;
    for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
        keys |= (uint64_t)(model_policy(m, t, key) != NULL) << key;
    }
    return keys;
}

bool model_is_dead_letter(const struct model_job *j)
{
    return j->origin.len > 0 || cb_condition_of_body(model_span(j->body)) == CB_CONDITION_FAILED;
}

void model_restart_times(const struct model *m, struct model_job *j, uint64_t delay_ns)
{
    j->due_age = cb_clamp(m->now + delay_ns - j->created, 1, CB_CLUSTER_CLOCK_MAX);
    j->delay = (uint32_t)((delay_ns + CB_NS_PER_S - 1) / CB_NS_PER_S);
    j->moved_age_s = (uint32_t)cb_min(cb_excess(j->due_age / CB_NS_PER_S, j->delay), UINT32_MAX);
}

/* ---- edits ---- */

bool model_is_edit(const struct model_job *j, const struct cb_command *q)
{
    bool changes_priority = j->editable_from == CB_STATE_READY && q->delay == 0 && q->pri != j->pri;
    return !j->has_error && (j->editable_from == CB_STATE_DELAYED || changes_priority);
}

static void take_back(struct model *m, struct model_bucket *buckets, uint32_t n, uint64_t stamp)
{
    for (uint32_t i = 0; i < n; i++) {
        if (buckets[i].until >= stamp && buckets[i].count > 0) {
            buckets[i].count--;
            m->n_refunds++;
            return;
        }
    }
}

static void refund(struct model *m, const struct model_job *j, uint64_t at)
{
    const struct cb_policy_value *rate = model_policy(m, j->tube, CB_POLICY_RATE);
    if (rate != NULL && m->now < at + rate->second * CB_NS_PER_S) {
        take_back(m, j->tube->buckets, j->tube->n_buckets, at + rate->second * CB_NS_PER_S);
    }
    struct model_gate *gate = model_gate_of(m, j);
    rate = model_policy(m, j->tube, CB_POLICY_GROUP_RATE);
    if (gate != NULL && rate != NULL && model_policy(m, j->tube, CB_POLICY_GROUP) != NULL &&
        m->now < at + rate->second * CB_NS_PER_S) {
        take_back(m, gate->buckets, gate->n_buckets, at);
    }
}

void model_edit(struct model *m, struct model_job *j, const struct cb_command *q)
{
    uint64_t delay_ns = q->delay * CB_NS_PER_S;
    m->n_edits++;
    m->n_edits_after_gap += j->is_blameless;
    m->edited_keys |= model_keys_of(m, j->tube);
    if (j->granted != 0) {
        refund(m, j, j->granted - 1);
    }
    model_group_leave_state(m, j);
    model_end_run(m, j);
    if (m->level < JSM_LEVEL_MOVE) {
        j->due_age = cb_clamp(m->now + delay_ns - j->created, 1, CB_CLUSTER_CLOCK_MAX);
    } else if (j->editable_from == CB_STATE_DELAYED) {
        model_restart_times(m, j, delay_ns);
    } else if (j->delay > 0) {
        bool was_due = (m->now - j->created) / CB_NS_PER_S >= (uint64_t)j->moved_age_s + j->delay;
        j->moved_age_s += was_due ? j->delay : 0;
    }
    j->pri = q->pri;
    j->delay = q->delay;
    j->releases++;
    j->edits++;
    if (delay_ns > 0) {
        model_group_leave_order(m, j);
    }
    if (!model_supersede_retry(m, j, delay_ns)) {
        model_make_ready_or_delayed(m, j, q->delay);
    }
}

/* ---- moves ---- */

static bool can_move(const struct model_job *j)
{
    return (j->state == CB_STATE_READY || j->state == CB_STATE_DELAYED) &&
           !model_is_dead_letter(j) && !model_awaits_worker(j);
}

static void
move(struct model *m, struct model_job *j, const struct cb_command *q, uint64_t at, bool has_tube)
{
    bool is_delayed = j->state == CB_STATE_DELAYED;
    bool has_time = (q->count & CB_MOVE_TIME) != 0 &&
                    (at > m->now ? !is_delayed || at != j->deadline : is_delayed);
    bool has_priority = (q->count & CB_MOVE_PRIORITY) != 0 && q->pri != j->pri;
    if (!has_time && !has_priority && !has_tube) {
        return;
    }
    m->n_moves++;
    m->n_transfers += has_tube;
    m->moved_keys |= model_keys_of(m, j->tube);
    if (has_tube) {
        model_change_tube(m, j, q->note);
    } else {
        model_group_leave_state(m, j);
    }
    j->pri = has_priority ? q->pri : j->pri;
    j->awaits_worker = false;
    if (has_time) {
        is_delayed = at > m->now;
        j->deadline = cb_min(at, m->now + UINT32_MAX * CB_NS_PER_S);
    }
    if (has_time || has_tube) {
        model_restart_times(m, j, is_delayed ? cb_excess(j->deadline, m->now) : 0);
    }
    if (is_delayed) {
        j->state = CB_STATE_DELAYED;
    } else {
        model_make_ready(m, j);
    }
}

void model_move(struct model *m, struct model_conn *c, uint64_t request, const struct cb_command *q)
{
    struct model_job *j = m->level >= JSM_LEVEL_MOVE ? model_job(m, q->id) : NULL;
    m->n_moves_in_bulk += j != NULL && j->bulk != 0;
    model_settle(m, j);
    bool is_found = j != NULL && can_move(j);
    model_answer_plain(m, c, request, is_found ? JSM_MOVED : JSM_NOT_FOUND);
    if (is_found) {
        move(m, j, q, m->now + q->delay * CB_NS_PER_S, false);
    }
}

static bool
key_waits_in(const struct model *m, const struct model_tube *t, const struct model_job *j)
{
    if (t == NULL || j->key.ptr == NULL || model_policy(m, t, CB_POLICY_UNIQUE) == NULL ||
        model_policy(m, t, CB_POLICY_ON_DUPLICATE) == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        const struct model_job *other = m->jobs[i];
        if (other->tube == t && other->key.ptr != NULL &&
            (other->state == CB_STATE_READY || other->state == CB_STATE_DELAYED) &&
            cb_span_eq(model_span(other->key), model_span(j->key)) &&
            cb_span_eq(model_span(other->key_path), model_span(j->key_path))) {
            return true;
        }
    }
    return false;
}

struct cb_reply model_move_seen(struct model *m, struct model_job *j, const struct cb_command *q)
{
    bool has_tube = q->note.len > 0 && model_tube(m, q->note) != j->tube;
    if (!can_move(j)) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .count = CB_MOVE_CHANGED};
    }
    if (has_tube && model_must_stay_in_tube(m, j)) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .count = CB_MOVE_ORDERED};
    }
    if (has_tube && key_waits_in(m, model_tube(m, q->note), j)) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .count = CB_MOVE_KEY_WAITS};
    }
    if (has_tube && model_refuses_tube(m, q->note)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    }
    move(m, j, q, q->position, has_tube);
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = q->id};
}
