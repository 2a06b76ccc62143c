/* Restores jobs from a source, each exactly once: a backup, a binlog or a running beanstalkd.
 *
 * The tool numbers what a source holds, and the cluster applies only the next position. A second
 * run therefore resumes, and two runs at once restore each job once.
 * Owns:     the progress of each source.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_RESTORE_H
#define CB_NODE_JSM_FEATURES_RESTORE_H

#include "node/jsm/queue/queue.h"

struct jsm_source {
    struct jsm_stored stored;
    struct cb_list link;
    uint64_t token;
    uint64_t seq;     /* of its last use */
    uint64_t high_id; /* the highest reserved id that a job has taken */
    struct cb_progress progress;
    struct cb_buf note; /* which `progress` borrows */
};

struct jsm_sources {
    struct cb_list all; /* in no order */
    struct cb_map by_token;
};

void jsm_sources_init(struct jsm *m);
void jsm_sources_fini(struct jsm *m);
struct cb_reply jsm_raise_next_id(struct jsm *m, const struct cb_command *cmd);
struct cb_reply jsm_source_find(const struct jsm *m, const struct cb_command *cmd);
struct cb_reply jsm_source_begin(struct jsm *m, const struct cb_command *cmd);
/* Applies the load of a job or a pause if it has the source's next position. */
struct cb_reply jsm_source_load(struct jsm *m, const struct cb_command *cmd);
/* Creates a job from its statistics and body. A reserved job, or one that is due, becomes ready. A
 * buried one takes the place `rank`, which is unique in the tube. No waiting worker gets it. */
struct jsm_job *jsm_job_restore(struct jsm *m, const struct jsm_job_view *job, uint64_t rank);

#endif
