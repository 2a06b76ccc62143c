/* One turn of the history's thread: it stores a batch, removes old records, and answers a query.
 *
 * The loop fills a task, and gets it back with its results. Meanwhile it reads only `progress`.
 * Owns:     a store owns the database. A task's buffers are its owner's.
 * Threads:  one at a time.
 * Errors:   none leave. The store notes a gap, reports why it records nothing, and tries again. */
#ifndef CB_NODE_HISTORY_HISTORY_TASK_H
#define CB_NODE_HISTORY_HISTORY_TASK_H

#include <stdatomic.h>

#include "common/wire/wire_history.h"
#include "node/history/history_batch.h"
#include "node/history/history_keeps.h"

/* No limit trims the file below this size. */
#define HISTORY_BYTES_MIN (8 * CB_MIB)
/* Limits the unfinished jobs that one task compares with the state machine. */
#define HISTORY_CHECKS_MAX 2048

struct history_question {
    struct wire_history_query query;    /* its tube has the full name */
    char ns[CB_NAMESPACE_NAME_MAX + 1]; /* that it is confined to; empty: none */
    /* For each of the query's ids. */
    bool exists[WIRE_RECORDS_MAX];
    bool is_outside[WIRE_RECORDS_MAX]; /* of the namespace; its record may not know that */
    bool is_letter[WIRE_RECORDS_MAX];  /* outside, but a dead letter of the namespace */
    uint64_t created_ms[WIRE_RECORDS_MAX];
    bool has_no_leader; /* so the member may not have applied the latest entries */

    struct cb_buf page;
    char failure[WIRE_HISTORY_TROUBLE_MAX]; /* empty: `page` is the answer */
};

struct history_counters {
    uint64_t file_bytes;
    uint64_t dropped;  /* events that were not stored, and records that made space */
    uint64_t restarts; /* with an empty file */
};

/* Only the first mode stores events. The next two still remove and show records. */
enum history_mode {
    HISTORY_ON,
    HISTORY_OFF,
    HISTORY_LOW_DISK,
    HISTORY_YIELD, /* the queue needs the file's disk space */
};

struct history_task {
    uint64_t cluster;
    struct history_mark from; /* the entry before the batch */
    struct cb_buf batch;      /* it ends with a mark */
    bool has_keeps;           /* they differ from those of the last task */
    struct history_keeps keeps;
    uint64_t now_ms;     /* of the cluster's clock */
    int64_t to_wall_ms;  /* added to that, it gives the time of day... */
    bool is_wall_agreed; /* ...of a majority of the members; otherwise of this host */
    enum history_mode mode;
    uint64_t bytes_max; /* on disk */
    bool does_upkeep;
    struct history_question *question; /* may be NULL */

    /* Before the task: jobs that have ended. After it: jobs that have a record without an end. */
    uint64_t ids[HISTORY_CHECKS_MAX];
    uint32_t n_ids;

    atomic_uint progress; /* counts transactions */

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
