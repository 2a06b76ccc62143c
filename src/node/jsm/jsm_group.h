/* Reads the groups of a tube (docs/reference/groups.md, ADR 31).
 *
 * Owns:     nothing; names are borrowed until the next jsm_apply.
 * Threads:  as jsm.h. */
#ifndef CB_NODE_JSM_JSM_GROUP_H
#define CB_NODE_JSM_JSM_GROUP_H

#include "common/base/cb_group.h"
#include "node/jsm/jsm.h"

/* Limits the work of jsm_read_top_groups. */
#define JSM_TOP_GROUPS_MAX 100

/* A group is throttled if it has ready jobs, but its limit, order or gate lets none run now. That
 * is normal. An ordered group is blocked if jobs wait behind one that is reserved, buried or being
 * retried. A batch is blocked if only buried jobs hold its last job. A held last job counts as
 * ready, but makes no group throttled or closed. */
struct jsm_groups_view {
    uint64_t groups, throttled, blocked;
    uint64_t closed;     /* that have ready jobs behind a closed gate */
    uint64_t paused;     /* by an operator, with or without jobs */
    uint64_t jobs;       /* that have a group */
    uint64_t held_last;  /* ready last jobs whose group has other jobs */
    uint64_t blocked_ns; /* the longest */
    bool is_throttled;   /* all ready jobs of the tube are held, or in throttled groups */
};

struct jsm_group_view {
    struct cb_span name;
    uint64_t jobs, ready, reserved;
    uint64_t last, held_last; /* its last jobs, and the ready ones that wait for its others */
    bool is_throttled;
    uint64_t blocker; /* the job that blocks it, or 0 */
    enum cb_state blocker_state;
    uint64_t blocked_ns; /* since that job's first attempt */
    enum cb_gate gate;
    uint64_t gate_left_ns;
};

enum jsm_group_order {
    JSM_GROUPS_LARGEST,
    JSM_GROUPS_BLOCKED_LONGEST,
    JSM_GROUPS_CLOSED, /* with the most ready jobs first */
    JSM_GROUPS_PAUSED,
};

/* In all of these, `tube` is the `place` of a struct jsm_tube_view. */
struct jsm_groups_view jsm_read_groups(const struct jsm *m, uint32_t tube);
/* Returns the number of jobs that further workers could reserve now, in any tube. */
uint64_t jsm_read_reservable(const struct jsm *m, uint32_t tube);
/* Returns false if the tube has no job of that group. */
bool jsm_read_group(const struct jsm *m,
                    uint32_t tube,
                    struct cb_span name,
                    struct jsm_group_view *out);
/* Fills `out` with the first `max` groups in that order, and returns their number. */
uint32_t jsm_read_top_groups(const struct jsm *m,
                             uint32_t tube,
                             enum jsm_group_order order,
                             struct jsm_group_view *out,
                             uint32_t max);
/* Returns the group of the tube's i-th pause, in no order; or an empty span after the last. */
struct cb_span
jsm_read_group_pause(const struct jsm *m, uint32_t tube, uint32_t i, uint64_t *left_ns);

/* Returns true if `ordered` keeps this job from expiring now, or would if it were set. */
bool jsm_read_is_behind(const struct jsm *m, uint64_t id);
/* Works like jsm_list, but visits only the jobs of one group. */
uint64_t jsm_list_group(const struct jsm *m, const struct jsm_listing *l, struct cb_span name);

#endif
