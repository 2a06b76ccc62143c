#include "ctl/jobs/ctl_move.h"

#include <inttypes.h>

#include "ctl/client/ctl_admin.h"

static uint32_t states_of(const struct ctl_move *m)
{
    return m->state != 0 ? 1U << m->state : 1U << WIRE_JOB_READY | 1U << WIRE_JOB_DELAYED;
}

static void add(void *data, const struct wire_job_row *job)
{
    struct ctl_move *m = data;
    if (job->state <= WIRE_JOB_BURIED && (states_of(m) >> job->state & 1) != 0) {
        ctl_batch_add(&m->jobs, job);
    }
}

bool ctl_move_list(struct ctl_move *m, struct ctl_queue *q, const struct ctl_filter *filter)
{
    struct wire_tube_row row;
    struct wire_job_query query = ctl_queue_query(m->tube);
    uint64_t below_id = 0;
    query.state = m->state;
    bool ok = ctl_queue_tube(q, m->tube, &row, &below_id) &&
              ctl_admin_check_level(q->leader, q->targets, cb_op_specs[m->op].level,
                                    "burying or kicking a selection") &&
              ctl_queue_select(q, query, filter, below_id, add, m);
    ctl_batch_sort(&m->jobs, m->limit);
    return ok;
}

bool ctl_move_batch(struct ctl_move *m, struct ctl_queue *q)
{
    const struct cb_command command = {
        .op = m->op, .tube = cb_span_str(m->tube), .count = states_of(m)};
    return ctl_batch_apply(&m->jobs, q, command, CTL_BATCH_MAX);
}

/* The tool resends the operation after a failover, and another operator may have been faster. */
static bool has_had_effect(struct ctl_queue *q, enum cb_op op, const struct ctl_job *before)
{
    struct ctl_job now;
    if (!ctl_queue_stats(q, before->row.id, &now)) {
        bool is_deleted = op == CB_OP_JOB_DELETE && beanstalk_said(&q->proxy, "NOT_FOUND");
        if (is_deleted) {
            cb_buf_clear(q->error);
        }
        return is_deleted;
    }
    if ((op == CB_OP_JOB_BURY && now.row.state == WIRE_JOB_BURIED) ||
        (op == CB_OP_JOB_KICK && now.row.kicks != before->row.kicks)) {
        return true;
    }
    cb_buf_printf(q->error,
                  "job %" PRIu64 " was left unchanged, because its reservation has just ended; run "
                  "the command again",
                  now.row.id);
    return false;
}

bool ctl_move_reserved(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job)
{
    const struct cb_command command = {.op = op,
                                       .id = job->row.id,
                                       .tube = cb_span_str(job->tube),
                                       .count = 1U << WIRE_JOB_RESERVED,
                                       .reserves = (uint32_t)job->row.reserves,
                                       .kicks = (uint32_t)job->row.kicks};
    struct cb_reply reply;
    return ctl_admin_check_release(q->leader, q->targets, op, "--force") &&
           ctl_admin_apply(q->leader, &command, 1, &reply) &&
           (reply.code == CB_REPLY_DONE || has_had_effect(q, op, job));
}
