#include "ctl/jobs/ctl_clear.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_math.h"
#include "common/base/cb_sort.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_batch.h"

_Static_assert(CTL_BATCH_MAX + 2 <= CB_CLIENT_PIPELINE_MAX,
               "a batch is sent before a reply is read");

struct entry {
    uint64_t id, place, kicks;
};

/* A group is deleted from its end, because deleting its first job hands the next to a worker. */
static int compare(const void *a, const void *b)
{
    const struct entry *x = a;
    const struct entry *y = b;
    return x->place != y->place ? (x->place < y->place ? 1 : -1)
                                : (x->id > y->id) - (x->id < y->id);
}

static void add(void *data, const struct wire_job_row *job)
{
    struct ctl_clear *c = data;
    if (job->state != CB_STATE_RESERVED) {
        const struct entry e = {job->id, job->place != 0 ? job->place : UINT64_MAX, job->kicks};
        cb_buf_append(&c->jobs, &e, sizeof(e));
        c->count++;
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
    ctl_clear_fini(c);
    (void)snprintf(c->tube, sizeof(c->tube), "%s", tube);
    c->state = state;
    if (state == CB_STATE_RESERVED) {
        cb_buf_append_str(q->error, "only their workers can delete reserved jobs");
        return false;
    }
    struct wire_tube_row row;
    struct wire_job_query query = ctl_queue_query(tube);
    query.state = state;
    bool ok = ctl_queue_tube(q, tube, &row, &c->below_id) &&
              ctl_queue_select(q, query, filter, c->below_id, add, c);
    cb_sort(c->jobs.base, c->count, sizeof(struct entry), compare);
    return ok;
}

static struct entry entry_at(const struct ctl_clear *c, size_t i)
{
    struct entry e;
    struct cb_span jobs = cb_buf_span(&c->jobs);
    CB_ASSERT(jobs.ptr != NULL && i < jobs.len / sizeof(e));
    memcpy(&e, jobs.ptr + i * sizeof(e), sizeof(e));
    return e;
}

uint64_t ctl_clear_next(const struct ctl_clear *c)
{
    return cb_buf_len(&c->jobs) > 0 ? entry_at(c, 0).id : 0;
}

static bool count_reply(struct ctl_clear *c, struct beanstalk *p)
{
    c->deleted += beanstalk_said(p, "DELETED");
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
static bool send_batch(const struct ctl_clear *c, struct beanstalk *p, size_t n)
{
    struct cb_buf commands = CB_BUF_NULL;
    cb_buf_printf(&commands, "use %s\r\n", c->tube);
    for (size_t i = 0; i < n; i++) {
        if (c->state == 0) {
            cb_buf_printf(&commands, "delete-here %" PRIu64 "\r\n", entry_at(c, i).id);
        } else {
            cb_buf_printf(&commands, "delete-here-if %" PRIu64 " %s\r\n", entry_at(c, i).id,
                          ctl_text_state(c->state));
        }
    }
    cb_buf_append_str(&commands, "use default\r\n");
    return beanstalk_send_pipelined(p, &commands);
}

static bool delete_by_proxy(struct ctl_clear *c, struct ctl_queue *q, size_t n)
{
    struct beanstalk *p = &q->proxy;
    uint64_t unsupported[CTL_BATCH_MAX];
    size_t n_unsupported = 0;
    bool ok = send_batch(c, p, n) && beanstalk_read(p) && beanstalk_expect(p, "USING");
    for (size_t i = 0; ok && i < n && (ok = beanstalk_read(p)); i++) {
        if (ctl_queue_is_unsupported(q)) {
            unsupported[n_unsupported++] = entry_at(c, i).id;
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
    return ok;
}

static bool delete_by_nodes(struct ctl_clear *c, struct ctl_queue *q, size_t n)
{
    const uint32_t unreserved =
        1U << CB_STATE_READY | 1U << CB_STATE_DELAYED | 1U << CB_STATE_BURIED;
    const struct cb_command command = {.op = CB_OP_JOB_DELETE,
                                       .tube = cb_span_str(c->tube),
                                       .count = c->state != 0 ? 1U << c->state : unreserved};
    struct ctl_batch batch = {0};
    for (size_t i = 0; i < n; i++) {
        ctl_batch_add(
            &batch, &(struct wire_job_row){.id = entry_at(c, i).id, .kicks = entry_at(c, i).kicks});
    }
    bool ok = ctl_batch_apply(&batch, q, command, n);
    c->deleted += batch.done;
    ctl_batch_fini(&batch);
    return ok;
}

bool ctl_clear_batch(struct ctl_clear *c, struct ctl_queue *q)
{
    size_t n = cb_min(CTL_BATCH_MAX, cb_buf_len(&c->jobs) / sizeof(struct entry));
    bool ok = (q->targets->uses_nodes ? delete_by_nodes : delete_by_proxy)(c, q, n);
    cb_buf_consume(&c->jobs, ok ? n * sizeof(struct entry) : 0);
    return ok;
}

void ctl_clear_fini(struct ctl_clear *c)
{
    cb_buf_fini(&c->jobs);
    *c = (struct ctl_clear){0};
}

bool ctl_clear_job(struct ctl_queue *q, const struct ctl_job *job)
{
    struct ctl_clear c = {.state = (uint32_t)job->row.state};
    memcpy(c.tube, job->tube, sizeof(c.tube));
    add(&c, &job->row);
    bool ok = ctl_clear_batch(&c, q);
    if (ok && c.deleted == 0) {
        cb_buf_printf(q->error, "job %" PRIu64 " is reserved or has changed meanwhile",
                      job->row.id);
        ok = false;
    }
    ctl_clear_fini(&c);
    return ok;
}
