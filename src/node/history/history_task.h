/* One turn of the history's thread: it stores a batch, removes old records, and answers a query.
 *
 * The loop fills a task, and gets it back with its results, so the two threads share nothing else.
 * Owns:     a store owns the database. A task's buffers are its owner's.
 * Threads:  one at a time.
 * Errors:   none leave: the store deletes its file, counts that, and starts again. */
#ifndef CB_NODE_HISTORY_HISTORY_TASK_H
#define CB_NODE_HISTORY_HISTORY_TASK_H

#include "common/wire/wire_history.h"
#include "node/history/history_batch.h"

/* With less disk space than this, nothing is recorded. */
#define HISTORY_BYTES_MIN (8 * CB_MIB)
/* Limits the unfinished jobs that one task compares with the state machine. */
#define HISTORY_CHECKS_MAX 2048

struct history_question {
    struct wire_history_query query;    /* its tube has the full name */
    char ns[CB_NAMESPACE_NAME_MAX + 1]; /* that it is confined to; empty: none */
    /* For each of the query's ids. */
    bool exists[WIRE_RECORDS_MAX];
    bool is_outside[WIRE_RECORDS_MAX]; /* of the namespace; its record may not know that */
    uint64_t created_ms[WIRE_RECORDS_MAX];
    uint64_t to_wall_ms; /* added to a time of the cluster's clock, modulo 2^64 */
    struct cb_buf page;
    bool is_answered; /* false after a fault, and while the node replays its log */
};

struct history_counters {
    uint64_t file_bytes;
    uint64_t dropped;  /* events that were not stored, and records that made space */
    uint64_t restarts; /* after a fault */
};

struct history_task {
    uint64_t cluster;
    struct history_mark from; /* the entry before the batch */
    struct cb_buf batch;
    bool has_policies; /* they differ from those of the last task */
    struct cb_buf policies;
    uint64_t now_ms;    /* of the cluster's clock */
    uint64_t bytes_max; /* on disk */
    bool does_upkeep;
    struct history_question *question; /* may be NULL */

    /* Before the task: jobs that have ended. After it: jobs that have a record without an end. */
    uint64_t ids[HISTORY_CHECKS_MAX];
    uint32_t n_ids;

    /* Results. */
    bool is_needed; /* it has a file, or is waiting to make one */
    bool is_behind; /* more records must go */
    uint64_t memory_bytes;
    struct history_counters counters;
};

struct history_store;

/* Does no I/O. */
struct history_store *history_store_create(const char *data_dir);
void history_store_destroy(struct history_store *s);
void history_store_run(struct history_store *s, struct history_task *t);

#endif
