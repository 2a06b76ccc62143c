/* Pauses of all tubes whose names begin with a prefix, also future ones. They are separate from a
 * tube's own pause and from each other, and keep no tube.
 *
 * Owns:     the pauses, and each tube's pointer to the most specific one that matches it.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_PAUSE_PATTERN_H
#define CB_NODE_JSM_FEATURES_PAUSE_PATTERN_H

#include "node/jsm/queue/queue.h"

struct jsm_pattern_pause {
    struct jsm_stored stored;
    struct cb_list link;                    /* in jsm.pattern_pauses */
    const struct jsm_pattern_pause *parent; /* the next less specific one that covers it */
    struct jsm_timer timer;                 /* at its end */
    uint64_t id;
    uint32_t seconds;
    uint8_t len;
    uint8_t pattern[];
};

void jsm_pattern_pauses_fini(struct jsm *m);
/* Returns the most specific pause that covers a tube or a pattern, or NULL. */
struct jsm_pattern_pause *jsm_pattern_pause_for(const struct jsm *m, struct cb_span name);
/* Returns the pause of a pattern that holds the tube the longest, or NULL. */
const struct jsm_pattern_pause *jsm_pattern_pause_longest(const struct jsm_tube *t);
/* Returns false if a pause of this pattern would exceed the limit. */
bool jsm_pattern_pause_admit(struct jsm *m, struct cb_span pattern);
/* Applies PATTERN_PAUSE. */
struct cb_reply jsm_pattern_pause_operate(struct jsm *m, const struct cb_command *cmd);
/* Pauses the pattern, unless it has a longer pause. */
void jsm_pattern_pause_restore(struct jsm *m, struct cb_span pattern, uint32_t seconds);
void jsm_pattern_pause_expire(struct jsm *m, struct jsm_timer *timer);
/* Reads a record. Returns its pattern, or an empty span if it is invalid. */
struct cb_span
jsm_pattern_pause_fields_read(struct cb_reader *r, uint32_t *seconds, uint64_t *until_ns);

static inline struct cb_span jsm_pattern_of(const struct jsm_pattern_pause *p)
{
    return cb_span(p->pattern, p->len);
}

#endif
