/* What the files of this folder share: prop_session (leases and queues), prop_attach (how a stream
 * gets its session), prop_stream (what comes in), prop_batch (entries), prop_confirm (reads without
 * them), prop_conns (connections that the log does not know), prop_read, prop_body and prop_send
 * (what goes out), proposer (life, role, turn). */
#ifndef CB_NODE_PROPOSER_PROP_INTERNAL_H
#define CB_NODE_PROPOSER_PROP_INTERNAL_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_map.h"
#include "node/budget/budget_pool.h"
#include "node/entry/entry_builder.h"
#include "node/proposer/prop_clock.h"
#include "node/proposer/prop_pace.h"
#include "node/proposer/proposer.h"

/* A proxy sends a message at least once a second. When its host fails, the stream does not
 * close. */
#define PROP_SILENT_NS (3 * CB_NS_PER_S)

/* A session of the machine, as its leader sees it; there is one for each while this node serves. */
struct prop_session {
    struct cb_list link;   /* proposer.sessions */
    struct cb_list queued; /* proposer.queued while items wait */
    struct cb_list acking; /* proposer.acking while `acked` is not in an entry */
    uint64_t id;
    struct proposer_stream *stream; /* NULL: none is attached */
    uint64_t attach_number;         /* of the last stream that was attached here */
    uint64_t heard_ns; /* CLOCK_BOOTTIME of its last message; its lease runs from here */
    bool is_expiring;  /* its EXPIRE is to be proposed, or was */
    bool expire_proposed;
    bool has_left;          /* it expires because its proxy has stopped cleanly */
    bool is_detached;       /* once its queued items are applied */
    struct cb_buf items;    /* not yet proposed, each behind its u32 length */
    uint64_t pushed_bytes;  /* to `items`, ever */
    uint64_t marked_bytes;  /* of those, the ones whose place prop_order.c has fixed */
    uint64_t next_request;  /* all below are applied, in the log or in `items` */
    uint64_t acked;         /* results that the proxy has, */
    uint64_t ack_proposed;  /* ...of these in an entry already, */
    uint64_t ackable_bytes; /* ...and the bodies of the others */
    struct cb_buf conns;    /* struct wire_conns, as its proxy told: the first holds until what the
                               second one follows is applied, and so on */

    struct wire_position last_message;
    uint32_t tag;             /* to be logged ahead of the next of `items`; 0: none */
    uint64_t last_noted_conn; /* no connection with a higher number has sent this leader a note */
    struct budget_loan loan;  /* for requests beyond its share, queued or promised */
    bool ignores_allowance;   /* its proxy is 0.4.0 or older */
};

/* A stream's state for prop_flow.c. Positions count as wire_backlog.sent does. */
struct prop_stream_flow {
    struct wire_backlog backlog; /* as last reported */
    uint64_t requested;          /* bytes that the proxy may send once its loan is granted */
    uint64_t promised;           /* position up to which a loan covers its requests */
    uint64_t allowed;            /* position that it was last sent */
    struct budget_loan loan;     /* for one message to the proxy */
    bool is_loan_sent;           /* that message is in flight */
};

struct prop_flow {
    struct budget_pool requests, replies;
    uint64_t part;        /* of the budget */
    uint64_t share;       /* of each session, in each direction */
    uint64_t n_reads;     /* of all streams */
    uint64_t check_ns;    /* CLOCK_BOOTTIME of the next search for stalled borrowers; 0: none */
    size_t message_bytes; /* of the replies in the message being built, roughly */
};

enum prop_stream_state {
    PROP_STREAM_NEW,     /* has sent nothing */
    PROP_STREAM_WAITING, /* has sent its Attach; waits until this leader serves or its session is
                            open */
    PROP_STREAM_ATTACHED,
};

struct proposer_stream {
    struct cb_list link;    /* proposer.streams */
    struct cb_list opening; /* proposer.opening while its OPEN is to be proposed */
    struct cb_list dirty;   /* proposer.dirty while there may be something to send */
    struct cb_list waiting; /* proposer.waiting while it is WAITING */
    struct cb_list paused;  /* proposer.paused while it is ATTACHED and not read */
    struct cb_list reading; /* proposer.reading while it has reads */
    void *owner;
    enum prop_stream_state state;
    struct prop_session *session; /* while ATTACHED */

    uint64_t levels_sent; /* proposer.levels_changes when they were last sent */

