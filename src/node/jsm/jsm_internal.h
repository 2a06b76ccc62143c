/* The parts of the job state machine, for the files of this folder only.
 *
 * Owns:     the layout of the machine; each object belongs to the machine and dies in the file that
 *           makes it (sessions in jsm_session.c, connections in jsm_conn.c, ...).
 * Threads:  one.
 * Errors:   none; a broken invariant asserts.
 *
 * Whoever changes a stored field of an object calls jsm_mark on it, before or after. Whoever keeps
 * memory charges it to one of jsm.memory. */
#ifndef CB_NODE_JSM_JSM_INTERNAL_H
#define CB_NODE_JSM_JSM_INTERNAL_H

#include "common/base/cb_account.h"
#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_heap.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_map.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_pool.h"
#include "node/jsm/jsm.h"
#include "node/jsm/jsm_activity.h"
#include "node/jsm/jsm_catalog.h"
#include "node/jsm/jsm_failure.h"
#include "node/jsm/jsm_lazy.h"
#include "node/jsm/jsm_namespace.h"
#include "node/jsm/jsm_operator.h"
#include "node/jsm/jsm_policy.h"
#include "node/jsm/jsm_requeue.h"
#include "node/jsm/jsm_row.h"

/* A job is "urgent" below this priority (protocol, "stats"). */
#define JSM_URGENT_BELOW 1024
/* A holder is warned in the last second of its reservation (protocol, DEADLINE_SOON). */
#define JSM_MARGIN_NS CB_NS_PER_S
/* Handing a job to one of many waiters costs about as much as so many other steps. */
#define JSM_MATCH_STEPS 4
/* Above this many watched tubes a connection finds one by map instead of by scan. */
#define JSM_WATCH_SCAN_MAX 16
/* Removing a watch, and perhaps its tube, costs as much as so many visits. */
#define JSM_CLOSE_WEIGHT 8

/* ---- what lies in the store ---- */

/* The first byte of a record's key. Records are loaded in this order: each refers back only. */
enum jsm_record_kind {
    JSM_RECORD_GLOBALS = 1,
    JSM_RECORD_TUBE = 2,    /* tube id */
    JSM_RECORD_SESSION = 3, /* session id */
    JSM_RECORD_CONN = 4,    /* session id, connection number */
    JSM_RECORD_JOB = 5,     /* job id, 0; its body: job id, 1 */
    JSM_RECORD_RESULT = 6,  /* session id, result number */
    JSM_RECORD_SOURCE = 7,  /* token */
    JSM_RECORD_POLICIES = 8,
    JSM_RECORD_COUNTS = 9,   /* a policy's index */
    JSM_RECORD_OLD_PUT = 10, /* seq; remembered before JSM_LEVEL_RECEIPTS */
    JSM_RECORD_WINDOW = 11,  /* its id */
    JSM_RECORD_PUT = 12,     /* seq */
    JSM_RECORD_STANDBY = 13, /* seq */
    JSM_RECORD_SCHEDULES = 14,
    JSM_RECORD_SCHEDULE = 15, /* its id */
    JSM_RECORD_GROUP = 16,    /* its id */
    JSM_RECORD_GROUPS = 17    /* tube id */
};

/* Part of every object that is one record. */
struct jsm_stored {
    uint64_t hash;      /* of the record as drained last; 0 when none is in the store */
    uint32_t dirty_pos; /* place in jsm.dirty; JSM_CLEAN when the store has this version */
    uint8_t kind;       /* enum jsm_record_kind */
    bool in_store;
};

#define JSM_CLEAN UINT32_MAX

/* ---- objects ---- */

/* The bytes of a job; shared by the job and by results that carry it. Written to the store once.
 * Whether they are in memory is for jsm_body.c alone to know. */
struct jsm_body {
    uint32_t refs;
    uint32_t len;
    bool in_store;
    bool is_counted; /* within jsm_digest_of_records */
    bool is_away;    /* the store alone has the bytes */
    bool is_listed;  /* its job is in the line of jsm_body.c */
};

/* A shorter body stays in memory: away it would take as much. */
#define JSM_BODY_AWAY_MIN 64
/* Places in the line of those that may leave which are of jobs that are gone. */
#define JSM_SHED_SLACK 1024

