#include "ctl/jobs/ctl_clear.h"

#include <inttypes.h>
#include <stdio.h>

#include "ctl/cli/ctl_text.h"

_Static_assert(CTL_BATCH_MAX + 2 <= CB_CLIENT_PIPELINE_MAX,
               "a batch is sent before a reply is read");

static void add(void *data, const struct wire_job_row *job)
{
    struct ctl_clear *c = data;
    if (job->state != CB_STATE_RESERVED) {
        /* A group is deleted from its end, because deleting its first job hands the next to a
         * worker. */
        struct wire_job_row reversed = *job;
        reversed.place = job->place != 0 ? UINT64_MAX - job->place : 0;
        ctl_batch_add(&c->jobs, &reversed);
        c->dead_letters += job->condition == CB_CONDITION_FAILED && job->state == CB_STATE_READY;
        c->retrying += job->condition == CB_CONDITION_RETRYING;
    }
}

bool ctl_clear_list(struct ctl_clear *c,
                    struct ctl_queue *q,
                    const char *tube,
                    uint32_t state,
                    const struct ctl_filter *filter)
{
    (void)snprintf(c->tube, sizeof(c->tube), "%s", tube);
    c->state = state;
    if (state == CB_STATE_RESERVED) {
        cb_buf_append_str(
            q->error,
            "cannot clear reserved jobs; 'coolbeans delete ID --force' takes one from its worker");
        return false;
    }
    return ctl_batch_list(&c->jobs, q, tube, state, filter, add, c);
}

static bool count_reply(struct ctl_clear *c, struct beanstalk *p)
{
    c->jobs.done += beanstalk_said(p, "DELETED");
    return beanstalk_said(p, "NOT_FOUND") || beanstalk_expect(p, "DELETED");
}

/* For a cluster without delete-here: a job can still change between its check and its delete. */
static bool
check_then_delete(struct ctl_clear *c, struct beanstalk *p, const uint64_t *ids, size_t n)
{
    struct cb_buf commands = CB_BUF_NULL;
    for (size_t i = 0; i < n; i++) {
        cb_buf_printf(&commands, "stats-job %" PRIu64 "\r\n", ids[i]);
    }
    bool ok = beanstalk_send(p, cb_buf_span(&commands));
    size_t n_deletes = 0;
    cb_buf_clear(&commands);
    for (size_t i = 0; ok && i < n && (ok = beanstalk_read(p)); i++) {
        char tube[sizeof(c->tube)];
        char state[16];
        beanstalk_stat(p, "tube", tube, sizeof(tube));
        beanstalk_stat(p, "state", state, sizeof(state));
        ok = beanstalk_said(p, "NOT_FOUND") || beanstalk_expect(p, "OK");
        if (strcmp(tube, c->tube) == 0 &&
            (c->state == 0 || strcmp(state, ctl_text_state(c->state)) == 0)) {
            cb_buf_printf(&commands, "delete %" PRIu64 "\r\n", ids[i]);
            n_deletes++;
        }
    }
    ok = ok && beanstalk_send(p, cb_buf_span(&commands));
    cb_buf_fini(&commands);
    for (; ok && n_deletes > 0; n_deletes--) {
        ok = beanstalk_read(p) && count_reply(c, p);
    }
    return ok;
}

/* The last `use` lets the emptied tube disappear although the connection stays open. */
static bool
send_batch(const struct ctl_clear *c, struct beanstalk *p, const uint64_t *ids, size_t n)
{
    struct cb_buf commands = CB_BUF_NULL;
    cb_buf_printf(&commands, "use %s\r\n", c->tube);
    for (size_t i = 0; i < n; i++) {
        if (c->state == 0) {
            cb_buf_printf(&commands, "delete-here %" PRIu64 "\r\n", ids[i]);
        } else {
            cb_buf_printf(&commands, "delete-here-if %" PRIu64 " %s\r\n", ids[i],
                          ctl_text_state(c->state));
        }
    }
    cb_buf_append_str(&commands, "use default\r\n");
    return beanstalk_send_pipelined(p, &commands);
}

static bool delete_by_proxy(struct ctl_clear *c, struct ctl_queue *q)
{
    struct beanstalk *p = &q->proxy;
    uint64_t ids[CTL_BATCH_MAX];
    uint64_t unsupported[CTL_BATCH_MAX];
    size_t n = ctl_batch_peek(&c->jobs, ids);
    size_t n_unsupported = 0;
    bool ok = send_batch(c, p, ids, n) && beanstalk_read(p) && beanstalk_expect(p, "USING");
    for (size_t i = 0; ok && i < n && (ok = beanstalk_read(p)); i++) {
        if (ctl_queue_is_unsupported(q)) {
            unsupported[n_unsupported++] = ids[i];
        } else {
            ok = count_reply(c, p);
        }
    }
    ok = ok && beanstalk_read(p) && beanstalk_expect(p, "USING");
    /* Workers change states all the time, so a state is checked right before its job's delete. */
    size_t step = c->state != 0 ? 1 : n_unsupported;
    for (size_t i = 0; ok && i < n_unsupported; i += step) {
        ok = check_then_delete(c, p, unsupported + i, step);
    }
    ctl_batch_skip(&c->jobs, ok ? n : 0);
    return ok;
}

static bool delete_by_nodes(struct ctl_clear *c, struct ctl_queue *q)
{
    const uint32_t unreserved =
        1U << CB_STATE_READY | 1U << CB_STATE_DELAYED | 1U << CB_STATE_BURIED;
    const struct cb_command command = {.op = CB_OP_JOB_DELETE,
                                       .tube = cb_span_str(c->tube),
                                       .count = c->state != 0 ? 1U << c->state : unreserved};
    return ctl_batch_apply(&c->jobs, q, command, CTL_BATCH_MAX);
}

bool ctl_clear_batch(struct ctl_clear *c, struct ctl_queue *q)
{
    return q->targets->uses_nodes ? delete_by_nodes(c, q) : delete_by_proxy(c, q);
}

void ctl_clear_fini(struct ctl_clear *c)
{
    ctl_batch_fini(&c->jobs);
    *c = (struct ctl_clear){0};
}

bool ctl_clear_job(struct ctl_queue *q, const struct ctl_job *job)
{
    struct ctl_clear c = {.state = (uint32_t)job->row.state};
    memcpy(c.tube, job->tube, sizeof(c.tube));
    add(&c, &job->row);
    bool ok = ctl_clear_batch(&c, q);
    if (ok && c.jobs.done == 0) {
        cb_buf_printf(q->error, "job %" PRIu64 " is reserved or has changed meanwhile",
                      job->row.id);
        ok = false;
    }
    ctl_clear_fini(&c);
    return ok;
}
