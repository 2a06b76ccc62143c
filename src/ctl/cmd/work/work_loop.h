/* Connects a slot (work_slot.h) and its link (work_link.h) to the socket, the command and the
 * clock. It waits for them only in poll.
 *
 * Owns:     the connection, the link and the child.
 * Threads:  each slot has its own. They share `struct work`. */
#ifndef CB_CTL_CMD_WORK_WORK_LOOP_H
#define CB_CTL_CMD_WORK_WORK_LOOP_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "ctl/cmd/work/work_streak.h"

struct work {
    const char *address, *tube;
    const char *ns; /* NULL: whatever the listener shows */
    char *const *argv, *const *environment;
    uint64_t parallel, tries, timeout_ns;
    bool follows_policy; /* as in struct work_slot */
    int bury_status;     /* 0: none */

    int stop_fd; /* becomes readable when no further job may start */
    atomic_bool has_failed;
    /* Slots that have a job but no connection. Meanwhile the others must not reserve it. */
    atomic_int n_detached;
    pthread_mutex_t streak_lock;
    struct work_streak streak;
};

/* Runs jobs until the stop, and returns NULL. `work` is a struct work. */
void *work_loop_run(void *work);
/* Stops all slots, and makes `work` exit with a failure. */
void work_give_up(struct work *w);

#endif
