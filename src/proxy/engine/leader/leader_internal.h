/* What the files of this layer share. */
#ifndef CB_PROXY_ENGINE_LEADER_LEADER_INTERNAL_H
#define CB_PROXY_ENGINE_LEADER_LEADER_INTERNAL_H

#include "common/base/cb_mem.h"
#include "common/base/cb_rng.h"
#include "proxy/engine/leader/leader.h"

/* The size of the reports that a node has replied to during this stall. */
enum leader_proof { LEADER_PROOF_NONE, LEADER_PROOF_SMALL, LEADER_PROOF_LARGE };

struct leader_reach {
    enum leader_proof proof;
    enum leader_proof awaited; /* after a reply to the report in flight; NONE: there is none */
};

/* A series of failed streams. The times are 0 while there is none. */
struct leader_outage {
    uint64_t term;
    uint64_t first_ns, last_ns; /* moments without an accepted stream */
    uint64_t waited_ns;         /* the last confirmation with `is_waiting` */
};

struct leader_node {
    char address[CB_ADDRESS_MAX];
    bool is_configured;
    bool is_member; /* by the newest member list; until there is one, if it is configured */
    bool is_watched;
    uint64_t retry_ns;   /* of the watch */
    uint64_t failing_ns; /* when its last working watch closed, or the first one did; 0: never */
    bool is_answering;   /* on the present watch */
    bool has_told;
    uint64_t cluster;                /* as it last reported; 0: it reports none */
    uint64_t noted;                  /* the same, as last logged */
    struct wire_leadership *unheard; /* its last report, while that does not count; else NULL */
    struct wire_leadership *report;  /* the last one on the open watch, if of this cluster */
    struct leader_reach reach;
};

enum leader_stream { LEADER_NO_STREAM, LEADER_OPENED, LEADER_ACCEPTED };

struct leader {
    struct engine_env *env;
    const struct leader_events *events;
    void *ctx;
    struct cb_rng rng;

    struct leader_node nodes[ENGINE_NODES_MAX]; /* the configured ones come first */
    uint32_t n_nodes, n_configured;
    struct wire_leadership members; /* the newest list */
    uint64_t cluster;
    uint64_t fixed_cluster;
    bool is_cluster_fixed;
    bool has_cluster;       /* it was chosen */
    uint64_t choose_ns;     /* when it must be; ENGINE_NEVER: no node has reported yet */
    uint64_t led_term;      /* the latest in which a node is known to lead */
    uint64_t leader_id;     /* of that node; 0: unknown */
    uint64_t attached_term; /* of the last leader that was accepted */
    uint64_t advanced_ns;   /* when led_term or the member list last advanced */

    enum leader_stream stream;
    uint32_t node;
    bool is_stopped;
    uint32_t attempts;   /* since the last success; there is no pause until all nodes are tried */
    uint32_t hints;      /* followed since the last success or pause */
    uint64_t retry_ns;   /* of the stream */
    uint64_t failing_ns; /* when the first attempt since the last success began */
    struct leader_outage outage;
    uint64_t reported_ns; /* when reports of its reach were last due */
};

static inline bool leader_is_tried(const struct leader_node *n)
{
    return n->is_configured || n->is_member;
}

static inline bool leader_is_other_cluster(const struct leader *l, uint64_t cluster)
{
    return cluster != 0 && l->cluster != 0 && cluster != l->cluster;
}

/* Returns true if a member list with this index is older than the proxy's. 0 means unknown. */
static inline bool leader_is_older_list(const struct leader *l, uint64_t members_index)
{
    return members_index != 0 && members_index < l->members.members_index;
}

/* leader_nodes.c */
/* Returns n_nodes for an unknown address. */
uint32_t leader_find(const struct leader *l, const char *address);
uint32_t leader_next(const struct leader *l);
/* Returns the number of nodes that are tried. */
uint32_t leader_count(const struct leader *l);
bool leader_is_listed(const struct wire_leadership *m, const char *address);
void leader_take_members(struct leader *l, const struct wire_leadership *m);
/* Stores a copy of a node's report. NULL forgets the last one. */
void leader_keep_report(struct leader_node *n, const struct wire_leadership *m);
bool leader_has_older_list(const struct leader *l, uint32_t node);

/* leader_stream.c */
/* Returns a random pause before the next try of something that has failed since `since_ns`. */
uint64_t leader_backoff_ns(struct leader *l, uint64_t since_ns, uint64_t first_ns);
/* Moves the stream at once to the node that leads in `term`. */
void leader_follow(struct leader *l, uint32_t node, uint64_t term);

/* leader_watch.c */
/* Takes the report of a node of this cluster. */
void leader_watch_take(struct leader *l, uint32_t node, const struct wire_leadership *m);
void leader_watch_tick(struct leader *l);

/* leader_reach.c */
/* Call it just before a stream is accepted, since the last tick can be seconds ago. */
void leader_track_outage(struct leader *l);
void leader_reach_tick(struct leader *l);
uint64_t leader_reach_wake_ns(const struct leader *l);

/* leader_reset.c */
void leader_reset_tick(struct leader *l, bool has_lease);

#endif
