/* Reserves: a worker gets the best job now, or waits in line (protocol, "reserve").
 *
 * A job that becomes ready goes to the longest waiter at once. If a tube gets more jobs and waiters
 * than an entry has steps, it is "unmatched", and later entries continue. Meanwhile new reserves
 * wait behind the earlier ones (ADR 13). Between entries, only an unmatched tube has both a job and
 * a waiter that may have it.
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_RESERVE_H
#define CB_NODE_JSM_QUEUE_RESERVE_H

#include "node/jsm/queue/job.h"

/* A holder gets DEADLINE_SOON in the last second of its reservation (protocol, "reserve"). */
#define JSM_MARGIN_NS CB_NS_PER_S
/* Handing a job to one of many waiters costs about as much as this many other steps. */
#define JSM_MATCH_STEPS 4

/* ---- commands ---- */

void jsm_reserve(struct jsm_conn *c, uint64_t request, bool has_timeout, uint32_t seconds);
/* Grants the best job if it has at most `size_max` bytes, and replies NO_JOB otherwise. */
void jsm_reserve_ahead(struct jsm_conn *c, uint64_t request, uint32_t size_max);
/* Repeats a grant that its proxy has held back, or replies NO_JOB if the reservation has ended. */
void jsm_reserve_again(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd);
/* Reserves the job for the connection, and replies. */
void jsm_grant(struct jsm_job *j, enum jsm_transition why, struct jsm_conn *c, uint64_t request);

/* ---- waits ---- */

/* Enters the connection's wait, whose fields are set, in the tubes that it watches. */
void jsm_wait_enter(struct jsm_conn *c);
/* Ends the wait, if there is one, without a result. */
void jsm_wait_cancel(struct jsm_conn *c);
void jsm_wait_end(struct jsm_conn *c, enum jsm_outcome outcome);
/* A command on a held job is about to run ahead of the reserve, and its reply will wait for that.
 * Ends the wait no later than it would have ended without that command. */
void jsm_wait_overtake(struct jsm_conn *c);
/* Returns the watches of a session that gets jobs again to their places in line. */
void jsm_waiters_unpark(struct jsm_session *s);

/* ---- matching jobs and waiters ---- */

/* Gives a job that has become ready to the longest waiter, if one may have it. */
void jsm_offer(struct jsm_job *j);
/* Makes the tube unmatched if it has a job and a waiter for it. */
void jsm_tube_check_waiters(struct jsm_tube *t);
void jsm_tube_set_unmatched(struct jsm_tube *t);
/* Serves the waiters of unmatched tubes while the entry has steps. */
void jsm_match(struct jsm *m);
/* Checks the tube's waiters at the next jsm_serve_rechecked, once the present change is done. */
void jsm_tube_recheck(struct jsm_tube *t);
/* To be called after each item and each timer. */
void jsm_serve_rechecked(struct jsm *m);

/* ---- predicates ---- */

/* Returns true if the tube is neither paused nor throttled. */
bool jsm_tube_is_open(const struct jsm_tube *t);
/* Returns the longest waiter that may be served, or NULL. */
struct jsm_conn *jsm_first_waiter(struct jsm_tube *t);
/* Returns true if others that wait in a tube of this connection must be served first. */
bool jsm_must_queue(const struct jsm_conn *c);
/* Returns the job that the connection would get, or NULL. */
struct jsm_job *jsm_best_job(const struct jsm_conn *c);
/* Returns true if a job of the connection has at most JSM_MARGIN_NS left. */
bool jsm_is_deadline_soon(const struct jsm_conn *c, uint64_t now_ns);

#endif
