/* The tubes that jobs were dead-lettered from, each with the ids of those jobs in order.
 *
 * Nothing can refuse to dead-letter a job, so that must not take more memory than the budget has
 * left for it. Jobs therefore share the name, and the ids are in a binary tree: a jsm_idset is
 * several times larger for scattered ids.
 * Owns:     each origin, until its last job leaves.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_FAILURE_ORIGIN_H
#define CB_NODE_JSM_FEATURES_FAILURE_ORIGIN_H

#include "node/jsm/jsm_origin.h"
#include "node/jsm/queue/machine.h"

/* Limits the ids in all trees, to 8 MiB. */
#define JSM_ORIGIN_IDS_MAX (1u << 18)

/* A treap: a search tree by id, and a heap by the id's hash, which keeps it balanced. */
struct jsm_origin_node {
    uint64_t id;
    struct jsm_origin_node *child[2]; /* the lower ids, and the higher ones */
};

struct jsm_origin {
    struct jsm_origin_node *ids;
    uint64_t n_unindexed;     /* jobs that came at the limit */
    struct cb_list link;      /* in jsm_failure_index.all_origins */
    struct jsm_amount amount; /* of its jobs; namespace_share.c counts them */
    struct jsm_letters letters;
    uint32_t len;
    uint8_t name[];
};

/* Adds the job to the origin with that name, and returns the origin; NULL for an empty name. */
struct jsm_origin *jsm_origin_add(struct jsm *m, struct cb_span name, uint64_t id);
/* Removes the job. `o` may be NULL. */
void jsm_origin_remove(struct jsm *m, struct jsm_origin *o, uint64_t id);
/* Returns NULL if no job came from that tube. */
struct jsm_origin *jsm_origin_find(const struct jsm *m, struct cb_span name);
/* Returns the first id from `from` on, in that direction, or 0 if there is none. If the origin
 * has unindexed jobs, that is the id of any failed job. */
uint64_t
jsm_origin_seek(const struct jsm *m, const struct jsm_origin *o, uint64_t from, bool backward);

#endif
