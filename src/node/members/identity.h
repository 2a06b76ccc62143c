/* Who this node is, which cluster is its own, and who the members were last: the notes that it
 * keeps in its store, beside the replicated state (ADR 11).
 *
 * Once a node has taken part, its directory says all that. Before, the command line does, so that
 * a mistake in it can be corrected.
 * Owns:     the notes; borrows the store.
 * Threads:  the loop's. Every change is durable on return, and blocks until then.
 * Errors:   a store that fails ends the process; what no restart mends goes to `die`. */
#ifndef CB_NODE_MEMBERS_IDENTITY_H
#define CB_NODE_MEMBERS_IDENTITY_H

#include "node/roster/roster.h"
#include "node/store/store.h"

enum identity_phase {
    IDENTITY_EMPTY,        /* nothing on disk */
    IDENTITY_PREPARED,     /* of a new cluster, whose identity is noted (founding.h) */
    IDENTITY_BOOTSTRAPPED, /* takes part, or did */
    IDENTITY_JOINING,      /* has an id of its own, and waits until it is added */
    IDENTITY_JOINED,       /* was added; its log may not say so yet */
};

/* What a start finds, and was told. Everything outlives the identity. */
struct identity_config {
    const char *name;
    const char *data_dir, *listen; /* for sentences */
    struct store *store;
    const char *owner;      /* the name that the directory bears... */
    uint64_t owner_cluster; /* ...and the cluster */
    bool has_log;
    bool is_offline;      /* no node will run, so a condemned directory is accepted */
    struct roster first;  /* --cluster; empty: the node joins */
    uint64_t first_names; /* a digest of its names */
    bool must_join;       /* --join was given beside --cluster */
    uint64_t drawn_id;    /* for a directory that joins: identity_id_of */
    void *data;
    /* The directory bears `name` and this cluster from now on. */
    void (*set_owner)(void *data, uint64_t cluster);
    /* Must not return. NULL: cb_die_for_good. */
    void (*die)(void *data, const char *sentence);
};

/* Others read the fields, and change them by the functions below. */
struct identity {
    struct identity_config config;
    enum identity_phase phase;
    uint64_t id;
    uint64_t cluster;        /* 0: not known yet */
    uint64_t founding;       /* while PREPARED: what `cluster` is to be */
    struct roster roster;    /* has this node, unless that is JOINING: then it is empty */
    bool is_roster_noted;    /* or that was tried on a full disk */
    bool is_cluster_assumed; /* see identity_assume_cluster */
    bool is_condemned;       /* when it was loaded */
};

/* An id from random bits: larger than any of a first list, and exact as a number in JSON. */
uint64_t identity_id_of(uint64_t random);

/* Dies when the directory is another node's, has lost its log or its state, or is condemned. */
void identity_load(struct identity *me, const struct identity_config *config);
bool identity_has_taken_part(const struct identity *me);

void identity_set_phase(struct identity *me, enum identity_phase phase);
/* Gives a node that has never voted a new id, and makes it wait until it is added. */
void identity_become_joiner(struct identity *me);
/* All first members were seen, and this is what the cluster is to be. */
void identity_prepare(struct identity *me, uint64_t founding);
void identity_set_cluster(struct identity *me, uint64_t cluster);
/* Sets a joiner's cluster only in memory: 'coolbeans serve' binds its proxy to a stored one. */
void identity_assume_cluster(struct identity *me, uint64_t cluster);
/* On a full disk the older note stays: the log and the other members know as well. */
void identity_set_roster(struct identity *me, const struct roster *roster);
/* The state in this directory is wrong: every later start ends with that sentence. */
void identity_condemn(struct identity *me, const char *sentence);

[[noreturn]] void identity_die(const struct identity *me, const char *fmt, ...) CB_PRINTF(2, 3);
[[noreturn]] void identity_die_removed(const struct identity *me);

#endif
