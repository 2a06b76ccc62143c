/* Bulk operations appear atomic, but are applied over several entries (design D1, ADR 13).
 *
 * A bulk kick makes more jobs ready than an entry has steps for. A bulk requeue does the same with
 * the jobs of a closed connection or an ended session. Such a job is "deferred": it is ready, in
 * one of its tube's batches, while its record still has the old state. To "materialize" it is to
 * update that record. Later entries do so for all, and code that changes the job does so first.
 *
 * The leader does not cut such work into several small entries instead, for these reasons:
 * - Other clients' commands would run between the pieces. A reserve would get a worse job than one
 *   in the next piece, and stats would show half a kick; in beanstalkd neither can happen. Holding
 *   those commands back would stop every client for as long as the whole work takes.
 * - The leader does not know how large the work is: that depends on entries not yet applied.
 * - A new leader would have to finish it, so half-done work would be stored all the same.
 * - Existing logs hold long kicks as single entries, and must replay to the same digests.
 * Work that need not look atomic is cut up by its client: 'coolbeans clear' sends plain deletes.
 *
 * Owns:     the bulk operations; not their jobs.
 * Threads:  one. */
#ifndef CB_NODE_JSM_BULK_BULK_H
#define CB_NODE_JSM_BULK_BULK_H

#include "node/jsm/index/row.h"
#include "node/jsm/queue/job.h"

/* Jobs that were kicked together. A job of the tube is one of them if its stored state is `from`,
 * its seq is below `seq`, and its key is at most `limit`. The oldest such bulk kick counts. */
struct jsm_bulk_kick {
    struct cb_list link;      /* in tube->bulk_kicks */
    struct cb_heap_node node; /* in jsm.bulk_kicks */
    struct jsm_tube *tube;
    uint64_t seq;
    struct jsm_key limit;
    uint64_t stamp_ns; /* as jsm_ask_kick_stamp returned at the kick */
    uint64_t next_id;  /* where jsm_bulk_kick_step continues in the tube's catalog */
    uint8_t from;      /* enum cb_state */
    struct jsm_row row;
};

enum jsm_bulk_phase {
    JSM_BULK_PREPARING = 1, /* the jobs are still reserved, and are sorted into parts */
    JSM_BULK_CLOSING,       /* they are ready, and a session's connections close one by one */
    JSM_BULK_FINISHING      /* only records remain to be updated */
};

struct jsm_bulk_requeue {
    struct cb_heap_node node; /* in jsm.bulk_requeues or jsm.finishing_requeues */
    uint64_t seq;
    enum jsm_bulk_phase phase;
    uint64_t steps, done;  /* PREPARING: one for each job, and each connection of a session */
    struct jsm_conn *conn; /* exactly one of these two is its owner */
    struct jsm_session *session;
    struct cb_list *at;   /* a session's connection that is being prepared */
    struct cb_heap parts; /* by tube id */
    struct cb_map part_by_tube;
};

/* The jobs of a bulk requeue in one tube. */
struct jsm_bulk_part {
    struct jsm_batch batch;   /* in the tube's batches once the jobs are ready */
    struct cb_heap_node node; /* in the parts */
    struct jsm_tube *tube;
    struct cb_heap jobs; /* by priority and id */
    uint64_t n_urgent;
};

/* ---- bulk.c ---- */

void jsm_bulk_init(struct jsm *m);
void jsm_bulk_fini(struct jsm *m);
bool jsm_job_is_deferred(const struct jsm_job *j);
/* Does nothing unless the job is deferred. */
void jsm_job_materialize(struct jsm_job *j);
/* Returns the job with an up-to-date record, or NULL if there is none. */
struct jsm_job *jsm_job_get_materialized(struct jsm *m, uint64_t id);
/* Adds a loaded job that is deferred to its bulk operation. */
void jsm_bulk_add_loaded(struct jsm_job *j);
/* Continues the work that clients can see, at the start of an entry. */
void jsm_bulk_continue(struct jsm *m);
/* Materializes jobs with the steps that the entry has left, within its allowance. */
void jsm_bulk_finish_some(struct jsm *m);

/* ---- bulk_kick.c ---- */

/* Makes the first `n` jobs of that state ready. */
void jsm_bulk_kick_start(struct jsm_tube *t, enum cb_state from, uint64_t n);
/* Returns NULL if the job is in none. */
struct jsm_bulk_kick *jsm_bulk_kick_of(const struct jsm_job *j);
/* Materializes one job. The last one frees the bulk kick. */
void jsm_bulk_kick_step(struct jsm_bulk_kick *s);
void jsm_bulk_kick_materialize(struct jsm_bulk_kick *s, struct jsm_job *j);
/* Materializes all jobs of the tube's smallest bulk kick, so that the tube can take another. */
void jsm_bulk_kick_finish_smallest(struct jsm_tube *t);
/* Creates one without jobs. */
struct jsm_bulk_kick *jsm_bulk_kick_create(struct jsm_tube *t, enum cb_state from, uint64_t seq);
void jsm_bulk_kick_add(struct jsm_bulk_kick *s, struct jsm_job *j);
void jsm_bulk_kick_destroy(struct jsm_bulk_kick *s);

/* ---- bulk_requeue.c ---- */

void jsm_bulk_requeue_conn(struct jsm_conn *c);
/* The session has ended, and its results are gone. */
void jsm_bulk_requeue_session(struct jsm_session *s);
/* Returns the bulk requeue of the connection or of its session, or NULL. */
struct jsm_bulk_requeue *jsm_bulk_requeue_of(const struct jsm_conn *c);
/* Makes one that has nothing left to close FINISHING. Returns true if it did. */
bool jsm_bulk_requeue_skip_closing(struct jsm_bulk_requeue *r);
/* Does one step of PREPARING or CLOSING. */
void jsm_bulk_requeue_step(struct jsm_bulk_requeue *r);
/* Does one step of FINISHING. The last one frees the owner. */
void jsm_bulk_requeue_finish_step(struct jsm_bulk_requeue *r);
void jsm_bulk_requeue_materialize(struct jsm_bulk_requeue *r, struct jsm_job *j);
/* Creates one without jobs, for either `c` or `s`. */
struct jsm_bulk_requeue *jsm_bulk_requeue_create(struct jsm *m,
                                                 struct jsm_conn *c,
                                                 struct jsm_session *s,
                                                 enum jsm_bulk_phase phase,
                                                 uint64_t seq);
void jsm_bulk_requeue_add(struct jsm_bulk_requeue *r, struct jsm_job *j);
/* Repeats the steps that a loaded one had done. Returns false if its numbers are wrong. */
bool jsm_bulk_requeue_catch_up(struct jsm_bulk_requeue *r);
void jsm_bulk_requeue_destroy(struct jsm *m, struct jsm_bulk_requeue *r);

#endif