enum jsm_due_kind { /* the order of what is due at the same time */
                    JSM_DUE_RATE,
                    JSM_DUE_PAUSE_END,
                    JSM_DUE_STANDBY,
                    JSM_DUE_DELAY,
                    JSM_DUE_TTR,
                    JSM_DUE_MARGIN,
                    JSM_DUE_WAIT
};

/* The earliest thing that can happen to a tube or a connection by time alone. */
struct jsm_timer {
    struct cb_heap_node node;
    uint8_t kind; /* enum jsm_due_kind */
    uint64_t at_ns;
    uint64_t id; /* breaks ties: tube id, job id or arrival number */
};

/* Why a tube exists. The first reason that applies counts. */
enum jsm_keeper {
    JSM_KEPT_BY_CLIENTS,
    JSM_KEPT_BY_JOBS, /* or by the pause of a load, or it is a default tube */
    JSM_KEPT_BY_RATE, /* it is idle */
    JSM_KEPT_BY_NOTHING
};

struct jsm_tube {
    struct jsm_stored stored;
    struct jsm *machine;
    struct jsm_timer timer;
    uint64_t id;
    uint32_t place; /* in jsm.tubes */
    uint32_t ns_place;
    struct jsm_namespace *ns; /* NULL outside the open namespaces */
    uint64_t pause_until_ns;
    struct jsm_catalog catalog;    /* all of its jobs, by id */
    struct cb_heap ready;          /* those without a group, by pri, id */
    struct jsm_groups *groups;     /* NULL unless one of its jobs has a group */
    struct cb_heap lots;           /* of lazy jobs, which are ready too */
    struct jsm_row delayed;        /* by deadline, id */
    struct jsm_row buried;         /* by seq */
    struct cb_heap waiters;        /* watches of waiting connections, by arrival */
    struct cb_list splices;        /* oldest first */
    struct cb_heap_node unmatched; /* in jsm.unmatched: it has ready jobs and waiters for them */
    uint32_t n_splices;
    uint64_t n_lazy; /* jobs in lots */
    uint64_t n_reserved;
    uint64_t n_urgent;
    uint32_t n_dead_letters, n_retrying;
    struct jsm_activity *activity; /* NULL unless it is measured */
    uint64_t n_using;
    uint64_t n_watching;
    uint64_t body_bytes;
    const struct cb_policy *policy; /* the most specific one, or NULL */
    struct jsm_rate *rate;          /* NULL unless it has recent grants under a rate */
    struct cb_list recheck;         /* in jsm.recheck */
    struct jsm_expiry expiry;
#define CB_STORED(name, type, key, level, tag) CB_TYPE_##type name;
#include "common/base/cb_tube_stat.def"
    struct jsm_tube *same_hash; /* the next one in its slot of jsm.tubes_by_name */
    struct cb_heap_node idle;   /* in jsm.idle_tubes */
    uint8_t keeper;             /* enum jsm_keeper */
    uint8_t name_len;
    char name[];
};

struct jsm_job {
    struct jsm_stored stored;
    uint64_t id;
    struct jsm_tube *tube;
    struct jsm_body *body;
    uint64_t created_ns;     /* wraps below 0 for a loaded job that is older than the cluster */
    uint64_t deadline_ns;    /* delayed: when it is due; reserved: when the ttr ends; else 0 */
    uint64_t seq;            /* rises with each change to buried, reserved or delayed; else 0 */
    struct jsm_conn *holder; /* reserved; else NULL */
    uint64_t request; /* reserved: the holder's request that got it; 0 below JSM_LEVEL_OPERATOR */
    struct jsm_sheet *sheet;    /* in its tube's catalog */
    struct jsm_extras *extras;  /* NULL if they are empty */
    struct cb_heap_node node;   /* in the queue of its state */
    struct cb_heap_node expiry; /* in its tube's expiry index */
#define CB_STORED(name, type, key, level, tag) CB_TYPE_##type name;
#include "common/base/cb_job_stat.def"
    uint32_t touched_ms; /* reserved for so long before its last touch; for jsm_times alone */
    uint8_t state;       /* enum jsm_job_state; see jsm_catalog_set_state */
    uint8_t slot;        /* on its sheet */
    /* enum cb_condition: as it is indexed, and as its body indicates (jsm_failure.c) */
    uint8_t condition, body_condition;
};

