/* The cluster's health, its tubes, their history and the events. All pages of a shared dashboard
 * use one copy, so the leader's work does not grow with their number.
 *
 * Owns:     that copy, the history and the events, until the process exits.
 * Threads:  one; calls block.
 * Errors:   NULL with one line in the queue's buffer. */
#ifndef CB_CTL_DASHBOARD_MONITOR_DASHBOARD_OVERVIEW_H
#define CB_CTL_DASHBOARD_MONITOR_DASHBOARD_OVERVIEW_H

#include "ctl/client/ctl_expiry.h"
#include "ctl/dashboard/monitor/dashboard_events.h"
#include "ctl/dashboard/monitor/dashboard_history.h"
#include "ctl/dashboard/monitor/dashboard_times.h"
#include "ctl/jobs/ctl_queue.h"
#include "ctl/jobs/ctl_schedules.h"

struct dashboard_schedules {
    uint32_t n;
    char first[CB_TUBE_NAME_MAX + 1];
};

/* The caller zeroes it, and sets the first two members. */
struct dashboard_overview {
    struct ctl_queue *queue;
    bool is_shared; /* otherwise each request reads the cluster, and there is no history */
    uint64_t schedules_due_ns;
    struct dashboard_schedules blocked_schedules, failed_schedules;
    struct ctl_schedules schedules; /* for their list */
    uint64_t schedules_valid_until_ns;
    uint64_t expiry_due_ns;
    struct ctl_expiry expiry; /* of all members */
    struct ctl_tubes tubes;
    json_t *cluster, *total;
    json_t *outage;      /* the members' own replies, if the last reading found no leader */
    struct cb_buf error; /* of the last reading */
    uint64_t listed_ns;  /* when the tubes arrived; the rest of a reading can take seconds */
    uint64_t read_ns, took_ns, valid_until_ns;
    struct dashboard_history of_totals, of_tubes, of_finished, of_finished_lows, of_failures;
    struct dashboard_times times;
    uint64_t probe_due_ns;
    struct dashboard_events events;
};

struct dashboard_overview_query {
    const char *tube, *filter;
    enum ctl_tube_order order;
    uint64_t from; /* the number of tubes to skip */
    bool wants_history;
};

json_t *dashboard_overview_json(struct dashboard_overview *o,
                                const struct dashboard_overview_query *query);
/* Returns all schedules, which are borrowed until the next call, or NULL. */
const struct ctl_schedules *dashboard_overview_schedules(struct dashboard_overview *o);
/* Takes a sample or probes the leader, if that is due. Returns the time until the next call. */
uint64_t dashboard_overview_tick(struct dashboard_overview *o);

#endif
