/* An operator's delete, bury and kick. Each checks that the job is still the one that the operator
 * saw, and may take it from its worker.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_OPERATOR_H
#define CB_NODE_JSM_FEATURES_OPERATOR_H

#include "node/jsm/queue/queue.h"

/* Returns the command's job, materialized, or NULL unless it is as the operator saw it. */
struct jsm_job *jsm_operator_find_job(struct jsm *m, const struct cb_command *cmd);
/* Applies JOB_DELETE, JOB_DELETE_REVISION, JOB_BURY or JOB_KICK. */
struct cb_reply jsm_operator_change_job(struct jsm *m, const struct cb_command *cmd);

#endif