/* A connection's watch of a tube. */
struct jsm_watch {
    struct jsm_conn *conn;
    struct jsm_tube *tube;
    struct cb_heap_node node; /* in tube->waiters while the connection waits */
    uint64_t order;           /* there: by arrival, but behind all others while it is parked */
    struct cb_list parked;    /* in session->parked */
    uint32_t place;           /* in conn->watches */
};

struct jsm_wait {
    bool active;
    bool has_deadline;
    uint64_t request;
    uint64_t arrival; /* earlier arrivals are served first */
    /* Without `has_deadline` it is 0, or the time of DEADLINE_SOON (jsm_wait_overtake). */
    uint64_t deadline_ns;
};

struct jsm_conn {
    struct jsm_stored stored;
    struct jsm_session *session;
    uint64_t number;
    uint64_t seq;        /* order of opening */
    struct cb_list link; /* session->conns, in order of opening */
    struct jsm_timer timer;
    struct jsm_tube *used;
    struct jsm_watch **watches; /* in list order */
    uint32_t n_watches;
    uint32_t watches_cap;
    uint32_t watch_bytes;        /* that they take in its record */
    struct cb_map watch_by_tube; /* tube id -> watch; used above JSM_WATCH_SCAN_MAX */
    struct cb_heap held;         /* reserved jobs by deadline, id */
    struct jsm_wait wait;
    struct cb_list tracked, standbys; /* its open puts, and the puts that may repeat them */
    struct jsm_handback *handback;    /* it has ended, but its jobs are not all given back */
    char *peer;                       /* the client's address; NULL if its proxy has not told it */
    uint64_t undelivered_from;        /* while it closes: as CONN_ABORT says; else 0 */
    bool is_producer, is_worker, is_half_closed;
    bool is_hidden; /* it uses, watches and counts for nothing: its jobs alone name it */
};

struct jsm_kept {
    uint64_t hash; /* of its record when number <= session->stored_to */
    uint64_t request;
    uint64_t conn;
    uint64_t id;
    struct jsm_body *body;
    uint32_t count;
    uint8_t outcome;
};

/* A load's memory of one backup, binlog or beanstalkd. */
struct jsm_source {
    struct jsm_stored stored;
    struct cb_list link; /* jsm.sources */
    uint64_t token;
    uint64_t seq;     /* of its last use */
    uint64_t high_id; /* the highest reserved id that a job has taken */
    struct cb_progress progress;
    struct cb_buf note; /* which `progress` borrows */
};

struct jsm_policy_counts {
    struct jsm_stored stored; /* has a record unless all are 0 */
    uint32_t index;
    uint64_t n[CB_ACTION_END];
};

struct jsm_policies {
    struct jsm_stored stored;
    uint64_t version;
    struct cb_policies set;
    struct jsm_policy_counts *counts; /* one for each of the set */
};

/* The table of remembered puts (jsm_window.h). */
struct jsm_windows {
    struct cb_list all;
    struct cb_heap by_size;
    struct cb_map open_by_name;
    struct cb_map loading;    /* windows by id, until jsm_load_done */
    struct cb_heap by_end;    /* all puts */
    struct cb_map by_job;     /* one put of each job and key */
    struct cb_map by_body;    /* the puts of dedup-window */
    struct cb_map candidates; /* heaps of the puts of resend-window that can absorb a resend */
    uint32_t n_open;
    struct cb_list released; /* standbys that are about to become jobs */
    uint32_t n_standbys;
    uint64_t standby_bytes;
};

