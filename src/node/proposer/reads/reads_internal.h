/* The fields of the reads layer, and the functions that its files share. */
#ifndef CB_NODE_PROPOSER_READS_READS_INTERNAL_H
#define CB_NODE_PROPOSER_READS_READS_INTERNAL_H

#include "node/proposer/reads/reads.h"

struct read {
    struct cb_list link;
    struct proposer_ticket ticket; /* without a batch if the answer does not depend on the state */
    uint64_t number, conn, id, after;
    uint32_t kind;
    bool takes_parts;
    uint64_t job; /* that a peek has found, while its body is fetched; otherwise 0 */
    uint32_t job_len, tube_len;
    uint8_t tube[CB_TUBE_NAME_MAX];
    char ns[CB_NAMESPACE_NAME_MAX + 1]; /* empty: the whole cluster */
    struct cb_buf tubes;                /* of a poll's connection, if the log may lack them */
};

/* A list that is sent in parts. A reader has at most one at a time. */
struct list_copy {
    const struct read *read; /* NULL: there is none */
    struct cb_buf names;     /* each behind its length */
    uint64_t size;           /* as ReadResult.size */
    size_t at;               /* the start of the next part */
    uint32_t n_sent;         /* names */
    uint32_t wanted;         /* parts that may be sent now */
    uint64_t wanted_ns;      /* when the proxy last requested one */
};

struct reader {
    struct prop_context *ctx;
    struct reads *all;
    struct cb_list link; /* reads.readers, while it has reads */
    const struct sessions_view *session;
    const struct reader_events *events;
    void *owner;
    struct cb_list reads; /* oldest first */
    uint32_t n_reads;
    struct list_copy copy;
};

struct reads {
    struct prop_context *ctx;
    struct pipeline *pipeline;
    struct sessions *sessions;
    struct cb_list readers;
    uint64_t n_reads;
    uint32_t n_copies;

    struct proposer_ticket last_ticket;
    uint64_t round_ns;       /* when the last round began */
    uint64_t confirmed;      /* the last round that a quorum has confirmed */
    uint64_t fallback_batch; /* the entry that replaces a round that could not begin */

    struct cb_span *names; /* of the lists in the message that is being built */
    uint32_t n_names, names_max;
};

/* ---- reads_answer.c ---- */

/* Finds the job of a peek. Returns false if there is none, and for any other read. */
bool reads_peek(const struct reader *rd, const struct read *r, struct jsm_job_view *out);
/* Requests the body of `r->job`. */
enum proposer_body
reads_body(const struct reader *rd, const struct read *r, bool is_kept, struct cb_span *out);
/* Returns what a reserve with timeout 0 would result in. */
enum jsm_outcome reads_poll(const struct reader *rd, const struct read *r);
/* Answers a ready read from the state machine. */
void reads_evaluate(struct reader *rd, const struct read *r, struct wire_read_result *out);

/* ---- reads_list.c; any other read counts as an empty list ---- */

/* Returns false while the list waits for its proxy, or for the end of other lists in parts. */
bool reads_list_is_ready(const struct reader *rd, const struct read *r);
/* Returns true if its names fit beside those that the message already has. */
bool reads_list_fits(const struct reader *rd, const struct read *r);
/* Returns true if the proxy has stopped requesting its parts. */
bool reads_list_is_abandoned(const struct reader *rd, const struct read *r);
void reads_list_continue(struct reader *rd, uint64_t number);
/* Writes the list, or its next part. */
void reads_list_answer(struct reader *rd, const struct read *r, struct wire_read_result *out);
/* Allows another list in parts, if this read was one. */
void reads_list_end(struct reader *rd, const struct read *r);

#endif
