/* What the files of the engine share. Internal to this folder. */
#ifndef CB_PROXY_ENGINE_ENGINE_INTERNAL_H
#define CB_PROXY_ENGINE_ENGINE_INTERNAL_H

#include "common/base/cb_bytes.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_map.h"
#include "common/base/cb_rng.h"
#include "proxy/engine/engine.h"
#include "proxy/engine/engine_jobs.h"
#include "proxy/engine/engine_report.h"
#include "proxy/protocol/bs_parse.h"
#include "proxy/protocol/bs_reply.h"

#define ENGINE_NEVER UINT64_MAX
#define ENGINE_CLOSED_MAX 1024

/* What a request takes out of engine.conns, because the log then counts it. */
enum engine_logs { ENGINE_LOGS_OPEN = 1, ENGINE_LOGS_PASSED = 2, ENGINE_LOGS_WORKER = 4 };

/* A numbered request that is not known to be applied: it may have to be sent again. */
struct engine_request {
    struct wire_request wire; /* `tube` and `note` lie in `name`, `body` in `bytes` */
    struct cb_buf bytes;
    uint64_t taken_ns; /* from its client; 0 if it has none */
    uint32_t tag;      /* 0 until it has been the last request of a message */
    uint8_t logs;      /* bits of enum engine_logs */

    uint8_t name[];
};

/* Requests in the order of their numbers, which have no gap. */
struct engine_queue {
    struct engine_request **ring;
    uint32_t cap; /* 0 or a power of two */
    uint32_t head;
    uint32_t len;
    uint64_t first; /* number of the oldest; of the next one when empty */
    size_t bytes;
};

/* A read that was not answered. Outlives its slot only as NULL: it goes with it. */
struct engine_read {
    struct cb_list link; /* in engine.reads_unsent or engine.reads_sent */
    struct wire_read wire;
    struct engine_client *client; /* NULL for an early note */
    struct engine_slot *slot;
    uint64_t taken_ns;
    uint8_t name[];
};

enum engine_slot_kind {
    ENGINE_SLOT_REQUEST,
    ENGINE_SLOT_READ,
    ENGINE_SLOT_ANSWERED, /* `text` waits for the answers before it */
    ENGINE_SLOT_DEFERRED, /* a reserve that is still to become a request */
};

/* A reply whose fate the cluster must learn (engine_receipt.c). */
enum engine_reply_kind { ENGINE_REPLY_OTHER, ENGINE_REPLY_PUT, ENGINE_REPLY_GRANT };

/* The place of an answer in the order of one client's answers. */
struct engine_slot {
    struct cb_list link;
    enum engine_slot_kind kind;
    enum bs_op op;
    uint64_t taken_ns;
    bool big;                     /* the answer may be large (engine_client.big) */
    uint64_t request;             /* REQUEST: its number */
    struct engine_read *read;     /* READ */
    uint32_t outcome, count;      /* a note: its result, which waits for the leader's word */
    uint32_t timeout_s;           /* DEFERRED */
    enum engine_reply_kind reply; /* ANSWERED */
    uint64_t job;                 /* ANSWERED: the id in the reply */
    struct cb_buf text;           /* ANSWERED: the answer; before, what the answer needs */
};

/* A parsed command that may not go yet. */
struct engine_held {
    enum bs_parse_result what;
    struct bs_command command; /* `tube` lies in `name` */
    uint8_t name[CB_TUBE_NAME_MAX];
};

/* The tubes that a client uses and watches (engine_tubes.c). */
struct engine_tubes {
    uint8_t *text; /* as in cb_tube_list.h; NULL: those of a new connection */
    uint32_t len;
    bool is_untracked; /* only the cluster knows them */
    bool is_dirty;     /* they changed without a request */
    bool is_announced; /* a request has opened the connection with its peer's address */
};

/* Requests for the reserves that stand behind the current one (engine_ahead.c). */
struct engine_ahead {
    uint64_t next;    /* no earlier request has a result outstanding */
    uint32_t left;    /* without a result */
    uint32_t granted; /* of the last round */
    uint32_t limit;   /* for the next round; 0: none was limited yet */
    uint32_t last_size;
};