struct jsm_session {
    struct jsm_stored stored;
    struct jsm *machine;
    uint64_t id;
    struct cb_list link; /* jsm.sessions, in order of opening */
    struct jsm_incarnation incarnation;
    uint64_t last_request;
    uint64_t last_result;
    uint64_t acked_result;
    uint64_t stored_to;     /* results (acked_result, stored_to] have a record in the store */
    struct jsm_kept **kept; /* ring: result n lies at n & (kept_cap - 1) */
    uint32_t kept_cap;
    uint32_t tag;
    uint64_t kept_bytes; /* of bodies in unacknowledged results */
    uint64_t touched_at; /* index of the entry that touched it last */
    struct cb_list conns;
    struct cb_list hidden; /* connections, as jsm_conn.is_hidden */
    struct cb_list parked; /* watches that were passed over because it gets no jobs */
    struct cb_map conn_by_number;
    uint32_t n_conns;
    uint64_t n_held;               /* by connections that have not ended */
    uint64_t attached_seq;         /* it was detached during reservations with a lower seq */
    struct jsm_handback *handback; /* it has ended: nobody finds it any more */
    bool is_suspended;             /* its reservations do not expire */
    bool is_detached; /* no stream could carry a result: no grants, and waits do not time out */
    bool is_blocked;  /* too many unacknowledged results: no grants */
    bool is_hidden;   /* with a handback: only that knows of it */
    uint16_t name_len;
    uint16_t address_len;
    char name[CB_PROXY_NAME_MAX];
    char address[CB_ADDRESS_MAX];
};

struct jsm_accounts {
    struct cb_account jobs; /* and everything that has no account of its own */
    struct cb_account tubes, connections, windows, rates;
};

struct jsm {
    struct jsm_stored stored; /* the globals record */
    uint64_t index;
    uint64_t now_ns;
    uint64_t log_digest;
    uint32_t entry_checksum;
    uint64_t next_job_id;
    uint64_t next_tube_id;
    uint64_t next_seq; /* of burials, reservations, arrivals and openings */
    uint64_t counters[JSM_COUNTER_COUNT];
    uint64_t job_timeouts, total_jobs, total_connections;
    struct jsm_capacity limits;
    struct jsm_lowered_limits quotas;
    bool is_short_of_space;
    uint64_t clock_index; /* as jsm_clock_index */
    uint32_t level;       /* as jsm_level */
    char level_version[JSM_VERSION_MAX + 1];
    uint64_t rules, inverted_rules; /* a bit for each enum jsm_rule */
    struct jsm_lease lease;
    struct cb_list sources; /* struct jsm_source, in no order */
    struct cb_map sources_by_token;

    struct jsm_policies policies;
    struct cb_list recheck;  /* tubes that may have opened during this item or timer */
    struct cb_heap expiring; /* tubes, by the time at which their next job expires */
    struct cb_list indexing; /* tubes whose expiry index is incomplete */
    struct cb_map twins;     /* heaps of the jobs that share a tube and a unique key */
    uint64_t n_crowded_keys; /* of these, the large ones */
    uint64_t n_lazy_batches; /* rises whenever jobs become lazy */
    struct cb_map origins;   /* the names of the tubes that jobs were dead-lettered from */
    uint64_t n_origin_ids;   /* in the trees of all origins */
    uint64_t n_groups, n_grouped_jobs;
    struct jsm_windows windows;
    struct jsm_schedules *schedules;

    struct cb_map jobs; /* id -> job */
    struct cb_pool job_pool;
    uint64_t body_bytes;     /* of all jobs */
    uint64_t resident_bytes; /* of the bodies in memory, those of results too */
    uint64_t small_bytes;    /* of these, the bodies that are too small to evict */
    uint64_t body_cache;     /* as many of them stay there; 0: all */
    uint64_t n_away;
    struct cb_pool away_pool;
    /* One line: ids of jobs, in the order in which the store got their bodies. */
    struct cb_buf sifted, sheddable;
    size_t n_listed; /* of them, those that count */
    uint64_t n_state[JSM_JOB_BURIED + 1];
    uint64_t n_urgent;
    struct jsm_tube **tubes; /* in list order; the first is default, which never dies */
    uint32_t n_tubes;
    uint32_t tubes_cap;
    uint32_t n_kept_by[JSM_KEPT_BY_NOTHING + 1];
    struct cb_heap idle_tubes;   /* by the order in which they are forgotten */
    struct cb_map tubes_by_name; /* by its hash */
    struct cb_map tubes_by_id;
    struct cb_list sessions;
    struct cb_map sessions_by_id;
    uint32_t n_sessions;
    uint32_t n_detached; /* of the sessions in sessions_by_id */
    uint64_t n_conns, n_producers, n_workers, n_waiting, n_watches;
    struct cb_list ended; /* sessions with a handback */
    struct cb_heap due;   /* timers */

