/* One run of the command of `coolbeans work`.
 *
 * The command gets a process group of its own, which also has a guard process. The guard kills the
 * group if this process dies, even by SIGKILL.
 * Owns:     the processes and descriptors, until work_child_finish.
 * Threads:  one per child, after work_children_init.
 * Errors:   an errno. */
#ifndef CB_CTL_CMD_WORK_WORK_CHILD_H
#define CB_CTL_CMD_WORK_WORK_CHILD_H

#include <sys/types.h>

#include "common/base/cb_buf.h"

struct work_child {
    pid_t pid, guard;
    int errors_fd; /* its standard error; -1 after the end */
    int exit_fd;   /* readable once it has exited; -1 on an old kernel */
    bool has_exited, is_stopped;
    int status;           /* as waitpid sets it */
    struct cb_buf errors; /* the end of its standard error */
};

struct work_input {
    char *const *argv;
    const char *tube;
    uint64_t id, attempt;
    struct cb_span body;
};

/* Returns false if the program is missing or not executable. */
bool work_child_can_run(const char *program);
/* Call once, before any thread starts. */
CB_MUST_USE int work_children_init(void);
CB_MUST_USE int work_child_start(struct work_child *c, const struct work_input *in);
/* Copies its standard error to ours, and notices its exit. It never waits. */
void work_child_poll(struct work_child *c);
/* Ends the group: SIGTERM, and after a moment SIGKILL. Returns when the command has exited. */
void work_child_stop(struct work_child *c);
/* Kills what a command that has exited has left in its group. */
void work_child_kill_rest(const struct work_child *c);
/* For a command that has exited. Processes that it has left in the background go on. */
void work_child_finish(struct work_child *c);

#endif