/* The replies that a client may not have received. Offsets count all bytes of its output. */
struct engine_receipts {
    struct cb_buf puts, grants; /* oldest first */
    uint64_t output_end;        /* offset of the next reply */
    uint64_t written_at_input; /* offset up to which output was written when a command last began */
    uint64_t received_below;   /* the replies to the puts below this request were received... */
    uint64_t reported_below;   /* ...as a request has reported */
    uint64_t
        arrived_below; /* the client's host has acknowledged those, as a request has reported */
    uint64_t polled_request;    /* the last put that had a reply at the last poll */
    struct cb_list unconfirmed; /* in engine.unconfirmed */
    bool has_late_put;
    uint32_t n_unanswered;     /* puts that have a slot */
    uint64_t suspect_grant;    /* the request of a grant that followed a crash; 0: none */
    uint64_t suspect_until_ns; /* on the clock `running_ns` */
    struct cb_list linger;     /* in engine.lingering */
    uint64_t linger_until_ns;  /* 0: it has not begun to linger */
};

/* Commands on held jobs that run ahead of waiting reserves (engine_overtake.c). */
struct engine_overtaking {
    uint32_t n_deferred;
    bool is_allowed;       /* it may hold a job of a tube with `concurrency` */
    bool is_deadline_soon; /* that was the reply to its last reserve */
    bool polls;            /* its current reserve was deferred, and does not wait for that reason */
};

/* A client's place in its namespace (engine_namespace.c). */
struct engine_scope {
    struct engine_namespace *ns; /* NULL for an ordinary client */
    struct cb_list waiting;      /* in engine.waiting until the cluster can enforce the namespace */
    uint64_t since_ns;
    uint32_t put_rate;
    uint8_t may;
    bool is_refused; /* the cluster had no memory for its connection */
    bool is_producer;
    bool is_limited; /* it is one of ns->limited_clients */
};

struct engine_client {
    struct engine *engine;
    void *user;
    uint64_t conn;
    struct cb_list link;    /* in engine.clients */
    struct cb_list blocked; /* in engine.blocked while the session has no room */
    struct cb_list slots;
    uint32_t n_slots;
    uint32_t n_reads; /* slots of kind READ */
    struct engine_held *held;
    bool waits; /* its reserve is not answered: nothing behind it is taken */
    bool big;   /* an answer that may be large is outstanding */
    bool eof;
    bool half_closed; /* the machine knows of `eof` */
    bool finishing;   /* quit, or the end of what it sent: after the answers the socket closes */
    bool closing;     /* the socket's owner was told to close it */
    bool paused;      /* its owner was told not to read */
    bool put_open;    /* between a put's line and its outcome */
    uint64_t put_line_ns;
    uint64_t last_request;      /* number of its last one */
    uint64_t last_answered;     /* of those, the last one whose result has come */
    uint64_t early_delete;      /* its last request that was acknowledged before it was applied */
    uint64_t reads_after;       /* the request that its last read was sent behind */
    uint64_t again_from;        /* the first RESERVE_AGAIN after the last gap */
    uint64_t wait_until_ns;     /* when its last reserve times out; 0: never */
    struct engine_grant *grant; /* its last job (engine_grant.c); may be NULL */
    struct engine_scope scope;
    struct engine_tubes tubes;
    struct engine_ahead ahead;
    struct engine_receipts receipts;
    struct engine_overtaking overtaking;
    char peer[CB_PEER_MAX + 1];
    bool is_dismissed;   /* the proxy closes it; it has not left by itself */
    bool gets_no_jobs;   /* see engine_client_withhold_jobs */
    bool is_known;       /* to the cluster, by a request or a note */
    bool is_worker;      /* the same: it has asked for jobs */
    bool looks_for_jobs; /* that is not known: it is one of engine.conns.workers */
    bool is_unused;      /* a flag that the handover of earlier releases has */
    size_t out_pending;  /* bytes of answers that have not left the process */
    struct cb_buf in;    /* not yet parsed */
    struct cb_buf out;
    struct bs_parser parser;
    struct engine_jobs jobs;
};

enum engine_link_state {
    ENGINE_LINK_DOWN,      /* until retry_ns */
    ENGINE_LINK_ATTACHING, /* the stream is open, Attached has not come */
    ENGINE_LINK_ATTACHED,
};

