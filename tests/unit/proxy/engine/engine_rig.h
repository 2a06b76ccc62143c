/* An engine with its surroundings played by the test: clients are strings, the node is the test.
 *
 * What the engine does with streams and sockets is written to a trace, a line each:
 *     open 0 | close 0 | client 1 reading off | client 1 close | client 1 close flush
 *     send 1 attach=1 session=0 seen=0         (seq, then what the message carries)
 *     send 2 #1 c1 CONN_OPEN; #2 c1 DELETE id=7; ?1 c1 kind=1 after=2; +0=1; ack=3; resent
 *     send 3 conns=2/1/0 after=2; (unopened, passed, workers)
 *     other 1 cluster=8 own=7
 *     superseded 1.2.3.4:5 | note 3 node=0 number=2 */
#ifndef CB_TESTS_UNIT_PROXY_ENGINE_ENGINE_RIG_H
#define CB_TESTS_UNIT_PROXY_ENGINE_ENGINE_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/cb_limits.h"
#include "common/wire/wire_cluster.h"
#include "proxy/engine/engine.h"

#define RIG_CLIENTS_MAX 64
#define RIG_NODES 3
#define RIG_TIMEOUT_MS 10000
#define RIG_CLUSTER 7

struct rig_client {
    struct engine_client *engine_client; /* NULL when gone */
    bool close_asked;
    bool reading;
    struct cb_buf got;
    struct engine_delivery delivery; /* as its socket reports */
    bool has_ended;                  /* the same */
};

/* The reports that one node got. */
struct rig_reach {
    unsigned count;
    bool is_awaited;
    struct wire_reach last;
};

struct rig {
    struct engine *engine;
    uint64_t now_ns;
    struct cb_buf trace;
    struct rig_client clients[RIG_CLIENTS_MAX];
    struct wire_to_proxy reply;  /* being built */
    uint64_t term;               /* of the leader that attaches; never below what was told */
    uint32_t node;               /* with the open stream */
    uint64_t last_seq;           /* of the last message sent */
    uint64_t last_read;          /* that was sent */
    uint32_t last_tag;           /* of the last one with requests */
    uint64_t last_left_ns;       /* of the last late put */
    uint64_t last_position;      /* of the last request */
    struct wire_backlog backlog; /* of the last message sent */
    bool is_open;
    bool may_reject;                   /* the test expects ENGINE_NOTE_BAD_MESSAGE */
    bool hold_output;                  /* clients do not read */
    bool is_watched[ENGINE_NODES_MAX]; /* asked who leads; not in the trace */
    struct rig_reach reach[RIG_NODES];
};

void rig_init(struct rig *r);
/* The same for a proxy that remembers this cluster, or none: 0. */
void rig_init_of(struct rig *r, uint64_t cluster);
/* The same with the cluster and the members of `own`. */
void rig_init_with(struct rig *r, struct engine_config own);
void rig_fini(struct rig *r);

void rig_connect(struct rig *r, int i);
void rig_write(struct rig *r, int i, const char *text);
void rig_eof(struct rig *r, int i);
void rig_gone(struct rig *r, int i);
/* Returns what the client got since the last call; valid until it gets more. */
const char *rig_take(struct rig *r, int i);
/* What the client got since the last call is this. */
void rig_got(struct rig *r, int i, const char *expected);

/* The turn of a loop ends: the engine may send. */
void rig_flush(struct rig *r);
void rig_writable(struct rig *r);
void rig_sleep(struct rig *r, uint64_t ms);
/* Returns the trace since the last call; valid until the engine adds to it. */
const char *rig_trace(struct rig *r);
/* The trace since the last call is this. */
void rig_traced(struct rig *r, const char *expected);
/* The next message contains `wanted`, and not `unwanted`. */
void rig_sends(struct rig *r, const char *wanted, const char *unwanted);
void rig_forget_trace(struct rig *r);

/* Build the node's next message, then send it. The node has the current feature level. */
void rig_attached(struct rig *r, uint64_t session, uint64_t last_request, uint64_t last_result);
void rig_result(
    struct rig *r, uint64_t number, uint64_t request, uint64_t conn, enum wire_outcome o);
struct wire_read_result *rig_read_result(struct rig *r, uint64_t read, bool found);
void rig_deliver(struct rig *r, uint64_t confirmed_seq, uint64_t applied);
void rig_closed(struct rig *r, const char *text, const char *leader);
/* What watches bring. */
void rig_told(struct rig *r, uint32_t node, uint64_t term, const char *leader);
/* With the members. */
void rig_told_members(struct rig *r, uint32_t node, const struct wire_leadership *m);
void rig_unwatched(struct rig *r, uint32_t node);

/* Replaces the engine by one that takes over its session and client 0. */
void rig_hand_over(struct rig *r);

/* Attached as session 9 to a fresh node, trace forgotten. */
void rig_start(struct rig *r);

#endif
