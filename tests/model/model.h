/* The job state machine once more: slow and obvious, as the oracle that src/node/jsm is held to.
 * Arrays and linear scans; of the machine it shares the enums and structs of jsm.h, and no code.
 *
 * Owns:      everything it holds; what it hands out is borrowed until the next model_apply.
 * Does not:  bound its cost, store records or keep digests.
 * Threads:   one.
 * Errors:    as jsm.h: outcomes are values.
 *
 * What jsm.h leaves open is decided here, by what beanstalkd does:
 *   A. put, release and pause-tube are answered before what they made ready is handed to waiters,
 *      kick and kick-job after it. That is the order of the results' numbers; no client sees it.
 *   B. A connection that ends: its wait, then its jobs one by one in the order reserved, then its
 *      watch list (the first, then the last moved into its place, and so on), then its used tube.
 *      The order in which tubes die shows in list-tubes.
 *   C. The end of a session first ends all its waits (an ending session is given nothing), then its
 *      connections in order of opening.
 *   D. Times count from the entry's stamp, also for what happens in the work that was due.
 *   E. RESUME as the first item of an entry takes effect before what is due at that entry's stamp:
 *      else the reservations that ran out while there was no leader would be lost with it.
 *   F. DEADLINE_SOON goes on in a suspended session; ttr expiry alone is suspended.
 *   G. A session over its bound of results gets nothing while it waits; a reserve that finds a
 * ready job is answered as ever. The ACK that lifts the bound makes up for it: the tubes
 *      in which it waits are matched as in K. The bound is on results and on their bodies' bytes.
 *   H. A half-closed connection never waits: a reserve is answered RESERVED, DEADLINE_SOON or
 *      TIMED_OUT.
 *   I. An ACK above the last result acknowledges all there are.
 *   J. A request of an unknown session counts as dropped. Asked (jsm_touched_sessions) is a session
 *      whose REQUEST is accepted, before the effects of it, and one whose name an OPEN has; ACK and
 *      ATTACHED do not touch. A session that ends is touched before the effects of its end.
 *   K. An entry does steps_max steps of what may be much; what is left over is done in the next
 *      ones (ADR 13). A step is: something that is due; a job kicked or given back one by one; a
 *      job or a connection of a release. Serving a waiter where many wait for many is 4 steps, or
 *      what there is: of the "unmatched" tubes the oldest is first, in it the longest waiter, which
 *      gets the best job that it can have. Where the steps are too few for a kick (4 for a job if
 *      somebody waits there), it makes all of its jobs ready in no order, and the tube unmatched. A
 *      connection or a session that ends with more than there are steps has a "release": a step for
 *      each job (and each connection of the session), in which nothing is to be seen, then all its
 *      jobs are ready at once, and the session's connections go, a step each. In a tube that is
 *      unmatched everybody waits in line, who wants to wait for no time or is half-closed too; and
 *      a tube becomes so where a job gets ready for one who stands in such a line. What time brings
 *      is never left less than half of the steps.
 *   L. A tube with `concurrency`, `rate` or `expire` hands a job to a waiter only at the end of an
 *      item or of something due, by being matched as in K. The policies' encoding and the JSON
 *      scanner are shared with the machine; keys are compared as bytes, not as hashes.
 *   M. Of the watches of one connection, each `watches_per_step` cost a step when its wait ends,
 *      and eight when it goes. Remembered puts that have ended, and whatever exceeds a limit, go at
 *      the end of an entry, steps_max of each kind.
 *   N. A tube with groups serves its waiters as in L. Its groups see a job that became ready in
 *      bulk (K) only after that job is settled: by a command that names it, or by a step that is
 *      left at the end of an entry. Kicks are settled before releases. From feature level 9 on, a
 *      step of a kick takes its next job by id that needs no place in a group's order, if that is
 *      among the next CB_KICK_SEARCH_MAX jobs of the tube. */
#ifndef CB_TESTS_MODEL_MODEL_H
#define CB_TESTS_MODEL_MODEL_H

#include "common/base/cb_group.h"
#include "common/base/cb_rng.h"
#include "node/jsm/jsm.h"
#include "node/jsm/jsm_namespace.h"

struct model_bytes {
    uint8_t *ptr;
    size_t len;
};

struct model_bucket {
    uint64_t until, count;
};

struct model_resend {
    struct model_bytes tube, body;
    uint64_t id, at, until;
    uint64_t late[8]; /* the `order` of connections whose TTR for the job expired */
    uint32_t n_late;
    uint64_t window; /* shared by the puts of a tube and key; 0: from before feature level 6 */
    bool is_closed;  /* the key was removed */
    bool is_tracked; /* of resend-window, and the rest is set */
    uint32_t pri, delay, ttr;
    struct model_conn *conn; /* NULL: it is in doubt */
    uint64_t request, order;
    bool has_arrived;
};