/* The one stream, and the lease that its node confirms. */
struct engine_link {
    enum engine_link_state state;
    uint32_t node;
    uint32_t attempts; /* since the last success: without a pause while there are nodes untried */
    uint32_t hints;    /* followed since the last success or pause */
    uint64_t retry_ns;
    uint64_t failing_ns;               /* when the first attempt since the last success began */
    struct wire_position last_message; /* of this process */
    uint64_t attach_number;
    bool writable;
    uint64_t seq;           /* of the last message sent on this stream */
    uint64_t sent_ns;       /* when that was */
    uint64_t confirmed_seq; /* the leader has messages up to this one */
    uint32_t window;        /* unconfirmed messages that the leader allows; 0: it has set none */
    uint64_t probe_seq;     /* the message whose confirmation is awaited for the lease; 0: none */
    uint64_t probe_ns;
    uint64_t progress_ns;        /* when data last moved on an attached stream */
    uint64_t confirmed_ns;       /* when the last confirmed probe was sent */
    uint64_t next_send;          /* number of the request to send next */
    uint64_t last_close;         /* the last request that reports the end of a client's input */
    uint64_t resend_end;         /* the last number that existed when the stream attached */
    bool resent;                 /* the node was told that all of these were sent */
    uint64_t expect_seq;         /* an EXPECT about messages before this one was already followed */
    struct wire_backlog backlog; /* as last sent */
    uint64_t allowed_bytes;      /* limits backlog.sent; 0: the leader has set no limit */
    /* Over all streams. */
    uint64_t lease_ns;   /* when the last confirmed message was sent */
    uint64_t timeout_ns; /* of the session; 0 before the first attach */
    bool fenced;
};

struct engine_node {
    char address[CB_ADDRESS_MAX];
    bool is_configured;
    bool is_member; /* as the newest list of members says; until there is one: it is configured */
    /* Its word on who leads. */
    bool is_watched;
    uint64_t retry_ns;   /* of the watch */
    uint64_t failing_ns; /* when its last working watch closed, or the first one did; 0: never */
    bool is_answering;   /* on the present watch */
    bool has_told;
    uint64_t cluster;                /* that it belongs to, as it told last; 0: it does not say */
    uint64_t noted;                  /* the same, as the log was told */
    struct wire_leadership *unheard; /* its last word, while that counts for nothing; else NULL */
    struct wire_leadership *report;  /* the last one on the open watch, if of this cluster */
};

/* Jobs whose ids may have been issued again (engine_late.c). */
struct engine_late {
    struct cb_buf interrupted; /* ids that clients held when the proxy closed them */
    struct cb_map guarded;     /* by id */
    uint64_t until_ns;         /* when the guard ends; 0: there is none */
};

/* The last time that the proxy was out of touch (engine_gap.c). */
struct engine_gap {
    uint64_t began_ns;
    uint64_t backlog_until_ns;            /* until then a put may be from that time */
    uint64_t stale_request, stale_result; /* a grant up to these numbers may have ended */
};

/* Changes that clients have had their replies for, and that can wait for the next message. */
struct engine_early {
    struct cb_list notes;       /* unsent, as struct engine_read (engine_note.c) */
    uint32_t n_notes;           /* without a reply, sent or not */
    uint32_t n_closed_before;   /* how many of engine.closed came before the unsent notes */
    uint32_t n_deletes;         /* since the last message */
    struct cb_buf deletes;      /* those without a result (engine_grant.c) */
    uint64_t due_ns;            /* then they are worth a message of their own; 0: there are none */
    struct cb_map recent_tubes; /* the second until which each counts as recent, by its hash */
};

struct engine {
    struct engine_ops ops;
    struct engine_config config; /* its strings are the engine's own */
    struct cb_rng rng;
    uint64_t now_ns;
    bool draining;
    bool deletes_early;
    uint64_t errors_dropped;
    bool quiescing; /* engine_handover.h */
    bool stopping;
    uint64_t leave_seq; /* the message that asked the leader to end the session; 0: none */
    bool is_superseded;

    struct cb_list clients;
    struct cb_list blocked;
    struct cb_list waiting; /* see engine_scope */
    struct engine_namespace *namespaces;
    uint32_t n_namespaces;
    bool restores_scopes; /* the previous process has saved them */
    struct cb_map by_conn;
    uint32_t n_clients;
    uint64_t last_conn;

