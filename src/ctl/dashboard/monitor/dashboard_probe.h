/* The requests that a shared dashboard makes for its events, besides its samples of the tubes.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   become events. */
#ifndef CB_CTL_DASHBOARD_MONITOR_DASHBOARD_PROBE_H
#define CB_CTL_DASHBOARD_MONITOR_DASHBOARD_PROBE_H

#include "ctl/dashboard/monitor/dashboard_events.h"
#include "ctl/jobs/ctl_queue.h"

/* Returns the time on the clock of the events and the history. It also runs during a suspend. */
int64_t dashboard_now_ms(void);
/* Returns what makes a Unix time of that. Selections by time use the same wall clock. */
int64_t dashboard_wall_offset_ms(void);

/* Returns whether a leader has replied. A leader that does not list the tubes is an outage too, so
 * `error` is that of the last sample, and empty if it succeeded. */
bool dashboard_probe_leader(struct dashboard_events *all,
                            struct ctl_leader *leader,
                            struct cb_span error);
/* Lists the failed and retrying jobs of at most one event. */
void dashboard_probe_failures(struct dashboard_events *all, struct ctl_queue *q);

#endif
