/* Counts dead letters by the tube that they came from. The counts are not stored, and no result
 * depends on them.
 *
 * Owns:     nothing.
 * Threads:  as jsm.h. */
#ifndef CB_NODE_JSM_JSM_ORIGIN_H
#define CB_NODE_JSM_JSM_ORIGIN_H

#include "node/jsm/jsm.h"

/* A tube's dead letters that are failed jobs of other tubes, by the namespace of those. */
struct jsm_letters {
    uint32_t in_same, in_none, in_other;
};

/* The tube need not exist. */
struct jsm_letters jsm_read_letters(const struct jsm *m, struct cb_span tube);
/* Returns the failed jobs in the tube at `place` that other tubes count among their letters. */
uint32_t jsm_read_received_letters(const struct jsm *m, uint32_t place);
/* Visits each tube that has dead-lettered an existing job, until `visit` returns false. */
void jsm_list_origins(const struct jsm *m,
                      bool (*visit)(void *data, struct cb_span tube),
                      void *data);

#endif
