/* The bodies of jobs, in memory or evicted (ADR 14).
 *
 * A body that the store has may be evicted. Its length and the hash of its record stay, and an
 * entry needs nothing else of it. Eviction therefore changes no result and no digest.
 * Owns:     the bodies. A job and each result that carries its body hold a reference.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_BODY_H
#define CB_NODE_JSM_QUEUE_BODY_H

#include "node/jsm/queue/machine.h"

/* A shorter body stays in memory, because evicting it would save nothing. */
#define JSM_BODY_EVICT_MIN 64
/* Limits the ids of deleted jobs in the eviction queue, beyond one for each live job. */
#define JSM_EVICT_SLACK 1024

struct jsm_job;

/* Its bytes follow it, unless it is evicted. */
struct jsm_body {
    uint32_t refs;
    uint32_t len;
    bool in_store;
    bool is_counted; /* during jsm_digest_of_records */
    bool is_evicted;
    bool is_listed; /* its job is in the eviction queue */
};

void jsm_bodies_init(struct jsm *m);
void jsm_bodies_fini(struct jsm *m);
/* Returns a copy of the bytes, with one reference. */
struct jsm_body *jsm_body_create(struct jsm *m, struct cb_span bytes);
/* Does the same for a stored body. It is evicted at once if the cache is full. */
struct jsm_body *jsm_body_load(struct jsm *m, struct cb_span bytes, uint64_t hash);
struct jsm_body *jsm_body_ref(struct jsm_body *b);
/* The last reference frees the body and deletes its record. */
void jsm_body_unref(struct jsm *m, struct jsm_body *b, uint64_t job_id);
/* Frees it whatever its references. */
void jsm_body_free(struct jsm *m, struct jsm_body *b);
/* Returns the bytes, or NULL and their length if they are evicted. */
struct cb_span jsm_body_span(const struct jsm_body *b);
/* Returns the hash of its record. */
uint64_t jsm_body_hash(uint64_t job_id, const struct jsm_body *b);
/* Adds a body that is being stored to the eviction queue. */
void jsm_body_list(struct jsm *m, const struct jsm_job *j);
void jsm_body_unlist(struct jsm *m, struct jsm_body *b);
/* The body is stored, and no result carries it. */
void jsm_body_evict(struct jsm *m, struct jsm_job *j);

#endif
