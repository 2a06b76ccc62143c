/* The part of ctl_queue.h that needs no proxy from feature level 7 on. */
#include <inttypes.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/jobs/ctl_action.h"

static bool read_job(struct ctl_queue *q, uint64_t id, bool with_body, struct ctl_job *out)
{
    const struct wire_job_query query = {.id = id, .body_bytes = with_body ? CB_JOB_SIZE_MAX : 0};
    wire_job_page_fini(&q->job);
    q->is_missing = false;
    if (id != 0 && !ctl_queue_page(q, query, 1, &q->job)) {
        q->is_lost = true;
        return false;
    }
    /* A job can be deleted while its body is read from the disk. */
    q->is_missing =
        q->job.n_jobs == 0 || (with_body && q->job.jobs[0].body.len < q->job.jobs[0].size);
    if (q->is_missing) {
        return CB_FAIL(q->error, CTL_NO_JOB, id);
    }
    const struct wire_job_row *row = &q->job.jobs[0];
    (void)snprintf(out->tube, sizeof(out->tube), "%.*s", CTL_TEXT(row->tube));
    (void)snprintf(out->origin, sizeof(out->origin), "%.*s", CTL_TEXT(row->origin));
    out->row = *row;
    out->row.origin = cb_span_str(out->origin);
    out->row.tube = out->row.group = out->row.holder = out->row.holder_proxy = CB_SPAN_NULL;
    return true;
}

static bool change_job(struct ctl_queue *q, enum cb_op op, uint64_t id)
{
    enum ctl_move_result result = CTL_MOVE_OUTDATED;
    while (result == CTL_MOVE_OUTDATED) {
        struct ctl_job job;
        if (!read_job(q, id, false, &job)) {
            return false;
        }
        if (job.row.state == CB_STATE_RESERVED ||
            (op == CB_OP_JOB_KICK && job.row.state == CB_STATE_READY)) {
            ctl_queue_explain(q, op, &job.row);
            return false;
        }
        result = ctl_move_job(q, op, &job);
    }
    return result == CTL_MOVE_DONE;
}

static bool kick_tube(struct ctl_queue *q, const char *tube, uint32_t state, uint64_t *n)
{
    struct ctl_action a = {.op = CB_OP_JOB_KICK, .limit = *n};
    bool ok = ctl_action_list(&a, q, &(struct ctl_selection){.tube = tube, .state = state});
    while (ok && ctl_action_next(&a) != 0) {
        ok = ctl_action_apply(&a, q, CTL_BATCH_MAX);
    }
    if (!ok && a.done > 0) {
        cb_buf_printf(q->error, ". At least %" PRIu64 " were kicked", a.done);
    }
    *n = a.done;
    ctl_action_fini(&a);
    return ok;
}

static bool
pause_tube(struct ctl_queue *q, const char *tube, uint32_t seconds, const char **warning)
{
    const struct cb_command command = {
        .op = CB_OP_TUBE_PAUSE, .tube = cb_span_str(tube), .delay = seconds};
    struct cb_reply reply;
    struct ctl_tubes found = {0};
    bool ok = ctl_queue_tubes(q, tube, &found) && ctl_admin_apply(q->leader, &command, 1, &reply);
    *warning = found.n == 0 ? CTL_PAUSE_WARNING : NULL;
    ctl_tubes_fini(&found);
    if (ok && reply.code != CB_REPLY_DONE) {
        return CB_FAIL(q->error, CTL_PAUSE_IS_FULL, tube);
    }
    return ok;
}

const struct ctl_access ctl_access_by_nodes = {read_job, change_job, kick_tube, pause_tube};
