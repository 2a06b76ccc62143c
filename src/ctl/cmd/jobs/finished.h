/* The parts of `jobs` and `show` that read the history.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   false with one line in cli->error. */
#ifndef CB_CTL_CMD_JOBS_FINISHED_H
#define CB_CTL_CMD_JOBS_FINISHED_H

#include "ctl/jobs/ctl_history.h"
#include "ctl/jobs/ctl_queue.h"

CB_MUST_USE bool finished_list(struct cli *cli,
                               struct ctl_queue *q,
                               struct ctl_history_listing *l,
                               size_t body_bytes);
/* Prints a job that no longer exists. Otherwise it completes the error that says so. */
CB_MUST_USE bool finished_show(struct cli *cli, struct ctl_queue *q, uint64_t id, bool is_raw);
/* Adds the timeline of a job that exists to `object`, or to the output if that is NULL. A job
 * without a record adds nothing. */
void finished_add_timeline(struct cli *cli,
                           struct ctl_queue *q,
                           const struct wire_job_row *job,
                           json_t *object);

#endif
