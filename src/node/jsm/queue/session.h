/* Proxies' sessions: numbered requests in, and numbered results that stay until they are
 * acknowledged (design D3).
 *
 * Owns:     the sessions and their results.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_SESSION_H
#define CB_NODE_JSM_QUEUE_SESSION_H

#include "node/jsm/queue/machine.h"

struct jsm_conn;
struct jsm_job;

/* A result that the proxy has not acknowledged. */
struct jsm_pending_result {
    uint64_t hash; /* of its record, if its number is at most session->stored_to */
    uint64_t request;
    uint64_t conn;
    uint64_t id;
    struct jsm_body *body; /* RESERVED; else NULL */
    uint32_t count;
    uint8_t outcome;
};

struct jsm_session {
    struct jsm_stored stored;
    struct jsm *machine;
    uint64_t id;
    struct cb_list link; /* in jsm.sessions, or in jsm.ended */
    struct jsm_incarnation incarnation;
    uint64_t last_request, last_result, acked_result;
    uint64_t stored_to;                  /* the results up to this one have a record */
    struct jsm_pending_result **results; /* a ring: result n is at n & (results_cap - 1) */
    uint32_t results_cap;
    uint32_t tag;
    uint64_t result_bytes; /* of their bodies */
    uint64_t touched_at;   /* the last entry that listed it in jsm.touched */

    struct cb_list conns, retired_conns; /* in the order of opening */
    struct cb_map conn_by_number;        /* both */
    uint32_t n_conns;                    /* without the retired ones */
    uint64_t n_held;       /* the jobs of those connections that have no bulk requeue */
    struct cb_list parked; /* watches that were passed over because it gets no jobs */
    uint64_t attached_seq; /* it was detached during reservations with a lower seq */
    struct jsm_bulk_requeue *bulk_requeue; /* it has ended with much to close; else NULL */

    bool is_suspended; /* its reservations do not time out */
    bool is_detached;  /* it has no stream: it gets no jobs, and its waits do not time out */
    bool is_blocked;   /* it has too many pending results: it gets no jobs */
    bool has_ended;    /* it is in jsm.ended */
    uint16_t name_len, address_len;
    char name[CB_PROXY_NAME_MAX];
    char address[CB_ADDRESS_MAX];
};

/* Applies JSM_ITEM_OPEN: a later incarnation of a name ends the earlier one. */
void jsm_session_open(struct jsm *m, const struct jsm_item *item);
struct jsm_session *
jsm_session_create(struct jsm *m, uint64_t id, struct cb_span name, struct cb_span address);
/* Closes its connections in the order of opening, at once or by a bulk requeue. */
void jsm_session_end(struct jsm_session *s);
/* Moves it to jsm.ended. */
void jsm_session_retire(struct jsm_session *s);
/* Removes it from jsm.sessions_by_id, if it is there. */
void jsm_session_unlist(struct jsm_session *s);
/* Deletes its record and frees it. */
void jsm_session_finish(struct jsm_session *s);
/* Frees it without any effect on others. */
void jsm_session_destroy(struct jsm_session *s);

/* Lists it in jsm_touched_sessions. */
void jsm_session_note_changed(struct jsm_session *s);
/* Updates the timers and waits that depend on these flags. */
void jsm_session_set_status(struct jsm_session *s, bool is_suspended, bool is_detached);
void jsm_session_ack(struct jsm_session *s, uint64_t number);

/* Creates the next result of the connection's session. `job` is set for RESERVED only. */
void jsm_result(struct jsm_conn *c,
                uint64_t request,
                enum jsm_outcome outcome,
                uint64_t id,
                uint32_t count,
                const struct jsm_job *job);
/* Creates a result that has only an outcome. */
void jsm_reply(struct jsm_conn *c, uint64_t request, enum jsm_outcome outcome);
/* Takes ownership of the next result. */
void jsm_session_add_result(struct jsm_session *s, uint64_t number, struct jsm_pending_result *k);
/* Returns NULL unless that result is pending. */
struct jsm_pending_result *jsm_session_pending(const struct jsm_session *s, uint64_t number);

static inline bool jsm_session_gets_jobs(const struct jsm_session *s)
{
    return !s->is_blocked && !s->is_detached;
}

#endif
