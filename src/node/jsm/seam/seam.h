/* The only way from the core to the features. jsm_on_* reports an event, and jsm_ask_* asks a
 * question. seam.c calls the features directly, in an order that is replicated behavior: a call may
 * take the next seq, which is stored.
 *
 * A feature reports an event here too if it need not know who reacts.
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_SEAM_SEAM_H
#define CB_NODE_JSM_SEAM_SEAM_H

#include "node/jsm/queue/job.h"
#include "node/jsm/queue/put.h"
#include "node/jsm/queue/timer.h"

/* ---- the machine ---- */

void jsm_on_machine_created(struct jsm *m);
/* Before and after the objects of the core are freed. */
void jsm_on_machine_stopping(struct jsm *m);
void jsm_on_machine_destroyed(struct jsm *m);
/* All records are loaded. Returns false if those of a feature contradict each other. */
bool jsm_on_load_done(struct jsm *m);
void jsm_on_level_raised(struct jsm *m);
/* A feature's timer is due. */
void jsm_on_timer(struct jsm *m, struct jsm_timer *t);
/* Before and after bulk operations get the entry's remaining steps. */
void jsm_on_items_applied(struct jsm *m);
void jsm_on_entry_applied(struct jsm *m);
/* Returns true if a feature needs a further entry at once. */
bool jsm_ask_has_work(const struct jsm *m);

/* ---- policies; reported by features/policy.c ---- */

void jsm_on_policies_changing(struct jsm *m, const struct cb_policies *to);
/* The tube had `old`. `is_change` is false while the policies are loaded. */
void jsm_on_tube_policy_set(struct jsm_tube *t, const struct cb_policy *old, bool is_change);
void jsm_on_policies_changed(struct jsm *m);

/* Reported by features/namespace.c. */
void jsm_on_namespace_opened(struct jsm *m);

/* ---- tubes ---- */

void jsm_on_tube_created(struct jsm_tube *t);
/* It has no job. This may be reported again. */
void jsm_on_tube_emptied(struct jsm_tube *t);
void jsm_on_tube_use_changed(struct jsm_tube *t, enum jsm_tube_use old);
/* It has so many more users and watchers. */
void jsm_on_tube_clients_changed(const struct jsm_tube *t, int users, int watchers);
void jsm_on_tube_resumed(struct jsm_tube *t);
/* Its last job with a group has left; reported by features/group.c. */
void jsm_on_groups_ended(struct jsm_tube *t);
void jsm_on_tube_destroyed(struct jsm_tube *t);
/* Returns why a tube without clients and jobs must still exist, or JSM_USE_NONE. A new feature
 * returns JSM_USE_JOBS, which counts against the limit of tubes. */
enum jsm_tube_use jsm_ask_tube_use(const struct jsm_tube *t);

/* ---- connections ---- */

void jsm_on_conn_created(struct jsm_conn *c);
/* Returns false if it may not have one more of the `limit` watches that all connections share. */
bool jsm_ask_may_take_watch(const struct jsm_conn *c, uint64_t limit);
/* It was half-closed, or its session was detached or attached. */
void jsm_on_conn_status_changed(struct jsm_conn *c);
/* Its session ends, so its last replies may not have arrived. */
void jsm_on_conn_lost(struct jsm_conn *c);
/* `is_bulk`: it holds too many jobs for this entry. A bulk requeue makes no event for each. */
void jsm_on_conn_closing(struct jsm_conn *c, enum jsm_transition why, bool is_bulk);
/* The same for a session, whose waits have ended. */
void jsm_on_session_ending_in_bulk(struct jsm_session *s);
/* Returns true if a connection may delete this job, which another one holds. */
bool jsm_ask_may_others_delete(const struct jsm_job *j);
/* It asks for a job. */
void jsm_on_conn_reserving(struct jsm_conn *c);
/* It is about to delete a job. */
void jsm_on_conn_deleting(struct jsm_conn *c, const struct jsm_job *j);

/* ---- puts ---- */

/* Refuses the put, replies with the id of another job, or calls jsm_put_create. */
void jsm_on_put(struct jsm_put *p);

/* ---- a job comes into being; in all of these it has no state yet ---- */

void jsm_on_job_created(struct jsm_job *j);
void jsm_on_job_put(struct jsm_job *j, const struct jsm_put *p);
/* It comes from a backup or an import; reported by features/restore.c. */
void jsm_on_job_restored(struct jsm_job *j, const struct jsm_job_view *job);
void jsm_on_job_loaded(struct jsm_job *j, const struct cb_extras *x);

/* ---- a job changes its state ---- */

