#include "ctl/jobs/ctl_redrive.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_sort.h"
#include "ctl/client/ctl_admin.h"

_Static_assert(CTL_REDRIVE_BATCH <= CB_OPERATIONS_MAX, "a batch is one call");

/* A redrive counts as a kick, so the leader refuses to redrive the same entry twice. */
struct entry {
    uint64_t id, kicks, place;
};

bool ctl_redrive_applies(const struct wire_job_row *job)
{
    return job->state == WIRE_JOB_BURIED ||
           (job->origin.len > 0 && job->state != WIRE_JOB_RESERVED);
}

static void add(void *data, const struct wire_job_row *job)
{
    struct ctl_redrive *r = data;
    if (r->origin[0] != '\0' && !cb_span_eq(job->origin, cb_span_str(r->origin))) {
        return;
    }
    if (ctl_redrive_applies(job)) {
        const struct entry e = {.id = job->id, .kicks = job->kicks, .place = job->place};
        cb_buf_append(&r->jobs, &e, sizeof(e));
        r->count++;
    } else if (job->condition == CB_CONDITION_FAILED) {
        r->of_symfony++;
    }
}

/* A waiting worker gets the first job that returns, so each group must return in its order. */
static int by_place(const void *a, const void *b)
{
    const struct entry *x = a;
    const struct entry *y = b;
    return x->place != y->place ? (x->place > y->place) - (x->place < y->place)
                                : (x->id > y->id) - (x->id < y->id);
}

bool ctl_redrive_list(struct ctl_redrive *r,
                      struct ctl_queue *q,
                      const char *tube,
                      const char *origin,
                      const struct ctl_filter *filter)
{
    struct wire_tube_row row;
    ctl_redrive_fini(r);
    (void)snprintf(r->tube, sizeof(r->tube), "%s", tube);
    (void)snprintf(r->origin, sizeof(r->origin), "%s", origin != NULL ? origin : "");
    bool ok = ctl_queue_tube(q, tube, &row, &r->below_id) &&
              ctl_queue_select(q, ctl_queue_query(tube), filter, r->below_id, add, r);
    cb_sort(r->jobs.base, r->count, sizeof(struct entry), by_place);
    return ok;
}

static struct entry entry_at(const struct ctl_redrive *r, size_t i)
{
    struct entry e;
    struct cb_span jobs = cb_buf_span(&r->jobs);
    CB_ASSERT(jobs.ptr != NULL && i < jobs.len / sizeof(e));
    memcpy(&e, jobs.ptr + i * sizeof(e), sizeof(e));
    return e;
}

uint64_t ctl_redrive_next(const struct ctl_redrive *r)
{
    return cb_buf_len(&r->jobs) > 0 ? entry_at(r, 0).id : 0;
}

bool ctl_redrive_batch(struct ctl_redrive *r, struct ctl_queue *q, const char *to, uint64_t most)
{
    size_t n = cb_min(cb_min(most, CTL_REDRIVE_BATCH), cb_buf_len(&r->jobs) / sizeof(struct entry));
    if (n == 0) {
        return true;
    }
    struct cb_command *commands = cb_calloc(n, sizeof(*commands));
    struct cb_reply *replies = cb_calloc(n, sizeof(*replies));
    for (size_t i = 0; i < n; i++) {
        const struct entry e = entry_at(r, i);
        commands[i] = (struct cb_command){.op = CB_OP_REDRIVE,
                                          .id = e.id,
                                          .tube = cb_span_str(r->tube),
                                          .kicks = (uint32_t)e.kicks,
                                          .note = to != NULL ? cb_span_str(to) : CB_SPAN_NULL};
    }
    bool ok = ctl_admin_apply(q->leader, commands, (uint32_t)n, replies);
    bool is_full = false;
    for (size_t i = 0; ok && i < n; i++) {
        r->redriven += replies[i].code == CB_REPLY_DONE;
        is_full |= replies[i].code == CB_REPLY_FULL;
    }
    if (is_full) {
        cb_buf_append_str(q->error, "the cluster is too full for more tubes; let workers finish "
                                    "the jobs that are ready, or name one tube with --to");
        ok = false;
    }
    cb_buf_consume(&r->jobs, ok ? n * sizeof(struct entry) : 0);
    cb_free(commands);
    cb_free(replies);
    return ok;
}

void ctl_redrive_fini(struct ctl_redrive *r)
{
    cb_buf_fini(&r->jobs);
    *r = (struct ctl_redrive){0};
}

bool ctl_redrive_job(struct ctl_queue *q, const struct ctl_job *job)
{
    struct ctl_redrive r = {0};
    memcpy(r.tube, job->tube, sizeof(r.tube));
    add(&r, &job->row);
    bool ok = ctl_redrive_batch(&r, q, NULL, 1);
    if (ok && r.redriven == 0) {
        cb_buf_printf(q->error, "job %" PRIu64 " %s", job->row.id,
                      r.count > 0 ? "has changed meanwhile"
                                  : "is not buried, and is not a waiting dead letter");
        ok = false;
    }
    ctl_redrive_fini(&r);
    return ok;
}
