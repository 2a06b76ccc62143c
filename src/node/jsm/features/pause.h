/* Kept pauses: those of an operator or a restore. In beanstalkd an empty tube ends with its last
 * client and loses its pause, so a worker that watches one tube at a time would cancel it. A kept
 * pause keeps its tube until the tube is resumed, also if pause-tube changes its length.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_PAUSE_H
#define CB_NODE_JSM_FEATURES_PAUSE_H

#include "node/jsm/queue/queue.h"

/* Returns false if a pause that keeps this tube would exceed a limit. */
bool jsm_pause_admit(struct jsm *m, struct cb_span name);
/* Applies PAUSE_KEPT. */
void jsm_pause_request(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd);
/* Applies TUBE_PAUSE. */
struct cb_reply jsm_pause_operate(struct jsm *m, const struct cb_command *cmd);
/* Pauses the tube, which it creates if necessary, unless that has a longer pause. */
void jsm_pause_restore(struct jsm *m, struct cb_span tube, uint32_t seconds);

/* Before JSM_RULE_KEPT_PAUSE, a restored pause is known only by the lack of a pause-tube. */
static inline bool jsm_pause_keeps_tube(const struct jsm_tube *t)
{
    return t->pause > 0 && (t->is_pause_kept || t->cmd_pause_tube == 0);
}

#endif
