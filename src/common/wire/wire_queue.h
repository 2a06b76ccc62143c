/* The messages between proxy and node (proto/queue.proto) as plain structs.
 *
 * protobuf-c does the encoding. Its structs are copied to these because that is where each field is
 * checked, and because engine and proposer then get flat arrays and spans and need no generated
 * header. Copying and checking take a tenth of the time of tests/bench/bench_wire.c.
 *
 * Owns:     a decoded message owns its arrays and what its spans borrow from, until the next decode
 *           into it, its _clear or its _fini; not the bytes that were decoded.
 * Does not: know what an op does, or decide anything about a session.
 * Threads:  one per message.
 * Errors:   enum wire_error. What was decoded is checked: ops, kinds, outcomes and counters are
 *           known, names valid, lengths in bounds, fields that an op does not have zero, numbers of
 *           requests and results rising by one. What protobuf-c lets pass is as it says: of a field
 *           that stands twice the last counts, submessages are merged, a number too large for its
 *           field loses its high bits, a string ends at its first NUL. A message that would become
 *           more than CB_WIRE_ARENA_MAX is WIRE_BAD_LENGTH. Encoding checks nothing: it is fed by
 *           our own code.
 * Source:   proto/queue.proto; the meaning of a field stands there. */
#ifndef CB_COMMON_WIRE_WIRE_QUEUE_H
#define CB_COMMON_WIRE_WIRE_QUEUE_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_command.h"
#include "common/base/cb_counter.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_span.h"
#include "common/base/cb_stats.h"
#include "common/wire/wire_error.h"

#define WIRE_PROTOCOL_VERSION 1
/* Proxies of 0.9.0 use fewer features with a node that reports less. */
#define WIRE_PROTOCOL_REVISION 3

struct wire_arena;

enum wire_outcome {
#define X(sym, num) WIRE_##sym = (num),
#include "common/base/cb_outcome.def"
#undef X
    WIRE_OUTCOME_END
};

enum wire_counter {
#define X(sym, key) WIRE_CMD_##sym,
#include "common/base/cb_counter.def"
#undef X
    WIRE_COUNTER_COUNT
};

enum wire_read_kind {
    WIRE_READ_STATS = 1,
    WIRE_READ_STATS_TUBE,
    WIRE_READ_STATS_JOB,
    WIRE_READ_PEEK,
    WIRE_READ_PEEK_READY,
    WIRE_READ_PEEK_DELAYED,
    WIRE_READ_PEEK_BURIED,
    WIRE_READ_LIST_TUBES,
    WIRE_READ_LIST_TUBE_USED,
    WIRE_READ_LIST_TUBES_WATCHED,
    WIRE_READ_RESERVE,
    WIRE_READ_SOURCE,
    WIRE_READ_SET_TUBES,
    WIRE_READ_HELD_JOBS,
    WIRE_READ_END
};

/* ---- who leads ---- */

struct wire_leadership {
    uint64_t term;
    char leader[CB_ADDRESS_MAX]; /* not empty */
    uint64_t members_index;      /* 0: there are none below */
    uint32_t n_members;
    char members[CB_CLUSTER_NODES_MAX][CB_ADDRESS_MAX]; /* not empty */
    uint64_t cluster;
    uint64_t sender_id, leader_id;
};

/* Appends the message. */
void wire_leadership_encode(const struct wire_leadership *m, struct cb_buf *out);
CB_MUST_USE enum wire_error wire_leadership_decode(struct wire_leadership *m, struct cb_span bytes);

/* ---- proxy to node ---- */

struct wire_attach {
    uint32_t version;
    struct cb_span name; /* 1 to CB_PROXY_NAME_MAX printable bytes without blanks */
    uint64_t started_ns;
    uint64_t random;
    struct cb_span address; /* up to CB_ADDRESS_MAX printable bytes */
    uint64_t session;
    uint64_t number;
    uint64_t seen_result;
    uint64_t cluster;
    uint32_t level_max; /* the highest feature level that the proxy supports; 0: unknown */
};

struct wire_request {
    uint64_t number;
    struct cb_command command;
};

struct wire_read {
    uint64_t read;
    uint64_t conn;
    uint32_t kind; /* enum wire_read_kind */
    uint64_t id;
    struct cb_span tube;
    uint64_t after;
    bool takes_parts; /* lists */
    uint32_t before;
    struct cb_span tubes; /* cb_tube_list.h */
    struct cb_span ns;    /* the namespace; empty: the whole cluster */
};

struct wire_count {
    uint32_t counter; /* enum wire_counter */
    uint64_t increment;
};

struct wire_conns {
    uint64_t after;
    uint64_t unopened, passed, workers;
};

/* The bytes of a proxy's requests, for flow control. */
struct wire_backlog {
    uint64_t sent;
    uint32_t next, blocked;
};

struct wire_to_node {
    uint64_t seq;
    bool has_attach;
    struct wire_attach attach;
    uint64_t acked_result;
    struct wire_request *requests;
    uint32_t n_requests, cap_requests;
    struct wire_read *reads;
    uint32_t n_reads, cap_reads;
    struct wire_count *counts;
    uint32_t n_counts, cap_counts;
    bool resent;
    bool leaves;
    uint32_t tag;
    struct wire_backlog backlog;
    bool has_conns;
    struct wire_conns conns;
    uint64_t *closed; /* borrowed */
    uint32_t n_closed;
    struct cb_span profile;   /* up to CB_PROXY_PROFILE_MAX */
    struct wire_arena *arena; /* decode only */
};

