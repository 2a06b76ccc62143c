/* `group`, `group-concurrency`, `ordered` (ADR 31) and `group-last` (ADR 43).
 *
 * A job's record has its group and its place in that group's order. Groups are built from the jobs,
 * and their own records add only whose turn it is. All of this follows a job's stored state, so a
 * deferred job (bulk/bulk.h) becomes ready for its group when it is materialized.
 *
 * Owns:     a tube's groups; a job's `group` and `place`, as its membership, and its `is_last`.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_GROUP_H
#define CB_NODE_JSM_FEATURES_GROUP_H

#include "common/base/cb_group.h"
#include "node/jsm/features/activity.h"
#include "node/jsm/features/extras.h"

struct jsm_all_groups {
    uint64_t n_groups, n_jobs;
    struct cb_heap stale;           /* the groups of tubes whose rules have changed, by tube id */
    struct cb_list behind_detached; /* spared members whose first job's session is detached */
    struct cb_list returned;        /* members that are no longer spared */
};

/* A moment among the puts, so that it compares with a job's id. Zeroed: never. */
struct jsm_turn {
    uint64_t last_id; /* of the newest job then */
    uint64_t seq;
};

/* The order in which groups are served. */
struct jsm_rank {
    bool is_throttled;
    uint32_t pri;
    uint32_t n_held; /* 0 unless the rules prefer groups with few */
    struct jsm_turn turn;
};

struct jsm_member {
    struct jsm_job *job;
    struct jsm_group *group;
    uint64_t place; /* 0: a last job, or one put or edited with a delay and not due yet */
    struct cb_heap_node by_first, by_last;
    struct cb_list spared;       /* in its group's list, or in one of jsm_all_groups */
    uint64_t indexed_resumed_ns; /* jsm_group_resumed_ns when it entered the index of `expire` */
};

/* Exists while its group has a last job. */
struct jsm_last_jobs {
    struct cb_heap ready;   /* by priority and id */
    uint32_t n_last;        /* in any state */
    uint32_t n_held;        /* the ready ones while the group has another job; otherwise 0 */
    uint64_t freed_ns;      /* when another job last left, or this was loaded; not replicated */
    struct cb_list holding; /* in jsm_groups.holding while n_held is not 0 */
};

struct jsm_group {
    struct jsm_rank rank;
    uint64_t offer_id; /* of its job that may run now, or 0 */
    struct cb_heap_node by_rank, by_offer, by_size, by_blocked, by_closed;
    uint32_t n_closed;     /* its ready jobs while its gate is closed; otherwise 0 */
    uint32_t n_reservable; /* its ready jobs, as far as its limit and rate let them run now */
    struct jsm_group_count count;
    uint32_t n_jobs, n_reserved;
    uint32_t n_held;             /* the reserved jobs, and those that wait for their worker */
    uint32_t n_buried;           /* without last jobs */
    struct cb_heap ready;        /* by priority and id; without last jobs */
    struct jsm_last_jobs *batch; /* NULL unless it has a last job */
    struct cb_heap first, last;  /* the members that have a place */
    struct jsm_stored stored;
    uint64_t id;            /* of its record, which exists from its first turn or stall on */
    struct jsm_turn served; /* its last turn */
    uint64_t started_ns;    /* the last time that a job began its first attempt */
    uint64_t resumed_ns;    /* the end of its last stall */
    struct cb_list spared;  /* members that were left out of the index of `expire` */
    int64_t blocked_ns;     /* its key among the blocked groups */
    struct jsm_gate *gate;  /* NULL unless it has one (gate.h) */
    struct jsm_tube *tube;
    struct cb_list link;
    void *same_slot; /* the next one in its slot of jsm_groups.by_name */
    uint8_t name_len;
    uint8_t name[];
};

struct jsm_group_rules {
    bool takes_turns, is_ordered;
    bool counts_held; /* the group with the fewest held jobs goes first */
    bool expires_all; /* it is ordered, and not only the first job can expire */
    uint32_t limit;   /* of held jobs; 0: none */
    bool backs_off;
    uint32_t max_grants; /* in a period; 0: any */
};

