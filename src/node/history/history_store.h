/* What the parts of a task share. Not for other folders.
 *
 * Threads:  as history_task.h. */
#ifndef CB_NODE_HISTORY_HISTORY_STORE_H
#define CB_NODE_HISTORY_HISTORY_STORE_H

#include "node/history/history_db.h"
#include "node/history/history_task.h"

/* How far the history goes. It is stored in the same transaction as the records. */
struct history_place {
    uint64_t cluster;
    struct history_mark last;
    uint64_t since_ms; /* no event is missing from then on, unless the size limit removed it */
};

struct history_store {
    struct history_db db;
    bool has_started;
    struct history_place place, stored_place;
    bool is_ahead; /* of the log that the node replays, which has not confirmed `place` yet */
    struct cb_policies policies;
    bool are_policies_stored;
    uint64_t retry_ms; /* after a fault, no new file is made before this time */
    struct history_counters counters;

    /* Where the upkeep continues. */
    uint64_t checked_id;
    char expired_tube[CB_TUBE_NAME_MAX];
    size_t expired_tube_len;
    bool has_expired; /* the files still have the bytes of records whose time is over */
    uint64_t next_erase_ms;
};

/* ---- history_upkeep.c ---- */

/* Returns the tube's `keep`, or 0. */
uint64_t history_keep_ms(const struct cb_policies *set, struct cb_span tube);
bool history_keeps_any(const struct cb_policies *set);
/* Returns the time from which the stored policies have kept the tube's jobs. */
uint64_t history_kept_since_ms(struct history_db *db,
                               const struct cb_policies *stored,
                               struct cb_span tube,
                               uint64_t now_ms);
/* Replaces the stored policies by those of the store, which have applied since `at_ms`. */
void history_store_policies(struct history_store *s, uint64_t at_ms);
/* Ends the records of the task's ids, and sets the next ones. */
void history_check_open(struct history_store *s, struct history_task *t);
/* These return true if more records must go. */
bool history_expire(struct history_store *s, uint64_t now_ms);
bool history_trim(struct history_store *s, uint64_t bytes_max);
/* Overwrites expired records in the files, which an idle node would never do. Not in a
 * transaction. */
void history_erase(struct history_store *s, uint64_t now_ms);
/* Returns the time from which the size limit has removed no record of the tubes whose names begin
 * with that namespace. An empty name stands for the tubes without one. */
uint64_t history_untrimmed_since_ms(struct history_db *db, struct cb_span ns);

/* ---- history_query.c ---- */

void history_answer(struct history_store *s, struct history_question *q, uint64_t now_ms);

#endif
