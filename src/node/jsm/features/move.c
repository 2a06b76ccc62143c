#include "node/jsm/features/move.h"

#include "common/base/cb_namespace.h"
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/expiry.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/group.h"
#include "node/jsm/features/operator.h"
#include "node/jsm/features/unique.h"

/* An earlier time would let a job run beside its lost worker. Only a redrive returns a dead letter
 * to work. */
static bool can_move(const struct jsm_job *j)
{
    return j != NULL && jsm_job_is_waiting(j) && !jsm_failure_is_dead_letter(j) &&
           !jsm_group_awaits_worker(j);
}

/* `asked_ns` is the due time, if the command has one. */
static void
move(struct jsm_job *j, const struct cb_command *cmd, uint64_t asked_ns, struct jsm_tube *to)
{
    CB_ASSERT(can_move(j) && !jsm_job_is_deferred(j));
    uint64_t now_ns = to->machine->now_ns;
    uint64_t due_ns = j->deadline_ns; /* 0 for a ready job */
    if ((cmd->count & CB_MOVE_TIME) != 0) {
        due_ns =
            asked_ns > now_ns ? cb_min(asked_ns, jsm_time_add(now_ns, jsm_seconds(UINT32_MAX))) : 0;
    }
    uint32_t pri = (cmd->count & CB_MOVE_PRIORITY) != 0 ? cmd->pri : j->pri;
    enum jsm_transition why = JSM_BY_REPRIORITIZE;
    if (to != j->tube) {
        why = JSM_BY_TRANSFER;
        jsm_job_move(j, why, to);
    } else if (due_ns != j->deadline_ns) {
        why = JSM_BY_MOVE;
    } else if (pri == j->pri) {
        return;
    }
    jsm_job_take_out(j, why);
    j->pri = pri;
    if (why != JSM_BY_REPRIORITIZE) {
        jsm_expiry_move(j, cb_excess(due_ns, now_ns));
    }
    if (due_ns == 0) {
        jsm_job_make_due_in(j, why, 0);
        return;
    }
    if (jsm_extras_of(j)->cause == CB_CAUSE_CONNECTION_LOST) {
        jsm_failure_record(j, CB_CAUSE_POSTPONED); /* its wait for that worker is over */
    }
    jsm_job_delay_until(j, why, due_ns);
}

void jsm_move_request(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm *m = c->session->machine;
    struct jsm_job *j = m->level >= cb_op_specs[cmd->op].level ? jsm_job_get(m, cmd->id) : NULL;
    if (j == NULL || !cb_namespace_contains(cmd->tube, jsm_tube_name(j->tube))) {
        jsm_reply(c, request, JSM_NOT_FOUND);
        return;
    }
    jsm_job_materialize(j);
    jsm_reply(c, request, can_move(j) ? JSM_MOVED : JSM_NOT_FOUND);
    if (can_move(j)) {
        move(j, cmd, jsm_time_add(m->now_ns, jsm_seconds(cmd->delay)), j->tube);
    }
}

static struct cb_reply refuse(enum cb_move_refusal why)
{
    return (struct cb_reply){.code = CB_REPLY_REFUSED, .count = why};
}

/* The two jobs would both run, and the older body could run last. */
static bool key_waits_in(const struct jsm_tube *t, const struct jsm_job *j)
{
    struct cb_span key = jsm_extras_key(jsm_extras_of(j));
    return t != NULL && key.len > 0 && cb_policy_updates(t->policy) &&
           jsm_unique_find(t, key, NULL) != NULL;
}

struct cb_reply jsm_move_operate(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_job *j = jsm_operator_find_job(m, cmd);
    if (!can_move(j)) {
        return refuse(CB_MOVE_CHANGED);
    }
    struct jsm_tube *to = cmd->note.len > 0 ? jsm_tube_find(m, cmd->note) : j->tube;
    if (to != j->tube) {
        if (jsm_group_keeps_in_tube(j)) {
            return refuse(CB_MOVE_ORDERED);
        }
        if (key_waits_in(to, j)) {
            return refuse(CB_MOVE_KEY_WAITS);
        }
        if (!jsm_admit_tube(m, cmd->note)) {
            return (struct cb_reply){.code = CB_REPLY_FULL};
        }
        to = jsm_tube_get_or_make(m, cmd->note);
    }
    move(j, cmd, cmd->position, to);
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = cmd->id};
}