    uint32_t version;
    struct jsm_incarnation incarnation;
    uint64_t attach_session;
    uint64_t attach_number;
    uint64_t seen_result;
    uint32_t name_len, address_len;
    uint8_t name[CB_PROXY_NAME_MAX];
    uint8_t address[CB_ADDRESS_MAX];
    struct cb_buf profile;
    uint64_t open_batch; /* WAITING: the own entry that holds its OPEN; 0: none does */
    bool was_opened;     /* its OPEN was applied */

    uint64_t seq;              /* of its last message */
    uint64_t turn;             /* proposer.turn at that message */
    uint64_t seq_confirmed;    /* as sent */
    uint64_t sent_ns;          /* CLOCK_BOOTTIME of the last message to it */
    uint64_t delayed_until_ns; /* until then a message may have waited in the network */
    uint64_t next_resend_ns;   /* prop_order_wants_resend returns false until then */
    bool has_resent;           /* the requests of earlier streams */
    bool attached_is_due;      /* Attached is to be sent */
    uint64_t expect;           /* request number to be asked for; 0: none */
    uint64_t cursor;           /* results up to here were sent */
    uint64_t told_request;     /* applied_request as sent */
    struct cb_list reads;      /* struct prop_read, in the order of arrival */
    uint32_t n_reads;
    bool waits_for_body; /* something waits until proposer_bodies_came */
    bool is_paused;      /* not read: its session's queue is full, or it waits to be attached */
    struct prop_stream_flow flow;
};

struct prop_read {
    struct cb_list link;
    uint64_t batch; /* answered when this own entry is applied; 0: to be asked again */
    uint64_t round; /* or when a later one than this is confirmed, if by the cluster's clock... */
    uint64_t since_ns;   /* ...nothing was due when the read came */
    uint64_t notes;      /* it must see the notes up to this number (prop_notes.c) */
    struct cb_buf tubes; /* RESERVE: those of its connection, if the log may lack them */
    uint64_t read;
    uint64_t conn;
    uint32_t kind;
    uint64_t id;
    uint64_t after;
    uint64_t job; /* a peek: the one that it found, whose body is fetched; 0: none yet */
    uint32_t job_len;
    uint32_t tube_len;
    uint8_t tube[CB_TUBE_NAME_MAX];
    char ns[CB_NAMESPACE_NAME_MAX + 1]; /* the namespace; empty: the whole cluster */
};

/* An entry of ours that was proposed and not yet applied. */
struct prop_flight {
    uint64_t batch;
    uint64_t proposed_ns; /* CLOCK_BOOTTIME */
    uint64_t notes;       /* the last note in it, or in an earlier entry */
    uint32_t steps;       /* of its items, by jsm_read_item_steps */
    uint32_t ahead;       /* entries that were in flight when it was proposed */
    uint64_t bytes;
    uint64_t counts[JSM_COUNTER_COUNT];
};

/* Changes of connections that wait for the next entry. They are numbered as they arrive. */
struct prop_notes {
    struct cb_buf waiting; /* oldest first */
    size_t compacted_len;  /* of `waiting` after the last compaction */
    uint64_t last;
    uint64_t wanted; /* up to this one they need an entry */
    uint64_t proposed, applied;
    uint64_t scrape_ns; /* CLOCK_BOOTTIME from which a scrape may cause an entry again */
};

struct prop_quota {
    struct budget_kept kept;            /* as the owner last said in this term */
    struct jsm_lowered_limits proposed; /* as the log was last told in this term */
    bool is_known, is_proposed;
    uint8_t refused[WIRE_REFUSED_NAMESPACES_MAX]; /* as in ToProxy */
    uint32_t refused_len, n_refused;
};

struct prop_order {
    struct cb_buf marks;       /* oldest first */
    uint64_t policies_version; /* for which `is_needed` holds */
    bool is_needed;
    uint64_t hold_ns; /* CLOCK_BOOTTIME until which requests wait for other proxies; 0: none */
};

/* A sample of prop_delay.c. */
struct prop_delay {
    uint64_t since_ns;     /* CLOCK_BOOTTIME */
    uint64_t queued_bytes; /* not yet in an entry */
    uint64_t batch;        /* the last entry that it covers; 0: nothing waits */
    uint64_t previous_ns;  /* duration of the sample just before it */
};

struct proposer {
    struct proposer_config config;
    struct proposer_env env;
    const struct jsm *machine;
    struct proposer_counters counters;
    struct histogram commit_times;
    struct prop_clock clock;

