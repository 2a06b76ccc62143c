/* The cluster, the workload and the fault classes of one seed.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_OPTIONS_H
#define CB_TESTS_SIM_SIM_OPTIONS_H

#include "node/jsm/jsm.h"

#define SIM_NODES_MAX 7
#define SIM_PROXIES_MAX 6
/* Only a seed with a firewall has more. */
#define SIM_PROXIES_USUAL 3

/* Fault classes: a seed has some of them, `--without` masks them. X(symbol, name, what) */
#define SIM_FAULTS(X)                                                                              \
    X(LOSS, "loss", "messages between nodes are lost")                                             \
    X(LATE, "late", "messages between nodes are overtaken")                                        \
    X(TWICE, "twice", "messages between nodes come twice")                                         \
    X(FLIP, "flip", "states on their way to a node are damaged")                                   \
    X(STRANGER, "stranger", "messages of a node that is no member")                                \
    X(PARTITION, "partition", "nodes and proxies cannot reach each other, both ways")              \
    X(ONEWAY, "one-way", "nodes and proxies cannot be reached, but reach the others")              \
    X(LAG, "lag", "one node is away so long that it needs a snapshot")                             \
    X(CUT, "cut", "streams of proxies and links of nodes break with messages on the way")          \
    X(GAP, "gap", "a message of a proxy to a node is left out")                                    \
    X(CRASH, "crash", "nodes die and come back")                                                   \
    X(CRASH_ALL, "crash-all", "all nodes die at once")                                             \
    X(TORN, "torn", "a crash catches writes under way")                                            \
    X(PAUSE, "pause", "nodes and proxies stand still")                                             \
    X(SLOW_DISK, "slow-disk", "writes take up to a second")                                        \
    X(DISK_FULL, "disk-full", "log and store of a node have no room")                              \
    X(DISK_LOW, "disk-low", "disks have less room than is to be kept free")                        \
    X(EIO, "eio", "a write of the log fails")                                                      \
    X(ROT, "rot", "a log cannot be read, or has lost its end")                                     \
    X(CLOCK, "clock", "wall clocks step, other clocks drift")                                      \
    X(TRANSFER, "transfer", "leadership is handed over")                                           \
    X(TIMELY, "timely", "crashes and cuts in the middle of elections and installs")                \
    X(PROXY, "proxy", "proxies die and come back")                                                 \
    X(HANDOVER, "handover", "a proxy hands its session and clients to its next process")           \
    X(DRAIN, "drain", "a proxy drains its clients, and stops")                                     \
    X(CLIENT, "client", "connections of clients are reset")                                        \
    X(COPY, "copy", "a node is started on a copy of the directory of a member")                    \
    X(SLOW_LINK, "slow-link", "the links of a node or proxy carry few bytes a second")             \
    X(HUNG_DISK, "hung-disk", "the log or the database hangs, on one node or on all")              \
    X(SMALL_DISK, "small-disk", "in some seeds: jobs of up to 4 MiB fill small disks")             \
    X(BACKUP, "backup", "a slow backup keeps a copy of the state open")                            \
    X(COMPACT, "compact", "all nodes are asked to compact")

enum sim_fault {
#define X(symbol, name, what) SIM_FAULT_##symbol,
    SIM_FAULTS(X)
#undef X
        SIM_FAULT_COUNT
};

/* A host's uptime at the start of a run is up to this much above sim_age.uptime_ns. */
#define SIM_UPTIME_SPREAD_NS (100 * CB_NS_PER_S)

/* What a cluster has used up before its run begins. */
struct sim_age {
    uint64_t index, job_id;
    uint64_t seq;    /* the state machine's sequence numbers and tube ids */
    uint64_t number; /* each session's requests and results */
    uint64_t stamp_ns, uptime_ns;
};

struct sim_options {
    uint64_t seed;
    uint32_t faults; /* bits of enum sim_fault */
    uint32_t drawn;  /* those, and the ones that are masked */
    uint32_t first;  /* nodes of the first list of members */
    uint32_t nodes;  /* those, and machines to spare: members come and go then */
    uint32_t proxies, clients;
    uint32_t pace;         /* the clients' pauses are so many times as long */
    uint64_t duration_ns;  /* of the safety phase */
    uint64_t fault_gap_ns; /* between the beginnings of two faults, on average */
    uint64_t log_bytes;
    struct {
        unsigned threshold, trailing;
    } snapshots[SIM_NODES_MAX + 1]; /* by node */
    unsigned inflight_max;
    size_t part_size;     /* of a state on its way to a node */
    uint32_t steps;       /* of an entry (jsm_set_steps); 0: as in a daemon */
    uint32_t changes_max; /* of a commit; 0: as in a daemon */
    size_t queue_bytes;   /* of a session's requests, before its stream is not read */
    uint64_t body_cache;  /* of each node */
    uint32_t left_down;   /* nodes that stay away for a while after the faults: a minority */
    uint64_t session_timeout_ns;
    uint64_t net_ns, disk_ns; /* typical */
    bool lmdb;
    bool has_small_disks;
    uint32_t job_size_max;
    bool has_operator; /* tools take the maintenance lease and raise the next id */
    /* They load jobs too, and some requests become conditional. A history of clients cannot explain
     * that, so only the oracle and the answers are checked. */
    bool has_loads;
    bool has_policies;     /* they change what clients see, so the history is not checked either */
    bool has_early_delete; /* at every proxy */
    bool draws_small_limits;
    bool has_small_limits; /* in the state machine; it has policies or applications too */
    bool has_small_memory; /* the same, and without applications */
    bool keeps_much;       /* the same, and its policies have long periods */
    struct jsm_limits bounds;
    bool draws_lasting;
    bool has_lasting;  /* a degradation that stays (sim_lasting.h) */
    bool has_freeze;   /* that is a frozen proxy, so many jobs need a loan of memory */
    bool has_catch_up; /* instead, members fail beside a follower with a backlog (sim_catch_up.c) */
    bool has_firewall; /* instead, gRPC is blocked between some hosts (sim_firewall.h) */
    bool draws_aged;
    bool is_aged; /* see sim_age.h; otherwise `age` is all 0 */
    struct sim_age age;
    bool draws_resets;
    bool has_resets; /* of disks (sim_resets.c); there are no clients then */
    bool has_apps;   /* applications (sim_app.h) run instead of the random clients */
    struct {
        const char *rows; /* a pattern; NULL: this is no run of the grid (sim_grid.h) */
        uint64_t memory_limit, jobs;
    } grid;
    uint32_t old_level;  /* the feature level of members of an earlier release; 0: there are none */
    uint64_t upgrade_ns; /* when their rolling upgrade begins; 0: any restart can upgrade one */
};

void sim_options_draw(struct sim_options *o, uint64_t seed, uint32_t without);
void sim_options_use_small_disks(struct sim_options *o);
void sim_options_use_apps(struct sim_options *o);
void sim_options_use_small_limits(struct sim_options *o);
void sim_options_use_resets(struct sim_options *o);
/* Does nothing unless the seed has random clients with a history, and fixed members. */
void sim_options_use_lasting(struct sim_options *o);
/* These replace the lasting degradation, if the seed has one. */
void sim_options_use_catch_up(struct sim_options *o);
void sim_options_use_firewall(struct sim_options *o);
void sim_options_use_members(struct sim_options *o);
void sim_options_print(const struct sim_options *o);
const char *sim_fault_name(enum sim_fault f);

#endif
