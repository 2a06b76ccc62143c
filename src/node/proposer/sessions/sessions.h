/* The leader's side of the proxies' sessions (design D3), and all that waits for an entry on their
 * behalf. It knows no stream. The operators' calls have one more queue, which takes turns with
 * those of the sessions.
 *
 * Owns:     leases, queued requests and calls, acknowledgements, and notes (ADR 23).
 * Threads:  the proposer's. */
#ifndef CB_NODE_PROPOSER_SESSIONS_SESSIONS_H
#define CB_NODE_PROPOSER_SESSIONS_SESSIONS_H

#include "node/proposer/settings/settings.h"

/* A proxy sends a message at least once a second. If its host fails, its stream stays open. */
#define SESSIONS_SILENT_NS (3 * CB_NS_PER_S)

struct sessions;
struct prop_session;

enum sessions_state {
    SESSIONS_LEASED,
    SESSIONS_EXPIRING, /* its lease has run out */
    SESSIONS_EXPIRED,  /* the same, and its END_SESSION is in an entry */
    SESSIONS_LEAVING,  /* its proxy has stopped cleanly */
    SESSIONS_LEFT,     /* the same, and its END_SESSION is in an entry */
};

/* The event that an item has moved from a session's queue into a draft. */
typedef void (*sessions_dequeued_fn)(void *owner);

struct sessions *sessions_create(struct prop_context *ctx,
                                 const struct pipeline *pipeline,
                                 struct settings *settings);
/* Fails the operators' calls. Requires that all sessions are closed. */
void sessions_destroy(struct sessions *all);

/* ---- one session ---- */

/* Starts the lease of a session that the state machine has. */
struct prop_session *sessions_open(struct sessions *all,
                                   const struct jsm_session *applied,
                                   sessions_dequeued_fn dequeued,
                                   void *owner);
void sessions_close(struct prop_session *s);
/* Returns NULL if that session is not open. */
void *sessions_owner(const struct sessions *all, uint64_t id);

/* What the layers above may read of a session. */
struct sessions_view {
    uint64_t id;
    enum sessions_state state;
    uint64_t renewed_ns;      /* the start of its lease */
    uint64_t next_request;    /* all below are applied, in flight or queued */
    uint64_t last_noted_conn; /* no connection with a higher number has sent this leader a note */
};

const struct sessions_view *sessions_view(const struct prop_session *s);
size_t sessions_queued_bytes(const struct prop_session *s);

void sessions_renew(struct prop_session *s);
/* Stops new jobs for its waiting connections. */
void sessions_detach(struct prop_session *s);
/* Allows them again. Call it for each message once the proxy has resent its requests. */
void sessions_attach(struct prop_session *s, bool ends_resend);
/* Ends the session without waiting for its lease. */
void sessions_leave(struct prop_session *s);
/* Queues a valid request with the next number. */
void sessions_request(struct prop_session *s, const struct wire_request *r);
/* Sets the tag that is logged ahead of its next item. */
void sessions_set_tag(struct prop_session *s, uint32_t tag);
/* Records that the proxy has every result up to `number`. */
void sessions_ack(struct prop_session *s, uint64_t number);

/* ---- connections that the log does not know as they are ---- */

/* Keeps a CONN_SET or CONN_CLOSE for the next entry. */
void sessions_note(struct prop_session *s, const struct cb_command *command);
/* Requests an entry with all notes so far, and returns the number of the last. */
uint64_t sessions_want_notes(struct sessions *all);
/* Returns true if so many notes wait that the reply to a further one must wait for its entry. */
bool sessions_notes_are_behind(const struct sessions *all);
/* Records a proxy's count of the connections that have made no request. */
void sessions_report_conns(struct prop_session *s, const struct wire_conns *report);
/* Returns the sum of those counts. */
struct wire_conns sessions_unlogged_conns(struct sessions *all);
/* See proposer_scraped and proposer_add_watchers. */
void sessions_scraped(struct sessions *all);
void sessions_count_watchers(struct sessions *all,
                             const struct cb_span *tubes,
                             uint64_t *watching,
                             size_t n);

/* ---- the operators' calls ---- */

/* See proposer_call. */
enum proposer_call sessions_call(struct sessions *all,
                                 const struct cb_command *commands,
                                 const uint64_t *revisions,
                                 uint32_t n,
                                 proposer_reply_fn done,
                                 void *owner,
                                 struct cb_buf *why);
/* Passes the replies of this leader's entry, which was just applied, to their calls. */
void sessions_answer_calls(struct sessions *all);

/* ---- the next entry ---- */

/* Detaches the silent sessions, and expires those whose lease has run out. */
void sessions_check_leases(struct sessions *all, uint64_t now_ns);
uint64_t sessions_next_check_ns(const struct sessions *all);
/* Returns true if acknowledgements, notes or the end of a session need an entry. */
bool sessions_need_entry(const struct sessions *all);
/* Returns true if all queues together hold at least `bytes`, which is not 0. */
bool sessions_have_queued(const struct sessions *all, uint64_t bytes);
/* So few operations are not bulk work. */
#define SESSIONS_FEW_OPERATIONS 16
/* While held, the operators' queue gets no turn and counts as empty, unless it has so few. */
void sessions_hold_calls(struct sessions *all, bool hold);
/* Returns true if a policy has resend-window, so that the order between sessions matters. */
bool sessions_are_ordered(struct sessions *all);

void sessions_add_acks(struct sessions *all, struct draft *d);
void sessions_add_ends(struct sessions *all, struct draft *d);
/* These two return false if something had to be left for the next entry. */
bool sessions_add_notes(struct sessions *all, struct draft *d);
bool sessions_add_requests(struct sessions *all, struct draft *d);

/* Updates the result of sessions_delay_ns. Call it after proposing. */
void sessions_sample_delay(struct sessions *all, bool needs_entry, uint64_t now_ns);
/* See proposer_delay_ns. */
uint64_t sessions_delay_ns(const struct sessions *all);

#endif
