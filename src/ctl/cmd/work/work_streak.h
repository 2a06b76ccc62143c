/* Slows `coolbeans work` down while all of its jobs fail. A host whose command fails at once is
 * always free, and would otherwise use up the tries of jobs that other hosts can run.
 *
 * Owns:     nothing.
 * Threads:  one at a time. All slots share one streak. */
#ifndef CB_CTL_CMD_WORK_WORK_STREAK_H
#define CB_CTL_CMD_WORK_WORK_STREAK_H

#include <stdint.h>

/* The waits begin once this many different jobs have failed, so one bad job delays no other. */
#define WORK_STREAK_JOBS 3

/* The failures since the last success. Set the first field, and zero the others. */
struct work_streak {
    uint64_t wait_max_ns;
    uint64_t ids[WORK_STREAK_JOBS];
    unsigned n_ids;
    bool is_alone; /* no other worker watches the tube; the caller sets it in a long streak */
    uint64_t free_retries; /* that need no wait of their own */
    uint64_t wait_ns;
    uint64_t resume_ns; /* no slot reserves before this time */
};

/* Returns true if further failures cause waits. */
bool work_streak_is_long(const struct work_streak *s);
/* Returns true if this failure causes the streak's first wait. `attempt` counts from 1. */
bool work_streak_on_failure(struct work_streak *s, uint64_t id, uint64_t attempt, uint64_t now_ns);
void work_streak_on_success(struct work_streak *s);

#endif
