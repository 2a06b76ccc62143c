#include "ctl/archive/kick_order.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cb_extras.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "ctl/archive/binlog_record.h"

enum stage { STAGE_AT_ONCE, STAGE_BURIED, STAGE_PLACED, STAGE_NOT_DUE, STAGE_LAST };

struct held {
    uint64_t rank;
    uint64_t stage : 3, at : 61; /* `at` is its offset in the file */
};

struct kick_order {
    struct archive_sink sink;
    struct archive_sink *next;
    struct cb_buf *error;
    bool has_groups;
    FILE *file; /* a length, a binlog record and the extras of each held job; NULL: there is none */
    size_t file_len;
    struct cb_buf record;
    struct cb_buf held; /* of struct held */
};

static bool on_begin(struct archive_sink *s, const struct archive_head *head)
{
    const struct kick_order *k = CB_CONTAINER(s, struct kick_order, sink);
    return k->next->begin(k->next, head);
}

static struct held order_of(const struct kick_order *k, const struct archive_job *job)
{
    struct cb_extras x;
    if (job->state == CB_STATE_BURIED) {
        return (struct held){.stage = STAGE_BURIED, .rank = job->rank};
    }
    if (!k->has_groups || !cb_extras_decode(job->extras, &x) || x.group.len == 0) {
        return (struct held){.stage = STAGE_AT_ONCE};
    }
    if (x.is_last != 0) {
        return (struct held){.stage = STAGE_LAST};
    }
    return x.place != 0 ? (struct held){.stage = STAGE_PLACED, .rank = x.place}
                        : (struct held){.stage = STAGE_NOT_DUE, .rank = job->due_ns};
}

static bool on_job(struct archive_sink *s, const struct archive_job *job)
{
    struct kick_order *k = CB_CONTAINER(s, struct kick_order, sink);
    struct held b = order_of(k, job);
    if (b.stage == STAGE_AT_ONCE) {
        return k->next->job(k->next, job);
    }
    if (k->file == NULL) {
        k->file = archive_temporary_file(k->error);
        if (k->file == NULL) {
            return false;
        }
    }
    cb_buf_clear(&k->record);
    binlog_record_encode(job, &k->record);
    cb_buf_append(&k->record, job->extras.ptr, job->extras.len);
    b.at = k->file_len & (UINT64_MAX >> 3);
    size_t len = cb_buf_len(&k->record);
    cb_buf_append(&k->held, &b, sizeof(b));
    k->file_len += sizeof(len) + len;
    return (fwrite(&len, sizeof(len), 1, k->file) == 1 &&
            fwrite(cb_buf_span(&k->record).ptr, len, 1, k->file) == 1) ||
           archive_fail_temporary(k->error);
}

/* The order of arrival breaks ties, so that every run yields the same order. */
static int by_rank(const void *a, const void *b)
{
    const struct held *x = a;
    const struct held *y = b;
    if (x->stage != y->stage) {
        return x->stage < y->stage ? -1 : 1;
    }
    return x->rank != y->rank ? (x->rank > y->rank) - (x->rank < y->rank)
                              : (x->at > y->at) - (x->at < y->at);
}

static bool pass_one(struct kick_order *k, const struct held *b)
{
    struct archive_job job;
    size_t len;
    errno = EIO; /* for a short read */
    if (pread(fileno(k->file), &len, sizeof(len), (off_t)b->at) != sizeof(len)) {
        return archive_fail_temporary(k->error);
    }
    cb_buf_clear(&k->record);
    uint8_t *bytes = cb_buf_reserve(&k->record, len);
    struct cb_span record = cb_span(bytes, len);
    if (pread(fileno(k->file), bytes, len, (off_t)(b->at + sizeof(len))) != (ssize_t)len ||
        binlog_record_decode(&record, &job) != BINLOG_JOB) {
        return archive_fail_temporary(k->error);
    }
    job.rank = b->stage == STAGE_BURIED ? b->rank : 0;
    job.extras = record;
    return k->next->job(k->next, &job);
}

static bool pass_held(struct kick_order *k)
{
    struct held *held = (void *)k->held.base;
    size_t n = cb_buf_len(&k->held) / sizeof(*held);
    bool ok = fflush(k->file) == 0 || archive_fail_temporary(k->error);
    qsort(held, n, sizeof(*held), by_rank);
    for (size_t i = 0; ok && i < n; i++) {
        ok = pass_one(k, &held[i]);
    }
    return ok;
}

static bool on_end(struct archive_sink *s, bool is_whole)
{
    struct kick_order *k = CB_CONTAINER(s, struct kick_order, sink);
    bool ok = k->next->end(k->next, is_whole && (k->file == NULL || pass_held(k)));
    if (k->file != NULL) {
        (void)fclose(k->file);
    }
    cb_buf_fini(&k->record);
    cb_buf_fini(&k->held);
    cb_free(k);
    return ok;
}

struct archive_sink *
kick_order_sink(struct archive_sink *next, bool has_groups, struct cb_buf *error)
{
    struct kick_order *k = cb_malloc(sizeof(*k));
    *k = (struct kick_order){.sink = {.begin = on_begin, .job = on_job, .end = on_end},
                             .next = next,
                             .error = error,
                             .has_groups = has_groups};
    return &k->sink;
}