    bool is_leading;
    bool is_resumed;         /* leading, and our RESUME is applied */
    bool is_serving;         /* the same, and the clock is known */
    uint64_t clock_until_ns; /* resumed without it: other members are waited for until then */
    bool clock_begins;       /* the next entry says that it begins anew */
    uint64_t term;
    char leader[CB_ADDRESS_MAX];

    struct cb_list streams;
    struct cb_list dirty;
    struct cb_list opening;
    struct cb_list sessions;
    struct cb_list queued; /* sessions with items, in the order in which they get their turn */
    /* With these lists, an entry costs nothing for the sessions that are idle. */
    struct cb_list acking, waiting, paused, reading;
    struct cb_map session_by_id;
    struct prop_session operator_queue; /* only its items: they take turns with those of sessions */
    struct cb_list calls;               /* of prop_call.c, in the order of those items */
    struct cb_buf revisions;            /* for each of those items, 8 bytes */
    uint32_t n_expiring;                /* EXPIREs to be proposed */
    uint64_t lease_check_ns;            /* no lease ends before this CLOCK_BOOTTIME */
    uint64_t counts[JSM_COUNTER_COUNT]; /* not yet in an entry... */
    uint64_t counts_ns;                 /* ...since this CLOCK_BOOTTIME; 0: there are none */

    struct entry_builder builder;
    bool is_built;    /* `builder` holds an entry that the log refused: it is offered again */
    bool is_full;     /* that, or the last one, was closed by its size */
    bool may_update;  /* it has a request that might be a put */
    bool is_draining; /* the next one waits until all others are applied */
    bool resume_proposed;
    bool ack_is_urgent; /* acknowledgements alone are worth an entry */
    bool limits_proposed;
    struct jsm_capacity limits; /* the last that were proposed in this term */
    bool knows_space;           /* in this term... */
    bool is_short;              /* ...the owner has said so, */
    bool short_proposed;        /* ...and the log was told `short_told` */
    bool short_told;
    uint64_t freeing_batch; /* the last entry that may bring the state within the job limits */
    uint64_t chore_batch;   /* the last entry that expired jobs or did other chores of policies */
    struct prop_notes notes;
    struct prop_quota quota;
    struct prop_order order;
    struct prop_delay delay;
    struct prop_pace pace;
    struct prop_flow flow;
    uint64_t turn;           /* counts the calls of proposer_turn */
    uint32_t n_senders;      /* streams that have delivered a message since the last one */
    uint32_t level;          /* all members understand it; 0: nobody has said so in this term... */
    uint32_t level_proposed; /* ...and this the log was told */
    struct wire_levels levels; /* for the proxies */
    uint64_t levels_changes;
    struct prop_flight building;
    struct prop_flight flights[CB_ENTRIES_IN_FLIGHT_MAX]; /* oldest first */
    uint32_t n_flights;
    uint64_t batch;         /* of the last entry proposed, in any term */
    uint64_t batch_offset;  /* added to the batch in this term's entry headers */
    uint64_t applied_batch; /* of the last of these applied in this term */
    uint64_t reads_batch;   /* reads wait for this one; 0: none do */
    uint64_t reads_round;   /* the last of them came after this round */
    bool reads_need_entry;  /* nobody can be asked */
    uint64_t round;         /* the last that was asked for, at... */
    uint64_t round_ns;      /* ...this CLOCK_BOOTTIME */
    uint64_t confirmed;     /* the last that was confirmed */
    uint64_t last_stamp_ns; /* of the last entry proposed */
    uint64_t retry_ns;      /* the log refused: not before this CLOCK_BOOTTIME; 0: at once */
    bool has_no_space;
    uint64_t timer_ns; /* as last set */

    struct wire_to_proxy message; /* scratch */
    struct cb_span *tubes;        /* scratch: the lists of `message` */
    uint32_t n_tubes, cap_tubes;
};

static inline uint64_t prop_boottime(const struct proposer *p)
{
    return cb_clock_boottime_ns(p->env.clock);
}

/* ---- prop_session.c ---- */

