/* Slows `coolbeans work` down while all of its jobs fail. A host whose command fails at once is
 * always free, and would otherwise use up the tries of jobs that other hosts can run.
 *
 * Owns:     nothing.
 * Threads:  one at a time. All slots share one streak. */
#ifndef CB_CTL_CMD_WORK_WORK_STREAK_H
#define CB_CTL_CMD_WORK_WORK_STREAK_H

#include <stdbool.h>
#include <stdint.h>

/* The waits begin once this many different jobs have failed, so one bad job delays no other. */
#define WORK_STREAK_JOBS 3
/* Limits the remembered jobs. A job that fails again after this many others causes another wait. */
#define WORK_STREAK_MEMORY 4096
/* This many immediate tries of a job share one wait of the full length. */
#define WORK_STREAK_TRIES 3

struct work_streak_job {
    uint64_t id;
    uint64_t n_jobs; /* of the streak, at this job's last failure */
    uint64_t retries;
};

/* The failures since the last success. Set the first two fields, and zero the others. */
struct work_streak {
    uint64_t wait_max_ns, slots;
    struct work_streak_job jobs[WORK_STREAK_MEMORY]; /* a ring */
    uint64_t n_jobs;
    bool is_overtaken; /* a released job was; then every failure causes a wait */
    uint64_t wait_ns;
    uint64_t resume_ns; /* no slot reserves before this time */
};

/* Starts a wait, unless this was an immediate retry that shares an earlier one. Returns true if
 * that is the streak's first wait. */
bool work_streak_on_failure(struct work_streak *s, uint64_t id, uint64_t now_ns);
void work_streak_on_success(struct work_streak *s);

#endif
