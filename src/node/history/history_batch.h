/* The events that the loop collects for the history's thread, with a mark after each log entry.
 *
 * Owns:     nothing; a batch is a cb_buf. It never leaves the process, so it holds plain structs.
 * Threads:  one per batch. */
#ifndef CB_NODE_HISTORY_HISTORY_BATCH_H
#define CB_NODE_HISTORY_HISTORY_BATCH_H

#include "common/base/cb_hash.h"
#include "node/jsm/jsm_event.h"

/* A place in the log. */
struct history_mark {
    uint64_t index, digest, stamp_ns;
};

enum history_text {
    HISTORY_TUBE,
    HISTORY_KEPT_IN,
    HISTORY_GROUP,
    HISTORY_BODY,
    HISTORY_TEXT,
    HISTORY_WORKER,
    HISTORY_HOST,
    HISTORY_TEXT_END
};

/* Its texts follow it. */
struct history_item {
    uint16_t step; /* CB_STEP_NONE: it is a mark */
    uint16_t lens[HISTORY_TEXT_END];
    union {
        struct {
            struct history_mark mark;
            bool follows_loss; /* events are missing since the previous mark */
        };
        struct {
            uint64_t id;
            uint64_t at_us; /* unique for a job's last step */
            uint64_t created_ns;
            uint64_t share; /* history_share of its namespace */
            uint32_t attempt, pri, size;
            bool is_only_edited, is_return, is_move;
            uint64_t left_ms;
        };
    };
};

void history_batch_add_event(struct cb_buf *batch,
                             const struct jsm_event *e,
                             uint64_t at_us,
                             bool with_body);
void history_batch_add_mark(struct cb_buf *batch, struct history_mark mark, bool follows_loss);
/* Takes the first item off `rest`. Returns NULL at the end. */
struct history_item *history_batch_next(struct cb_span *rest);
struct cb_span history_item_text(const struct history_item *item, enum history_text which);

static inline bool history_item_sets_tube(const struct history_item *item)
{
    return cb_step_sets_tube(item->step, item->lens[HISTORY_TEXT] > 0);
}

/* Returns the number under which a namespace's records are counted; 0 for an empty name. */
static inline uint64_t history_share(struct cb_span ns)
{
    return ns.len > 0 ? cb_hash(ns.ptr, ns.len) : 0;
}

/* A restored job can be older than the cluster's clock, so its time wraps below 0. */
static inline uint64_t history_created_ms(uint64_t created_ns)
{
    return (uint64_t)((int64_t)created_ns / (int64_t)CB_NS_PER_MS);
}

#endif