struct prop_session *prop_session_get(const struct proposer *p, uint64_t id);
/* Of a session that the machine has; its lease begins now. */
struct prop_session *prop_session_get_or_make(struct proposer *p, const struct jsm_session *s);
void prop_session_destroy(struct proposer *p, struct prop_session *s);
/* Appends an item to its queue. */
void prop_session_push(struct proposer *p, struct prop_session *s, const struct jsm_item *item);
/* The first item's bytes; the queue is not empty. */
struct cb_span prop_session_head(const struct prop_session *s);
/* Drops the first item. Returns the bytes that it took in the queue. */
size_t prop_session_pop(struct prop_session *s);
/* The proxy has every result up to `number`. */
void prop_session_ack(struct proposer *p, struct prop_session *s, uint64_t number);
/* Stops new jobs for its waiting connections, until its proxy is heard again. */
void prop_session_detach(struct proposer *p, struct prop_session *s);
/* Its stream has delivered a message, and has resent its requests; `is_resend`: with this one. */
void prop_session_heard(struct proposer *p, struct prop_session *s, bool is_resend);
/* Ends the session without waiting for its lease. */
void prop_session_leave(struct proposer *p, struct prop_session *s);
/* Marks whose leases ended, detaches silent sessions, and finds when to look again. */
void prop_session_check_leases(struct proposer *p, uint64_t now_ns);

/* ---- prop_order.c ---- */

/* This node begins to serve. */
void prop_order_begin(struct proposer *p);
/* Ends the hold once all proxies have resent their requests, or its time is over. */
void prop_order_check(struct proposer *p, uint64_t now_ns);
/* A request with this op was appended to the session's queue. */
void prop_order_pushed(struct proposer *p, struct prop_session *s, enum cb_op op);
/* Returns true if the message was delayed on its way, so its proxy must send the requests again. */
bool prop_order_wants_resend(struct proposer *p,
                             struct proposer_stream *st,
                             const struct wire_to_node *m);
/* Returns the session whose first item must be proposed next, or NULL if they may take turns. */
struct prop_session *prop_order_first(struct proposer *p);

/* ---- prop_attach.c ---- */

/* The first message of a stream. False: the stream is gone. */
bool prop_attach_begin(struct proposer *p,
                       struct proposer_stream *st,
                       const struct wire_to_node *m);
/* Gives a waiting stream its session, or has one opened, or ends the stream: then false. */
bool prop_attach_try(struct proposer *p, struct proposer_stream *st);
/* After an own entry was applied, or when this node began to serve. */
void prop_attach_retry(struct proposer *p);
/* The session is gone from the machine. */
void prop_attach_ended(struct proposer *p, struct prop_session *s);

/* ---- prop_stream.c ---- */

void prop_stream_end(struct proposer *p,
                     struct proposer_stream *st,
                     enum proposer_end why,
                     const char *text);
/* The same to all that have reads. */
void prop_stream_mark_readers(struct proposer *p);
/* Something may be there to be sent. */
void prop_stream_mark(struct proposer *p, struct proposer_stream *st);
/* Reads or does not read on, as the session's queue says. */
void prop_stream_pace(struct proposer *p, struct proposer_stream *st);
void prop_stream_drop_read(struct proposer *p, struct proposer_stream *st, struct prop_read *r);

/* ---- prop_batch.c ---- */

void prop_batch_run(struct proposer *p);
/* One of our entries, the oldest in flight, is applied. */
void prop_batch_applied(struct proposer *p, uint64_t batch);
void prop_batch_reset(struct proposer *p);
/* The CLOCK_BOOTTIME at which there will be something to propose if nothing else happens. */
uint64_t prop_batch_next_ns(const struct proposer *p);
/* Counts of this leader that no applied entry holds. */
uint64_t prop_batch_count(const struct proposer *p, enum jsm_counter c);

/* Something that makes no entry of its own. */
void prop_batch_count_in(struct proposer *p, enum jsm_counter c, uint64_t n);

/* ---- prop_notes.c ---- */

/* Keeps a CONN_SET or CONN_CLOSE for the next entry. */
void prop_notes_add(struct proposer *p, uint64_t session, const struct cb_command *command);
/* Returns true if so many notes wait that the reply to a further one must wait for its entry. */
bool prop_notes_are_behind(const struct proposer *p);
/* Asks for an entry with all notes so far, and returns the number of the last. */
uint64_t prop_notes_want(struct proposer *p);
/* Adds notes to the entry being built. Returns false if some did not fit. */
bool prop_notes_propose(struct proposer *p);
void prop_notes_reset(struct proposer *p);

/* ---- prop_refuse.c ---- */

/* Returns true if the state machine will refuse puts at the end of the entry being built. */
bool prop_refuse_is_on(const struct proposer *p);
/* Adds the item without its body and returns true if it is a put that will be refused. */
bool prop_refuse_add(struct proposer *p, const struct jsm_item *request);

