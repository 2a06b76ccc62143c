/* Applies the items of a log entry: this folder routes each to the core or to a feature.
 *
 * Owns:     the replies to an entry's operations.
 * Threads:  one. */
#ifndef CB_NODE_JSM_APPLY_APPLY_H
#define CB_NODE_JSM_APPLY_APPLY_H

#include "node/jsm/queue/queue.h"

/* Applies a proxy's request. `number` is 0 for a JSM_ITEM_CONN, which has no result. */
void jsm_apply_request(struct jsm_session *s, uint64_t number, const struct cb_command *cmd);
/* Applies an operator's operation, and appends its reply to those of the entry. */
void jsm_apply_operation(struct jsm *m, const struct cb_command *cmd);
void jsm_replies_clear(struct jsm *m);

#endif
