/* A node's place in its cluster (ADR 11): when it may take part, who the other members are and
 * where, changes of that, and what it says to them and makes of their answers.
 *
 * Owns:     the node's identity, the exchange with other nodes (node/peers), a change under way.
 * Does not: own the core or the replica, or touch a socket, a file or libuv: a daemon and a
 *           simulation run the same code.
 * Threads:  the loop's.
 * Errors:   a node that must not go on (removed, a copy, a lost directory) goes to the `die` of its
 *           identity_config.
 * Life:     _create, _create_core, _start; at `take_part` the owner makes a replica from
 *           _replica_config and calls _set_replica, then starts it. */
#ifndef CB_NODE_MEMBERS_MEMBERS_H
#define CB_NODE_MEMBERS_MEMBERS_H

#include "common/wire/wire_change.h"
#include "node/members/identity.h"
#include "node/peers/peers_core.h"

struct members;

struct members_config {
    struct identity_config identity;
    char join[CB_CLUSTER_NODES_MAX][CB_ADDRESS_MAX]; /* whom a node that joins asks */
    size_t n_join;
    uint64_t incarnation;   /* random and not 0: tells this process from others with its id */
    uint64_t drawn_cluster; /* the same: the identity of a new cluster, if this node is to choose */
    uint64_t election_ms;
};

struct members_events {
    void *data;
    /* Once: the log may be opened. It is to be made first if the phase is IDENTITY_PREPARED. */
    void (*take_part)(void *data);
    /* For proxies: the members, committed. A newer list has a higher `number`. */
    void (*listed)(void *data, uint64_t number, const struct roster *roster);
    /* Where that member's Raft connection to here comes from; NULL: it has none. */
    const char *(*heard_from)(void *data, uint64_t id);
    /* The answer to a members_change. */
    void (*changed)(void *data, void *call, const struct wire_change_reply *reply);
};

struct members *members_create(const struct members_config *config,
                               const struct members_events *events,
                               const struct peers_net *net);
/* As by kill -9, for a simulation. */
void members_destroy(struct members *m);
const struct identity *members_identity(const struct members *m);
/* As identity_condemn. */
void members_condemn(struct members *m, const char *sentence);

/* core_create, with who this node and the others are filled in. The core is the caller's. Before
 * any other node's question is answered. */
struct core *members_create_core(struct members *m,
                                 const struct core_config *config,
                                 const struct core_env *env);
void members_start(struct members *m);
/* The defaults, with the members and the marks of the core; it borrows `list`. */
struct replica_config
members_replica_config(const struct members *m,
                       struct replica_member list[static CB_CLUSTER_NODES_MAX]);
/* For the core too. */
void members_set_replica(struct members *m, struct replica *replica);
/* Nothing is asked any more, and a change under way is answered. Before core_state_stop. */
void members_stop(struct members *m);

/* At the end of each turn of the loop. */
void members_turn(struct members *m);
/* Of peers_net.set_timer. */
void members_timer_fired(struct members *m);

/* ---- what others ask ---- */

/* False: it has nothing to say yet, since it still looks for the cluster that it is to join. */
CB_MUST_USE bool members_exchange(struct members *m,
                                  const struct wire_exchange_request *q,
                                  struct wire_exchange_reply *out);
/* Hands the question to the core. False: the asker is no other member, and `call` not taken. */
CB_MUST_USE bool
members_state_asked(struct members *m, const struct wire_state_request *q, void *call);
/* `changed` follows once, from within this call or later. */
void members_change(struct members *m, const struct wire_change_request *q, void *call);

/* ---- for operators ---- */

struct members_health {
    char trouble[CB_CLUSTER_NODES_MAX][CB_WAITS_TEXT_MAX + 1]; /* as the roster; "": it counts */
    bool is_ready[CB_CLUSTER_NODES_MAX];
    char problem[CB_WAITS_TEXT_MAX + 1]; /* why puts are refused or held back; "": they are not */
    unsigned survives;                   /* further failures */
};

/* The leader's verdicts (node/health). False: this node is not the leader that serves. */
CB_MUST_USE bool members_health(const struct members *m, struct members_health *out);
/* Returns how many parts of its latest state transfer this node has received. */
uint64_t members_parts_fetched(const struct members *m);
/* Returns why this node is not ready, by its own knowledge and the leader's last verdict, or NULL.
 * The result is `text` or a literal. */
const char *members_trouble(const struct members *m, char text[static CB_WAITS_TEXT_MAX + 1]);

#endif
