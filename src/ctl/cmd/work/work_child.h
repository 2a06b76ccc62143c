/* One run of the command of `coolbeans work`: its input, its output and its guard (work_guard.h).
 *
 * Owns:     the guard and the descriptors, until work_child_poll returns true.
 * Threads:  one for each child. */
#ifndef CB_CTL_CMD_WORK_WORK_CHILD_H
#define CB_CTL_CMD_WORK_WORK_CHILD_H

#include "common/base/cb_buf.h"
#include "ctl/cmd/work/work_guard.h"

enum { WORK_CHILD_STDOUT, WORK_CHILD_STDERR, WORK_CHILD_GUARD, WORK_CHILD_FDS };

struct work_child {
    pid_t guard;
    int fds[WORK_CHILD_FDS];       /* call work_child_poll when one is readable; -1: closed */
    struct work_deadline deadline; /* the last that the guard was sent */
    struct cb_buf tails[2];        /* the end of each output; the caller frees them */
    uint64_t ends[2];              /* the offset after each output, from work_output_write */
    struct work_report report;
};

struct work_input {
    char *const *argv, *const *environment;
    const char *tube;
    uint64_t id, attempt;
    struct cb_span body;
};

/* Returns the variables that commands inherit; free the array. Call it before gRPC adds its own. */
char **work_child_copy_environment(void);
/* Returns false if the program or its interpreter is missing or not executable. */
bool work_child_can_run(const char *program);
/* Returns false if the attempt is over at once, with its `report`. */
CB_MUST_USE bool
work_child_start(struct work_child *c, const struct work_input *in, struct work_deadline deadline);
void work_child_set_deadline(struct work_child *c, struct work_deadline deadline);
/* Copies its output to ours; if `is_full`, standard output only at the end. Returns true once the
 * attempt is over, with its `report`. */
CB_MUST_USE bool work_child_poll(struct work_child *c, bool is_full);

#endif