    /* What is done over several entries. */
    uint32_t steps_max;          /* an entry; CB_DUE_PER_ENTRY_MAX but in tests */
    uint32_t steps;              /* left of them */
    struct cb_heap unmatched;    /* tubes, by id */
    struct cb_heap handbacks;    /* that do not settle yet, by seq */
    struct cb_heap settling;     /* the others, by seq */
    struct cb_heap stale_groups; /* of the tubes whose rules have changed, by tube id */
    struct cb_heap splices;      /* by seq */

    struct jsm_times times;
    struct jsm_activities activities;
    struct cb_map in_condition[CB_CONDITION_END - 1]; /* [condition - 1]: a jsm_idset */
    uint64_t puts_refused;
    struct jsm_accounts memory;
    struct jsm_limits bounds;
    uint64_t bound_hits[JSM_LIMIT_END];

    /* Of the last apply. */
    uint64_t *touched;
    uint32_t n_touched, touched_cap;
    uint64_t dropped_requests;
    struct cb_buf replies;  /* struct cb_reply */
    struct cb_buf replaced; /* as jsm_replaced_bodies */
    bool is_checkpoint;
    struct jsm_work work;

    /* Changes since the last drain. */
    struct jsm_stored **dirty;
    uint32_t n_dirty, dirty_cap;
    uint64_t dirty_bytes;
    uint64_t n_news;    /* as in jsm_has_news */
    struct cb_buf gone; /* keys to delete, each JSM_KEY_SIZE bytes */
    uint64_t
        digest_work; /* sum of the hashes of records in the store, deletions already taken off */
    uint64_t state_digest;        /* as of the last drain */
    struct cb_map loading_bodies; /* between jsm_load_record and jsm_load_done */
};

static inline bool jsm_has(const struct jsm *m, enum jsm_rule rule)
{
    return (m->rules >> rule & 1) != 0;
}

/* ---- jsm.c ---- */
void jsm_digest_fold(struct jsm *m, const uint64_t *words, uint32_t n);
void jsm_set_level(struct jsm *m, uint64_t level, struct cb_span version);

/* ---- jsm_limits.c ---- */
/* Returns true, and counts that, if `n` is above the limit. */
bool jsm_exceeds(struct jsm *m, enum jsm_limit bound, uint64_t n);
/* Returns false if an operator's operation would create this tube, and there is no room for it. */
bool jsm_admit_tube(struct jsm *m, struct cb_span name);

/* ---- jsm_record.c: dirty tracking ---- */
/* What jsm_state_digest would be after a drain now. Takes as long as one. */
uint64_t jsm_digest_of_records(struct jsm *m);
#define JSM_KEY_SIZE 17 /* kind, two big-endian numbers */
void jsm_key_write(uint8_t key[JSM_KEY_SIZE], enum jsm_record_kind kind, uint64_t a, uint64_t b);
void jsm_stored_init(struct jsm_stored *s, enum jsm_record_kind kind);
void jsm_mark(struct jsm *m, struct jsm_stored *s);
/* The object dies: its record, if there is one, goes with the next drain. */
void jsm_forget(struct jsm *m, struct jsm_stored *s);
void jsm_forget_key(
    struct jsm *m, uint64_t hash, enum jsm_record_kind kind, uint64_t a, uint64_t b);
uint64_t jsm_record_hash(struct cb_span key, struct cb_span value);
/* Appends a request of a connection, which may be NULL. jsm_load_request reads it. */
void jsm_request_encode(const struct jsm_conn *c, uint64_t request, struct cb_buf *out);