/* The latest put of a body under resend-window. `put` has no connection. */
struct model_recent {
    struct model_resend put;
    uint64_t session, conn_order;
    bool is_unmatched;
    bool is_retained; /* only for an equal open put */
};

/* A put that becomes a job at `until`, unless the connection of `put` fails before. */
struct model_standby {
    struct model_resend put;
    uint64_t order;
    bool is_late; /* `put` is the standby itself */
};

/* The moment of a reservation. Zeroed: never. */
struct model_turn {
    uint64_t last_id, order;
};

/* Zeroed while the tube has no job with a group. */
struct model_groups {
    uint64_t n_jobs;
    struct model_turn turn; /* of the jobs without a group */
    uint64_t pause_steps;   /* left, after a change of rules */
    uint64_t ordered_until;
};

struct model_tube {
    struct model_bytes name;
    uint64_t number; /* rises with each creation */
    uint64_t total_jobs, cmd_delete, cmd_pause_tube;
    bool is_namespace; /* it is the `default` of one, and has its totals */
    uint64_t namespace_jobs, namespace_timeouts;
    uint64_t max_jobs, max_bytes; /* the caps of that namespace */
    uint32_t pause;               /* seconds, 0 when not paused */
    uint64_t pause_end;
    bool is_pause_kept;
    bool unmatched;
    uint32_t ended_delays;        /* in this entry */
    struct model_bucket *buckets; /* recent grants under a rate, oldest first */
    uint32_t n_buckets;
    uint64_t bucket_opened;
    struct model_groups groups;
    uint32_t n_gates;
};

struct model_job {
    uint64_t id;
    struct model_tube *tube;
    enum cb_state state;
    uint32_t pri, delay, ttr;
    uint64_t created;
    uint64_t deadline;         /* delayed, reserved */
    uint64_t order;            /* reserved, buried, unsettled: when it became so */
    struct model_conn *holder; /* reserved */
    uint64_t request;          /* reserved, from feature level 3 on */
    uint32_t reserves, timeouts, releases, buries, kicks;
    struct model_bytes body;
    uint32_t attempts, attempts_before, failure;
    uint32_t open_runs;  /* with a key: reservations that their worker has not ended */
    uint64_t due_age;    /* when it was first due */
    bool is_blameless;   /* this reservation cannot fail by its TTR or by a disconnect */
    bool is_undelivered; /* its proxy has reported that this reservation never reached the worker */
    bool awaits_worker;  /* counts only while it is delayed */
    uint64_t body_order; /* under on-duplicate=update: of its put; else 0 */
    bool is_current;     /* that put was no retry by a worker */
    uint32_t matches;    /* puts, from feature level 8 on */
    bool has_error;
    uint32_t edits;
    bool has_run;                /* before its counts were reset */
    enum cb_state editable_from; /* reserved: its state before, if that may be an edit; else 0 */
    uint64_t granted; /* reserved: the time of a grant that an edit returns, plus 1; else 0 */
    uint32_t moved_age_s;
    /* The model numbers versions differently, so whoever lists the job below level 8 sets these. */
    uint64_t listed_revision, listed_order;
    bool was_listed_unreserved;
    struct model_bytes origin;
    struct model_bytes key_path, key; /* `unique` at its put; key.ptr is NULL without one */
    struct model_bytes group;
    bool is_last;                 /* it then never has a place */
    uint64_t place;               /* in its group's order; 0: none yet */
    struct model_turn group_turn; /* equal in all jobs of a group, as are the next two */
    uint64_t group_resumed;       /* when its group last stopped being stalled */
    uint64_t group_started;       /* the start of the latest first attempt */
    uint64_t bulk;                /* the kick or release that made it ready; 0: it is settled */
    enum cb_state state_before_bulk;
};

struct model_conn {
    struct model_session *session;
    uint64_t number;
    struct model_tube *used;
    struct model_tube **watched;
    uint32_t n_watched;
    bool producer, worker, half_closed, waiting;
    bool was_set;   /* by a request: its proxy knows of feature level 3 */
    bool ended;     /* it is gone, but what it held is still reserved */
    uint64_t order; /* of opening */
    uint64_t wait_request, wait_end, arrival;
    bool ends_soon; /* the wait ends with DEADLINE_SOON, because of an overtake or extension */
};

struct model_session {
    uint64_t id;
    struct model_bytes name, address;
    struct jsm_incarnation incarnation;
    uint64_t last_request, last_result, acked;
    uint64_t kept_bytes; /* of bodies in unacknowledged results */
    bool suspended, full, detached;
    bool ended;       /* it is gone, but its connections and what they held are not */
    uint64_t *graves; /* numbers of its connections that had a release; never used again */
    uint32_t n_graves;
    struct jsm_result *results; /* [0] has the number acked + 1; bodies are owned */
};

