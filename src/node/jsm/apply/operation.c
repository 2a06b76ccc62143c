/* An operator's operations. They belong to no session, so nothing filters out a resent one. Each is
 * idempotent instead. */
#include "node/jsm/apply/apply.h"
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/gate.h"
#include "node/jsm/features/lease.h"
#include "node/jsm/features/move.h"
#include "node/jsm/features/operator.h"
#include "node/jsm/features/pause.h"
#include "node/jsm/features/pause_pattern.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/restore.h"
#include "node/jsm/features/retry.h"
#include "node/jsm/features/schedule.h"

static struct cb_reply run(struct jsm *m, const struct cb_command *cmd)
{
    switch ((int)cmd->op) {
    case CB_OP_RAISE_NEXT_ID:
        return jsm_raise_next_id(m, cmd);
    case CB_OP_LEASE:
        return jsm_lease_take(m, cmd);
    case CB_OP_LOAD_FIND:
        return jsm_source_find(m, cmd);
    case CB_OP_LOAD_BEGIN:
        return jsm_source_begin(m, cmd);
    case CB_OP_LOAD_PAUSE:
    case CB_OP_LOAD_GROUP_PAUSE:
    case CB_OP_LOAD_PATTERN_PAUSE:
    case CB_OP_LOAD_JOB:
        return jsm_source_load(m, cmd);
    case CB_OP_POLICIES_SET:
        return jsm_policies_set(m, cmd);
    case CB_OP_REDRIVE:
        return jsm_redrive(m, cmd);
    case CB_OP_JOB_DELETE:
    case CB_OP_JOB_DELETE_REVISION:
    case CB_OP_JOB_BURY:
    case CB_OP_JOB_KICK:
        return jsm_operator_change_job(m, cmd);
    case CB_OP_JOB_MOVE:
        return jsm_move_operate(m, cmd);
    case CB_OP_TUBE_PAUSE:
        return jsm_pause_operate(m, cmd);
    case CB_OP_GROUP_PAUSE:
        return jsm_gate_pause(m, cmd);
    case CB_OP_PATTERN_PAUSE:
        return jsm_pattern_pause_operate(m, cmd);
    case CB_OP_NAMESPACE_CAPS:
        return jsm_caps_set(m, cmd);
    case CB_OP_SCHEDULES_SET:
        return jsm_schedules_set(m, cmd);
    case CB_OP_SCHEDULE_STEP:
        return jsm_schedule_step(m, cmd);
    default:
        CB_UNREACHABLE("an operator's operation");
    }
}

void jsm_apply_operation(struct jsm *m, const struct cb_command *cmd)
{
    /* No leader logs one earlier, and the records of a lower level could not hold its effect. */
    struct cb_reply reply = m->level >= cb_op_specs[cmd->op].level
                                ? run(m, cmd)
                                : (struct cb_reply){.code = CB_REPLY_REFUSED};
    const uint64_t words[] = {reply.code, reply.id, reply.count};
    jsm_digest_fold(m, words, sizeof(words) / sizeof(words[0]));
    cb_reply_own(&reply); /* a later operation of the entry may replace the source's note */
    cb_buf_append(&m->replies, &reply, sizeof(reply));
}

void jsm_replies_clear(struct jsm *m)
{
    while (cb_buf_len(&m->replies) > 0) {
        struct cb_reply reply;
        memcpy(&reply, cb_buf_span(&m->replies).ptr, sizeof(reply));
        cb_reply_fini(&reply);
        cb_buf_consume(&m->replies, sizeof(reply));
    }
}

const struct cb_reply *jsm_replies(const struct jsm *m, uint32_t *n)
{
    *n = (uint32_t)(cb_buf_len(&m->replies) / sizeof(struct cb_reply));
    return (const void *)cb_buf_span(&m->replies).ptr;
}
