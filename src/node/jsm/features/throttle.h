/* `concurrency` and `rate`: a tube that has reached either acts as if it were paused.
 *
 * A rate is a sliding window, so no period of its length has more grants than it allows.
 * Owns:     each tube's recent grants, which are part of its record.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_THROTTLE_H
#define CB_NODE_JSM_FEATURES_THROTTLE_H

#include "node/jsm/index/grants.h"
#include "node/jsm/queue/queue.h"

struct jsm_rate {
    struct jsm_tube *tube;
    struct jsm_timer timer;   /* the end of the first bucket */
    struct cb_heap_node idle; /* in jsm.idle_tubes */
    struct jsm_grants grants; /* stamped with the end of their period */
};

void jsm_throttle_init(struct jsm *m);
void jsm_throttle_fini(struct jsm *m);
void jsm_throttle_tube_fini(struct jsm_tube *t);
enum cb_throttle jsm_throttle_of(const struct jsm_tube *t);
/* Returns how many of `n` further grants the tube's limits allow now. */
uint64_t jsm_throttle_limit_grants(const struct jsm_tube *t, uint64_t n);
/* To be called before a change that can take the tube below a limit. */
void jsm_throttle_may_end(struct jsm_tube *t);
/* To be called after a job of the tube was reserved. */
void jsm_throttle_count_grant(struct jsm_tube *t);
/* Returns the grant of that time, if it still counts. Its job is about to leave its worker. */
void jsm_throttle_refund(struct jsm_tube *t, uint64_t granted_ns);
/* Frees earlier grants within one period of the tube's present rate, which may be shorter. */
void jsm_throttle_shorten(struct jsm_tube *t);
/* Frees the first bucket of the rate that has this timer. May end its tube. */
void jsm_throttle_refill(struct jsm_timer *timer);
void jsm_throttle_set_idle(struct jsm_tube *t, bool is_idle);
/* Ends some of the idle tubes that exceed their limit. */
void jsm_throttle_forget_idle(struct jsm *m, uint64_t n_gates);

/* Gives the tube its stored grants. Returns false if there are none. */
bool jsm_rate_load(struct cb_reader *r, struct jsm_tube *t);

static inline bool jsm_throttle_has_grants(const struct jsm_tube *t)
{
    return t->rate != NULL && t->rate->grants.n > 0;
}

#endif
