#include "ctl/jobs/ctl_batch.h"

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_sort.h"
#include "ctl/client/ctl_admin.h"

_Static_assert(CTL_BATCH_MAX <= CB_OPERATIONS_MAX, "a batch is one call");

struct entry {
    uint64_t id, kicks, place;
};

void ctl_batch_add(struct ctl_batch *b, const struct wire_job_row *job)
{
    const struct entry e = {.id = job->id, .kicks = job->kicks, .place = job->place};
    cb_buf_append(&b->jobs, &e, sizeof(e));
    b->count++;
}

static int by_place(const void *a, const void *b)
{
    const struct entry *x = a;
    const struct entry *y = b;
    return x->place != y->place ? (x->place > y->place) - (x->place < y->place)
                                : (x->id > y->id) - (x->id < y->id);
}

bool ctl_batch_list(struct ctl_batch *b,
                    struct ctl_queue *q,
                    const char *tube,
                    uint32_t state,
                    const struct ctl_filter *filter,
                    ctl_job_fn choose,
                    void *data)
{
    struct wire_tube_row row;
    struct wire_job_query query = ctl_queue_query(tube);
    query.state = state;
    query.from = b->from;
    bool ok = (b->from != 0 || ctl_queue_tube(q, tube, &row, &b->below_id)) &&
              ctl_queue_select(q, &query, filter, b->below_id, choose, data);
    b->from = query.from;
    if (b->from == 0) {
        cb_sort(b->jobs.base, b->count, sizeof(struct entry), by_place);
    }
    return ok;
}

void ctl_batch_limit(struct ctl_batch *b, uint64_t limit)
{
    b->count = cb_min(b->count, limit);
    b->jobs.end = b->count * sizeof(struct entry);
}

static struct entry entry_at(const struct ctl_batch *b, size_t i)
{
    struct entry e;
    struct cb_span jobs = cb_buf_span(&b->jobs);
    CB_ASSERT(jobs.ptr != NULL && i < jobs.len / sizeof(e));
    memcpy(&e, jobs.ptr + i * sizeof(e), sizeof(e));
    return e;
}

uint64_t ctl_batch_next(const struct ctl_batch *b)
{
    return cb_buf_len(&b->jobs) > 0 ? entry_at(b, 0).id : 0;
}

size_t ctl_batch_peek(const struct ctl_batch *b, uint64_t ids[static CTL_BATCH_MAX])
{
    size_t n = cb_min(CTL_BATCH_MAX, cb_buf_len(&b->jobs) / sizeof(struct entry));
    for (size_t i = 0; i < n; i++) {
        ids[i] = entry_at(b, i).id;
    }
    return n;
}

void ctl_batch_skip(struct ctl_batch *b, size_t n)
{
    cb_buf_consume(&b->jobs, n * sizeof(struct entry));
}

bool ctl_batch_apply(struct ctl_batch *b,
                     struct ctl_queue *q,
                     struct cb_command command,
                     uint64_t most)
{
    size_t n = cb_min(cb_min(most, CTL_BATCH_MAX), cb_buf_len(&b->jobs) / sizeof(struct entry));
    if (n == 0) {
        return true;
    }
    struct cb_command *commands = cb_calloc(n, sizeof(*commands));
    struct cb_reply *replies = cb_calloc(n, sizeof(*replies));
    for (size_t i = 0; i < n; i++) {
        commands[i] = command;
        commands[i].id = entry_at(b, i).id;
        commands[i].kicks = (uint32_t)entry_at(b, i).kicks;
    }
    bool ok = ctl_admin_apply(q->leader, commands, (uint32_t)n, replies);
    bool is_full = false;
    for (size_t i = 0; ok && i < n; i++) {
        b->done += replies[i].code == CB_REPLY_DONE;
        is_full |= replies[i].code == CB_REPLY_FULL;
    }
    if (is_full) {
        cb_buf_append_str(q->error, "the cluster is too full for more tubes; let workers finish "
                                    "the jobs that are ready, or name one tube with --to");
        ok = false;
    }
    ctl_batch_skip(b, ok ? n : 0);
    cb_free(commands);
    cb_free(replies);
    return ok;
}

void ctl_batch_fini(struct ctl_batch *b)
{
    cb_buf_fini(&b->jobs);
    *b = (struct ctl_batch){0};
}
