/* Turns probes of the leader and samples of the tubes into events: what went wrong, from when to
 * when, and why (reference/jobs.md). It reads no clock. Times are those of one monotonic clock, and
 * can precede its zero. A zeroed struct is empty.
 *
 * Owns:     nothing but the struct, whose size is fixed.
 * Threads:  one. */
#ifndef CB_CTL_DASHBOARD_MONITOR_DASHBOARD_EVENTS_H
#define CB_CTL_DASHBOARD_MONITOR_DASHBOARD_EVENTS_H

#include "common/wire/wire_cluster.h"
#include "common/wire/wire_jobs.h"
#include "ctl/cli/cli.h"

#define DASHBOARD_OPEN_MAX 200  /* limits the tubes' events that have not ended */
#define DASHBOARD_ENDED_MAX 500 /* limits all other events */
#define DASHBOARD_EVENT_TEXT_MAX 600
#define DASHBOARD_SPANS_MAX 10 /* limits the latest spans that a merged event lists */

enum dashboard_event_kind {
    DASHBOARD_TROUBLE, /* a symptom other than those of failures */
    DASHBOARD_FAILURES,
    DASHBOARD_PAUSE,
    DASHBOARD_GROUP_PAUSE,
    DASHBOARD_OUTAGE, /* this and the following ones have no tube */
    DASHBOARD_LEADER,
    DASHBOARD_MEMBER,   /* the leader found it unhealthy */
    DASHBOARD_GAP,      /* the dashboard made no probe */
    DASHBOARD_OVERFLOW, /* tubes got no event, because of DASHBOARD_OPEN_MAX */
};

struct dashboard_span {
    int64_t start_ms, end_ms;
};

struct dashboard_failures {
    int64_t last_ms;             /* of the surge, or of the samples if that is later */
    struct dashboard_span surge; /* in which unusually many jobs failed for good, if `has_surge` */
    bool has_surge;
    bool is_end_estimated; /* the leader's release does not report the end of a surge */
    bool is_ongoing;       /* at the last sample */
    bool has_failed_jobs, has_retrying_jobs;
};

struct dashboard_event {
    uint64_t id, key, share; /* a share is one kind of event in one namespace */
    uint32_t n_key, n_share; /* the events in its pool that have the same */
    enum dashboard_event_kind kind;
    uint32_t times;           /* that it has begun */
    int64_t start_ms, end_ms; /* an open event ends where it was last seen */
    struct dashboard_span spans[DASHBOARD_SPANS_MAX]; /* a ring, indexed by `times` less one */
    bool is_start_unseen, is_end_unseen;
    int64_t text_ms;   /* the moment that the text describes, for a tube or a member */
    uint64_t severity; /* at that moment */
    uint64_t usual_run_us, slow_run_us;
    uint64_t waited_ms; /* of its tube's jobs, at the last sample */
    struct dashboard_failures failures;
    char name[CB_TUBE_NAME_MAX + 1]; /* of its tube or member */
    char label[48], text[DASHBOARD_EVENT_TEXT_MAX];
};

static inline bool dashboard_event_has_tube(const struct dashboard_event *e)
{
    return e->kind < DASHBOARD_OUTAGE;
}

struct dashboard_probe {
    const char *leader; /* its name; NULL if none has replied */
    uint64_t term;
    const char *label, *text; /* without a leader */
    bool is_last_leader_silent;
    const struct wire_status *status; /* the leader's, with its verdicts; NULL: unknown */
};

struct dashboard_events {
    /* Beside those of tubes, the members', an overflow and one of the cluster can be open. */
    struct dashboard_event open[DASHBOARD_OPEN_MAX + CB_CLUSTER_NODES_MAX + 2];
    struct dashboard_event ended[DASHBOARD_ENDED_MAX];
    size_t n_open, n_ended;
    uint64_t last_id, dropped;
    bool has_probed, has_sampled;
    bool has_overflowed; /* at the last sample */
    int64_t since_ms, probed_ms, sampled_ms;
    int64_t settled_ms; /* after a time without a leader, symptoms can be missing until then */
    char leader[CB_NODE_NAME_MAX + 1]; /* that replied last */
    uint64_t term;
    bool was_leader_silent; /* since it replied last */
    bool is_down;           /* then `outage` describes the time without a leader */
    struct dashboard_event outage;
};

void dashboard_events_probe(struct dashboard_events *all,
                            int64_t now_ms,
                            const struct dashboard_probe *probe);
/* Takes every tube that exists now. */
void dashboard_events_sample(struct dashboard_events *all,
                             int64_t now_ms,
                             const struct wire_tube_row *tubes,
                             size_t n);

/* Lists the newest event first, and adds `offset_ms` to each time. If `tube` is not empty, it omits
 * the events of other tubes. */
json_t *
dashboard_events_json(const struct dashboard_events *all, const char *tube, int64_t offset_ms);

#endif
