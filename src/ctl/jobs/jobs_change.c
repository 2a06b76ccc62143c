#include "ctl/jobs/jobs_change.h"

#include <inttypes.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/jobs/jobs_route.h"

/* Limits the tries for a job that workers keep changing, or that a server keeps refusing. */
#define TRIES_MAX 100
#define UNKNOWN_TUBE "the tube had neither jobs nor clients; check its name with 'coolbeans tubes'"

bool jobs_read(struct ctl_queue *q, uint64_t id, bool with_body, struct ctl_job *out)
{
    q->is_missing = false;
    enum ctl_route route = ctl_queue_route(q, q->targets->route.work);
    return route != CTL_ROUTE_WAIT &&
           (route == CTL_ROUTE_NODES ? by_nodes_read : by_proxy_read)(q, id, with_body, out);
}

/* Sets `*name` to NULL if the leader lists that tube, if only for its recent runs. */
static void forget_if_listed(struct ctl_queue *q, void *data)
{
    const char **name = data;
    struct ctl_tubes found = {0};
    *name = ctl_queue_tubes(q, *name, &found) && found.n > 0 ? NULL : *name;
    ctl_tubes_fini(&found);
}

bool jobs_pause(struct ctl_queue *q, const char *tube, uint32_t seconds, const char **warning)
{
    enum ctl_route route = ctl_queue_route(q, q->targets->route.work);
    bool by_proxy = route == CTL_ROUTE_PROXY;
    /* This also makes a proxy that has just started learn the cluster's feature level. */
    if (route == CTL_ROUTE_WAIT || (by_proxy && !beanstalk_ask(&q->proxy, "stats-tube %s", tube))) {
        return false;
    }
    const char *unknown = !by_proxy || beanstalk_said(&q->proxy, "NOT_FOUND") ? tube : NULL;
    if (unknown != NULL) {
        ctl_queue_try_leader(q, forget_if_listed, (void *)&unknown);
    }
    *warning = unknown != NULL ? UNKNOWN_TUBE : NULL;
    return by_proxy ? by_proxy_pause(q, tube, seconds, warning) : by_nodes_pause(q, tube, seconds);
}

bool jobs_can_change(enum cb_op op, const struct wire_job_row *job)
{
    return job->state != CB_STATE_RESERVED &&
           (op != CB_OP_JOB_KICK || job->state != CB_STATE_READY) &&
           (op != CB_OP_JOB_BURY || job->state != CB_STATE_BURIED) &&
           (op != CB_OP_REDRIVE || job->state == CB_STATE_BURIED || job->origin.len > 0);
}

/* Only a delete needs the revision: it would take a newer put's work. */
struct seen_job jobs_seen(enum cb_op op, const struct wire_job_row *job)
{
    return (struct seen_job){.id = job->id,
                             .revision = op == CB_OP_JOB_DELETE ? job->revision : CB_REVISION_FINAL,
                             .kicks = (uint32_t)job->kicks,
                             .reserves = (uint32_t)job->reserves,
                             .op = (uint8_t)op,
                             .state = (uint8_t)job->state,
                             .is_dead_letter = job->origin.len > 0};
}

bool jobs_change(struct ctl_queue *q, struct jobs_change *c)
{
    enum ctl_work work = c->source == JOBS_LISTED ? CTL_WORK_CLEAR : q->targets->route.work;
    for (const struct seen_job *j = c->jobs; j < c->jobs + c->n; j++) {
        if (j->op == CB_OP_REDRIVE || j->state == CB_STATE_RESERVED ||
            j->revision > CB_REVISION_FINAL ||
            (c->source == JOBS_LISTED && j->op != CB_OP_JOB_DELETE)) {
            work = CTL_WORK_OPERATION;
        }
    }
    enum ctl_route route = ctl_queue_route(q, work);
    return route != CTL_ROUTE_WAIT && older_check_revisions(q, c) &&
           (route == CTL_ROUTE_NODES ? by_nodes_change : by_proxy_change)(q, c);
}

