/* One member of the cluster without its surroundings: the log brought to the job machine, the
 * machine's records to the store, states to and from other members, and the proposer over all of
 * it (design D2, D6, D7). Everything it touches is handed in, so that a simulation runs exactly
 * this code; sockets, libuv and options are node.c's, who belongs to the cluster node/members'.
 *
 * Owns:     the job machine, the proposer, the flushes to the store, copies of the state
 *           for other members, an install from one.
 * Does not: open or close the store, create the replica, or know an address that it was not told.
 * Threads:  the loop's. The two parts of `work` are marked in core_env.
 * Errors:   what must end the process goes to `die`, which does not return. */
#ifndef CB_NODE_CORE_CORE_H
#define CB_NODE_CORE_CORE_H

#include "common/base/cb_limits.h"
#include "common/sys/cb_clock.h"
#include "node/budget/budget.h"
#include "node/health/handover.h"
#include "node/health/reach.h"
#include "node/jsm/jsm_event.h"
#include "node/proposer/proposer.h"
#include "node/replica/replica.h"
#include "node/scheduler/wall_clocks.h"
#include "node/store/store.h"

struct core;

/* Records changed since the last flush are handed to the store when they are this old or this many:
 * rarely, so that a job that lives shortly never reaches the disk and the log has it to itself; not
 * so rarely that a drain is felt. */
#define CORE_FLUSH_NS (200 * CB_NS_PER_MS)
/* Limits the delay while no put is among the changes. The reserve and the delete of a short job
 * then share a commit. Only the recovery of a database without its log can miss such changes. */
#define CORE_FLUSH_CHANGES_NS (2 * CB_NS_PER_S)
#define CORE_FLUSH_BYTES (4 * CB_MIB)
/* So long what is no news (jsm_has_news) waits for some that is. A restart has it from the log. */
#define CORE_FLUSH_REST_NS (30 * CB_NS_PER_S)

/* A member's clock that was on its way for longer is not used: it would set this one back. */
#define CORE_CLOCK_LATE_NS (500 * CB_NS_PER_MS)

/* Between two looks of a leader at the free space of the members' disks (design D9). */
#define CORE_SPACE_NS CB_NS_PER_S
/* What nobody can say of a disk: it counts as room. */
#define CORE_SPACE_UNKNOWN BUDGET_UNLIMITED

/* So long a part of a state is waited for at most. */
#define CORE_STATE_LATE_NS (5 * CB_NS_PER_S)

enum core_timer {
    CORE_TIMER_PROPOSER,  /* CLOCK_BOOTTIME */
    CORE_TIMER_FLUSH,     /* CLOCK_MONOTONIC */
    CORE_TIMER_INSTALL,   /* CLOCK_MONOTONIC */
    CORE_TIMER_COPY,      /* CLOCK_MONOTONIC */
    CORE_TIMER_SPACE,     /* CLOCK_MONOTONIC */
    CORE_TIMER_SCHEDULES, /* CLOCK_MONOTONIC */
    CORE_TIMER_PACE,      /* CLOCK_MONOTONIC */
    CORE_TIMER_COUNT
};

/* The state goes to another member in parts, each asked for by itself (design D7). */
struct core_state_ask {
    uint64_t copy;     /* as the first answer named it; 0: a new one, from its part 0 on */
    uint64_t part;     /* the one after the last, or the last one again */
    uint64_t at_least; /* of a new one: the state must be at this index or above */
};

enum core_state_result {
    CORE_STATE_PART,
    CORE_STATE_BEHIND,  /* the state there does not go as far */
    CORE_STATE_UNKNOWN, /* no such copy, or no more: ask for a new one */
    CORE_STATE_FAILED,  /* it cannot be read there, or other members dispute it */
};

/* All but the result is 0 unless that is CORE_STATE_PART. */
struct core_state_part {
    enum core_state_result result;
    uint64_t copy;
    uint64_t part;
    bool is_last;
    struct cb_span bytes; /* some CB_STATE_PART_SIZE of them, and at most CB_STATE_PART_MAX */
};