/* ---- jsm_session.c ---- */
struct jsm_session *
jsm_session_create(struct jsm *m, uint64_t id, struct cb_span name, struct cb_span address);
void jsm_session_destroy(struct jsm_session *s);
/* Closes its connections in order of opening, then ends it; at once, or over several entries. */
void jsm_session_end(struct jsm_session *s);
/* Its handback is done. */
void jsm_session_finish(struct jsm_session *s);
/* Nobody finds it any more, but its connections and jobs are there. */
void jsm_session_hide(struct jsm_session *s);
/* Its id no longer finds it. */
void jsm_session_unlist(struct jsm_session *s);
void jsm_session_touch(struct jsm_session *s);
void jsm_session_ack(struct jsm_session *s, uint64_t number);
void jsm_session_set_link(struct jsm_session *s, bool is_suspended, bool is_detached);
void jsm_session_keep(struct jsm_session *s, uint64_t number, struct jsm_kept *k);
struct jsm_kept *jsm_session_kept(const struct jsm_session *s, uint64_t number);
/* Makes the next result of the connection's session. `job` is set for RESERVED only. */
void jsm_result(struct jsm_conn *c,
                uint64_t request,
                enum jsm_outcome outcome,
                uint64_t id,
                uint32_t count,
                const struct jsm_job *job);

static inline bool jsm_session_gets_jobs(const struct jsm_session *s)
{
    return !s->is_blocked && !s->is_detached;
}

/* ---- jsm_conn.c ---- */
struct jsm_conn *jsm_conn_create(struct jsm_session *s, uint64_t number, uint64_t seq);
/* Hidden ones too. */
struct jsm_conn *jsm_conn_get(const struct jsm_session *s, uint64_t number);
/* Hands back what it holds, in the order of reservation, and frees it; or all of it in one moment
 * later, when that is much. */
void jsm_conn_close(struct jsm_conn *c, enum jsm_requeue_cause cause);
/* Leaves the tubes and the counts; only its jobs know of it then. */
void jsm_conn_hide(struct jsm_conn *c);
/* The same for one that is in no tube. */
void jsm_conn_retire(struct jsm_conn *c);
/* It is hidden and its jobs are given back. */
void jsm_conn_finish(struct jsm_conn *c);
/* Frees it without any effect on others. */
void jsm_conn_destroy(struct jsm_conn *c);
void jsm_conn_use(struct jsm_conn *c, struct jsm_tube *t);
struct jsm_watch *jsm_conn_find_watch(const struct jsm_conn *c, const struct jsm_tube *t);
void jsm_conn_watch(struct jsm_conn *c, struct jsm_tube *t);
/* Returns false if it has reached a limit of watches. */
bool jsm_conn_may_watch_more(const struct jsm_conn *c);
/* Returns the steps that an entry is charged for a visit of its watches. */
uint32_t jsm_conn_watch_steps(const struct jsm_conn *c);
/* Takes these `times` times from the entry's steps, as far as there are any. */
void jsm_conn_charge_watches(const struct jsm_conn *c, uint32_t times);
void jsm_conn_ignore(struct jsm_conn *c, struct jsm_watch *w);
void jsm_conn_set_tubes(struct jsm_conn *c, const struct cb_tube_list *tubes);
void jsm_conn_set_peer(struct jsm_conn *c, struct cb_span peer);
void jsm_conn_set_producer(struct jsm_conn *c);
void jsm_conn_set_worker(struct jsm_conn *c);
/* To be called when a held job, the wait or the session's suspension changed. */
void jsm_conn_update_timer(struct jsm_conn *c);

/* ---- jsm_tube.c ---- */
void jsm_tubes_init(struct jsm *m);
void jsm_tubes_fini(struct jsm *m);
/* It takes the last place. */
struct jsm_tube *jsm_tube_create(struct jsm *m, uint64_t id, struct cb_span name);
struct jsm_tube *jsm_tube_find(const struct jsm *m, struct cb_span name);
struct jsm_tube *jsm_tube_get_or_make(struct jsm *m, struct cb_span name);
/* To be called after the tube may have got another keeper. It never ends the tube. */
void jsm_tube_review(struct jsm_tube *t);
/* Ends the tube when nothing refers to it any more. */
void jsm_tube_end_if_unused(struct jsm_tube *t);
void jsm_tube_pause(struct jsm_tube *t, uint32_t seconds);
/* Like jsm_tube_pause, but counts no command, and keeps a longer pause. */
void jsm_tube_restore_pause(struct jsm_tube *t, uint32_t seconds);
/* May end the tube. */
void jsm_tube_unpause(struct jsm_tube *t);
void jsm_tube_update_timer(struct jsm_tube *t);
uint64_t jsm_tube_n_jobs(const struct jsm_tube *t);
uint64_t jsm_tube_n_ready(const struct jsm_tube *t);
/* Returns the job that a reserve gets if the tube is open, or NULL. */
struct jsm_job *jsm_tube_best(const struct jsm_tube *t);
/* As many jobs became ready, without entering the heap of those; their old state is uncounted. */
void jsm_tube_add_lazy(struct jsm_tube *t, uint64_t n, uint64_t urgent);
/* To be called when several jobs or waiters came: they are to be matched if they can be. */
void jsm_tube_note(struct jsm_tube *t);
void jsm_tube_set_unmatched(struct jsm_tube *t);

