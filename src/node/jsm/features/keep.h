/* Decides whose `keep` applies to a job, so that its record follows it into tubes without one.
 *
 * Owns:     a job's `kept_in`.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_KEEP_H
#define CB_NODE_JSM_FEATURES_KEEP_H

#include "node/jsm/queue/queue.h"

struct jsm_keep_name {
    uint8_t len;
    char text[];
};

/* Returns the tube whose history records the job, or an empty span. */
struct cb_span jsm_keep_tube_of(const struct jsm_job *j);
/* Lets a job that has entered a tube without `keep` stay in the history that it had in `from`. */
void jsm_keep_follow_move(struct jsm_job *j, enum jsm_transition why, const struct jsm_tube *from);

/* Read and replace the stored name, which may be empty. */
struct cb_span jsm_keep_name_of(const struct jsm_job *j);
void jsm_keep_set_name(struct jsm_job *j, struct cb_span name);

#endif