/* ---- node to proxy ---- */

/* Identifies a message that a proxy has sent on an attached stream. */
struct wire_position {
    uint64_t stream; /* wire_attach.number; 0: there is no such message */
    uint64_t seq;
};

struct wire_attached {
    uint64_t session;
    uint64_t last_request;
    uint64_t last_result;
    uint32_t session_timeout_ms;
    uint64_t node;
    uint64_t term;
    uint32_t revision;
    uint64_t cluster;
    uint64_t members_index;
    struct wire_position last_message;
    uint64_t acked_result;
    uint32_t tag;
};

struct wire_levels {
    uint32_t cluster;
    uint32_t n_members;
    struct wire_member_level {
        char name[CB_NODE_NAME_MAX + 1];
        uint32_t max;
    } members[CB_CLUSTER_NODES_MAX];
};

struct wire_result {
    uint64_t number;
    uint64_t request;
    uint64_t conn;
    uint32_t outcome; /* enum wire_outcome */
    uint32_t count;
    uint64_t id;
    struct cb_span body;
    struct cb_job_stats stats; /* id 0: there are none */
    bool is_late;              /* the worker may not have time to run this ordered job */
};

/* Returns true if `count` is a flag, which has its own field in the message. */
static inline bool wire_result_has_flag(const struct wire_result *r)
{
    return r->outcome == WIRE_INSERTED || r->outcome == WIRE_RESERVED;
}

struct wire_stats {
    uint64_t urgent, ready, reserved, delayed, buried;
    uint64_t counters[WIRE_COUNTER_COUNT];
    uint64_t job_timeouts, total_jobs;
    uint64_t tubes, connections, producers, workers, waiting, total_connections;
};

enum wire_stats_kind { WIRE_STATS_NONE, WIRE_STATS_ALL, WIRE_STATS_TUBE, WIRE_STATS_JOB };

struct wire_read_result {
    uint64_t read;
    bool found;
    bool again;
    uint64_t id;
    struct cb_span body;
    const struct cb_span *tubes; /* decoded: lie in the message's `tubes` */
    uint32_t n_tubes;
    uint32_t outcome; /* WIRE_READ_RESERVE: 0, WIRE_TIMED_OUT or WIRE_DEADLINE_SOON */
    uint32_t before;  /* of a list in parts */
    bool more;
    uint64_t size;
    uint64_t ids_from, ids_below; /* WIRE_READ_SOURCE */
    uint64_t held_jobs;           /* WIRE_READ_HELD_JOBS */
    enum wire_stats_kind stats_kind;
    union {
        struct wire_stats all;
        struct cb_tube_stats tube;
        struct cb_job_stats job;
    } stats;
};

/* Limits the bytes of `refused_namespaces`. Each of three measures can have CB_SMALL_PARTS large
 * namespaces. */
#define WIRE_REFUSED_NAMESPACES_MAX (3 * CB_SMALL_PARTS * (CB_NAMESPACE_NAME_MAX + 1))

struct wire_to_proxy {
    uint64_t confirmed_seq;
    bool has_attached;
    struct wire_attached attached;
    bool refuses_clients;
    struct cb_span refused_namespaces;
    uint32_t window;
    uint64_t allowed_bytes;
    bool has_levels;
    struct wire_levels levels;
    uint64_t applied_request;
    uint64_t expect;
    struct wire_result *results;
    uint32_t n_results, cap_results;
    struct wire_read_result *reads;
    uint32_t n_reads, cap_reads;
    struct cb_span *tubes; /* of all reads; decode only */
    uint32_t n_tubes, cap_tubes;
    struct wire_arena *arena; /* decode only */
};

/* A zeroed message is an empty one; _fini frees its arrays, so it is not for a message whose arrays
 * belong to somebody else. _clear empties it and keeps the memory. */
void wire_to_node_clear(struct wire_to_node *m);
void wire_to_node_fini(struct wire_to_node *m);
void wire_to_proxy_clear(struct wire_to_proxy *m);
void wire_to_proxy_fini(struct wire_to_proxy *m);

/* A zeroed element at the end of the array, for building a message; its memory moves with the
 * next. */
struct wire_request *wire_to_node_add_request(struct wire_to_node *m);
struct wire_read *wire_to_node_add_read(struct wire_to_node *m);
struct wire_count *wire_to_node_add_count(struct wire_to_node *m);
struct wire_result *wire_to_proxy_add_result(struct wire_to_proxy *m);
struct wire_read_result *wire_to_proxy_add_read(struct wire_to_proxy *m);

/* Append the whole message. Numbers that are 0 are left out. */
void wire_to_node_encode(const struct wire_to_node *m, struct cb_buf *out);
void wire_to_proxy_encode(const struct wire_to_proxy *m, struct cb_buf *out);

/* `m` is a zeroed message or one that was decoded into before. On an error it holds nothing to be
 * used, and can be decoded into again. */
CB_MUST_USE enum wire_error wire_to_node_decode(struct wire_to_node *m, struct cb_span bytes);
CB_MUST_USE enum wire_error wire_to_proxy_decode(struct wire_to_proxy *m, struct cb_span bytes);

/* Appends why an operation of feature level `needed` is refused, naming the members to upgrade. */
void wire_levels_explain(const struct wire_levels *l, uint32_t needed, struct cb_buf *out);

/* The size at which a sender closes a message that has so many requests or results. */
size_t wire_queue_size_soft(uint32_t items);

#endif