/* It is about to leave its state. */
void jsm_on_job_leaving(struct jsm_job *j, enum jsm_transition why);
/* It has entered a state. For a deferred job that is the state in its record. */
void jsm_on_job_entered(struct jsm_job *j, enum jsm_transition why);
/* After jsm_on_job_leaving: it is being reserved, has moved from a tube, or is being deleted. */
void jsm_on_run_starting(struct jsm_job *j);
void jsm_on_job_moved(struct jsm_job *j, enum jsm_transition why, struct jsm_tube *from);
void jsm_on_job_deleted(struct jsm_job *j, enum jsm_transition why);
/* Its memory is being freed. It still has a state if the machine is being destroyed. */
void jsm_on_job_destroyed(struct jsm_job *j);

/* Returns true if this release of the reserved job only changes its time or priority. */
bool jsm_ask_is_edit(const struct jsm_job *j, uint32_t pri, uint32_t delay_s);
/* Its reservation is about to end by jsm_requeue. */
void jsm_on_run_ending(struct jsm_job *j, enum jsm_transition why);
/* That end is an edit, after which the job will be due after that delay. This takes it out of its
 * state. */
void jsm_on_edit(struct jsm_job *j, uint64_t delay_ns);
/* Returns true if a feature has then moved the job, in place of the release with that delay. */
bool jsm_ask_to_reroute(struct jsm_job *j, enum jsm_transition why, uint64_t delay_ns);

/* Returns a stamp that jsm_on_job_kicked gets for jobs that are kicked now. */
uint64_t jsm_ask_kick_stamp(const struct jsm_tube *t, enum cb_state from);
/* Returns true if a bulk kick must materialize the job in the order in which it was kicked. */
bool jsm_ask_needs_kick_order(const struct jsm_job *j);
/* It is about to leave its state because of a kick, which may have been earlier. */
void jsm_on_job_kicked(struct jsm_job *j, uint64_t stamp_ns);

/* Jobs of the tube have become ready in bulk, without an event for each. */
void jsm_on_jobs_deferred(struct jsm_tube *t);
/* Takes the place of jsm_on_job_leaving when such a job is materialized. */
void jsm_on_deferred_job_leaving(struct jsm_job *j);

/* ---- a job changes within its state ---- */

/* A new or loaded job reports this too. */
void jsm_on_body_set(struct jsm_job *j, struct cb_span bytes);
void jsm_on_body_dropping(struct jsm_job *j);
/* Before and after a change of the tube that dead-lettered it; reported by features/failure.c. */
void jsm_on_origin_changing(struct jsm_job *j);
void jsm_on_origin_changed(struct jsm_job *j);
void jsm_on_job_touching(struct jsm_job *j);
void jsm_on_delay_changing(struct jsm_job *j, enum jsm_transition why);
/* Its `reserves` went down, because the job never reached its worker. */
void jsm_on_job_undelivered(struct jsm_job *j);
/* No job of its group is ahead of it any more; reported by features/group.c. The time that it has
 * waited before `resumed_ns` must not count against it. */
void jsm_on_job_unblocked(struct jsm_job *j, uint64_t resumed_ns);

/* ---- which job a worker gets ---- */

/* In a tube without features, the heap is `ready`, the next job and the contender are
 * jsm_tube_first_ready, nothing throttles, and each bool is false. */

/* Returns the heap that holds the job while it is ready. */
struct cb_heap *jsm_ask_ready_heap(const struct jsm_job *j);
/* For features/group.c. The first returns NULL if a new group has no gate. */
struct jsm_gate *jsm_ask_gate(const struct jsm_tube *t, struct cb_span group);
bool jsm_ask_is_closed(const struct jsm_gate *gate);
/* Returns the grants that count toward the rate of the gate's group. */
uint64_t jsm_ask_recent_grants(const struct jsm_gate *gate);
/* Returns the job that a reserve gets if the tube is open, or NULL. */
struct jsm_job *jsm_ask_next_job(const struct jsm_tube *t);
/* Returns the job by which a tube with this next job is compared with other tubes. */
const struct jsm_job *jsm_ask_contender(const struct jsm_job *next);
/* Returns why the tube hands out no job now. */
enum cb_throttle jsm_ask_throttle(const struct jsm_tube *t);
/* Returns true if anything but the tube's own pause has paused it. */
bool jsm_ask_is_paused(const struct jsm_tube *t);
/* Returns true if the tube can have a ready job while a worker waits. */
bool jsm_ask_may_hold_back(const struct jsm_tube *t);
/* Returns true if a reserve in the tube can wait for the end of the worker's own jobs. */
bool jsm_ask_limits_workers(const struct jsm_tube *t);
/* Returns true if no worker may get this job. jsm_on_unusable_job then takes it out of the way. */
bool jsm_ask_is_unusable(const struct jsm_job *j);
void jsm_on_unusable_job(struct jsm_job *j);

/* ---- what clients and records see of a job ---- */

/* Returns the optional fields of its record, borrowed until they change. */
struct cb_extras jsm_ask_stored_extras(const struct jsm_job *j);
/* Returns the same as clients see them, which includes the effect of a bulk kick. */
struct cb_extras jsm_ask_extras(const struct jsm_job *j);

#endif
