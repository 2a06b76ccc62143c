/* All jobs of a tube in the order of their ids, which is that of their age: the index from which
 * jobs are listed. The queues cannot serve for that, since a heap has no order to page through.
 *
 * Jobs are in blocks of 64, with one bit a job for each stored state. Every job knows its slot, so
 * a put, a change of state and a delete search nothing, and a listing skips 64 jobs of other states
 * at a time. The catalog is not stored, and no result depends on it.
 * Owns:     its blocks; not the jobs.
 * Threads:  one. */
#ifndef CB_NODE_JSM_INDEX_CATALOG_H
#define CB_NODE_JSM_INDEX_CATALOG_H

#include "common/base/cb_account.h"
#include "common/base/cb_list.h"
#include "node/jsm/jsm.h"

#define JSM_BLOCK_SLOTS 64

struct jsm_job;

struct jsm_block {
    struct cb_list link;              /* in the catalog */
    struct jsm_block *lower, *higher; /* in the catalog's search tree */
    uint64_t priority;                /* there: no descendant has a higher one */
    uint64_t first_id; /* no job here has a lower id, and all on earlier blocks have */
    uint8_t n_used;    /* slots that were ever filled: a deleted job leaves a hole */
    uint8_t n_jobs;    /* never 0 */
    uint64_t in_state[CB_STATE_BURIED];    /* [state - 1]: the slots whose jobs' records say so */
    struct jsm_job *jobs[JSM_BLOCK_SLOTS]; /* NULL: a hole */
};

struct jsm_catalog {
    struct cb_list blocks;
    struct jsm_block *root; /* of a treap by first_id */
    uint64_t last_id;       /* no job here has a higher id */
    struct cb_account *memory;
};

void jsm_catalog_init(struct jsm_catalog *c, struct cb_account *memory);
void jsm_catalog_fini(struct jsm_catalog *c);
/* Returns the block where that id belongs, or NULL if there are no jobs. */
struct jsm_block *jsm_catalog_seek(const struct jsm_catalog *c, uint64_t id);
/* Adds a job that is in no state yet. An id up to `last_id` costs a jsm_catalog_seek. */
void jsm_catalog_add(struct jsm_catalog *c, struct jsm_job *j);
/* The job is in no state any more. */
void jsm_catalog_remove(struct jsm_catalog *c, struct jsm_job *j);
/* For job.c: assigns the job's stored state. 0: none. */
void jsm_catalog_set_state(struct jsm_job *j, uint8_t state);

/* The block of that link; NULL for the head of the list. */
static inline struct jsm_block *jsm_catalog_block(const struct jsm_catalog *c,
                                                  const struct cb_list *link)
{
    return link == &c->blocks ? NULL : CB_CONTAINER(link, struct jsm_block, link);
}

#endif
