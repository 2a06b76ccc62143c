/* The stored records of the core's objects (design D6, ADR 2). Each file of this folder writes and
 * reads one kind, and features do that for their own.
 *
 * A value is little-endian numbers and varints. A newer format only adds parts that are absent when
 * they are empty, so one reader serves all. Records come from a disk: every field is checked before
 * it is used, and a record that contradicts another is refused, never repaired.
 * Owns:     the numbers of the formats. A change of any layout needs a new one.
 * Threads:  one. */
#ifndef CB_NODE_JSM_RECORDS_RECORDS_H
#define CB_NODE_JSM_RECORDS_RECORDS_H

#include "common/base/cb_stats.h"
#include "node/jsm/queue/queue.h"

/* What the globals' record has from each format on. */
enum jsm_record_format {
    JSM_FORMAT_CAPACITY = 2,
    JSM_FORMAT_SPACE = 3, /* also bulk operations, and the seq of delayed jobs */
    JSM_FORMAT_CLOCK = 4,
    JSM_FORMAT_LEVEL = 5, /* before all else, so that any release can report it */
    JSM_FORMAT_LEASE = 6, /* also detached sessions, clients' addresses, extras and rates */
    JSM_FORMAT_LOWERED_LIMITS = 7,
    JSM_FORMAT_RECENT_PUTS = 8,
    JSM_FORMAT_GATES = 9,
    JSM_FORMAT_KICK_POSITIONS = 10,
    JSM_FORMAT_PATTERN_PAUSES = 11,
    JSM_FORMAT_NEWEST = JSM_FORMAT_PATTERN_PAUSES
};

enum {
    JSM_CONN_PRODUCER = 1,
    JSM_CONN_WORKER = 2,
    JSM_CONN_HALF_CLOSED = 4,
    JSM_CONN_WAITING = 8,
    JSM_CONN_TIMED = 16,
    JSM_CONN_RETIRED = 32,
    JSM_CONN_BULK = 64, /* a bulk requeue follows */
    JSM_CONN_PEER = 128 /* the client's address ends the record */
};

/* A job's or tube's record with tagged fields (cb_tags.h) starts with this byte and their block.
 * The first byte of the fixed layout, a job's state or the length of a tube's name, is never 0. */
#define JSM_TAGGED 0

/* Returns true, and passes that byte, if tagged fields follow. */
static inline bool jsm_has_tags(struct cb_reader *r)
{
    bool has_tags = r->p != r->end && *r->p == JSM_TAGGED;
    r->p += has_tags;
    return has_tags;
}

/* ---- globals_record.c ---- */

/* Returns the format that the feature level writes. Members compare their records. */
enum jsm_record_format jsm_record_format(const struct jsm *m);

/* ---- tube_record.c ---- */

/* The part of a tube's record that every format has. */
struct jsm_tube_fields {
    struct cb_tube_stats stats;
    struct cb_span name;
    uint32_t place;
    uint64_t pause_until_ns;
};

bool jsm_tube_fields_read(struct cb_reader *r, uint32_t level, struct jsm_tube_fields *f);

/* ---- job_record.c ---- */

/* A job's record, without its holder. */
struct jsm_job_fields {
    struct cb_extras extras;
    struct cb_job_stats stats;
    uint8_t state;
    uint64_t tube_id, created_ns, deadline_ns, seq;
};

bool jsm_job_fields_read(struct cb_reader *r, uint32_t level, struct jsm_job_fields *f);
/* Returns the record's job, which has yet to be placed in `state`, or NULL if it is invalid. */
struct jsm_job *jsm_job_load(struct jsm_load *l, enum cb_state *state);

/* ---- session_record.c ---- */

void jsm_result_encode(const struct jsm_pending_result *k, struct cb_buf *out);

/* ---- flush.c ---- */

/* Returns what jsm_state_digest would be after a flush now. It takes as long as one. */
uint64_t jsm_digest_of_records(struct jsm *m);

/* ---- load.c ---- */

/* Returns false unless jsm_key_write can have written it. */
bool jsm_key_read(struct cb_span key, uint8_t *kind, struct jsm_record_key *out);
/* Moves each tube to its stored place. Returns false if a place is out of range or used twice. */
bool jsm_load_order_tubes(struct jsm *m);

#endif