/* What a state was at a place in the log (design D8). */
struct core_checkpoint {
    uint64_t index;
    uint64_t digest;
};

/* What a member tells the others of itself, about once a second (node/peers). */
struct core_word {
    struct prop_clock_word clock;
    struct core_checkpoint checkpoints[CB_DIGESTS_TOLD]; /* the newest ones, rising */
    uint32_t n_checkpoints;
    struct health_report report;
    uint64_t wall_ns;       /* 0: its release does not report it */
    bool has_short_touches; /* workers have lately touched jobs with a short TTR */
};

struct core_digest_counters {
    uint64_t checkpoint;   /* the newest one's index, 0: none since the start */
    uint64_t same, differ; /* what others told, against the same checkpoint here */
};

/* How long the loop was kept at once, at the most, since the start. */
struct core_longest {
    uint64_t apply_ns; /* by one entry */
    uint64_t drain_ns; /* by what had changed, on its way to the store */
};

/* What concerns the other members: node/members takes it. */
struct core_others {
    void *data;
    /* Who belongs to the cluster (replica_members), or the role of one, has changed; also
     * from within the owner's own call that changes it. */
    void (*members)(void *data);
    /* As in replica_events. */
    void (*stranger)(void *data, uint64_t id, const char *address);
    /* The gRPC address of a member, "" when there is no such id. */
    const char *(*address_of)(void *data, uint64_t id);
    /* Ask that member for a part of its state; core_state_came follows, not from within the call,
     * with NULL once some `late_ns` have passed. One question at a time. */
    void (*ask_state)(void *data, uint64_t id, const struct core_state_ask *ask, uint64_t late_ns);
};

struct core_env {
    struct core_others others;
    void *data;
    const struct cb_clock *clock;
    /* Call core_timer_fired when the timer's clock has reached `at_ns`; replaces the last one;
     * JSM_NEVER: not at all. */
    void (*set_timer)(void *data, enum core_timer which, uint64_t at_ns);
    /* `run(arg)` on another thread, then `done(arg)` on the loop. */
    void (*work)(void *data, void (*run)(void *arg), void (*done)(void *arg), void *arg);
    /* NULL, or lets a simulation reach the limits of memory with a small state. */
    void (*scale_memory)(void *data, struct jsm_memory *state);
    /* As in proposer_env. */
    void (*stream_send)(void *owner, const struct wire_to_proxy *message);
    bool (*stream_can_send)(void *owner);
    void (*stream_end)(void *owner, enum proposer_end why, const char *text);
    void (*stream_set_reading)(void *owner, bool on);
    uint64_t (*stream_silent_ns)(void *owner);
    void (*serving)(void *data, bool serving);
    /* The leader of `term` is known: the gRPC address of it, this member's own if it is that. */
    void (*led)(void *data, uint64_t term, uint64_t id, const char *leader);
    /* The state of this member is not that of the others: it must hand over what it leads, and end
     * with that sentence, and not come back with this state. */
    void (*differs)(void *data, const char *sentence);
    /* Returns the free bytes of the data directory's file system, or CORE_SPACE_UNKNOWN. */
    uint64_t (*free_space)(void *data);
    /* Returns the bytes that still fit into the database's map. NULL: there is no such limit. */
    uint64_t (*map_space)(void *data);
    /* Keeps the database that a state transfer replaces. Runs within `work`. May be NULL. */
    enum store_result (*keep_database)(void *data, struct store_error *err);
    /* The answer to a core_state_asked; `part` lives until the end of this call. */
    void (*answer_state)(void *data, void *call, const struct core_state_part *part);

    /* Must not return. NULL: cb_die. */
    void (*die)(void *data, const char *sentence);
};

