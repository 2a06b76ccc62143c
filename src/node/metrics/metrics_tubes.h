/* Chooses the tubes that get series of their own, and adds up the others, so that a scrape stays
 * small however many tubes the users create.
 *
 * Owns:     the result; its names are borrowed until the next jsm_apply.
 * Threads:  the loop's, between two applies. */
#ifndef CB_NODE_METRICS_METRICS_TUBES_H
#define CB_NODE_METRICS_METRICS_TUBES_H

#include "common/diagnosis/diagnosis.h"
#include "node/jsm/jsm_activity.h"
#include "node/jsm/jsm_group.h"

/* Limits each of the largest tubes, the busiest ones, and the further ones in trouble. */
#define METRICS_TUBES_MAX 100
#define METRICS_NAMED_MAX (3 * METRICS_TUBES_MAX)
#define METRICS_STATES 4

struct metrics_tube {
    struct jsm_tube_view view; /* only its name if the tube has neither jobs nor clients */
    struct jsm_groups_view groups;
    struct jsm_activity_view activity;
    struct diagnosis diagnosis;
    uint64_t age_ns; /* of its oldest ready job */
    uint64_t wait_ns, failed, own_failed, paused, reservable;
};

struct metrics_tubes {
    struct metrics_tube named[METRICS_NAMED_MAX];
    size_t n;
    struct {
        uint64_t count, jobs[METRICS_STATES];
        uint64_t age_ns;     /* of the oldest ready job */
        uint64_t wait_ns;    /* the longest */
        uint64_t blocked_ns; /* the longest that a group is blocked */
        uint64_t own_failed;
        uint64_t in_trouble, stuck, alarms[ALARM_END];
    } others;
    uint64_t failed, retrying; /* jobs in all tubes */
};

/* The caller frees the result with cb_free. */
struct metrics_tubes *metrics_tubes_create(const struct jsm *m, uint64_t elapsed_ns);

#endif
