/* The state machine's memory, and the limits on what clients can grow (ADR 27).
 *
 * Every allocation that outlives a call is charged to an account. These figures differ between
 * members, so no result may depend on them. The leader reads them, and logs its decisions as
 * JSM_ITEM_SPACE and JSM_ITEM_LOWER_LIMITS.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_LIMITS_H
#define CB_NODE_JSM_JSM_LIMITS_H

#include <stdint.h>

struct jsm;
struct jsm_item;

/* ---- memory ---- */

/* State that workers cannot free by deleting jobs. */
struct jsm_kept_use {
    uint64_t bytes;
    uint64_t count; /* of the objects that its lowered limit counts */
};

/* The four parts add up to all memory of the state machine. */
struct jsm_memory {
    uint64_t jobs;                  /* with their bodies and tubes, and everything else */
    struct jsm_kept_use watches;    /* connections, and the tubes that they use and watch */
    struct jsm_kept_use remembered; /* the puts of dedup-window and resend-window */
    struct jsm_kept_use idle_tubes; /* the tubes that exist only for their rates, and gates */
    uint64_t cached_bodies;         /* the bytes in `jobs` that the body cache can evict */
    uint64_t large_bodies;          /* the same if no body were evicted */
    uint64_t reusable;              /* the bytes in `jobs` that are free, but only for new jobs */
    uint64_t watched_rates; /* what the tubes in `watches` add to `jobs` if each gets a rate */
    uint64_t split_groups;  /* what groups add to `jobs` if dead letters spread them over tubes */
    uint64_t n_connections;
};

struct jsm_memory jsm_read_memory(const struct jsm *m);

static inline uint64_t jsm_memory_total(const struct jsm_memory *m)
{
    return m->jobs + m->watches.bytes + m->remembered.bytes + m->idle_tubes.bytes;
}

/* ---- limits ---- */

enum jsm_limit {
#define JSM_LIMIT(symbol, name, value) JSM_LIMIT_##symbol,
#include "node/jsm/jsm_limit.def"
    JSM_LIMIT_END
};

/* Only tests use other values than jsm_default_limits. All members must have the same ones. */
struct jsm_limits {
    uint64_t max[JSM_LIMIT_END];
    uint32_t few_watches;      /* a connection may have so many, whatever the others have */
    uint32_t watches_per_step; /* a visit of so many costs an entry one step */
};

extern const struct jsm_limits jsm_default_limits;

/* Lower limits, which the leader derives from the smallest voter's memory. 0: none. */
struct jsm_lowered_limits {
    uint64_t watches, remembered, idle_tubes;
};

/* Call it before the first entry or after loading. */
void jsm_set_limits(struct jsm *m, const struct jsm_limits *limits);
const char *jsm_limit_name(enum jsm_limit limit);
/* Returns the limit that applies now, which the leader may have lowered. */
uint64_t jsm_limit_now(const struct jsm *m, enum jsm_limit limit);
/* Returns how often this instance has reached that limit. The count is not replicated. */
uint64_t jsm_limit_hits(const struct jsm *m, enum jsm_limit limit);
/* As the last JSM_ITEM_LOWER_LIMITS said. */
struct jsm_lowered_limits jsm_lowered_limits_now(const struct jsm *m);

/* ---- work ---- */

/* Returns the steps that an item takes whether or not its entry has any left. The state machine
 * cannot defer a request, so the leader must limit their sum in an entry. */
uint32_t jsm_read_item_steps(const struct jsm *m, const struct jsm_item *item);

/* What the last entry did. It is counted apart from the steps, so that tests can check those. */
struct jsm_work {
    uint64_t jobs;          /* changes of a job's state */
    uint64_t watches;       /* that left a line of waiters, or were removed */
    uint32_t background;    /* steps of the allowance, and the changes by expiry and operators */
    uint32_t sources;       /* that took such steps */
    uint32_t touched_ttr_s; /* the shortest TTR of the jobs that were touched; 0: none */
};

struct jsm_work jsm_read_work(const struct jsm *m);

#endif