/* ---- prop_quota.c ---- */

/* Adds JSM_ITEM_LOWER_LIMITS to the entry being built, if they have changed. */
void prop_quota_add(struct proposer *p);
/* Returns the bytes of notes whose tubes surely fit into the memory for clients. */
uint64_t prop_quota_note_bytes(const struct proposer *p);

/* ---- prop_delay.c ---- */

/* Records that `bytes` of the queues went into the entry being built. */
void prop_delay_taken(struct proposer *p, size_t bytes);
void prop_delay_update(struct proposer *p, bool needs_entry, uint64_t now_ns);

/* ---- prop_confirm.c ---- */

/* Asks whether this node leads, for reads that no entry on its way will answer. False: there are
 * some, and nobody can be asked. */
bool prop_confirm_run(struct proposer *p, uint64_t now_ns);
/* When to ask again. */
uint64_t prop_confirm_next_ns(const struct proposer *p);
/* Whatever anybody was answered before the read came is in the machine. */
bool prop_confirm_covers(const struct proposer *p, const struct prop_read *r);

/* ---- prop_conns.c ---- */

void prop_conns_told(struct proposer *p, struct prop_session *s, const struct wire_conns *told);
/* Of all proxies; beside what the machine has. */
struct wire_conns prop_conns_sum(struct proposer *p);

/* ---- prop_read.c ---- */

/* The time since the machine's stamp during which its state has stayed right. */
uint64_t prop_read_elapsed_ns(const struct proposer *p);
/* Reads the statistics of a RESERVED's job. Returns false if that reservation has ended. */
bool prop_read_grant_stats(const struct proposer *p,
                           const struct proposer_stream *st,
                           const struct jsm_result *grant,
                           struct cb_job_stats *out);
/* While a list of reads is gone through: connections whose next answer waits for a body. Their
 * later reads wait as well, so that none of them sees an earlier state than the one before it. */
struct prop_held {
    uint64_t conns[16];
    uint32_t n;
    bool is_full; /* more than are noted: then all */
};
/* True when the read, the next one of the list, can be answered now. */
bool prop_read_is_ready(struct proposer *p,
                        struct proposer_stream *st,
                        struct prop_read *r,
                        struct prop_held *held);
/* True when its names fit beside those that are in p->message; always when that has none. */
bool prop_read_has_room(const struct proposer *p,
                        const struct proposer_stream *st,
                        const struct prop_read *r);
/* Adds the answer to p->message; an estimate of its bytes. It is ready. */
size_t prop_read_answer(struct proposer *p, struct proposer_stream *st, const struct prop_read *r);

/* ---- prop_body.c ---- */

/* As env->body; notes that the stream waits when it comes. */
enum proposer_body prop_body_ask(struct proposer *p,
                                 struct proposer_stream *st,
                                 const struct proposer_body_ask *ask,
                                 struct cb_span *out);
/* True when r->body is the body, or is so now. */
bool prop_body_of_result(struct proposer *p, struct proposer_stream *st, struct jsm_result *r);
/* Asks for the bodies of what is to be sent next. */
void prop_body_look_ahead(struct proposer *p,
                          struct proposer_stream *st,
                          const struct jsm_session *from);

/* ---- prop_send.c ---- */

/* Sends what there is to say, as long as the stream takes messages. */
void prop_send_pump(struct proposer *p, struct proposer_stream *st);

/* ---- prop_call.c ---- */

/* Adds the first item of the operator's queue to the entry. Returns false if it needs a new one. */
bool prop_call_add(struct proposer *p, const struct jsm_item *operation);
/* Hands the replies of an own entry, which was just applied, to their calls. */
void prop_call_applied(struct proposer *p);
/* Fails all calls, and drops their queued items. */
void prop_call_reset(struct proposer *p);

/* prop_level.c */
/* Adds the feature levels to the message being built, unless the stream already has them. */
void prop_level_send(struct proposer *p, struct proposer_stream *st);
/* Returns TAKEN if the cluster has that feature level. Otherwise appends the cause to `why`. */
enum proposer_call prop_level_check(struct proposer *p, uint32_t level, struct cb_buf *why);
/* Returns false, having closed the stream, if `op` is an operator's or above the feature level. */
bool prop_level_admit(struct proposer *p, struct proposer_stream *st, enum cb_op op);

#endif
