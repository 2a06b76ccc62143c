/* The dashboard's requests for lists of jobs, and for one job.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   NULL with one line in the queue's buffer. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_JOBS_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_JOBS_H

#include "ctl/dashboard/server/dashboard_api.h"

json_t *dashboard_get_jobs(struct ctl_queue *q, const struct dashboard_args *a);
/* Lists the jobs that neither have failed nor are retrying. */
json_t *dashboard_get_unfinished(struct ctl_queue *q, const struct dashboard_args *a);
json_t *dashboard_get_finished(struct ctl_queue *q, const struct dashboard_args *a);
/* Returns a job with its timeline, also after it has finished. */
json_t *dashboard_get_job(struct ctl_queue *q, const struct dashboard_args *a);
/* Returns a number above 0 that changes when a put changes the job. It needs the whole body. */
uint64_t dashboard_job_fingerprint(const struct wire_job_row *job);
/* Lists failed or retrying jobs briefly, for the page to count. Each has two kinds: the jobs of one
 * kind belong to the same tube, and have the same type and a similar error, or the same group. */
json_t *dashboard_get_failures(struct ctl_queue *q, const struct dashboard_args *a);
/* Counts failed or retrying jobs by the Unix second of their last failure. */
json_t *dashboard_get_failure_times(struct ctl_queue *q, const struct dashboard_args *a);

/* Returns a filter for the jobs that a request's list shows. It borrows `a`. */
struct ctl_selection dashboard_selection(const struct dashboard_args *a);

#endif
