/* `unique`, `on-duplicate` and `debounce`: a put whose key a waiting job has already.
 *
 * After such a put a run of the key must start, with all its attempts. A job is "abandoned" if a
 * worker has lost it. It cannot promise that run, because the worker may still delete it.
 *
 * Several jobs can have one key, because a reserved or buried job blocks no put. The index holds
 * the jobs of all states, because a bulk operation does not visit its jobs.
 * Owns:     a job's `unique_key`, `open_runs` and `version`; the index.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_UNIQUE_H
#define CB_NODE_JSM_FEATURES_UNIQUE_H

#include "common/base/cb_sha256.h"
#include "node/jsm/features/extras.h"

/* The order of the jobs that have one key. */
enum jsm_key_rank { JSM_RANK_WAITING, JSM_RANK_ABANDONED, JSM_RANK_OTHER };

/* The jobs of one tube and key, by rank and id. */
struct jsm_key_jobs {
    struct cb_heap heap;
    uint64_t n_batches; /* the ranks cover the deferred jobs up to this batch */
};

struct jsm_unique_index {
    struct cb_map by_slot;
    uint64_t n_crowded; /* keys with so many jobs that a visit of all is worth an entry's steps */
    uint64_t n_batches; /* rises whenever jobs are deferred */
};

/* ---- unique.c ---- */

/* Computes the key of a body under the tube's `unique`. Returns an empty span if it has none. */
struct cb_span
jsm_unique_key(const struct jsm_tube *t, struct cb_span body, uint8_t key[CB_SHA256_SIZE]);
/* Applies `unique`. Returns false if the put needs no more than a job of its own. */
bool jsm_unique_put(struct jsm_put *p);
/* Returns true if a newer job of its key would make a retry of this reserved one needless. */
bool jsm_unique_may_be_superseded(const struct jsm_job *j);
/* Deletes a job that would be retried after `delay_ns`, if such a newer one waits. Returns true
 * if it did. */
bool jsm_unique_supersede_retry(struct jsm_job *j, uint64_t delay_ns);
/* Counts the start of a run, or the end of one whose worker will send no delete. */
void jsm_unique_count_run(struct jsm_job *j, bool begins);
/* Returns the job's revision (cb_extras.h). */
uint64_t jsm_unique_revision(const struct jsm_job *j);
/* Returns true if no put has matched the job since it had that revision, at any feature level. */
bool jsm_unique_has_revision(const struct jsm_job *j, uint64_t revision);

/* ---- unique_index.c; the first three do nothing for a job without a key ---- */

/* The job has no state. */
void jsm_unique_add(struct jsm_job *j);
void jsm_unique_remove(struct jsm_job *j, const struct jsm_tube *t);
/* To be called after a job with extras has entered a state. */
void jsm_unique_rank(struct jsm_job *j);
void jsm_unique_init(struct jsm *m);
void jsm_unique_fini(struct jsm *m);
/* Returns a ready or delayed job with that key other than `except`, or NULL. It prefers a job that
 * is not abandoned, and then the lowest id. `except` is NULL or the result of such a call. */
struct jsm_job *
jsm_unique_find(const struct jsm_tube *t, struct cb_span key, const struct jsm_job *except);
bool jsm_is_abandoned(const struct jsm_job *j);

#endif