    uint64_t session;
    struct engine_queue queue;
    uint64_t last_sent; /* the highest request number that any stream has carried */
    uint64_t sweep_ns;  /* engine_drop_abandoned does nothing before this time */
    uint64_t seen_result;
    uint64_t acked_result; /* as told on this stream */
    size_t unacked_bytes;
    uint32_t counts[WIRE_COUNTER_COUNT];
    bool has_counts;
    struct wire_levels levels; /* from the leader; zeroed if it has sent none */
    uint32_t level;            /* the highest that this session has seen */
    uint32_t revision;         /* of the protocol at the last node that attached; 0 before */
    struct wire_conns conns;   /* `after` is set when they are sent */
    bool conns_changed;        /* since they were */
    uint64_t conns_due_ns;     /* then they are worth a message of their own; 0: not set */
    uint64_t passed_conn;      /* the last of conns.passed */
    bool refuses_clients;      /* the cluster has no memory for more connections or watches */
    struct cb_buf refused_namespaces; /* or none for those of these namespaces; as in ToProxy */
    bool has_notes;                   /* the cluster has the feature level of CONN_SET */
    bool has_receipts;                /* ...and that of PUT_TRACKED */
    bool has_level_7;                 /* ...and that of PUT_LATE, JOB_ERROR and workers' hosts */
    struct engine_gap gap;
    struct engine_early early;
    struct cb_map busy_lists;   /* the lists of tubes whose last reserve got a job, by their hash */
    struct cb_list unconfirmed; /* clients whose hosts may not have their replies to puts yet */
    uint64_t arrival_poll_ns;
    struct cb_buf received_jobs; /* the ids of the latest puts whose replies were received */
    struct cb_list lingering;    /* clients whose close waits for the fate of their replies */
    uint64_t linger_poll_ns;
    uint64_t jobs_check_ns; /* see engine_jobs.c */
    uint64_t crash_ns;      /* when a worker last disconnected with a job; 0: none has */
    /* A clock that stops while the proxy stalls, and the time of its last update. */
    uint64_t running_ns, ticked_ns;
    uint64_t crash_until_ns; /* on that clock: when that worker's other connections have closed */
    /* Connections whose end no request has told yet; the first `n_closed_sent` went as notes. */
    uint64_t closed[ENGINE_CLOSED_MAX];
    uint32_t n_closed, n_closed_sent;

    struct cb_list reads_unsent;
    struct cb_list reads_sent;
    struct cb_map by_read;
    uint32_t n_reads;
    uint64_t last_read;
    uint64_t last_end;       /* the last close that may free jobs; every later read follows it */
    uint64_t last_noted_end; /* the last request of another close; reads of tubes follow it */
    uint64_t reads_retry_ns; /* some were answered `again`: not before this time */

    struct engine_link link;
    struct engine_node nodes[ENGINE_NODES_MAX];
    uint32_t n_nodes;
    uint64_t cluster;               /* the proxy's own; 0: none that has an identity */
    bool has_cluster;               /* it was chosen */
    uint64_t choose_ns;             /* until then it has to be; ENGINE_NEVER: nobody has told yet */
    struct wire_leadership members; /* the newest list */
    uint64_t attached_term;         /* of the last leader that attached this session */
    uint64_t advanced_ns;           /* when led_term or the member list last advanced */
    struct engine_late late;
    uint64_t led_term;           /* the latest in which a node is known to lead */
    struct wire_to_node message; /* being built; kept for its arrays */

    struct engine_tally commands[BS_OP_COUNT];
    struct cb_buf profile;
    bool is_profile_sent; /* on this stream */
};

/* Returns true if all of its requests are known to be applied. */
static inline bool engine_client_is_applied(const struct engine_client *c)
{
    return c->last_request == c->last_answered || c->last_request < c->engine->queue.first;
}

/* Returns true if a leader is known to serve the session, so that a change will soon reach it. */
static inline bool engine_may_reply_early(const struct engine *e)
{
    return e->link.state == ENGINE_LINK_ATTACHED && !e->quiescing &&
           e->now_ns <= e->link.lease_ns + CB_SESSION_GAP_NS;
}

/* Returns true if the close of a connection without jobs can change the reply to that read. */
static inline bool engine_read_shows_tubes(uint32_t kind)
{
    return kind == WIRE_READ_STATS || kind == WIRE_READ_STATS_TUBE || kind == WIRE_READ_LIST_TUBES;
}

