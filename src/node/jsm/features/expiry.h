/* `expire`: removes a job that has waited too long since it was first due.
 *
 * JSM_ITEM_EXPIRE_JOB removes a job, and it checks the job itself. The index merely tells the
 * leader which jobs to name, so it can be built over many entries and may differ between members.
 * A reserve that meets an overdue job removes it too.
 * Owns:     a job's `due_age_ns` and `moved_age_s`; the index.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_EXPIRY_H
#define CB_NODE_JSM_FEATURES_EXPIRY_H

#include "node/jsm/features/extras.h"

struct jsm_expiry_index {
    struct cb_heap tubes;    /* by next_expiry_ns */
    struct cb_list indexing; /* the tubes whose expiring_jobs is incomplete */
};

/* ---- expiry.c ---- */

/* Returns true if the job has waited for longer than its tube's `expire`. */
bool jsm_expiry_is_overdue(const struct jsm_job *j);
/* Returns true if the job never expires as long as its group and the policies stay as they are. */
bool jsm_expiry_is_exempt(const struct jsm_job *j);
/* Returns the time before which no job of a tube with `expire` is overdue. */
uint64_t jsm_expiry_earliest_ns(const struct jsm_tube *t);
/* Deletes or dead-letters the job if it is overdue. */
void jsm_expire(struct jsm *m, uint64_t id);
/* Returns true if an overdue job closes the tube, as it does without JSM_RULE_RESERVE_EXPIRES. */
bool jsm_expiry_closes(const struct jsm_tube *t);
/* Serves the waiters of such tubes once that rule applies. */
void jsm_expiry_reopen_tubes(struct jsm *m);

/* Makes a job that has no state first due at that stamp. */
void jsm_expiry_set_due(struct jsm_job *j, uint64_t at_ns);
/* Makes such a job as if it were put now with that delay, for `expire` and for its tube's oldest
 * age. The age in its statistics still counts from its put. */
void jsm_expiry_move(struct jsm_job *j, uint64_t delay_ns);
/* Keeps that oldest age of a job whose delay is about to become 0. */
void jsm_expiry_drop_delay(struct jsm_job *j);
/* Keeps the time at which the job was first due, which until now follows from its delay. */
void jsm_expiry_keep_due(struct jsm_job *j);
/* Gives the job its whole time again, from that stamp. */
void jsm_expiry_restart_at(struct jsm_job *j, uint64_t at_ns);
/* Does the same for a waiting job, from when it is next ready. A job that stands in for a new put
 * would otherwise expire before that put's work was offered. */
void jsm_expiry_renew(struct jsm_job *j);
/* Returns the stamp from which jobs expire that are kicked from that state now; 0: as before. */
uint64_t jsm_expiry_kick_stamp(const struct jsm_tube *t, enum cb_state from);
uint64_t jsm_expiry_age_after_kick_ns(const struct jsm_job *j, uint64_t stamp_ns);
void jsm_expiry_kicked(struct jsm_job *j, uint64_t stamp_ns);

/* Returns the job's age when it was first due, by its record. */
static inline uint64_t jsm_expiry_due_age_ns(const struct jsm_job *j)
{
    bool is_stored = j->extras != NULL && j->extras->due_age_ns != 0;
    return is_stored ? j->extras->due_age_ns : jsm_seconds(j->delay);
}

/* Returns the time since its last move, or else since its put. */
static inline uint64_t jsm_expiry_age_since_move_ns(const struct jsm_job *j)
{
    return cb_excess(jsm_job_age_ns(j), jsm_seconds(jsm_extras_of(j)->moved_age_s));
}

/* Returns the tube's `expire`, or NULL. */
static inline const struct cb_policy_value *jsm_expire_of(const struct jsm_tube *t)
{
    return cb_policy_get(t->policy, CB_POLICY_EXPIRE);
}

/* ---- expiry_index.c ---- */

void jsm_expiry_init(struct jsm *m);
void jsm_expiry_fini(struct jsm *m);
void jsm_expiry_tube_init(struct jsm_tube *t);
void jsm_expiry_tube_fini(struct jsm_tube *t);
/* These do nothing unless the job belongs in the index, or is in it. */
void jsm_expiry_add(struct jsm_job *j);
void jsm_expiry_remove(struct jsm_job *j);
/* To be called after the time at which the tube's next job expires may have changed. */
void jsm_expiry_update(struct jsm_tube *t);
void jsm_expiry_policy_set(struct jsm_tube *t, const struct cb_policy *old);
/* Indexes some jobs of the tubes that got `expire` after their jobs, or that their groups had
 * spared. */
void jsm_expiry_index_some(struct jsm *m);
/* Returns the stamp from which an entry is useful for expiry, or JSM_NEVER. */
uint64_t jsm_expiry_next_ns(const struct jsm *m);

#endif
