/* The parent process of one run of the command. It adopts the command's orphans, and stops all
 * descendants at the deadline, after a failure, and when `work` dies. As a process of its own, it
 * does so even if `work` is frozen or waits for a socket.
 *
 * Owns:     the command's processes.
 * Threads:  it is forked from a process with threads, so it must not allocate or lock. */
#ifndef CB_CTL_CMD_WORK_WORK_GUARD_H
#define CB_CTL_CMD_WORK_WORK_GUARD_H

#include <sys/types.h>

#include "ctl/cmd/work/work_slot.h"

struct work_guard {
    char *const *argv, *const *environment;
    pid_t parent;
    int body_fd;
    int pipes[2][2]; /* for the command's standard output and standard error */
    /* Receives each new struct work_deadline, and sends the reports. After a success and
     * the peer's close, the guard's side copies what background processes write to the pipes. */
    int socket;
    struct work_deadline deadline;
};

/* The guard sends one before the command starts, and a final one at the attempt's end. */
struct work_report {
    bool is_final;
    pid_t group; /* the command's process group */
    enum work_exit how;
    int status;       /* as waitpid sets it; an errno for WORK_NOT_STARTED */
    uint64_t term_ns; /* for WORK_STOPPED */
};

/* Runs in the new process. */
[[noreturn]] void work_guard_run(struct work_guard *g);

#endif
