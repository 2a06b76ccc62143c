/* The set of policies, which an operator replaces as a whole, and the counts of what each has done
 * (ADR 24). Other features read their keys from a tube's `policy`.
 *
 * Owns:     the set and the counts.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_POLICY_H
#define CB_NODE_JSM_FEATURES_POLICY_H

#include "node/jsm/queue/queue.h"

struct jsm_policy_counts {
    struct jsm_stored stored; /* has a record unless all are 0 */
    uint32_t index;
    uint64_t n[CB_ACTION_END];
};

struct jsm_policies {
    struct jsm_stored stored;
    uint64_t version;
    uint64_t since_seq; /* reservations with a lower seq began under other policies; 0: unknown */
    struct cb_policies set;
    struct jsm_policy_counts *counts; /* one for each of the set */
};

void jsm_policies_init(struct jsm *m);
void jsm_policies_fini(struct jsm *m);
struct cb_reply jsm_policies_set(struct jsm *m, const struct cb_command *cmd);
/* Returns the policy of a tube that need not exist, or NULL. */
const struct cb_policy *jsm_policy_for(const struct jsm *m, struct cb_span tube);
/* Counts an action for the pattern that supplied `cause`. */
void jsm_policy_count(struct jsm *m,
                      const struct cb_policy_value *cause,
                      enum cb_policy_action action);

#endif