static bool
check_job(struct ctl_queue *q, enum cb_op op, const struct wire_job_row *job, bool force)
{
    if (force && job->state == CB_STATE_RESERVED) {
        return ctl_admin_check_release(q->leader, q->targets, op, "--force");
    }
    if (jobs_can_change(op, job)) {
        return op != CB_OP_REDRIVE ||
               ctl_admin_check_release(q->leader, q->targets, op, "redriving jobs");
    }
    return CB_FAIL(
        q->error, "job %" PRIu64 " is %s; %s", job->id, ctl_text_state(job->state),
        op == CB_OP_REDRIVE ? "only buried jobs and waiting dead letters can be redriven"
        : op == CB_OP_JOB_KICK
            ? "only buried and delayed jobs can be kicked, and reserved ones with --force"
        : op == CB_OP_JOB_BURY ? "'coolbeans bury --force' takes it from its worker"
                               : "'coolbeans delete --force' takes it from its worker");
}

enum jobs_result
jobs_change_one(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job, struct jobs_change c)
{
    struct seen_job seen = jobs_seen(op, &job->row);
    c.jobs = &seen;
    c.n = 1;
    c.tube = job->tube;
    if (op == CB_OP_JOB_BURY && seen.state == CB_STATE_BURIED) {
        return JOBS_DONE;
    }
    if (!check_job(q, op, &job->row, c.force)) {
        return JOBS_CHANGED;
    }
    if (!jobs_change(q, &c)) {
        return JOBS_UNKNOWN;
    }
    if (seen.result != JOBS_DONE) {
        cb_buf_printf(q->error, "job %" PRIu64 " %s meanwhile; nothing was done", seen.id,
                      seen.result == JOBS_GONE ? "was deleted" : "has changed");
    }
    return seen.result;
}

/* The cluster lets any client delete an ordered job whose proxy has crashed, and refuses that for
 * other reserved jobs. No row shows the difference, so this tries it. Returns JOBS_CHANGED, without
 * an error, if the job needs force. */
static enum jobs_result delete_abandoned(struct ctl_queue *q, const struct wire_job_row *job)
{
    struct seen_job seen = {.id = job->id};
    /* A proxy does not report groups. */
    bool may_be_ordered = job->place != 0 || ctl_route_choose(q->route) == CTL_ROUTE_PROXY;
    if (!may_be_ordered || ctl_queue_route(q, CTL_WORK_PUT) != CTL_ROUTE_PROXY) {
        cb_buf_clear(q->error);
        return JOBS_CHANGED;
    }
    return by_proxy_delete_reserved(q, &seen) ? seen.result : JOBS_UNKNOWN;
}

enum jobs_result jobs_change_id(
    struct ctl_queue *q, enum cb_op op, uint64_t id, uint32_t state, struct jobs_change c)
{
    c.source = JOBS_BY_ID;
    for (int tries = 1;; tries++) {
        struct ctl_job job;
        if (!jobs_read(q, id, false, &job)) {
            return q->is_missing ? JOBS_GONE : JOBS_UNKNOWN;
        }
        if (state != 0 && job.row.state != state) {
            cb_buf_printf(q->error, "job %" PRIu64 " is %s, not %s", id,
                          ctl_text_state(job.row.state), ctl_text_state(state));
            return JOBS_CHANGED;
        }
        job.row.revision = CB_REVISION_FINAL;
        enum jobs_result result = JOBS_CHANGED;
        if (op == CB_OP_JOB_DELETE && job.row.state == CB_STATE_RESERVED && !c.force) {
            result = delete_abandoned(q, &job.row);
        }
        if (result == JOBS_CHANGED) {
            result = jobs_change_one(q, op, &job, c);
        }
        if (result == JOBS_DONE && job.row.state == CB_STATE_RESERVED) {
            fprintf(stderr,
                    "warning: job %" PRIu64 " was reserved; its worker may still be running it\n",
                    id);
        }
        if (result == JOBS_DONE && op == CB_OP_JOB_BURY && job.row.state == CB_STATE_DELAYED) {
            fprintf(stderr, "warning: job %" PRIu64 " was delayed, and has lost its due time\n",
                    id);
        }
        if (result != JOBS_CHANGED || !jobs_can_change(op, &job.row) || tries == TRIES_MAX) {
            return result;
        }
        cb_buf_clear(q->error);
    }
}