/* ---- jsm_job.c ---- */
struct jsm_job *jsm_job_create(struct jsm *m, uint64_t id, struct jsm_tube *t, struct jsm_body *b);
struct jsm_job *jsm_job_get(const struct jsm *m, uint64_t id);
/* From the queue of its state to another state's. READY does not look for waiters: who calls does.
 */
void jsm_job_to_ready(struct jsm_job *j);
void jsm_job_to_delayed(struct jsm_job *j, uint64_t delay_ns);
void jsm_job_to_reserved(struct jsm_job *j, struct jsm_conn *c, uint64_t request);
void jsm_job_to_buried(struct jsm_job *j);
/* Moves the job to a tube. It has no state until the caller calls a jsm_job_to_* function. */
void jsm_job_move(struct jsm_job *j, struct jsm_tube *to);
/* For loading: enters the queue of `state` with deadline, seq and holder as set by the caller. */
void jsm_job_place(struct jsm_job *j, enum jsm_job_state state);
/* Creates a job from its statistics and body. A reserved job, or one that is due, becomes ready. A
 * buried one takes the place `rank`, which is unique in the tube. Does not look for waiters. */
struct jsm_job *jsm_job_restore(struct jsm *m, const struct jsm_job_view *job, uint64_t rank);
/* A lazy job, out of its lot, goes among the ready ones, as which it is counted already. */
void jsm_job_settle_ready(struct jsm_job *j);
/* No result may carry the old body. */
void jsm_job_replace_body(struct jsm_job *j, struct cb_span bytes);
uint64_t jsm_job_reserved_for_ns(const struct jsm_job *j);
void jsm_job_touch(struct jsm_job *j);
void jsm_job_delete(struct jsm_job *j);
void jsm_job_destroy(struct jsm_job *j);
bool jsm_held_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
bool jsm_ready_less(const struct cb_heap_node *a, const struct cb_heap_node *b);

static inline uint64_t jsm_job_age_ns(const struct jsm_job *j)
{
    return j->tube->machine->now_ns - j->created_ns;
}

static inline struct jsm_job *jsm_job_of(struct cb_heap_node *n)
{
    return n == NULL ? NULL : CB_CONTAINER(n, struct jsm_job, node);
}

/* ---- jsm_body.c ---- */
void jsm_bodies_init(struct jsm *m);
void jsm_bodies_fini(struct jsm *m);
struct jsm_body *jsm_body_create(struct jsm *m, struct cb_span bytes);
/* As the store has it: away when there is no more room for it. */
struct jsm_body *jsm_body_load(struct jsm *m, struct cb_span bytes, uint64_t hash);
struct jsm_body *jsm_body_ref(struct jsm_body *b);
void jsm_body_unref(struct jsm *m, struct jsm_body *b, uint64_t job_id);
/* Whatever refers to it. */
void jsm_body_free(struct jsm *m, struct jsm_body *b);
/* The bytes; NULL and their length when they are away. */
struct cb_span jsm_body_bytes_of(const struct jsm_body *b);
/* Of its record. */
uint64_t jsm_body_hash(uint64_t job_id, const struct jsm_body *b);
/* The job's body is in the store, or about to be: from the next jsm_shed_bodies on it may leave. */
void jsm_body_list(struct jsm *m, const struct jsm_job *j);
/* The job dies. */
void jsm_body_unlist(struct jsm *m, struct jsm_body *b);