struct core_config {
    uint64_t self; /* node id */
    /* Ids of those who belong to the cluster, until the replica knows better. */
    uint64_t members[CB_CLUSTER_NODES_MAX];
    size_t n_members;
    uint64_t election_ms;
    uint64_t session_timeout_ns;
    struct jsm_capacity limits;
    const char *version;        /* of this program; lives as long as the core */
    uint32_t level_max;         /* that it understands (jsm.h); 0: JSM_LEVEL_MAX */
    uint64_t reserve_space;     /* bytes that a majority keeps free for what makes room; 0: none */
    uint64_t memory_limit;      /* of the process; 0: none */
    uint64_t body_cache;        /* bytes of bodies in memory; 0: all; or BUDGET_CACHE_AUTO */
    size_t state_part_size;     /* 0: CB_STATE_PART_SIZE, which is the most */
    size_t session_queue_bytes; /* as the proposer's */
    uint64_t session_bytes;     /* in place of budget_memory.sessions, unless it is 0 */
    uint32_t steps;             /* as jsm_set_steps; 0: as in a daemon */
    uint64_t changes_max;       /* in place of budget_changes, unless it is 0 */
    uint64_t deferred_max;      /* in place of budget_memory.deferred and .overdraft, or 0 */
    const struct jsm_limits *bounds; /* NULL: as in a daemon; lives as long as the core */
    const char *data_dir;            /* for sentences alone; lives as long as the core */
};

/* Loads the machine from the store, which the caller opened and closes after core_destroy; ends the
 * process by `die` when what is stored is not sound. */
struct core *
core_create(const struct core_config *config, const struct core_env *env, struct store *store);
/* Frees everything, as by kill -9: nothing is committed, no function of the environment or the
 * replica is called, and work under way must not run or be told as done any more. For a simulation:
 * a daemon ends with its process. */
void core_destroy(struct core *c);
/* What is applied is committed; the caller then closes the store, which waits for it. */
void core_commit_rest(struct core *c);

/* The pairs that replica_config wants. */
struct timeline_entry core_stored_applied(const struct core *c);
struct replica_mark core_stored_appended(const struct core *c);
/* For replica_create. */
void core_replica_events(struct core *c, struct replica_events *out);
/* Changes this node's id and forgets the members. Only before core_set_replica. */
void core_become_joiner(struct core *c, uint64_t id);
/* To be called with it before replica_start. `core_started` follows once that has succeeded. */
void core_set_replica(struct core *c, struct replica *r);
void core_started(struct core *c);

/* What the end of each turn of the loop does. */
void core_turn(struct core *c);
/* Before the loop sleeps: lets a store that is behind slow the leader down. */
void core_before_sleep(struct core *c);
void core_timer_fired(struct core *c, enum core_timer which);
/* On the loop, some time after the store's `notify`. */
void core_store_notified(struct core *c);

/* What this member says to one that asks, at any time. */
void core_tell(const struct core *c, struct core_word *out);
/* What another member said at most `age_ns` ago; after core_started. A turn follows. */
void core_heard(struct core *c, uint64_t id, const struct core_word *word, uint64_t age_ns);
/* `address_of` gives another address than before, which may be the leader's. */
void core_members_moved(struct core *c);
/* Returns true if a decision waits for the other members' reports: they should be asked soon. */
bool core_wants_word(const struct core *c);

const struct core_digest_counters *core_digest_counters_get(const struct core *c);
const struct histogram *core_apply_times(const struct core *c);
struct core_longest core_longest(const struct core *c);

/* Returns the current use of the disk. */
struct budget_disk core_disk(const struct core *c);
/* Returns the disk space available to jobs (budget_free). */
uint64_t core_free_space(const struct core *c);
/* Returns the longest time that an operation on the log or the database has waited lately. */
uint64_t core_disk_delay_ms(const struct core *c);
const struct budget_memory *core_memory_budget(const struct core *c);
/* Plans the budget again, for a memory limit that has changed. */
void core_set_memory_limit(struct core *c, uint64_t limit);
/* Returns false if the state is too large for a member with this budget_memory.jobs; 0: unknown. */
bool core_state_fits(const struct core *c, struct budget_member member);
/* Returns the memory left for jobs. */
uint64_t core_memory_free(const struct core *c);
/* Whether this member leads, and has no memory for more connections or watches. */
bool core_refuses_clients(const struct core *c);
/* Returns an estimate of the memory that jobs, caches and the log use now. */
uint64_t core_memory_in_use(const struct core *c);

