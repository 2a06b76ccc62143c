/* Plans the leader's steps for schedules (ADR 30). Due times are whole seconds, so it passes over
 * all schedules once a second. A pass first finds the schedules that need a step, and then plans
 * these in the order of their due times. It is cut into batches, between which clients are served.
 *
 * Owns:     caches only: each schedule's next due time, and zone files.
 * Threads:  one. */
#ifndef CB_NODE_SCHEDULER_SCHEDULER_H
#define CB_NODE_SCHEDULER_SCHEDULER_H

#include "node/jsm/jsm_schedule.h"
#include "node/scheduler/wall_clocks.h"

/* Limits the steps of a batch. */
#define SCHEDULER_BATCH_MAX 256
/* A run counts as late after this time. A failover takes less. */
#define SCHEDULER_LATE_S 10

struct scheduler;

struct scheduler_batch {
    const struct cb_command *commands; /* borrowed until the next batch */
    uint32_t n;
    uint64_t wait_ns; /* until the next batch can have steps */
};

/* Creates a scheduler for one term of leadership, at that time of the cluster clock. */
struct scheduler *scheduler_create(uint64_t cluster_ns);
void scheduler_destroy(struct scheduler *s);
/* Returns the next steps. Those of the previous batch should be applied first. */
struct scheduler_batch scheduler_plan(struct scheduler *s,
                                      const struct jsm *m,
                                      struct wall_time wall,
                                      uint64_t cluster_ns);

#endif
