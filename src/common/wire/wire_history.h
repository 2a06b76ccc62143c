/* The messages of Jobs.ListHistory (proto/jobs.proto). A node also stores its records in this form.
 *
 * Owns:     a page owns its array and, once decoded, its texts. Zeroed, it is empty.
 * Threads:  one per message. */
#ifndef CB_COMMON_WIRE_WIRE_HISTORY_H
#define CB_COMMON_WIRE_WIRE_HISTORY_H

#include "common/base/cb_step.h"
#include "common/wire/wire_jobs.h"

#define WIRE_JOBS_LIST_HISTORY "/coolbeans.v1.Jobs/ListHistory"
#define WIRE_RECORDS_MAX 256 /* of a page, and the ids of a query */
#define WIRE_RECORD_STEPS_MAX 40
#define WIRE_RECORD_FIRST_STEPS 8 /* a job with more steps keeps these, and its latest */
#define WIRE_HISTORY_TEXTS_MAX 4
#define WIRE_HISTORY_TROUBLE_MAX 128

struct wire_step {
    uint32_t kind; /* enum cb_step, or a value of a later release */
    uint32_t attempt;
    uint64_t at_ms;
    struct cb_span text, worker, host;
    bool is_move; /* a move or the release of an edit, which have the next two */
    uint32_t priority;
    uint64_t left_ms;
};

struct wire_record {
    uint64_t id, position, put_ms, size, priority, steps_dropped;
    struct cb_span tube, group, body;
    uint32_t n_steps;
    struct wire_step steps[WIRE_RECORD_STEPS_MAX];
};

struct wire_history_query {
    uint64_t cluster;
    uint64_t ids[WIRE_RECORDS_MAX];
    uint32_t n_ids;
    char tube[CB_TUBE_NAME_MAX + 1];
    uint64_t from, since_ms, until_ms;
    bool is_oldest_first;
    uint32_t limit;
    struct cb_span texts[WIRE_HISTORY_TEXTS_MAX];
    uint32_t n_texts;
    struct wire_arena *arena;
};

struct wire_history_page {
    struct wire_record *records;
    uint32_t n_records, cap_records;
    uint64_t next, complete_since_ms, kept_ms, applied_ms, keep_changed_ms, oldest_open_ms;
    uint64_t removed_position, trimmed_to_ms;
    char trimmed_tube[CB_TUBE_NAME_MAX + 1];
    char trouble[WIRE_HISTORY_TROUBLE_MAX];
    struct wire_arena *arena;
};

void wire_record_encode(const struct wire_record *m, struct cb_buf *out);
/* The record borrows from `*arena`, which is created if it is NULL, until its next use. */
CB_MUST_USE enum wire_error
wire_record_decode(struct wire_record *m, struct wire_arena **arena, struct cb_span bytes);
/* NULL is none. */
void wire_record_arena_destroy(struct wire_arena *arena);
/* Inserts a step before that index. A full record drops the step after its first ones. */
void wire_record_insert(struct wire_record *m, uint32_t at, const struct wire_step *added);
/* Raises each step's time to that of the one before. A clock can be set back between two. */
void wire_record_order_times(struct wire_record *m);
/* Returns the last step of that kind, or NULL. */
const struct wire_step *wire_record_find(const struct wire_record *m, enum cb_step kind);

void wire_history_query_encode(const struct wire_history_query *m, struct cb_buf *out);
/* Needs a zeroed query, and wire_history_query_fini after any result. */
CB_MUST_USE enum wire_error wire_history_query_decode(struct wire_history_query *m,
                                                      struct cb_span bytes);
void wire_history_query_fini(struct wire_history_query *m);

/* Pages that are appended to each other decode as one. */
void wire_history_page_encode(const struct wire_history_page *m, struct cb_buf *out);
/* Replaces what the page held. */
CB_MUST_USE enum wire_error wire_history_page_decode(struct wire_history_page *m,
                                                     struct cb_span bytes);
void wire_history_page_fini(struct wire_history_page *m);

#endif
