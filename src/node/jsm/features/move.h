/* A move gives a waiting job a new due time, priority or tube. It is no reservation, so it changes
 * no count, rate or turn (docs/reference/policies.md, "Moves").
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_MOVE_H
#define CB_NODE_JSM_FEATURES_MOVE_H

#include "node/jsm/queue/queue.h"

/* Applies MOVE or MOVE_IN. */
void jsm_move_request(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd);
/* Applies JOB_MOVE. */
struct cb_reply jsm_move_operate(struct jsm *m, const struct cb_command *cmd);

#endif
