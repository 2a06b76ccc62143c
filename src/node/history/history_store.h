/* What the parts of a task share. Not for other folders.
 *
 * Threads:  as history_task.h. */
#ifndef CB_NODE_HISTORY_HISTORY_STORE_H
#define CB_NODE_HISTORY_HISTORY_STORE_H

#include "node/history/history_clock.h"
#include "node/history/history_db.h"
#include "node/history/history_task.h"

/* How far the history goes. */
struct history_place {
    uint64_t cluster;
    struct history_mark last;
    uint64_t since_ms; /* no event is missing from then on, unless the size limit removed it */
};

/* A series of failed reads. */
struct history_bad_reads {
    uint64_t first_ms, last_ms;
    uint64_t first_index; /* of the node's log */
};

struct history_store {
    struct history_db db;
    struct history_mark at;         /* of the node's log */
    struct history_keeps log_keeps; /* without what only the file knows */
    bool has_looked;                /* for a file, and has found none */
    bool is_ahead;     /* of the log that the node replays, which has not confirmed `place` yet */
    uint64_t retry_ms; /* after a fault, nothing is written before this time */
    bool has_failed;   /* since the last events were stored */
    char fault[WIRE_HISTORY_TROUBLE_MAX];   /* the last one */
    char trouble[WIRE_HISTORY_TROUBLE_MAX]; /* why it records nothing; empty: it records */
    struct history_counters counters;
    struct history_bad_reads bad_reads;

    /* These are stored in the same transaction as the records (history_state.c). */
    struct history_place place, stored_place;
    struct history_keeps keeps;
    struct history_clock clock;
    bool are_keeps_stored, is_clock_stored;
    uint64_t last_position;

    /* Where the upkeep continues. */
    uint64_t checked_id;
    uint64_t stripped_us,
        stripping_us; /* the changes of `keep` that the last and this pass apply */
    char expired_tube[CB_TUBE_NAME_MAX];
    size_t expired_tube_len;
    uint64_t visited_tubes, next_expiry_ms;
    bool has_expired; /* the files still have the bytes of records whose time is over */
    uint64_t next_erase_ms;
};

/* Returns the time of the last entry that the history has. */
static inline uint64_t history_place_ms(const struct history_store *s)
{
    return s->place.last.stamp_ns / CB_NS_PER_MS;
}

/* ---- history_state.c ---- */

/* Reads the state of a file that was just opened. Returns false if the file is new, or fails. */
bool history_state_load(struct history_store *s);
/* Writes the parts that have changed, in a transaction. */
void history_state_store(struct history_store *s);

/* ---- history_upkeep.c ---- */

/* The least number of records that history_trim removes, unless fewer are enough. */
#define HISTORY_TRIMMED_MIN 512

/* Strips what the policies have removed from a record. */
void history_apply_keep(const struct history_store *s, struct history_record *r, uint64_t now_ms);
/* Ends the records of the task's ids, and sets the next ones. */
void history_check_open(struct history_store *s, struct history_task *t);
/* These do little work in a transaction, and return true if more must follow. */
bool history_expire(struct history_store *s, uint64_t now_ms);
bool history_trim(struct history_store *s, uint64_t bytes_max);
/* Overwrites expired records in the write-ahead log, which an idle node would never do. Not in a
 * transaction. */
void history_erase(struct history_store *s, uint64_t now_ms);
/* Returns the time from which the size limit has removed no record of the tubes whose names begin
 * with that namespace. An empty name stands for the tubes without one. A `tube` selects one. */
uint64_t history_untrimmed_since_ms(struct history_db *db, struct cb_span ns, struct cb_span tube);
/* Call it when a job has moved. Its new tube is incomplete too if the job's record was trimmed. */
void history_follow_move(struct history_db *db, const struct history_record *r);

/* ---- history_query.c ---- */

void history_answer(struct history_store *s, struct history_question *q, uint64_t now_ms);

#endif