/* On a leader: returns the member for whose database commands have lately waited, or 0. */
uint64_t core_slow_database(const struct core *c);
/* On a leader: returns for how long a follower may now delay the commit of an entry on purpose. */
uint64_t core_ack_delay_max_ms(const struct core *c);
/* On a leader: appends why puts are refused or held back, or nothing if they are accepted. */
void core_describe_problem(const struct core *c, struct cb_buf *out);

/* Returns the time of day by a majority of the voters. */
struct wall_time core_wall_time(struct core *c);
/* Returns true on a leader with schedules while no majority of the wall clocks agrees. */
bool core_schedules_lack_time(struct core *c);

/* Brings the health table up to date, and returns it. After core_set_replica. */
struct health_table *core_health(struct core *c);
void core_set_certificate_expired(struct core *c, bool is_expired);
/* Records whether files of the store or the log are gone, and logs a change. Writes to deleted
 * files succeed, so nothing else would notice before the next start. */
void core_check_files(struct core *c, bool is_store_deleted);
bool core_has_deleted_files(const struct core *c);
void core_record_reach(struct core *c, const struct wire_reach *m, bool is_local);
const struct reach_list *core_reach(const struct core *c);
/* As handover_begin. */
bool core_hand_over(struct core *c, enum handover_reason reason, uint64_t target);

/* Compacts the database as soon as it is this member's turn. Returns false, with the reason in
 * `error`, if that is not possible. */
CB_MUST_USE bool core_compact(struct core *c, struct cb_buf *error);
/* Returns true while a compaction waits for its turn or runs. */
bool core_compaction_is_pending(const struct core *c);

/* What the members write (jsm.h). */
uint32_t core_level(const struct core *c);
/* What one has to understand that is to be added now, and a version that does; as leader. */
uint32_t core_level_wanted(const struct core *c);
const char *core_level_version(const struct core *c);

/* Member `from` asks for a part of the state; `call` comes back with the answer, once, from within
 * this call or later. After core_state_stop each is answered at once. */
void core_state_asked(struct core *c, uint64_t from, const struct core_state_ask *ask, void *call);
/* Drops the copy that `from` reads, if it has that number. Number 0 matches any copy. */
void core_state_cancel(struct core *c, uint64_t from, uint64_t copy);
/* What a member answered to the question that is open, checked by its decoder; NULL: nothing. */
void core_state_came(struct core *c, const struct core_state_part *part);
/* Before the service is closed. No question goes out any more, and nothing is proposed. */
void core_state_stop(struct core *c);
/* A worker has the store, which must not be closed meanwhile. After core_state_stop that ends soon,
 * but for a state that is being loaded. */
bool core_is_busy(const struct core *c);

/* What an operator has changed; the limits are the cluster's while this member leads. */
void core_set_limits(struct core *c, struct jsm_capacity limits, uint64_t reserve_space);
const struct core_config *core_config_get(const struct core *c);
struct proposer *core_proposer(struct core *c);
const struct jsm *core_machine(const struct core *c);
/* Returns true while a state transfer has replaced the machine by one without jobs. */
bool core_machine_is_summary(const struct core *c);
/* As last told by the replica. */
const struct replica_view *core_view(const struct core *c);
/* Of the machine as it is, and what of it is durable. */
const struct store_meta *core_applied(const struct core *c);
const struct store_meta *core_durable(const struct core *c);

/* For the history, or a simulation's checkers: the machine has applied the entry `e`, or has taken
 * over another member's state (`e` NULL). */
typedef void (*core_watch_fn)(void *data, const struct replica_entry *e, const struct jsm *machine);
void core_watch(struct core *c, core_watch_fn fn, void *data);
/* Also passes the events of each entry to the watcher. Call it before the first entry. */
void core_watch_events(struct core *c, jsm_event_fn fn);

#endif
