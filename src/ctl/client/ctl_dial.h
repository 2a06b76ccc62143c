/* Lets a walk over the nodes pass those that are silent.
 *
 * While a node has not replied, the next one is asked for its status after each CTL_DIAL_DELAY_NS.
 * The first member in the list that replies replaces the nodes before it, if its cluster has a
 * leader other than those, and accounts for each that is still silent. Speed alone thus never
 * selects a node of another cluster, and a distant leader is never passed.
 *
 * Owns:     further connections during a call, and the addresses that were last found silent.
 * Threads:  one; calls block.
 * Errors:   the status of the connection's last call. */
#ifndef CB_CTL_CLIENT_CTL_DIAL_H
#define CB_CTL_CLIENT_CTL_DIAL_H

#include "common/wire/wire_cluster.h"
#include "ctl/client/ctl_rpc.h"

/* Limits what one silent node adds to a command's time. */
#define CTL_DIAL_DELAY_NS (150 * CB_NS_PER_MS)
/* Limits a list: the addresses that were given, and those that members name. */
#define CTL_DIAL_ADDRESSES_MAX (2 * CB_CLUSTER_NODES_MAX)

/* Returns a connection on the heap, as ctl_rpc_open would open it. */
struct ctl_rpc *ctl_dial_open(const char *address, enum ctl_rpc_limit limit, uint64_t timeout_ns);
void ctl_dial_close(struct ctl_rpc *node);

/* Makes a call that changes nothing. `*node` is a connection to addresses[0]. Returns the index of
 * the node that has the call's result, and replaces `*node` with a connection to that node. */
unsigned ctl_dial_read(struct ctl_rpc **node,
                       const char *const *addresses,
                       unsigned n,
                       const char *path,
                       struct cb_span request);

/* Records that a node was given up as silent. For the next second, ctl_dial_was_silent returns true
 * for it, so that a command with several steps waits for it only once. */
void ctl_dial_record_silence(const char *address);
bool ctl_dial_was_silent(const char *address);

/* Returns the member that `status` lists at the address, or NULL. */
const struct wire_member *ctl_dial_member_at(const struct wire_status *status, const char *address);
/* Returns true if `status` lists more than half of the addresses. The others are then taken for
 * former members, which a bundle names until it is renewed. */
bool ctl_dial_lists_most(const struct wire_status *status,
                         const char *const *addresses,
                         unsigned n);
/* Returns true if `status` names the member at the address as the leader. */
bool ctl_dial_is_leader(const struct wire_status *status, const char *address);

#endif
