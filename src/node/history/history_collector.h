/* Collects what the state machine reports for the history's next task, in limited memory.
 *
 * As a batch fills, it leaves out bodies, then steps, and last error texts.
 * Owns:     the batch, and the values of `keep`.
 * Threads:  the loop's. It does no I/O. */
#ifndef CB_NODE_HISTORY_HISTORY_COLLECTOR_H
#define CB_NODE_HISTORY_HISTORY_COLLECTOR_H

#include "node/history/history_task.h"

/* Zeroed, and with `batch_max`, it is ready for history_collector_start. */
struct history_collector {
    size_t batch_max;
    bool is_needed; /* false while there is no file, and nothing to write to one */
    uint64_t dropped;

    struct cb_buf batch;
    struct history_mark from, last;
    bool has_unmarked, has_loss; /* since the last mark */
    uint64_t bodies_below_id;    /* the record of an older job may lack its body */
    uint64_t last_end_us;
    struct history_keeps keeps;
    bool has_new_keeps;
};

/* The state machine as the collector sees it, after an entry. */
struct history_state {
    struct history_mark mark;
    uint64_t next_id;
    const struct cb_policies *policies; /* NULL: they have not changed */
};

void history_collector_start(struct history_collector *c, const struct history_state *state);
void history_collector_fini(struct history_collector *c);
void history_collector_event(struct history_collector *c, const struct jsm_event *event);
/* Call it after each entry, and with `has_skipped` after a state transfer. */
void history_collector_applied(struct history_collector *c,
                               const struct history_state *state,
                               bool has_skipped);
/* Returns true if the next task should not wait for its time. */
bool history_collector_is_urgent(const struct history_collector *c);
/* Moves what it has collected into a task. Not during an entry. */
void history_collector_fill(struct history_collector *c, struct history_task *t);
/* Frees that part of a task that has run. */
void history_collector_finish(struct history_collector *c, struct history_task *t);

#endif
