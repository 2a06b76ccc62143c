/* What the policy `keep` and its past changes have removed from each tube's history.
 *
 * Deleting records takes time, and `keep` can grow meanwhile. So each change leaves a time before
 * which a tube's records count as removed, whether or not the file still has them.
 * Times are microseconds of the cluster's clock.
 * Owns:     its rules. A zeroed struct keeps nothing.
 * Threads:  one at a time. */
#ifndef CB_NODE_HISTORY_HISTORY_KEEPS_H
#define CB_NODE_HISTORY_HISTORY_KEEPS_H

#include "common/base/cb_limits.h"
#include "common/base/cb_policy.h"

struct history_keep {
    uint64_t keep_us;     /* 0: the key is off */
    uint64_t on_since_us; /* the key was off until then, which removed the steps of all jobs */
    uint64_t removed_us;  /* records that ended before then are removed */
    uint64_t complete_us; /* no record is missing from then on, on this member */
};

struct history_rule {
    struct history_keep keep;
    size_t parent; /* the number, from 1, of the next less specific rule; 0: none */
    size_t pattern_len;
    char pattern[CB_TUBE_NAME_MAX + 1];
};

struct history_keeps {
    struct history_rule *rules; /* in the order of cb_policy_compare */
    size_t n;
    uint64_t changed_us; /* the last change of a `keep` */
};

void history_keeps_fini(struct history_keeps *k);
/* Appends a rule. Returns false if the pattern is invalid or out of order. */
bool history_keeps_add(struct history_keeps *k, struct cb_span pattern, struct history_keep keep);
/* Adds the rules of a set of policies to an empty struct. */
void history_keeps_add_policies(struct history_keeps *k, const struct cb_policies *set);
/* Takes each `keep` from `next`, and what is removed from both. The values of `k` have applied
 * until `until_us`. */
void history_keeps_join(struct history_keeps *k,
                        const struct history_keeps *next,
                        uint64_t until_us);
/* Applies a change of the policies. Returns false if it changes no `keep`. */
bool history_keeps_change(struct history_keeps *k, const struct cb_policies *set, uint64_t at_us);
/* Notes that a tube's records were deleted by the time `now_us`. A member that is behind may still
 * learn that `keep` grew before then. Returns true if that changes a rule. */
bool history_keeps_note_expiry(struct history_keeps *k, struct cb_span tube, uint64_t now_us);
/* Replaces `k` by a copy of `from`. */
void history_keeps_copy(struct history_keeps *k, const struct history_keeps *from);

/* Returns what applies to a tube or a pattern at `now_us`. An empty name has no `keep`. */
struct history_keep
history_keeps_get(const struct history_keeps *k, struct cb_span name, uint64_t now_us);
/* Returns the time from which no tube of the namespace lacks a record that its present `keep` would
 * have. */
uint64_t
history_keeps_complete_us(const struct history_keeps *k, struct cb_span ns, uint64_t now_us);
bool history_keeps_any(const struct history_keeps *k);

#endif