/* The work that remains after a release (N). */
struct model_settling {
    uint64_t bulk, session;
    uint64_t records; /* of connections and the session, which take a step each */
};

/* What an ended connection, or an ended session, gives back. */
struct model_release {
    struct model_conn *conn; /* NULL: the session's */
    struct model_session *session;
    uint64_t steps; /* left, until its jobs are ready */
    struct model_settling rest;
};

struct model_source {
    uint64_t token, order; /* of its last use */
    struct cb_progress progress;
    struct model_bytes note;
    uint64_t *ids; /* of the job that each position created; 0 for a pause */
};

#define MODEL_PATTERN_PAUSES_MAX 16 /* more than the tests have patterns */

struct model_pattern_pause {
    uint8_t prefix[CB_TUBE_NAME_MAX];
    uint32_t prefix_len, seconds;
    uint64_t number, end;
};

/* What the log did to a job, where its clients cannot see the cause. */
enum model_incident {
    MODEL_LATE_PUT_MATCHED,  /* a late put got this job's id, and was kept aside */
    MODEL_LATE_PUT_AT_LIMIT, /* a late put became this job, because a limit prevented that */
    MODEL_LATE_PUT_RELEASED, /* a late put that was kept aside became this job */
    MODEL_REQUEUED_IN_BULK,
    MODEL_EXPIRED,
};

struct model {
    uint32_t steps_max; /* CB_DUE_PER_ENTRY_MAX, unless a test says otherwise */
    struct jsm_limits bounds;
    struct jsm_lowered_limits quotas;
    uint32_t steps;                  /* left of this entry's */
    uint32_t allowance;              /* of this entry: for each tube's delays, and for settling */
    uint64_t extension_ns;           /* of TTRs, in this entry */
    struct model_release **releases; /* oldest first */
    struct model_settling *settling; /* oldest first */
    uint32_t n_releases, n_settling, n_unsettled;
    uint64_t searched_bulk, searched_id; /* the oldest kick, and the last job that it has passed */
    uint64_t now, last_id, last_order, last_tube, dropped;
    struct model_tube **tubes;       /* in list order */
    struct model_job **jobs;         /* by id */
    struct model_conn **conns;       /* by opening */
    struct model_session **sessions; /* by opening */
    uint32_t n_tubes, n_jobs, n_conns, n_sessions, n_touched, n_waiting;
    uint64_t *touched;
    uint64_t counters[JSM_COUNTER_COUNT];
    uint64_t job_timeouts, total_jobs, total_connections;
    struct jsm_capacity limits;
    bool short_of_space;
    uint64_t clock_index; /* of the entry with the last JSM_ITEM_CLOCK */
    uint64_t level;       /* the highest of all JSM_ITEM_LEVEL; 0: there was none */
    uint64_t lease_token, lease_member, lease_end;
    struct model_source **sources;
    struct cb_reply *replies; /* of the last entry; they own their notes */
    uint32_t n_sources, n_replies;
    uint64_t n_loaded; /* jobs that were created without a reply to a client */
    struct model_schedule *schedules;
    uint32_t n_schedules;
    uint64_t schedules_version, schedule_revision;
    struct cb_policies policies;
    uint64_t policies_version;
    uint64_t (*policy_counts)[CB_ACTION_END]; /* by policy */
    uint64_t n_actions[CB_ACTION_END];        /* of all policies that ever were */
    uint64_t n_removed;                       /* jobs that a policy has deleted */
    uint64_t n_absorbed;                      /* puts that got INSERTED and no new job */
    uint64_t n_rates_forgotten;
    struct model_gate **gates;
    uint32_t n_gates;
    uint64_t n_closings[CB_GATE_END], n_gates_forgotten;
    struct model_pattern_pause pattern_pauses[MODEL_PATTERN_PAUSES_MAX]; /* oldest first */
    uint32_t n_pattern_pauses;
    uint64_t last_pattern_pause;
    uint64_t n_capped; /* puts that the caps of a namespace have refused */
    uint64_t n_standbys_kept, n_standbys_run;
    uint64_t n_late_puts, n_awaited, n_retries_superseded;
    struct model_resend *resends; /* oldest first */
    struct model_standby *standbys;
    struct model_recent *recent; /* oldest first */
    uint32_t n_resends, n_standbys, n_recent;
    uint64_t recent_after; /* the time of the newest put that `recent` has given up, or 0 */
    const struct model_tube *kept_tube;  /* a standby is being put into it */
    bool is_watching;                    /* while a watch is refused */
    uint64_t withheld_id;                /* during a RESERVE_AGAIN whose reservation has ended */
    bool is_repeated_grant;              /* during RESERVE_AGAIN, which makes no new reservation */
    uint64_t n_edits, n_edits_after_gap; /* the latter: its proxy was detached meanwhile */
    uint64_t edited_keys; /* a bit for each policy key that a tube had during an edit */
    uint64_t moved_keys, debounced_keys; /* the same for a move, and a put under `debounce` */
    uint64_t n_moves, n_transfers, n_moves_in_bulk, n_refunds;
    uint64_t n_debounced, n_debounce_limits, n_debounce_heirs;
    bool is_by_id; /* during reserve-job, which no policy holds back */
    /* NULL, or told of each job that a closing connection holds, and if its reservation counts. */
    void (*on_closed_grant)(
        void *data, uint64_t session, uint64_t conn, uint64_t request, bool counts);
    /* NULL, or told of each result when it is made: later in the same entry its session may end. */
    void (*on_answer)(void *data, uint64_t session, const struct jsm_result *r);
    void (*on_incident)(void *data, enum model_incident what, uint64_t job); /* may be NULL */
    /* NULL, or called after each JOB_DELETE, JOB_BURY, JOB_KICK and JOB_MOVE. `before` is a
     * shallow copy of the job, or NULL if there was none. */
    void (*on_job_change)(void *data,
                          const struct cb_command *q,
                          const struct model_job *before,
                          const struct cb_reply *reply);
    void *on_answer_data;
};