/* --- engine_queue.c --- */
void engine_queue_init(struct engine_queue *q, uint64_t first);
void engine_queue_clear(struct engine_queue *q, uint64_t first);
void engine_queue_fini(struct engine_queue *q);
/* Gives `command` the next number, copies its tube and takes `body`, which may be NULL. */
uint64_t
engine_queue_add(struct engine_queue *q, const struct cb_command *command, struct cb_buf *body);
struct engine_request *engine_queue_get(const struct engine_queue *q, uint64_t number);
/* Number of the next one to be added. */
uint64_t engine_queue_next(const struct engine_queue *q);
/* Replaces a request that was never sent. The arguments are those of engine_queue_add. */
void engine_queue_replace(struct engine_queue *q,
                          uint64_t number,
                          const struct cb_command *command,
                          struct cb_buf *body);
/* Turns a put that was never sent into a request that creates no job. */
void engine_queue_cancel_put(struct engine_queue *q, struct engine_request *r);
/* Frees those up to `number`. */
void engine_queue_applied(struct engine_queue *q, uint64_t number);

/* --- engine_session.c --- */
/* Room for one more command of a client. */
bool engine_has_room(const struct engine *e);
/* A request of `c`; close and half-close need no room. */
uint64_t
engine_request(struct engine_client *c, const struct cb_command *command, struct cb_buf *body);
/* The same for a delete that has its reply already. It waits a moment for the next message. */
void engine_request_early(struct engine_client *c, const struct cb_command *command);
/* A request with no more than an op. */
uint64_t engine_request_op(struct engine_client *c, enum cb_op op);
/* Returns whether the operation opens, sets up or closes a connection. */
bool engine_is_of_conn_life(uint32_t op);
struct engine_read *engine_read_add(struct engine_client *c, const struct wire_read *wire);
void engine_read_remove(struct engine *e, struct engine_read *r);
/* One that asks what a reserve would be answered: it is to be one. */
void engine_read_to_request(struct engine_read *r);
void engine_count(struct engine *e, enum wire_counter counter);
/* All reads are to be asked again. */
void engine_reads_unsend(struct engine *e);
/* Everything that belonged to the old session is forgotten. */
void engine_session_reset(struct engine *e,
                          uint64_t session,
                          uint64_t last_request,
                          uint64_t last_result);
/* False: the node broke the protocol. */
bool engine_take_results(struct engine *e, const struct wire_to_proxy *m);
bool engine_take_applied(struct engine *e, uint64_t number);
void engine_take_reads(struct engine *e, const struct wire_to_proxy *m);

/* --- engine_abandoned.c --- */
/* During an outage: drops unsent puts whose clients have left. Unless `at_once`, it limits its
 * rate. */
void engine_drop_abandoned(struct engine *e, bool at_once);

/* --- engine_conns.c --- */
void engine_conn_begin(struct engine_client *c);
/* Before a request of it. */
void engine_conn_asks(struct engine_client *c);
/* With `flush` the client's remaining output will still be written. */
void engine_conn_end(struct engine_client *c, bool tell, bool flush);
/* It was told that there is no job, without a request... */
void engine_conn_looks_for_jobs(struct engine_client *c);
/* ...and here with one, or it ends. */
void engine_conn_reserves(struct engine_client *c);
/* The node that the stream is attached to understands this much. */
void engine_conns_attached(struct engine *e, uint32_t revision);

/* Returns the connections that the log lacks once it has the requests that were sent. */
struct wire_conns engine_conns_as_sent(const struct engine *e);
/* Adds the clients' addresses to the unsent requests that open their connections. They were queued
 * while the feature level was unknown. */
void engine_conns_announce(struct engine *e);
/* Turns the ends of connections that were only noted into requests. */
void engine_conns_tell_closed(struct engine *e);
/* The leader will hear of it by a note. */
void engine_conn_noted(struct engine_client *c);