/* Exists while its tube has a job with a group. */
struct jsm_groups {
    struct jsm_stored stored;
    struct jsm_turn served; /* the last turn of the jobs without a group */
    uint64_t n_stale;       /* so many groups may still be ranked by earlier rules */
    uint64_t unordered_ns;  /* the last change of rules that included `ordered` */
    struct jsm_tube *tube;
    struct jsm_group_rules rules;
    struct cb_heap_node stale; /* in jsm_all_groups.stale */
    struct cb_list all;        /* the stale ones first */
    struct cb_map by_name;
    struct cb_heap by_rank;  /* those with ready jobs */
    struct cb_heap by_offer; /* those that offer a job, by its priority and id */
    struct cb_heap by_size, blocked, closed;
    struct cb_list holding; /* the struct jsm_last_jobs that have held jobs */
    uint64_t n_jobs, n_reserved, n_throttled;
    uint64_t n_held_last; /* the sum of their n_held */
    uint64_t n_awaiting_worker;
    uint64_t n_reservable; /* the sum over its groups; no result depends on it */
    bool must_recount;     /* that sum, because a new rate need not make the groups stale */
};

/* ---- group.c: membership ---- */

void jsm_all_groups_init(struct jsm *m);
void jsm_all_groups_fini(struct jsm *m);
/* Computes the put's group under its tube's policy. Returns an empty span if it has none. */
struct cb_span jsm_group_of_put(const struct jsm_put *p, uint8_t name[CB_GROUP_NAME_MAX]);
/* Sets the group, the place and `is_last` in `x` for a restored job. */
void jsm_group_of_restored(const struct jsm_tube *t,
                           const struct jsm_job_view *job,
                           struct cb_extras *x,
                           uint8_t name[CB_GROUP_NAME_MAX]);
/* These return an empty span and 0 for a job without a group. */
struct cb_span jsm_group_name_of(const struct jsm_job *j);
uint64_t jsm_group_place_of(const struct jsm_job *j);
/* Returns the key of a name in a map. */
uint64_t jsm_group_slot(struct cb_span name);
/* Returns NULL if the tube has no job of that group. */
struct jsm_group *jsm_group_find(const struct jsm_tube *t, struct cb_span name);
/* In these five the job has no state. They do nothing for a job without a group. */
void jsm_group_join(struct jsm_job *j, const struct cb_extras *x);
void jsm_group_follow_move(struct jsm_job *j);
void jsm_group_leave_order(struct jsm_job *j);
void jsm_group_remove(struct jsm_job *j);
void jsm_group_free_member(struct jsm_job *j);
/* To be called before a job of a tube with groups leaves a state, and after it has entered one. */
void jsm_group_leave(struct jsm_job *j);
void jsm_group_enter(struct jsm_job *j);
/* To be called after the job's `reserves` has gone down. */
void jsm_group_undelivered(const struct jsm_job *j);
/* Frees the groups of a tube whose jobs were freed. */
void jsm_groups_fini(struct jsm_tube *t);

/* Returns the job at the top of `first` or `last`, or NULL. */
struct jsm_job *jsm_group_first(const struct jsm_group *g);
struct jsm_job *jsm_group_last(const struct jsm_group *g);

/* ---- group_stall.c: a group that cannot continue ---- */

/* Returns true if the proxy of this reserved job's worker may have crashed. That worker can come
 * back through another proxy long before the old session ends, and must be able to delete it. */
bool jsm_group_worker_may_have_moved(const struct jsm_job *j);
/* Returns true if this reserved job must keep its group waiting, because its worker may still be
 * running it. The next function delays it until its TTR would have ended. */
bool jsm_group_must_await_worker(const struct jsm_job *j, enum jsm_transition why);
void jsm_group_await_worker(struct jsm_job *j);
/* Returns true during that delay. */
bool jsm_group_awaits_worker(const struct jsm_job *j);
/* Return true if the waiting job must not expire now. The first assumes that `ordered` is set. */
bool jsm_group_is_behind(const struct jsm_job *j);
bool jsm_group_spares(const struct jsm_job *j);
/* Returns the stamp before which the job's wait does not count, or 0. */
uint64_t jsm_group_resumed_ns(const struct jsm_job *j);
/* To be called before the first job leaves its state or its place. `was_retry`: it stalled the
 * group until just now. */
void jsm_group_may_resume(struct jsm_group *g, bool was_retry);
/* Keeps a spared job until it is no longer spared. jsm_groups_take_returned then returns it, or
 * NULL if there is none. No result depends on these four. */
