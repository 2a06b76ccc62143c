/* Schedules (ADR 30). jsm_schedule.h explains them, and has the reads.
 *
 * Owns:     the schedules.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_SCHEDULE_H
#define CB_NODE_JSM_FEATURES_SCHEDULE_H

#include "node/jsm/jsm_schedule.h"
#include "node/jsm/queue/queue.h"

struct jsm_schedule {
    struct jsm_stored stored;
    uint64_t id; /* the revision at its last definition */
    struct jsm_schedule_view view;
    uint8_t bytes[];
};

struct jsm_schedules {
    struct jsm_stored stored; /* has a record from the first change on */
    struct jsm_schedules_view view;
    uint64_t last_revision;
    uint64_t bytes;            /* of all definitions */
    struct jsm_schedule **all; /* by name */
    uint32_t cap;
};

void jsm_schedules_init(struct jsm *m);
void jsm_schedules_fini(struct jsm *m);
struct cb_reply jsm_schedules_set(struct jsm *m, const struct cb_command *cmd);
struct cb_reply jsm_schedule_step(struct jsm *m, const struct cb_command *cmd);
/* Returns false if a schedule's record is missing. */
bool jsm_schedules_load_done(const struct jsm *m);

#endif
