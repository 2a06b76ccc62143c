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

/* A leader that does not list the tubes is an outage too, so `error` is that of the last sample,
 * and empty if it succeeded. Returns true if a new sample would tell more: a leader exists, but
 * that error may be older, or `leader` is still connected to another member. */
bool dashboard_probe_leader(struct dashboard_events *all,
                            struct ctl_leader *leader,
                            struct cb_span error);

#endif
