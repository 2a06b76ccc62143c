/* A list of one tube's jobs, which are changed in batches. The jobs are listed first, so the work
 * is finite although producers and workers continue. The leader skips a job that has changed since,
 * so an operator's operation never applies twice.
 *
 * Owns:     the list: 24 bytes for each job.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_BATCH_H
#define CB_CTL_JOBS_CTL_BATCH_H

#include "common/base/cb_command.h"
#include "ctl/jobs/ctl_queue.h"

/* Other clients' commands wait behind no more than these. */
#define CTL_BATCH_MAX 1000

/* A zeroed one has no jobs. */
struct ctl_batch {
    uint64_t count;     /* jobs that were added */
    uint64_t from;      /* where an unfinished listing continues; otherwise 0 */
    uint64_t below_id;  /* all jobs have a lower id */
    uint64_t done;      /* jobs to which the operation applied */
    struct cb_buf jobs; /* those not yet tried */
};

void ctl_batch_add(struct ctl_batch *b, const struct wire_job_row *job);
/* Lists the tube's jobs that have the state, unless it is 0, and match the filter. `choose` adds
 * those that it wants. They are sorted by their `place`, because a waiting worker gets the first
 * job of a group that becomes ready. If the listing stops at `q->list_until_ns`, repeat the call
 * until `from` is 0. */
CB_MUST_USE bool ctl_batch_list(struct ctl_batch *b,
                                struct ctl_queue *q,
                                const char *tube,
                                uint32_t state,
                                const struct ctl_filter *filter,
                                ctl_job_fn choose,
                                void *data);
/* Keeps at most `limit` jobs of a new list. */
void ctl_batch_limit(struct ctl_batch *b, uint64_t limit);
/* Returns the id of the next job, or 0 at the end. */
uint64_t ctl_batch_next(const struct ctl_batch *b);
/* Copies the ids of the next batch, and returns their number. */
size_t ctl_batch_peek(const struct ctl_batch *b, uint64_t ids[static CTL_BATCH_MAX]);
void ctl_batch_skip(struct ctl_batch *b, size_t n);
/* Applies `command` to the next `most` jobs, up to CTL_BATCH_MAX, with the id and kicks of each. */
CB_MUST_USE bool
ctl_batch_apply(struct ctl_batch *b, struct ctl_queue *q, struct cb_command command, uint64_t most);
void ctl_batch_fini(struct ctl_batch *b);

#endif
