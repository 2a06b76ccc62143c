/* What became of the replies to a connection (ADR 26). It knows sockets, but no commands.
 *
 * The cluster needs that for two replies. resend-window remembers a put until its reply is known to
 * have arrived, and a job that never reached a worker must not count as an attempt.
 *
 * Owns:     the replies that may not have been received, and the guard against reissued job ids.
 * Threads:  the engine's. */
#ifndef CB_PROXY_ENGINE_DELIVERY_DELIVERY_H
#define CB_PROXY_ENGINE_DELIVERY_DELIVERY_H

#include "common/base/cb_list.h"
#include "proxy/engine/session/session.h"

struct delivery;

struct delivery *delivery_create(struct engine_env *env, struct session *session);
void delivery_destroy(struct delivery *d);
/* Begins a new session with the receipts that the previous one may not have reported. */
void delivery_repeat_receipts(struct delivery *d);
void delivery_tick(struct delivery *d);
uint64_t delivery_wake_ns(const struct delivery *d);

/* ---- one connection ---- */

enum reply_kind {
    REPLY_OTHER,
    REPLY_PUT,         /* to a put that was a request */
    REPLY_TRACKED_PUT, /* the same, and the cluster waits for its receipt */
    REPLY_JOB,         /* RESERVED */
};

struct reply {
    enum reply_kind kind;
    uint64_t request;
    uint64_t job;
    uint64_t taken_ns; /* of its command */
};

/* Only this layer changes it. Offsets count all bytes of the connection's output. */
struct replies {
    struct delivery *delivery;
    struct session_conn *conn;
    void *user;
    uint64_t end;               /* the offset of the next reply */
    size_t unwritten;           /* the bytes before it that have not left the process */
    uint64_t written_at_input;  /* the offset that was written when a command last began */
    struct cb_buf puts, jobs;   /* those that may not have been received, oldest first */
    uint32_t n_unanswered;      /* puts that were sent, and have no reply yet */
    bool has_late_put;          /* see session_gap.c */
    uint64_t received_below;    /* the replies to the puts below this request were received... */
    uint64_t reported_below;    /* ...and a request has reported that */
    uint64_t arrived_below;     /* the client's host has acknowledged those, as reported */
    uint64_t polled_request;    /* the last put that had a reply at the last poll */
    struct cb_list unconfirmed; /* in the list of connections that are polled */
    uint64_t suspect_job;       /* the request of a job that followed a crash; 0: none */
    uint64_t suspect_until_ns;  /* on the clock `running_ns` */
};

/* How a connection ends. */
struct replies_end {
    bool is_flushed;   /* the rest of its output will still be written */
    bool has_job;      /* it may hold one */
    bool is_dismissed; /* by the proxy */
};

void replies_init(struct replies *r, struct delivery *d, struct session_conn *conn, void *user);
/* Forgets the replies. The offsets stay valid. */
void replies_clear(struct replies *r);
/* A put becomes a request. Returns the receipt that it must carry. */
uint64_t replies_expect_put(struct replies *r);
/* Returns true if the connection's input has ended, and then marks its puts as late. */
bool replies_check_late(struct replies *r, bool has_eof);
/* A reply of `len` bytes has been added to the output. */
void replies_add(struct replies *r, const struct reply *reply, size_t len);
void replies_wrote(struct replies *r, size_t len);
/* A new command begins, so the client is still there. */
void replies_confirm(struct replies *r);
/* Reports new receipts by a request of their own. */
void replies_report(struct replies *r);
/* Returns true if a put has no reply yet, or none that is known to have been received. */
bool replies_have_open_put(const struct replies *r);
/* Returns true if the kernel does not know yet whether a reply that matters will arrive. */
bool replies_are_in_flight(const struct replies *r, bool has_job);
/* Reports the puts that are in doubt. Returns the request of the first job that did not reach the
 * client, or 0. */
uint64_t replies_close(struct replies *r, struct replies_end how);
/* The session has lapsed, so nothing can be reported now. */
void replies_abandon(struct replies *r);
void replies_save(const struct replies *r, struct cb_buf *out);
void replies_restore(struct replies *r, struct cb_reader *in);

/* ---- job ids that may be issued again; `ns` is the namespace ---- */

/* The proxy closes a client that has this job. */
void delivery_note_interrupted(struct delivery *d, struct cb_span ns, uint64_t job);
void delivery_forget_interrupted(struct delivery *d);
/* The cluster has lost entries. Guards the interrupted jobs, and those of unanswered deletes. */
void delivery_guard_ids(struct delivery *d);
/* Returns true if a delete of that id may be meant for a job that no longer exists. */
bool delivery_is_guarded(const struct delivery *d, struct cb_span ns, uint64_t job);
void delivery_unguard(struct delivery *d, struct cb_span ns, uint64_t job);

#endif
