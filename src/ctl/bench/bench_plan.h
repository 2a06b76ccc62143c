/* What a run does: which connections there are, what each does, how much of it and how fast.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_CTL_BENCH_BENCH_PLAN_H
#define CB_CTL_BENCH_BENCH_PLAN_H

#include <stdint.h>

#include "common/base/cb_limits.h"

enum bench_role {
    BENCH_PRODUCER,   /* puts */
    BENCH_CONSUMER,   /* reserves and deletes */
    BENCH_ALTERNATOR, /* puts, reserves and deletes */
    BENCH_RELEASER,   /* reserves and releases */
    BENCH_SILENT,     /* is connected */
    BENCH_CLEANER,    /* reserves without waiting and deletes, until nothing is there */
    BENCH_LOOKER,     /* asks each tube once whether it exists */
};

/* Commands, as far as they are told apart. */
enum bench_op {
    BENCH_PUT,
    BENCH_RESERVE,
    BENCH_DELETE,
    BENCH_RELEASE,
    BENCH_DELIVERY,             /* none: from when a put was due until a consumer has the job */
    BENCH_FIGURES,              /* of those above there are figures */
    BENCH_TAKE = BENCH_FIGURES, /* a reserve that does not wait */
    BENCH_LOOK,                 /* does that tube exist? */
    BENCH_PREPARE,              /* whatever comes before the first command */
    BENCH_OPS
};

struct bench_group {
    enum bench_role role;
    unsigned count;
    unsigned depth; /* commands that a connection has on their way */
    bool is_led;    /* does `rate` and `turns` in all; others go on as fast as they can */
};

#define BENCH_GROUPS 3
#define BENCH_TUBE_PREFIX "coolbeans-bench-"
#define BENCH_TUBES_MAX 100000

struct bench_plan {
    struct bench_group groups[BENCH_GROUPS];
    const char *address;
    char tube[CB_TUBE_NAME_MAX + 1]; /* with several of them "-0", "-1" and so on follow */
    unsigned tubes;
    unsigned batch;   /* above 1: the jobs that a consumer reserves before it deletes them */
    uint64_t backlog; /* limits the jobs that were sent and are not deleted; 0: no limit */
    uint64_t body_len;
    uint64_t rate;       /* operations a second; 0: each as soon as the one before is answered */
    uint64_t turns;      /* operations in all; 0: no bound */
    uint64_t deletes;    /* it ends when so many jobs were deleted; 0: not by that */
    uint64_t warm_up_ns; /* before anything counts */
    uint64_t length_ns;  /* of what counts; 0: until the turns are done */
    enum bench_op shown; /* of which there is a picture */
    bool is_cycle;       /* what is put is deleted in the same run; `turns` end only then */
    bool is_quiet;       /* no progress */
    bool gives_up; /* when no answer comes for a while; else only the time or a signal ends it */
};

/* The tube of that number, below `plan->tubes`. */
void bench_plan_tube(const struct bench_plan *p,
                     unsigned number,
                     char out[static CB_TUBE_NAME_MAX + 1]);

#endif
