/* A claim is what a member tells the others about its history. The functions here decide whether
 * two claims can both be true, and what a member must do about those that contradict its own.
 *
 * Under Raft's assumptions, no two claims conflict, whenever they were made. A conflict therefore
 * proves that some disk has gone back in time. It does not say whose.
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_NODE_TIMELINE_CLAIM_H
#define CB_NODE_TIMELINE_CLAIM_H

#include "common/base/cb_limits.h"
#include "node/timeline/timeline.h"

/* The checksum of one log entry, which is 0 unless the entry is a command. */
struct claim_sample {
    uint64_t index; /* 0: there is no sample */
    uint32_t checksum;
};

struct claim {
    struct timeline timeline;
    uint64_t term;      /* the member's current term */
    uint64_t committed; /* its timeline is committed up to this index */
    /* Its list of members. */
    uint64_t members_index;
    bool members_are_committed;
    uint64_t voters[CB_CLUSTER_NODES_MAX];
    uint32_t n_voters;
    bool has_shrunk;      /* an earlier list had more voters */
    bool is_contradicted; /* by a recent claim of another member */
    bool wants_reply;     /* it has no current claim of the receiver */
    /* The last entry that the receiver should have too, in its state or its log. A leader that was
     * reset to a snapshot with memory continues its term a second time, which its timeline does not
     * show. */
    struct claim_sample sample;
    /* The last entry of its state, while its log lacks that entry. The checksum is not sent. */
    struct timeline_entry state;
};

/* Returns the first index at which the claims conflict, or 0. Logs that only differ in entries that
 * Raft will replace do not conflict. */
uint64_t claim_conflict(const struct claim *a, const struct claim *b);

/* Returns true if `c` rules out the last entry of the caller's `state`, which is committed. The
 * caller is in `current_term`. */
bool claim_excludes(const struct claim *c, struct timeline_entry state, uint64_t current_term);

struct claim_from {
    uint64_t id;
    const struct claim *claim;
    uint64_t conflict; /* where it conflicts with the claim that is judged, or 0 */
};

enum claim_standing {
    CLAIM_UNDISPUTED,
    CLAIM_DISPUTED, /* by a minority, or by members that disagree with each other */
    CLAIM_OUTDATED, /* by a member with a newer list, so a quorum of the own list proves nothing */
    CLAIM_OUTVOTED, /* by a majority of the newest list that agrees */
};

struct claim_verdict {
    enum claim_standing standing;
    uint64_t by;    /* a member that disputes the claim */
    uint64_t index; /* where they conflict */
};

/* Judges `own` by the recent claims of the other members. */
struct claim_verdict
claim_judge(const struct claim *own, const struct claim_from *others, size_t n);

void claim_encode(const struct claim *c, struct cb_buf *out);
CB_MUST_USE bool claim_decode(struct claim *c, struct cb_span bytes);

#endif
