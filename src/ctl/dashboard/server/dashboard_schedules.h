/* The dashboard's requests that list, run, pause and resume schedules.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   NULL with one line in the queue's buffer. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_SCHEDULES_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_SCHEDULES_H

#include "ctl/dashboard/server/dashboard_api.h"

/* Lists those whose names begin with the filter, without their bodies. */
json_t *dashboard_get_schedules(struct ctl_queue *q, const struct dashboard_args *a);
/* Returns the run's job. If the schedule has had more than `expected` manual runs, puts no job, and
 * returns that of the last one with `repeated`. */
json_t *dashboard_post_run_schedule(struct ctl_queue *q, const struct dashboard_args *a);
json_t *dashboard_post_pause_schedule(struct ctl_queue *q, const struct dashboard_args *a);
json_t *dashboard_post_resume_schedule(struct ctl_queue *q, const struct dashboard_args *a);

#endif