/* --- engine_tubes.c --- */
struct cb_span engine_tubes_text(const struct engine_client *c);
void engine_tubes_set(struct engine_client *c, struct cb_span text);
/* Returns true if this `use`, `watch` or `ignore` can go as a note. */
bool engine_tubes_may_note(const struct engine_client *c, const struct bs_command *command);
/* Returns true if the command is a `watch` that may add a tube. */
bool engine_tubes_may_grow(const struct engine_client *c, const struct bs_command *command);
/* Returns true if such a command would leave the client's tubes as they are. */
bool engine_tubes_stay(const struct engine_client *c, const struct bs_command *command);
/* Applies such a command to the proxy's copy, and returns the result that the cluster would. */
struct wire_result engine_tubes_change(struct engine_client *c, const struct bs_command *command);
/* Replies to `list-tube-used` or `list-tubes-watched` from the proxy's copy. */
void engine_tubes_list(struct engine_client *c, enum bs_op op);
/* Adds a request that sets the connection's tubes. */
void engine_tubes_request(struct engine_client *c);
/* Turns the client's unsent CONN_OPEN into a request that also names the client. */
void engine_tubes_replace_open(struct engine_client *c, uint64_t request);

/* Returns true if the last reserve from the tubes that the client watches got a job. */
bool engine_tubes_are_busy(const struct engine_client *c);
void engine_tubes_set_busy(const struct engine_client *c, bool is_busy);

/* --- engine_note.c --- */
/* Records a use of the tube. Returns true if a client has used it within the last minute. */
bool engine_note_tube(struct engine *e, struct cb_span tube);
/* Queues the client's tubes for the leader. Returns false if the client must wait for that. */
bool engine_note_early(struct engine_client *c);
void engine_notes_drop(struct engine *e);

/* --- engine_grant.c --- */
enum engine_grant_use { ENGINE_GRANT_UNUSED, ENGINE_GRANT_ANSWERED, ENGINE_GRANT_DELETE_EARLY };
/* These two follow each early delete to its result. */
void engine_grant_note_delete(struct engine *e, uint64_t request, uint64_t job);
void engine_grant_note_result(struct engine *e, const struct wire_result *r);
/* Keeps the statistics of a RESERVED. */
void engine_grant_keep(struct engine_client *c, const struct wire_result *r);
/* To be called with each command. It replies only to a stats-job. */
enum engine_grant_use engine_grant_take(struct engine_client *c, const struct bs_command *command);

/* --- engine_ahead.c --- */
/* `line` was a reserve and has become a request. `rest` is the input behind it. */
void engine_ahead_begin(struct engine_client *c, struct cb_span line, struct cb_span rest);
void engine_ahead_result(struct engine_client *c, const struct wire_result *r);

/* --- engine_receipt.c --- */
/* The reply of `s` is in the client's output, and ends `len` bytes behind receipts.output_end. */
void engine_receipt_expect(struct engine_client *c, const struct engine_slot *s, size_t len);
/* To be called before new input is taken. */
void engine_receipt_input(struct engine_client *c);
/* Reports new receipts, unless a put is about to carry them. */
void engine_receipt_report(struct engine_client *c);
/* Returns true if the cluster should know that the client is at the end of its input. */
bool engine_receipt_is_open(const struct engine_client *c);
/* Returns true if the close of a client that has all its replies must wait. */
bool engine_receipt_lingers(struct engine_client *c);
/* Reports the puts of a closing client that are in doubt. Returns the request of the first reply
 * with a job that did not reach the client, or 0. */
uint64_t engine_receipt_close(struct engine_client *c, bool flush);
/* Its session has ended, so its close cannot be reported. */
void engine_receipt_abandon(struct engine_client *c);
/* Begins a new session with the receipts that the old one may not have reported. */
void engine_receipts_repeat(struct engine *e);
void engine_receipt_fini(struct engine_client *c);
void engine_clock_tick(struct engine *e);
void engine_receipts_tick(struct engine *e);
uint64_t engine_receipts_wake_ns(const struct engine *e);
/* Turns a request into the form that the cluster's feature level allows. This happens each time it
 * is sent, because the feature level can rise while it is queued. */
void engine_receipt_adapt(const struct engine *e, struct cb_command *command);
void engine_receipts_save(const struct engine_client *c, struct cb_buf *out);
void engine_receipts_restore(struct engine_client *c, struct cb_reader *in);

