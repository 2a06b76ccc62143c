/* Applies an action (jobs_action.h) to the jobs of a selection.
 *
 * The jobs are listed first, so a confirmation covers them all, and the work is finite although
 * producers and workers continue. A job that has changed since is skipped.
 * Owns:     the list: 40 bytes for each job, and the names of their tubes.
 * Threads:  one; calls block.
 * Errors:   false with one line in the queue's buffer. */
#ifndef CB_CTL_JOBS_CTL_ACTION_H
#define CB_CTL_JOBS_CTL_ACTION_H

#include "ctl/jobs/jobs_change.h"
#include "ctl/jobs/pause_escape.h"

/* Set the first fields, and zero the rest. */
struct ctl_action {
    enum cb_op op;
    const char *origin;       /* only dead letters from this tube; NULL: any job */
    struct jobs_change batch; /* only its `to` and `move` */
    /* Leaves out delayed jobs that are not retrying. A redrive then kicks the retrying ones. */
    bool spares_planned;
    struct cb_span caveats; /* lines that a move's user must confirm */
    uint64_t limit;         /* 0: none */

    uint64_t count, tried, done;              /* jobs that were listed, sent, and changed */
    uint64_t dead_letters, retrying, delayed; /* of the listed jobs */
    uint64_t recent;             /* of the listed jobs, as ctl_filter_is_recent defines it */
    uint64_t with_key;           /* left out, because their age may not be that of their work */
    uint64_t earlier;            /* listed jobs that a move would make due earlier */
    uint64_t planned;            /* left out by `spares_planned` */
    uint64_t not_waiting;        /* left out of a move */
    uint64_t may_have_left;      /* left out of a bury, as in ctl_queue_may_have_left */
    uint64_t ordered, key_waits; /* sent, and refused as in enum jobs_result */
    uint64_t unconfirmed;        /* sent, and perhaps changed; not part of `done` */
    struct pause_escape escape;  /* of the listed jobs, if they go to `batch.to` */
    /* Failed jobs that cannot be redriven: only Symfony can, or a namespace hides their origin. */
    uint64_t of_symfony, from_outside;
    uint64_t from;     /* where an unfinished listing continues; otherwise 0 */
    uint64_t below_id; /* all jobs have a lower id */
    struct cb_buf jobs, tubes;
    json_t *offsets; /* of the names in `tubes` */
    json_t *owners;  /* the number of jobs by tube; a dead letter counts for its origin */
};

/* Lists the jobs of the selection that the operation can change. Without a state or a condition, a
 * kick takes only buried ones. Changes nothing. If the listing stops at `q->list_until_ns`, repeat
 * the call until `from` is 0. */
CB_MUST_USE bool
ctl_action_list(struct ctl_action *a, struct ctl_queue *q, const struct ctl_selection *selection);
/* Returns the id of the next job, or 0 at the end. */
uint64_t ctl_action_next(const struct ctl_action *a);
/* Changes at most the next `most` jobs. */
CB_MUST_USE bool ctl_action_apply(struct ctl_action *a, struct ctl_queue *q, uint64_t most);
void ctl_action_fini(struct ctl_action *a);

/* Kicks at most `*n` buried or delayed jobs, also on a beanstalkd, and sets `*n` to the count. */
CB_MUST_USE bool
ctl_action_kick_tube(struct ctl_queue *q, const char *tube, uint32_t state, uint64_t *n);

#endif
