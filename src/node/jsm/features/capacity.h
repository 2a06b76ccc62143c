/* Decides whether there is space for a put or a new tube: the cluster's capacity and disk space,
 * the limit of tubes, and the `max-jobs` and `max-bytes` of a tube and of its namespace.
 *
 * Owns:     what the leader has last logged about the cluster's space.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_CAPACITY_H
#define CB_NODE_JSM_FEATURES_CAPACITY_H

#include "node/jsm/queue/queue.h"

struct jsm_admission {
    struct jsm_capacity capacity;
    bool is_short_of_space;
    uint64_t puts_refused; /* not replicated */
};

void jsm_capacity_init(struct jsm *m);
void jsm_capacity_fini(struct jsm *m);
/* Returns true if there is space for that many more jobs and bytes. Refuses the put otherwise. */
bool jsm_admit_put(struct jsm_put *p, uint64_t jobs, uint64_t bytes);
/* Returns false, and counts a refused put, if the cluster is too full for a job of that size. */
bool jsm_admit_job(struct jsm *m, uint64_t body_len);
/* Returns false if an operator's operation would create this tube, and there is no space for it. */
bool jsm_admit_tube(struct jsm *m, struct cb_span name);
/* Returns true if the tube has no job, and the limit of tubes forbids keeping another one. */
bool jsm_exceeds_tubes(const struct jsm_tube *t);
/* Returns true if the tube's namespace keeps more tubes than it may have jobs. Without this, its
 * pauses of empty tubes could take any amount of memory. */
bool jsm_exceeds_empty_tubes(const struct jsm *m, struct cb_span tube);
/* Returns true if one more job fits into the cluster, the namespace and the tube, which need not
 * exist. */
bool jsm_job_fits(const struct jsm *m, struct cb_span tube, uint64_t body_len);

/* Applies NAMESPACE_CAPS. */
struct cb_reply jsm_caps_set(struct jsm *m, const struct cb_command *cmd);
/* Opens the namespace if necessary, and sets both caps. */
void jsm_caps_store(struct jsm *m, struct cb_span name, struct jsm_amount caps);

#endif