/* --- engine_gap.c --- */
/* To be called before a message is taken, and at each tick before `ticked_ns` is set. */
void engine_gap_check(struct engine *e);
uint64_t engine_gap_wake_ns(const struct engine *e);
/* Turns a put that is being sent into a PUT_LATE if its client may have given up on it. */
void engine_gap_mark_put(struct engine *e, struct cb_command *command);
/* Returns true if the result must not be a reply, and has been dealt with. `s` may be NULL. */
bool engine_gap_holds_back(struct engine_client *c,
                           struct engine_slot *s,
                           const struct wire_result *r);

/* --- engine_overtake.c --- */
/* While a reserve waits: takes the next command on a held job from `in`, if only reserves precede
 * it. Returns false if there is none. */
bool engine_overtake(struct engine_client *c, struct cb_span *in);
/* Defers a reserve that has lost its job, for the rest of its timeout. */
void engine_overtake_repeat(struct engine_client *c, struct engine_slot *s);
/* Returns the first deferred reserve, which there must be, as a request's slot. */
struct engine_slot *engine_overtake_take_deferred(struct engine_client *c);
/* Sends that reserve. */
void engine_overtake_resume(struct engine_client *c);
/* To be called with each result before it is answered. Returns the outcome for the client. */
uint32_t engine_overtake_result(struct engine_client *c,
                                const struct engine_slot *s,
                                const struct wire_result *r);
/* These cover all slots but a first one that is a request. */
void engine_overtaking_save(const struct engine_client *c, struct cb_buf *out);
void engine_overtaking_restore(struct engine_client *c, struct cb_reader *in);

/* --- engine_send.c --- */
/* True when a message should go now, not only with the next one. */
bool engine_has_to_send(struct engine *e);
void engine_send(struct engine *e);
/* Makes sure that a message goes within a few milliseconds. */
void engine_send_soon(struct engine *e);

/* --- engine_link.c --- */
void engine_link_init(struct engine *e);
/* Returns a random pause before the next try of something that has failed since `since_ns`. */
uint64_t engine_backoff_ns(struct engine *e, uint64_t since_ns, uint64_t first_ns);
void engine_link_tick(struct engine *e);
uint64_t engine_link_wake_ns(const struct engine *e);
/* Gives the stream up and tries another node. `number`: of the note. */
void engine_link_abandon(struct engine *e, enum engine_note note, uint64_t number);
/* Leaves the stream and returns true if the message attaches it to the wrong leader or history. */
bool engine_link_refuse(struct engine *e, const struct wire_to_proxy *m);
bool engine_link_has_lease(const struct engine *e);
/* Closes all clients, drops their requests, and continues with a new session. */
void engine_link_lose_history(struct engine *e);
/* False: the node broke the protocol, or the stream was given up. */
bool engine_link_take(struct engine *e, const struct wire_to_proxy *m);
bool engine_link_expect(struct engine *e, uint64_t number, uint64_t confirmed_seq);
/* Closes all clients when the lease has run out without a word of the leader. */
void engine_fence(struct engine *e);

/* The session is no more: its clients are closed. */
void engine_link_forget(struct engine *e);
/* Leaves the stream, if there is one, for another node at once: that one leads in `term`. */
void engine_link_follow(struct engine *e, uint32_t node, uint64_t term);

/* --- engine_nodes.c --- */
static inline bool engine_node_is_tried(const struct engine_node *n)
{
    return n->is_configured || n->is_member;
}

void engine_nodes_init(struct engine *e);
/* The node with this address; n_nodes when it is none of ours. */
uint32_t engine_node_find(const struct engine *e, const char *address);
/* The one to be tried after that. */
uint32_t engine_node_next(const struct engine *e, uint32_t node);
/* How many there are to be tried. */
uint32_t engine_nodes_count(const struct engine *e);
/* Whether `m` names the node at `address` as a member. */
bool engine_nodes_has_member(const struct wire_leadership *m, const char *address);
/* The members, as a node names them. */
void engine_nodes_told(struct engine *e, const struct wire_leadership *m);

/* --- engine_cluster.c --- */
void engine_cluster_init(struct engine *e);
void engine_cluster_fini(struct engine *e);
bool engine_cluster_is_other(const struct engine *e, uint64_t cluster);
/* False: what the node says counts for nothing, at least for now. */
bool engine_cluster_heard(struct engine *e, uint32_t node, const struct wire_leadership *m);
void engine_cluster_tick(struct engine *e);
uint64_t engine_cluster_wake_ns(const struct engine *e);

