/* Everything that happens by time alone, in one total order: time, kind and id (design D2).
 * Other timers pass the delays of a tube that has used up the entry's allowance, and TTRs that
 * the entry extends.
 *
 * Owns:     the heaps of timers; each timer belongs to the object that contains it.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_TIMER_H
#define CB_NODE_JSM_QUEUE_TIMER_H

#include "node/jsm/queue/machine.h"

/* In the order in which timers with equal times run. */
enum jsm_due_kind {
    JSM_DUE_RATE, /* a feature's, as are the next four and STANDBY; see jsm_on_timer */
    JSM_DUE_GROUP_RATE,
    JSM_DUE_GROUP_BACKOFF,
    JSM_DUE_GATE,
    JSM_DUE_PATTERN_PAUSE,
    JSM_DUE_PAUSE_END,
    JSM_DUE_STANDBY,
    JSM_DUE_DELAY,
    JSM_DUE_TTR,
    JSM_DUE_MARGIN, /* a waiting reserve gets DEADLINE_SOON */
    JSM_DUE_WAIT    /* it gets TIMED_OUT */
};

struct jsm_timer {
    struct cb_heap_node node;
    uint8_t kind; /* enum jsm_due_kind */
    uint64_t at_ns;
    uint64_t id; /* breaks ties: a tube's or job's id, or a seq */
};

void jsm_timer_init(struct jsm_timer *t);
/* JSM_NEVER cancels the timer. */
void jsm_timer_set(
    struct jsm *m, struct jsm_timer *t, uint64_t at_ns, enum jsm_due_kind kind, uint64_t id);
void jsm_timer_cancel(struct jsm *m, struct jsm_timer *t);
bool jsm_timer_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
/* Runs the timers that are due, for one step each, while the entry has steps. */
void jsm_run_due(struct jsm *m);

#endif
