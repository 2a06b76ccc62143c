/* A timeline lists the terms of a Raft log, and identifies each by its first command.
 *
 * Raft assumes that entries with the same index and term are the same entry, and so are all before
 * them (Log Matching; Raft paper, section 5.3). That holds only while no disk goes back in time.
 * After a reset to a snapshot, a term can be used twice. Its first command then has another
 * checksum, because it contains the wall time. A timeline is short enough to outlive the compacted
 * entries, so two logs can be compared however far apart their ends are (ADR 28).
 * Owns:     nothing; a timeline is a value, and a zeroed one describes an empty log.
 * Threads:  any. */
#ifndef CB_NODE_TIMELINE_TIMELINE_H
#define CB_NODE_TIMELINE_TIMELINE_H

#include "common/base/cb_assert.h"
#include "common/base/cb_bytes.h"

/* Older terms are forgotten. */
#define TIMELINE_TERMS_MAX 256

/* Identifies one entry of a log. */
struct timeline_entry {
    uint64_t index;    /* 0: none */
    uint64_t term;     /* 0: not known */
    uint32_t checksum; /* of its command; 0: not known */
};

struct timeline_term {
    uint64_t term;
    uint64_t first;    /* the index at which it begins; it ends where the next one begins */
    uint64_t command;  /* the index of its first command; 0: it has none */
    uint32_t checksum; /* of that command */
};

struct timeline {
    /* The newest terms, oldest first. A term is listed only if its beginning is known. */
    struct timeline_term terms[TIMELINE_TERMS_MAX];
    uint32_t n;
    uint64_t last_index, last_term; /* of the last entry; the term is 0 if it is unknown */
};

/* Starts again at an entry whose predecessors are unknown. */
void timeline_reset(struct timeline *t, uint64_t index, uint64_t term);
/* Adds the next entry. `checksum` is NULL unless the entry is a command. */
void timeline_append(struct timeline *t, uint64_t term, const uint32_t *checksum);
/* Records that this log's member leads `term`, which therefore begins at the next index. */
void timeline_lead(struct timeline *t, uint64_t term);
/* Removes the entries after `index`, which has `term`. */
void timeline_truncate(struct timeline *t, uint64_t index, uint64_t term);
/* Copies earlier terms from the timeline of the leader that this log follows. */
void timeline_inherit(struct timeline *t, const struct timeline *leader);

/* Returns the term of the entry at `index`, or 0 if it is not listed. */
uint64_t timeline_term_at(const struct timeline *t, uint64_t index);
/* Returns the newest listed term, or 0. */
uint64_t timeline_newest_term(const struct timeline *t);

struct timeline_fork {
    uint64_t index;   /* the first at which the logs are known to differ; 0: none */
    bool reuses_term; /* both logs continue with the same term, which Raft would not notice */
};

struct timeline_fork timeline_compare(const struct timeline *a, const struct timeline *b);
/* Returns the highest index up to which the logs are not known to differ. */
uint64_t timeline_last_shared(const struct timeline *a, const struct timeline *b);

/* Format 1, all varints but the checksums:
 *
 *     format | last_index | last_term | n | n * (term, first, command, u32 checksum if command > 0)
 */
void timeline_encode(const struct timeline *t, struct cb_buf *out);
/* Fails the reader if the bytes are not a valid timeline. */
void timeline_decode(struct timeline *t, struct cb_reader *in);

#endif