/* ---- jsm_read.c ---- */
void jsm_view_job(const struct jsm *m, const struct jsm_job *j, struct jsm_job_view *out);
/* NULL: it has ended, or no request has told of it yet. */
const struct jsm_conn *jsm_read_conn(const struct jsm *m, uint64_t session, uint64_t conn);

/* ---- jsm_reserve.c ---- */
/* Reserves the job for the connection, and replies. */
void jsm_grant(struct jsm_conn *c, uint64_t request, struct jsm_job *j);
void jsm_reserve(struct jsm_conn *c, uint64_t request, bool has_timeout, uint32_t seconds);
/* Grants the best job if there is one of at most `size_max` bytes, and replies NO_JOB otherwise. */
void jsm_reserve_ahead(struct jsm_conn *c, uint64_t request, uint32_t size_max);
/* Ends the wait, if there is one, without a result. */
void jsm_wait_cancel(struct jsm_conn *c);
/* Ends the wait with this outcome. */
void jsm_wait_end(struct jsm_conn *c, enum jsm_outcome outcome);
/* A command on a held job is about to run ahead of the reserve, and its reply will wait for that.
 * Ends the wait no later than it would have ended without that command. */
void jsm_wait_overtake(struct jsm_conn *c);
/* Enters the wait of `c`, whose fields are set, in the tubes that it watches. */
void jsm_wait_enter(struct jsm_conn *c);
/* The job became ready in its tube: it goes to the longest waiter, if one may have it. */
void jsm_offer(struct jsm_job *j);
/* The longest waiter that may be served; NULL when there is none. */
struct jsm_conn *jsm_first_waiter(struct jsm_tube *t);
/* The session gets jobs again: returns its parked watches to their places in line. */
void jsm_waiters_unpark(struct jsm_session *s);
/* Matches ready jobs and waiters of the unmatched tubes, a step each, as long as there are some. */
void jsm_match(struct jsm *m);
/* Others that wait in a tube of this connection are to be served first. */
bool jsm_must_queue(const struct jsm_conn *c);

/* ---- jsm_due.c ---- */
void jsm_timer_init(struct jsm_timer *t);
/* `at_ns` JSM_NEVER takes it out. */
void jsm_timer_set(
    struct jsm *m, struct jsm_timer *t, uint64_t at_ns, enum jsm_due_kind kind, uint64_t id);
bool jsm_timer_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
void jsm_run_due(struct jsm *m);

/* ---- jsm_put.c ---- */
void jsm_put(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd);
/* Applies a put to `cmd->tube` that had its reply at `seq`. No limit refuses it. */
void jsm_put_acknowledged(struct jsm *m, const struct cb_command *cmd, uint64_t seq);
/* Returns false, and counts a refused put, if the cluster is too full for a job of that size. */
bool jsm_admit(struct jsm *m, uint64_t body_len);

/* ---- jsm_ops.c ---- */
void jsm_request(struct jsm_session *s, uint64_t number, const struct cb_command *cmd);

/* Older members cannot count a newer counter, so it stays 0 until the cluster has its level. */
static inline void jsm_count(struct jsm *m, enum jsm_counter counter, uint64_t n)
{
    if (counter < cb_counter_count(m->level)) {
        m->counters[counter] += n;
    }
}

/* Returns true if the tube may hand out its best job now. */
static inline bool jsm_tube_is_open(const struct jsm_tube *t)
{
    return t->pause == 0 && (t->policy == NULL || jsm_gate_throttle(t) == CB_THROTTLE_NONE);
}

/* a + b, or the greatest time short of JSM_NEVER. */
static inline uint64_t jsm_time_add(uint64_t a_ns, uint64_t b_ns)
{
    return b_ns > JSM_NEVER - 1 - a_ns ? JSM_NEVER - 1 : a_ns + b_ns;
}

static inline bool jsm_is_waiting(const struct jsm_job *j)
{
    return j->state == JSM_JOB_READY || j->state == JSM_JOB_DELAYED;
}

static inline uint64_t jsm_seconds(uint32_t s)
{
    return (uint64_t)s * CB_NS_PER_S;
}

#endif
