/* What the files of this folder share. members.c runs the rounds of node/peers and hands each
 * answer to the parts below, which keep their own state and call nothing above them. */
#ifndef CB_NODE_MEMBERS_MEMBERS_INTERNAL_H
#define CB_NODE_MEMBERS_MEMBERS_INTERNAL_H

#include "node/members/members.h"

/* What a part looks at. */
struct members_view {
    struct identity *me;
    struct peers *peers;
    const struct cb_clock *clock;
    struct core *core;
    struct replica *replica; /* NULL until the node takes part */
};

static inline uint64_t members_now(const struct members_view *v)
{
    return cb_clock_boottime_ns(v->clock);
}

static inline bool members_serves(const struct members_view *v)
{
    return v->replica != NULL && proposer_is_serving(core_proposer(v->core)) &&
           !replica_is_disputed(v->replica);
}

/* The last question was answered, and by that member of this cluster. `p` may be NULL. */
static inline bool members_answered(const struct identity *me, const struct peer *p, uint64_t id)
{
    return p != NULL && p->missed == 0 && p->said.who.cluster == me->cluster &&
           p->said.who.id == id;
}

static inline struct replica_member members_for_replica(const struct roster_member *m)
{
    struct replica_member out = {.id = m->id};
    memcpy(out.name, m->name, sizeof(out.name));
    memcpy(out.address, m->raft, sizeof(out.address));
    return out;
}

/* ---- members_list.c: keeps the roster as the log and the other members say ---- */

/* False: the log's list has not this node, and does not count. */
bool members_list_from_log(const struct members_view *v);
/* Of another node of this cluster. True: a member has moved. */
bool members_list_take_moves(struct identity *me, const struct wire_place *places, uint32_t n);
/* The replica listens from now on to those whom that node names as members. */
void members_list_vouch(const struct members_view *v, const struct wire_exchange_reply *said);
/* How many. */
uint32_t members_list_tell(const struct roster *roster,
                           struct wire_place out[static CB_CLUSTER_NODES_MAX]);

/* ---- members_first.c: a directory that has never taken part ---- */

struct members_first {
    uint64_t drawn_cluster;
    char join[CB_CLUSTER_NODES_MAX][CB_ADDRESS_MAX];
    size_t n_join;
    struct roster callers; /* the members, as in the last request from this joiner's cluster */
    size_t found_at;       /* index in `join` of the member that determined the cluster */
    uint64_t logged_ns;    /* what it waits for */
    uint64_t missed_ns;    /* when a first member was last of no use */
};

void members_first_round(struct members_first *f, const struct members_view *v);
/* Learns the cluster and its members from a request, if that comes from a cluster that lists this
 * node. An empty founder then becomes a joiner. */
void members_first_asked(struct members_first *f,
                         const struct members_view *v,
                         const struct wire_exchange_request *q);
/* True: the node has its cluster and its members, and may take part. */
bool members_first_is_over(struct members_first *f, const struct members_view *v);

/* ---- members_twin.c: one process for an id ---- */

/* A process that asked here under a member's id, and is not the one that its address had. */
struct members_suspect {
    uint64_t incarnation;
    uint64_t since_ns;
};

struct members_twin {
    uint64_t begun_ns;  /* to ask, at this start */
    uint64_t spoken_ns; /* since when another is said to speak under this id; 0: nobody is */
    struct members_suspect suspects[CB_CLUSTER_NODES_MAX];
    size_t oldest_suspect;
};

/* At a start. True: no other process has this node's id. Dies when one surely has. */
bool members_twin_is_alone(struct members_twin *t, const struct members_view *v);
/* Of a member that asks: does another process answer at its address? */
bool members_twin_is_copy(struct members_twin *t,
                          const struct members_view *v,
                          const struct wire_identify_request *asker);
[[noreturn]] void members_twin_die(const struct identity *me, const char *other);

/* ---- members_orphan.c: a member that hears of no leader ---- */

struct members_orphan {
    unsigned unchecked; /* replies that deny its membership, from a leader of unknown history */
    uint64_t since_ns;  /* 0: it has a leader */
    uint64_t said_ns;   /* when the log was last told; 0: not since then */
    uint64_t term;      /* the highest that a member has named */
};

/* After each answer from this cluster. Dies when the node was removed, or is a copy. */
void members_orphan_heard(struct members_orphan *o,
                          const struct members_view *v,
                          const struct peer *p);
void members_orphan_round(struct members_orphan *o, const struct members_view *v);

/* ---- members_status.c: between the status exchange and node/health ---- */

/* The last logged health of a member. */
struct members_logged {
    uint64_t id;
    bool is_unhealthy;
    uint64_t agreed_ns; /* when the verdict last matched it */
};

struct members_status {
    uint64_t term, term_ns; /* the last term with a leader, and since when it is known here */
    struct members_logged logged[CB_CLUSTER_NODES_MAX]; /* as the roster */
};

/* Records in the health table an exchange that brought no report from the member at its address. */
void members_status_heard(const struct members_view *v, const struct peer *p);
/* Adds the members that do not reply to this node. */
void members_status_tell(const struct members_view *v, struct wire_exchange_reply *out);
void members_status_describe(const struct members_view *v, struct members_health *out);
/* On a follower: returns why the leader considers it not ready, or NULL. */
const char *members_status_leaders_verdict(const struct members_view *v);
/* Requests a new leader's verdict sooner than the next round would. */
void members_status_turn(struct members_status *s, const struct members_view *v);
/* On a leader: logs the members that have become unhealthy, or healthy again. */
void members_status_round(struct members_status *s, const struct members_view *v);

/* ---- members_change.c: what an operator asks for ---- */

enum members_step {
    MEMBERS_IDLE,
    MEMBERS_LOOKING, /* who answers at the address that was named? */
    MEMBERS_WAITING, /* until the log, or another leader, says that it is so */
    MEMBERS_ANSWERED,
};

struct members_change {
    enum members_step step;
    struct wire_change_request q;
    struct roster_member member; /* whom it is about; id 0: not known yet, or anybody */
    uint64_t since_ns;           /* of the step */
    struct wire_change_reply reply;
};

/* After each of these the step may be MEMBERS_ANSWERED: the caller sends `reply`, and idles it. */
void members_change_begin(struct members_change *c,
                          const struct members_view *v,
                          const struct wire_change_request *q);
void members_change_round(struct members_change *c, const struct members_view *v);
void members_change_turn(struct members_change *c, const struct members_view *v);

#endif