/* Limits that a few clients reach. Each is lowered with a chance of three in four. */
struct jsm_limits model_small_bounds(struct cb_rng *rng);
struct model *model_create(void);
void model_destroy(struct model *m);
void model_apply(struct model *m, uint64_t index, const struct jsm_entry *entry);
uint64_t model_next_due_ns(const struct model *m);

static inline void model_report(const struct model *m, enum model_incident what, uint64_t job)
{
    if (m->on_incident != NULL) {
        m->on_incident(m->on_answer_data, what, job);
    }
}

/* NULL when there is none. */
struct model_session *model_session(const struct model *m, uint64_t id);
struct model_session *model_session_named(const struct model *m, struct cb_span name);
struct model_conn *model_conn(const struct model *m, uint64_t session, uint64_t number);
struct model_job *model_job(const struct model *m, uint64_t id);
struct model_tube *model_tube(const struct model *m, struct cb_span name);
/* Returns its revision from feature level 8 on. */
uint64_t model_revision(const struct model_job *j);
struct model_source *model_source(const struct model *m, uint64_t token);
bool model_uses(const struct model_conn *c, const struct model_tube *t);
bool model_watches(const struct model_conn *c, const struct model_tube *t);
/* The first job of the tube in this state, in the order in which reserve, time or kick takes them.
 */
struct model_job *
model_head(const struct model *m, const struct model_tube *t, enum cb_state state);
struct cb_span model_span(struct model_bytes b);
/* Of all jobs. */
uint64_t model_body_bytes(const struct model *m);

/* The value that applies to the tube; NULL if the key is off. */
const struct cb_policy_value *
model_policy(const struct model *m, const struct model_tube *t, enum cb_policy_key key);
enum cb_throttle model_throttle(const struct model *m, const struct model_tube *t);
bool model_is_overdue(const struct model *m, const struct model_job *j);

/* The reads of jsm.h. */
/* The connection had a release: its number is not used again. */
bool model_is_grave(const struct model_session *s, uint64_t number);
bool model_result(const struct model_session *s, uint64_t number, struct jsm_result *out);
enum jsm_outcome
model_read_reserve(const struct model *m, uint64_t session, uint64_t conn, uint64_t at_ns);
enum jsm_outcome model_read_reserve_in(const struct model *m,
                                       uint64_t session,
                                       uint64_t conn,
                                       const struct cb_tube_list *tubes,
                                       uint64_t at_ns);
void model_read_stats(const struct model *m, struct jsm_view *out);
bool model_is_in_namespace(const struct model_tube *t, struct cb_span ns);
/* Returns the `default` of the open namespace that contains the tube, or NULL. */
struct model_tube *model_namespace_of(const struct model *m, struct cb_span tube);
/* Returns what a namespace holds. `first` is its `default`, or NULL for everything outside. */
struct jsm_namespace_usage model_usage(const struct model *m, const struct model_tube *first);
void model_namespace_count(struct model *m,
                           const struct model_tube *t,
                           uint64_t jobs,
                           uint64_t timeouts);
void model_namespace_open(struct model *m, struct cb_span ns);
void model_view_tube(const struct model *m, const struct model_tube *t, struct jsm_tube_view *out);
void model_view_job(const struct model *m, const struct model_job *j, struct jsm_job_view *out);

#endif
