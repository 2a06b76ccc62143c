/* Linearizable reads that create no entry (design D5).
 *
 * A read gets a *ticket* when it arrives. The ticket becomes valid once this node is known to have
 * led after that moment. A *reader* is the queue of the reads that came through one stream.
 *
 * Owns:     the waiting reads, the rounds of confirmation, and copies of long lists.
 * Threads:  the proposer's. */
#ifndef CB_NODE_PROPOSER_READS_READS_H
#define CB_NODE_PROPOSER_READS_READS_H

#include "node/proposer/sessions/sessions.h"

/* The memory that is counted for a waiting read. */
#define READS_BYTES_EACH 480u

struct reads;
struct reader;

struct reads *
reads_create(struct prop_context *ctx, struct pipeline *pipeline, struct sessions *sessions);
/* Requires that all readers are closed. */
void reads_destroy(struct reads *all);

/* ---- tickets ---- */

/* With `sees_notes`, the ticket also waits until the notes so far are applied. */
struct proposer_ticket reads_take_ticket(struct reads *all, bool sees_notes);
bool reads_is_valid(const struct reads *all, const struct proposer_ticket *t);
/* Starts a round of confirmation if tickets wait for one. Returns false if that is impossible, so
 * that they need an entry. */
bool reads_confirm(struct reads *all, uint64_t now_ns);
bool reads_need_entry(const struct reads *all);
/* Returns true if a read has arrived since the last entry was proposed. */
bool reads_have_arrived(const struct reads *all);
/* Returns when to call reads_confirm again, or JSM_NEVER. */
uint64_t reads_next_ns(const struct reads *all);
void reads_confirmed(struct reads *all, uint64_t round);
/* Wakes all readers that have reads. Call it after an entry of this leader is applied. */
void reads_wake(const struct reads *all);

/* ---- readers ---- */

struct reader_events {
    /* One of its reads may have become ready. */
    void (*wake)(void *owner);
    /* Returns true if `len` more bytes fit into the next message. */
    bool (*fits)(void *owner, size_t len);
    /* As proposer_env.body. */
    enum proposer_body (*body)(void *owner,
                               const struct proposer_body_ask *ask,
                               struct cb_span *out);
};

struct reader *reads_open(struct reads *all,
                          const struct sessions_view *session,
                          const struct reader_events *events,
                          void *owner);
void reads_close(struct reader *rd);
/* Queues a valid read, or takes the request for the next part of a list. */
void reads_add(struct reader *rd, const struct wire_read *w);
uint32_t reads_count(const struct reader *rd);
uint64_t reads_total(const struct reads *all);
bool reads_is_sending_parts(const struct reader *rd);
bool reads_any_is_ready(struct reader *rd);
/* Adds the answers of ready reads to the message, and their estimated size to `bytes`. The message
 * borrows their names until reads_sent. */
void reads_answer(struct reader *rd, struct wire_to_proxy *m, size_t *bytes);
void reads_sent(struct reader *rd);

/* ---- the state as it is now ---- */

/* Returns for how long after its stamp the state machine's state has stayed correct. */
uint64_t reads_elapsed_ns(const struct prop_context *ctx);
/* Reads the statistics of a RESERVED's job. Returns false if that reservation has ended. */
bool reads_grant_stats(const struct reader *rd,
                       const struct jsm_result *grant,
                       struct cb_job_stats *out);

#endif
