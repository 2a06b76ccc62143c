#include "node/jsm/features/operator.h"

#include "node/jsm/features/unique.h"

static bool is_unchanged(const struct jsm *m, const struct jsm_job *j, const struct cb_command *cmd)
{
    enum cb_state state = jsm_job_state(j);
    if ((cmd->count & JSM_STATE_BIT(state)) == 0 || j->kicks != cmd->kicks ||
        !cb_span_eq(jsm_tube_name(j->tube), cmd->tube) ||
        (cmd->op == CB_OP_JOB_DELETE_REVISION && !jsm_unique_has_revision(j, cmd->position))) {
        return false;
    }
    if (state == CB_STATE_RESERVED) {
        /* A bulk requeue has counted its jobs, and is about to make them ready. */
        return j->reserves == cmd->reserves && jsm_bulk_requeue_of(j->holder) == NULL;
    }
    return j->reserves == cmd->reserves || (cmd->count & CB_SEEN_RESERVES) == 0 ||
           !jsm_has(m, JSM_RULE_SEEN_RESERVES);
}

struct jsm_job *jsm_operator_find_job(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_job *j = jsm_job_get_materialized(m, cmd->id);
    return j != NULL && is_unchanged(m, j, cmd) ? j : NULL;
}

struct cb_reply jsm_operator_change_job(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_job *j = jsm_operator_find_job(m, cmd);
    if (j == NULL) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    if (cmd->op == CB_OP_JOB_DELETE || cmd->op == CB_OP_JOB_DELETE_REVISION) {
        j->tube->cmd_delete++;
        jsm_mark(m, &j->tube->stored);
        jsm_job_delete(j, JSM_BY_CLEAR);
    } else if (cmd->op == CB_OP_JOB_BURY && jsm_job_state(j) != CB_STATE_BURIED) {
        j->buries++;
        jsm_job_bury(j, JSM_BY_OPERATOR_BURY);
    } else if (cmd->op == CB_OP_JOB_KICK && jsm_job_state(j) != CB_STATE_READY) {
        jsm_job_kick(j, JSM_BY_OPERATOR_KICK);
    }
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = cmd->id};
}
