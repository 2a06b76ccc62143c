/* Jobs and their four states. job.c makes every change of a state.
 *
 * Owns:     the jobs. A job holds one reference to its body.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_JOB_H
#define CB_NODE_JSM_QUEUE_JOB_H

#include "node/jsm/queue/machine.h"

/* A job is "urgent" below this priority (protocol, "stats"). */
#define JSM_URGENT_BELOW 1024

/* The reason for a change of state. */
enum jsm_transition {
#define JSM_TRANSITION(name, from, to) JSM_BY_##name,
#include "node/jsm/queue/transitions.def"
    JSM_TRANSITION_END
};

struct jsm_job {
    struct jsm_stored stored;
    uint64_t id;
    struct jsm_tube *tube;
    struct jsm_body *body;
    uint64_t created_ns;      /* wraps below 0 for a restored job that is older than the cluster */
    uint64_t deadline_ns;     /* delayed: when it is due; reserved: when its TTR ends; else 0 */
    uint64_t seq;             /* of its change to delayed, reserved or buried; else 0 */
    struct jsm_conn *holder;  /* reserved; else NULL */
    uint64_t request;         /* reserved: the holder's request that got it, or 0 */
    struct jsm_block *block;  /* in its tube's catalog */
    struct cb_heap_node node; /* in a heap of ready jobs, or in its holder's */
#define CB_STORED(name, type, key, level, tag) CB_TYPE_##type name;
#include "common/base/cb_job_stat.def"
    /* The state in its record, or 0. It lags behind during a bulk operation, so use jsm_job_state
     * unless an index follows the records. */
    uint8_t stored_state;
    uint8_t slot; /* in its block */

#define JSM_JOB_FIELD(feature, type, name) type name;
#include "node/jsm/seam/fields.def"
};

/* Creates a job that has no state yet. `b` is NULL while its record is still to be loaded. */
struct jsm_job *jsm_job_create(struct jsm *m, uint64_t id, struct jsm_tube *t, struct jsm_body *b);
/* Gives the job its first body. `bytes` are those of `b`, which may be evicted. */
void jsm_job_set_body(struct jsm_job *j, struct jsm_body *b, struct cb_span bytes);
/* No result may carry the old body. */
void jsm_job_replace_body(struct jsm_job *j, struct cb_span bytes);
/* Frees the job without any effect on others, for a machine that is being destroyed. */
void jsm_job_destroy(struct jsm_job *j);

/* Returns NULL if there is no such job. */
struct jsm_job *jsm_job_get(const struct jsm *m, uint64_t id);
/* Returns the state that clients see. */
enum cb_state jsm_job_state(const struct jsm_job *j);
/* Returns true if the job is ready or delayed. */
bool jsm_job_is_waiting(const struct jsm_job *j);
uint64_t jsm_job_age_ns(const struct jsm_job *j);

/* ---- transitions ---- */

/* Makes the job ready and offers it to a waiting worker, or delays it if `delay_ns` is not 0. */
void jsm_job_make_due_in(struct jsm_job *j, enum jsm_transition why, uint64_t delay_ns);
/* A time in the past leaves the job delayed until its tube's timer reaches it. */
void jsm_job_delay_until(struct jsm_job *j, enum jsm_transition why, uint64_t due_ns);
void jsm_job_reserve(struct jsm_job *j,
                     enum jsm_transition why,
                     struct jsm_conn *c,
                     uint64_t request);
void jsm_job_bury(struct jsm_job *j, enum jsm_transition why);
/* Counts a kick, and makes the job ready. */
void jsm_job_kick(struct jsm_job *j, enum jsm_transition why);
/* May end the job's tube. */
void jsm_job_delete(struct jsm_job *j, enum jsm_transition why);
/* Restarts the TTR of a reserved job. */
void jsm_job_touch(struct jsm_job *j);

/* Takes the job out of its state, so that the caller can change it before giving it the next. */
void jsm_job_take_out(struct jsm_job *j, enum jsm_transition why);
/* Does the same, and moves the job to a tube. May end its old tube. */
void jsm_job_move(struct jsm_job *j, enum jsm_transition why, struct jsm_tube *to);
/* Gives a new job the state that it had elsewhere. The caller has set its deadline, seq and holder.
 * No waiting worker gets it. */
void jsm_job_place(struct jsm_job *j, enum jsm_transition why, enum cb_state state);
/* Puts the loaded jobs that are delayed or buried into their rows. */
void jsm_jobs_finish_load(struct jsm *m);
/* Returns a copy that reads as if the job had been placed. It is in no queue and no count. */
struct jsm_job jsm_job_copy_in_state(const struct jsm_job *j, enum cb_state state);

/* For bulk/: counts `n` jobs of the tube as ready, although their records keep the state `from`. */
void jsm_jobs_defer(
    struct jsm_tube *t, enum jsm_transition why, enum cb_state from, uint64_t n, uint64_t n_urgent);
/* For bulk/: makes the record of such a job ready too. It has left its batch. */
void jsm_job_complete_deferred(struct jsm_job *j, enum jsm_transition why);

/* ---- orders; each is total ---- */

/* By priority and id. */
bool jsm_ready_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
/* By deadline and id. */
bool jsm_held_less(const struct cb_heap_node *a, const struct cb_heap_node *b);

static inline struct jsm_job *jsm_job_of(struct cb_heap_node *n)
{
    return n == NULL ? NULL : CB_CONTAINER(n, struct jsm_job, node);
}

static inline bool jsm_job_is_urgent(const struct jsm_job *j)
{
    return j->pri < JSM_URGENT_BELOW;
}

#endif