/* --- engine_history.c --- */
/* Stores a copy of a node's report. NULL forgets the last one. */
void engine_history_heard(struct engine *e, uint32_t node, const struct wire_leadership *m);
/* Returns true if a list with this index is older than the proxy's. 0 means unknown. */
bool engine_history_is_older(const struct engine *e, uint64_t members_index);
bool engine_history_has_older_list(const struct engine *e, uint32_t node);
/* Returns true if the attached node has an older list, and a current member has another leader. */
bool engine_history_has_wrong_leader(const struct engine *e);
/* Returns true if this proxy has itself gone back in time. */
bool engine_history_is_repeating(const struct engine *e, const struct wire_attached *a);
/* Returns true if the leader that attaches lacks something that the proxy has seen committed. */
bool engine_history_is_lost(const struct engine *e, const struct wire_to_proxy *m);
void engine_history_tick(struct engine *e);

/* --- engine_late.c --- */
/* Records the jobs of a client that the proxy is about to close, until the next attach. */
void engine_late_closing(struct engine_client *c);
void engine_late_attached(struct engine *e);
/* Guards the recorded jobs, and those that queued requests would delete. */
void engine_late_guard(struct engine *e);
/* Returns true, once for each guarded job, if this delete must get NOT_FOUND. */
bool engine_late_take_delete(struct engine_client *c, uint64_t job);
void engine_late_fini(struct engine *e);

/* --- engine_watch.c --- */
/* A node of this cluster says who leads. */
void engine_watch_take(struct engine *e, uint32_t node, const struct wire_leadership *m);
void engine_watch_tick(struct engine *e);
uint64_t engine_watch_wake_ns(const struct engine *e);

/* --- engine_client.c --- */
struct engine_client *engine_client_add(struct engine *e, void *user, uint64_t conn);
/* Takes what may be taken of what the client has sent. */
void engine_client_run(struct engine_client *c);
/* At once; with `tell` the machine is told that the connection is closed. */
void engine_client_abort(struct engine_client *c, bool tell);
uint32_t engine_abort_all(struct engine *e, bool tell);
/* Returns true after engine_stop, once no client and no request is left. */
bool engine_is_done(const struct engine *e);
/* Clients that waited for room go on. */
void engine_unblock(struct engine *e);

/* --- engine_command.c --- */
/* False: it has to wait for answers to what came before it. */
bool engine_command_may_go(const struct engine_client *c,
                           enum bs_parse_result what,
                           const struct bs_command *command);
/* Returns the operation of a request for that command; 0 if the command makes none. */
enum cb_op engine_command_op(enum bs_op op);
/* Sends a read of the proxy's own, in a slot that has no command and no reply. */
void engine_command_read_unasked(struct engine_client *c, enum wire_read_kind kind);
/* Takes the body of `command`. */
void engine_command_take(struct engine_client *c,
                         enum bs_parse_result what,
                         struct bs_command *command);

/* --- engine_answer.c --- */
struct engine_slot *
engine_slot_add(struct engine_client *c, enum engine_slot_kind kind, enum bs_op op);
void engine_slots_drop(struct engine_client *c);
void engine_answer_nothing(struct engine_client *c, struct engine_slot *s);
void engine_answer_word(struct engine_client *c, struct engine_slot *s, enum bs_reply word);
/* Replies with the cluster's id, and its nodes (the leader first) or the client's namespace. */
void engine_answer_cluster(struct engine_client *c, struct engine_slot *s);
/* Replies UNSUPPORTED and explains why this proxy may not send `op`. */
void engine_answer_unsupported(struct engine_client *c, struct engine_slot *s, enum cb_op op);
/* The client may go on afterwards: engine_client_run. */
void engine_answer_result(struct engine_client *c,
                          struct engine_slot *s,
                          const struct wire_result *r);
void engine_answer_read(struct engine_client *c,
                        struct engine_slot *s,
                        const struct wire_read_result *r);

/* --- engine_stats.c --- */
/* `commands` holds the counters of the client's namespace when the command was taken. */
void engine_stats_write(const struct engine_client *c,
                        struct cb_span commands,
                        struct cb_buf *out,
                        const struct wire_read_result *r);

#endif