void jsm_group_set_aside(const struct jsm_job *j);
void jsm_group_return_spared(struct jsm_group *g);
void jsm_groups_review_detached(struct jsm *m);
struct jsm_job *jsm_groups_take_returned(struct jsm *m);

/* ---- group_turn.c: which job runs next ---- */

struct jsm_group_rules jsm_group_rules(const struct jsm_tube *t);
bool jsm_rank_less(const struct jsm_rank *x, const struct jsm_rank *y);
/* Returns the rank of the jobs without a group, in a tube with groups. */
struct jsm_rank jsm_ungrouped_rank(const struct jsm_tube *t);
bool jsm_group_rank_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
bool jsm_group_offer_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
bool jsm_group_blocked_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
bool jsm_groups_stale_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
/* To be called after any change of the group's jobs. */
void jsm_group_rank(struct jsm_group *g);
/* The following need a tube with groups. */
/* Returns the job that a reserve gets, or NULL. */
struct jsm_job *jsm_groups_next(const struct jsm_tube *t);
/* Returns the first by priority and id of the jobs that may run now. Needs a next job. */
struct jsm_job *jsm_groups_oldest(const struct jsm_tube *t);
/* Returns the number of grouped jobs that further workers could reserve. It visits the groups only
 * in the first call after a change of `group-rate`. */
uint64_t jsm_groups_reservable(const struct jsm_tube *t);
/* Returns a ready job even if none may run, or NULL. Members may return different ones. */
struct jsm_job *jsm_groups_peek(const struct jsm_tube *t);
/* Sends the group of a job that is being reserved to the end of the line. */
void jsm_group_take_turn(const struct jsm_job *j);
/* To be called after its policy or the feature level has changed. */
void jsm_groups_update_rules(struct jsm_tube *t, bool has_a_gate);
/* Ranks stale groups while the entry has steps. */
void jsm_groups_catch_up(struct jsm *m);

/* ---- group_batch.c: last jobs ---- */

/* Returns true if the tube's policy makes a job with this body and a group a last job. */
bool jsm_group_marks_last(const struct jsm_tube *t, struct cb_span body);
/* Returns true if the job's order or batch forbids a move to another tube. */
bool jsm_group_keeps_in_tube(const struct jsm_job *j);
/* To be called after `n_jobs` has counted the change. The second needs a group with a last job. */
void jsm_last_jobs_add(const struct jsm_member *member);
void jsm_last_jobs_remove(const struct jsm_member *member);
void jsm_last_jobs_free(struct jsm_group *g);
/* Updates the counts of held last jobs. The group must have a last job. */
void jsm_last_jobs_count(struct jsm_group *g);
/* Returns true if only buried jobs hold a last job. */
bool jsm_last_jobs_are_blocked(const struct jsm_group *g);
/* Returns the part of a wait, which ends `elapsed_ns` from now, in which the job was not held. */
uint64_t jsm_last_job_limit_wait_ns(const struct jsm_job *j, uint64_t wait_ns, uint64_t elapsed_ns);

/* ---- group_record.c ---- */

/* Ranks all groups, once their jobs and the policies are loaded. */
void jsm_groups_load_done(struct jsm *m);

/* Returns NULL if the job has no group. */
static inline struct jsm_member *jsm_member_of(const struct jsm_job *j)
{
    return j->extras != NULL ? j->extras->membership : NULL;
}

static inline bool jsm_is_last_job(const struct jsm_job *j)
{
    return j->extras != NULL && j->extras->is_last_job;
}

/* Returns true if the group has both last jobs and others. */
static inline bool jsm_last_jobs_must_wait(const struct jsm_group *g)
{
    return g->batch != NULL && g->n_jobs > g->batch->n_last;
}

/* Returns true for a last job, in any state, whose group has other jobs. */
static inline bool jsm_is_held_last_job(const struct jsm_job *j)
{
    return jsm_is_last_job(j) && jsm_last_jobs_must_wait(jsm_member_of(j)->group);
}

/* Returns the group's ready jobs, without held last jobs. */
static inline const struct cb_heap *jsm_group_ready(const struct jsm_group *g)
{
    return g->batch != NULL && !jsm_last_jobs_must_wait(g) ? &g->batch->ready : &g->ready;
}

static inline uint64_t jsm_count_held_last_jobs(const struct jsm_tube *t)
{
    return t->groups != NULL ? t->groups->n_held_last : 0;
}

#endif
