#include "ctl/jobs/ctl_move.h"

#include "ctl/client/ctl_admin.h"

static uint32_t states_of(const struct ctl_move *m)
{
    return m->state != 0 ? 1U << m->state : 1U << CB_STATE_READY | 1U << CB_STATE_DELAYED;
}

static void add(void *data, const struct wire_job_row *job)
{
    struct ctl_move *m = data;
    if (job->state <= CB_STATE_BURIED && (states_of(m) >> job->state & 1) != 0) {
        ctl_batch_add(&m->jobs, job);
    }
}

bool ctl_move_list(struct ctl_move *m, struct ctl_queue *q, const struct ctl_filter *filter)
{
    bool ok = ctl_admin_check_level(q->leader, q->targets, cb_op_specs[m->op].level,
                                    "burying or kicking a selection") &&
              ctl_batch_list(&m->jobs, q, m->tube, m->state, filter, add, m);
    ctl_batch_limit(&m->jobs, m->limit);
    return ok;
}

bool ctl_move_batch(struct ctl_move *m, struct ctl_queue *q)
{
    const struct cb_command command = {
        .op = m->op, .tube = cb_span_str(m->tube), .count = states_of(m)};
    return ctl_batch_apply(&m->jobs, q, command, CTL_BATCH_MAX);
}

/* The tool resends the operation after a failover, and another operator may have been faster. */
static enum ctl_move_result
find_effect(struct ctl_queue *q, enum cb_op op, const struct ctl_job *before)
{
    struct ctl_job now;
    if (!q->access->read(q, before->row.id, false, &now)) {
        if (op != CB_OP_JOB_DELETE || !q->is_missing) {
            return CTL_MOVE_FAILED;
        }
        cb_buf_clear(q->error);
        return CTL_MOVE_DONE;
    }
    return (op == CB_OP_JOB_BURY &&
            (now.row.state == CB_STATE_BURIED || now.row.buries != before->row.buries)) ||
                   (op == CB_OP_JOB_KICK && now.row.kicks != before->row.kicks)
               ? CTL_MOVE_DONE
               : CTL_MOVE_OUTDATED;
}

enum ctl_move_result ctl_move_job(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job)
{
    const struct cb_command command = {.op = op,
                                       .id = job->row.id,
                                       .tube = cb_span_str(job->tube),
                                       .count = 1U << job->row.state,
                                       .reserves = (uint32_t)job->row.reserves,
                                       .kicks = (uint32_t)job->row.kicks};
    struct cb_reply reply;
    if (!ctl_admin_apply(q->leader, &command, 1, &reply)) {
        q->is_lost = true;
        return CTL_MOVE_FAILED;
    }
    return reply.code == CB_REPLY_DONE ? CTL_MOVE_DONE : find_effect(q, op, job);
}
