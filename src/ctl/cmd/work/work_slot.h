/* One of the parallel workers of `coolbeans work`: a connection that runs one job at a time.
 *
 * Owns:     its connection, its job and its child.
 * Threads:  each slot has its own. They share `struct work`. */
#ifndef CB_CTL_CMD_WORK_WORK_SLOT_H
#define CB_CTL_CMD_WORK_WORK_SLOT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct work {
    const char *address, *tube;
    const char *ns; /* NULL: whatever the listener shows */
    char *const *argv;
    uint64_t tries;      /* 0: never bury */
    uint64_t timeout_ns; /* 0: none */

    int stop_fd; /* becomes readable when no further job may start */
    atomic_bool has_failed;
    /* Slots that have a job but no connection. Meanwhile the others must not reserve it. */
    atomic_uint n_reconnecting;
};

/* Runs jobs until the stop. `work` is a struct work. */
void work_slot_run(void *work);
void work_stop(struct work *w);

#endif
