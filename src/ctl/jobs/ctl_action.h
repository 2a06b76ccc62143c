/* Deletes, buries, kicks or redrives the jobs of a selection, or a single job.
 *
 * The jobs are listed first, so a confirmation covers them all, and the work is finite although
 * producers and workers continue. A job that has changed since is skipped, so no operation applies
 * twice.
 * Owns:     the list: 40 bytes for each job, and the names of their tubes.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_ACTION_H
#define CB_CTL_JOBS_CTL_ACTION_H

#include "ctl/jobs/ctl_queue.h"

/* Other clients' commands wait behind no more than these. */
#define CTL_BATCH_MAX 1000

/* Set the first fields, and zero the rest. */
struct ctl_action {
    enum cb_op op;      /* JOB_DELETE, JOB_BURY, JOB_KICK or REDRIVE */
    const char *origin; /* only dead letters from this tube; NULL: any job */
    const char *to;     /* of a redrive; NULL: each job's origin, or else its own tube */
    uint64_t limit;     /* 0: none */

    uint64_t count, done; /* jobs that were listed, and those to which the operation applied */
    uint64_t dead_letters, retrying; /* of the listed jobs */
    /* Failed jobs that cannot be redriven: only Symfony can, or a namespace hides their origin. */
    uint64_t of_symfony, from_outside;
    uint64_t from;             /* where an unfinished listing continues; otherwise 0 */
    uint64_t below_id;         /* all jobs have a lower id */
    bool depends_on_updates;   /* an update can take a job out of the selection */
    bool is_checked;           /* the policies were read, because a job has no revision */
    uint64_t policies_version; /* of that time */
    struct cb_buf jobs, tubes;
};

/* Lists the jobs of the selection that the operation can change. Without a state or a condition, a
 * kick takes only buried ones. Changes nothing. If the listing stops at `q->list_until_ns`, repeat
 * the call until `from` is 0. */
CB_MUST_USE bool
ctl_action_list(struct ctl_action *a, struct ctl_queue *q, const struct ctl_selection *selection);
/* Returns the id of the next job, or 0 at the end. */
uint64_t ctl_action_next(const struct ctl_action *a);
/* Changes at most the next `most` jobs. */
CB_MUST_USE bool ctl_action_apply(struct ctl_action *a, struct ctl_queue *q, uint64_t most);
void ctl_action_fini(struct ctl_action *a);

/* Returns whether the job is buried, or was dead-lettered and is not reserved. */
bool ctl_action_can_redrive(const struct wire_job_row *job);
/* Changes one job, and fails if it has changed since it was read. */
CB_MUST_USE bool ctl_action_on_job(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job);

enum ctl_move_result {
    CTL_MOVE_DONE,     /* also if the job is now as the operation would leave it */
    CTL_MOVE_OUTDATED, /* the job has changed since it was read; there is no error */
    CTL_MOVE_FAILED,
};

/* Applies JOB_DELETE, JOB_BURY or JOB_KICK to a job as it was read, also a reserved one. It needs
 * feature level 7. */
enum ctl_move_result ctl_move_job(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job);

#endif
