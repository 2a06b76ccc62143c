/* What a node says of itself to operators: Cluster.Status, and its pages over HTTP.
 *
 * Owns:     the texts of the last status and the list of watching proxies. It only reads the rest.
 * Threads:  the loop's.
 * Errors:   none. */
#ifndef CB_NODE_REPORT_REPORT_H
#define CB_NODE_REPORT_REPORT_H

#include "common/http/http.h"
#include "common/wire/wire_cluster.h"
#include "node/datadir/datadir.h"
#include "node/members/members.h"

struct history;
struct link_counters;
struct report_watcher;
struct service_counters;
struct upkeep_room;
struct upkeep_scrub;

/* The owner sets the pointers; those of the second group are NULL while there is no such part. */
struct report {
    const struct cb_clock *clock;
    const struct datadir *dir;
    const struct members *members;
    struct core *core;

    struct cb_pending_watch *pending;
    const struct upkeep_room *room;
    struct upkeep_scrub *scrub;
    const struct history *history;
    struct replica *replica;
    const struct link_counters *link;
    const struct service_counters *service;

    /* Private. */
    char waits[CB_WAITS_TEXT_MAX + 1];
    struct members_health health;
    struct report_watcher *watchers;
    size_t n_watchers;
};

/* Into an empty status, whose texts live until the next call. */
void report_status(struct report *r, struct wire_status *out);
/* The part of that which report_counters.def lists. */
void report_counters(const struct report *r, struct wire_status *out);
/* Adds the proxies to a status that has its cluster id. */
void report_proxies(const struct report *r, struct wire_status *out);
/* Adds the proxies that cannot use the leader which the status names. */
void report_stranded(const struct report *r, struct wire_status *out);
/* Records that a proxy has opened or closed a Queue.Watch stream. */
void report_watch(struct report *r, const struct wire_watch *who, bool is_open);
void report_metrics(struct report *r, struct cb_buf *out);
/* Why this node is of no use now; NULL: nothing is wrong. It lives until the next call. */
const char *report_trouble(struct report *r);
/* For http_open, with the report as `data`. While `core` is NULL only /livez succeeds. */
void report_http(void *data, const char *path, struct http_reply *reply);

#endif
