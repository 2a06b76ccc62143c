/* One term of this node as the leader. It is created at the election and destroyed when the node
 * stops leading, so nothing has to be reset.
 *
 * Owns:     the leader's state, and one instance of each layer below.
 * Threads:  the proposer's. */
#ifndef CB_NODE_PROPOSER_TERM_TERM_H
#define CB_NODE_PROPOSER_TERM_TERM_H

#include "node/proposer/streams/streams.h"

enum term_state {
    TERM_RESUMING,         /* its first entry, RESUME, is not applied yet */
    TERM_AWAITING_CLOCK,   /* other members may know the cluster clock (prop_clock.h) */
    TERM_AWAITING_PROXIES, /* it serves, but requests stay queued until all proxies have resent */
    TERM_SERVING,
};

/* Only this layer changes it. */
struct term {
    struct prop_context *ctx;
    struct pipeline *pipeline;
    struct settings *settings;
    struct sessions *sessions;
    struct reads *reads;
    struct streams *streams;
    enum term_state state;
    uint64_t deadline_ns; /* of the wait for the clock or the proxies */
    bool restarts_clock;  /* the next entry has a JSM_ITEM_CLOCK */
    uint64_t chore_batch; /* the last entry that expired jobs or did other chores of policies */
    uint32_t ttr_extension_ms; /* as in proposer_env, in this turn */
    struct {
        uint64_t capacity; /* as proposer_env.background_capacity, in this turn */
        uint64_t batch;    /* the last entry that got that capacity */
        uint64_t at_ns;    /* when an allowance was last above 0 */
        uint64_t calls_ns; /* when a large call may next run without capacity */
        uint32_t sources;  /* as jsm_work, of the last entry that had any */
    } background;
};

/* `streams` is the list of all open streams, which must be empty again at term_destroy. */
struct term *term_create(struct prop_context *ctx, struct cb_list *streams);
void term_destroy(struct term *t);
/* See proposer_applied. */
void term_applied(struct term *t, const struct entry_header *header);
/* Proposes and sends what is ready. Returns when the next turn is needed, or JSM_NEVER. */
uint64_t term_turn(struct term *t);

static inline bool term_is_serving(const struct term *t)
{
    return t->state >= TERM_AWAITING_PROXIES;
}

#endif
