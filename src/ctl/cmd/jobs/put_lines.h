/* put --lines: pipelines a put for each line of standard input.
 *
 * Owns:     the handlers of SIGINT, SIGTERM and SIGPIPE, until the process exits.
 * Threads:  one; it blocks until the input ends.
 * Errors:   prints each cause, and leaves the outcome of the lines in the command's `error`. */
#ifndef CB_CTL_CMD_JOBS_PUT_LINES_H
#define CB_CTL_CMD_JOBS_PUT_LINES_H

#include "ctl/jobs/ctl_queue.h"

/* Takes priority, delay and ttr from `job`. Returns true if every line was stored. */
CB_MUST_USE bool
put_lines(struct cli *cli, struct ctl_queue *q, const char *tube, struct wire_job_row job);

#endif
